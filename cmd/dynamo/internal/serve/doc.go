// Package serve has the commands that run nodes: serve runs one, and dev runs a cluster in one process.
// The settings of a node come from flags, the environment (settings.go) and a file (settingsfile.go).
package serve
