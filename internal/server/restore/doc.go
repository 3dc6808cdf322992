// Package restore is a node's part of restoring a backup: it compares the records of a block with what the cluster
// stores, and writes the keys that are missing or, on request, different. Sending a block twice is harmless.
package restore
