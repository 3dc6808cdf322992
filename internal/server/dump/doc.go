// Package dump is a node's part of taking a backup: it reads the keys of a partition from the cluster, and packs
// them into blocks of package backup. For an incremental backup it reads only the keys that have changed.
package dump
