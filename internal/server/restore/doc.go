// Package restore is a node's part of restoring a backup: it compares the records of a block with what the cluster
// stores, and writes the keys that are missing or, on request, different. It names the different keys that it leaves.
// Sending a block twice is harmless.
//
// Neighbouring keys without a record are written together, as a slice (slice.go). All others, and those of a slice that has
// failed, are written one by one. So are all keys during a layout change, with datacentres that have their own copies, and while
// client requests are slow.
package restore
