// Package rules has what is the same for the requests of all clients, whether they use HTTP, gRPC, Redis or the
// library. It knows no protocol.
//
// [KeyOf], [Limits], [CheckAccess] and [CheckChange] say which requests a node accepts; their errors are a [Refused].
// A [Backend], which is the runtime, executes these requests. [Show] converts a result to the values that clients see,
// and [Explain] a failure to a sentence. [ListKeys] makes a page of keys from many requests.
package rules
