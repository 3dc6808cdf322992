// Package peercall has the retries and the circuit breakers of calls to peers, for all
// machines. A Caller is a calculator that one machine owns. The machine sends the messages,
// waits for the answers and keeps the time.
//
// A Call is one request to one peer. It may take several tries, and has one outcome after the
// last of them:
//
//	if caller.Open(peer) { ask another peer }
//	caller.Try(&call, peer)                       // before each try is sent
//	caller.Answered(now, &call, latency, out)     // the peer has done it
//	caller.Refused(&call)                         // the peer has refused it
//	caller.RefusedBy(&call, answer, out)          // the same, and the peer may have newer layouts
//	caller.Retry(now, &call, reason, limit, out)  // a try has failed; returns when the next one is due
//	caller.Failed(&call, reason, out)             // the try has failed, and there is no other
//	caller.Dropped(&call, out)                    // nobody needs the answer any more
//
// Wait returns the time that a peer has for its answer.
//
// Control keeps the breakers, because the shards of a node do not share memory. A Caller
// reports outcomes to Control and reads the state of the breakers from the view.
package peercall
