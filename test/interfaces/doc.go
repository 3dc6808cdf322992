// Package interfaces tests that an embedded node, the Go client, HTTP, gRPC and the command line do the same.
//
// The file testdata/operations.txt lists all operations on keys and all their options, with cases. The test runs each
// case through each interface, and prints a table: make interfaces. The tests need the build tag long.
package interfaces
