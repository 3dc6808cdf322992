// Package retry has the rules by which a sender retries a write, and a client remembers it. They keep this promise: after a client
// has got success for a delete or overwrite, none of its earlier writes of that key appears again. The Go client, the embedded node,
// Redis connections, the HTTP API and the simulator share them (contributing/design.md, "Retries cancel earlier attempts").
//
// A [Series] numbers the attempts at one write. A [Receipt] has what a client's writes of one key may have left.
//
// # Decisions
//
//   - One sender numbers all attempts at a write. If a forwarding node added attempts to those of a client, a retry could not
//     tell whether a version that it finds is from the attempt directly before it.
//   - A write with an idempotency key of the application is not numbered. The application would begin at 1 again, and the cuts of
//     its earlier call would cancel the new attempt.
//   - A receipt has contexts for acknowledged writes, and not cuts. An overwrite cannot tell a write that another client has
//     replaced from one that its quorum has missed, so most overwrites of a shared key would store a cut.
package retry
