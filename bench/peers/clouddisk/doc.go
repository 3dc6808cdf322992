// Package clouddisk makes a file system as slow as a standard cloud volume behind a small page cache. The real calls still run,
// so only their durations change. The day benchmark compiles this package into the nodes that it measures, including those of
// earlier releases. So it must import nothing from this project.
package clouddisk
