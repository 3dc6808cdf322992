// Package httpkv implements bench.DB with the HTTP API of a cluster, like a simple client that
// does not use the Go client.
package httpkv
