// Package compat tests that the program is compatible with its releases: that clients, scripts and configurations keep
// working, and that it can open their data. `make released` has recorded the latest release, which has everything that
// the ones before it have.
//
//	features_test.go  commands, settings, HTTP, metrics, commands of Redis and protobuf messages
//	stores_test.go    the data directories of each engine
//	stopped_test.go   stopped clusters, with hints and during a layout change, whose nodes start in any order
//	killed_test.go    a cluster with large guarded keys that was killed during transactions
//	owners_test.go    the replicas on all owners, after the hints are delivered
//	backup_test.go    backups
//	guarded_test.go   the guarded keys in both, and unfinished transactions
//	rows_test.go      the ranges and watches of the rows in both
//	hidden_test.go    the hidden lives in the data directories
//	users_test.go     the file of users
//	formats_test.go   the table of format versions in the manual
//
// test/install compares the Go API. Tests in test/cluster upgrade a cluster node by node.
package compat
