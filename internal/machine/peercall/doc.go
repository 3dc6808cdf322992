// Package peercall has the retries and the circuit breakers of calls to peers, for all
// machines. A Caller is a calculator that one machine owns. A Sender adds request IDs and
// envelopes. A Table finds the request that an answer belongs to, and the tries that are due.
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
//
// # Timeouts
//
// A peer has the peer timeout, and the shortest of the last three round trips of gossip. So load
// and pauses earn it no more time. A dead peer is asked once. Gossip goes on asking it, and its
// first answer ends this.
//
// A peer has 2 s to answer background work. A sibling set above 64 KiB adds 1 s for each MiB, and
// twice as much after each try without an answer, up to 60 s in total.
//
// # Retries
//
// The pauses between tries vary by 20 %. A call has failed, for its breaker, if its last try is not
// sent or not answered in time. These calls are repeated:
//
//	not sent, not answered, or refused as overloaded   yes
//	refused because of another layout                  when the newer layout has arrived
//	refused for another reason                         no
//	a forward                                          no; the next owner gets it
//	a repair after a read                              no; later reads and anti-entropy repair
//	background work other than anti-entropy            no; the next run includes it
//
// A peer whose breaker is not closed counts as dead in the choice of nodes, and background work for
// it waits. If nobody else can do the work of a request, the peer is called all the same. Otherwise
// breakers that opened by mistake would stop the cluster.
package peercall
