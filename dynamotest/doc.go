// Package dynamotest starts a node for the tests of an application. The node has no sockets and no files, so it can run in the
// virtual time of [testing/synctest], where a test lets keys and locks expire with [time.Sleep]. docs/testing.md has an example.
//
// A node of [dynamo.NewNode] cannot do that. One of its goroutines always waits for a connection, and virtual time does not
// advance while a goroutine waits for the operating system.
package dynamotest
