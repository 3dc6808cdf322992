// Package increments executes the additions whose concurrent callers get different numbers, for HTTP, gRPC and the library. It
// sends the machines the same requests as the server for Redis does:
//
//   - A hit of a rate limit is a transaction at the first live owner of its counter.
//   - An addition to a guarded key is a job of package schedule, so those that wait at one node share a conditional write.
package increments
