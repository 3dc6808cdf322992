// Package health has what this node has observed of its peers, and its opinion of each.
//
// A Monitor is told about heartbeats, answers and failures. From them it computes for each
// peer a status, the state of a circuit breaker, response times, and the error of this
// node's wall clock. These opinions are not gossiped and not stored, and they never change a
// layout. The Monitor sends nothing: it returns the probes that are due.
//
// # Failure detection
//
// Each node decides for itself whether a peer is alive, suspected or dead. It compares
// the phi of the peer's silence (package phi) with two thresholds.
//
//   - A new heartbeat ends the silence. The time since the last heartbeat goes into
//     the peer's window of gaps if it is at least half a gossip interval. A gap
//     counts as five intervals at most.
//   - An answer to a request also ends the silence, but is not a gap. Otherwise a
//     peer that gets a thousand requests per second would be dead as soon as clients
//     pause.
//   - Each failed request adds a fifth of the first threshold to phi, until the peer
//     answers or ten intervals have passed. After five consecutive failures the peer
//     is suspected, even if its heartbeats still arrive through other members.
//     Failures alone do not make a peer dead, but with them it is dead after a
//     shorter silence.
//   - A restarted peer is alive at once. Until ten gaps are known, it may be silent
//     for longer.
//   - If a node's own round is late by more than one interval, the node itself has
//     stalled. It does not count this time as silence, and ignores failures of
//     requests for one more interval.
//
// The assumed deviation of the gaps is at least three quarters of an interval, and 100 ms, because
// messages get lost and processes pause. Heartbeats do not end the isolation of a node, only
// answers do, because a network may work in one direction only.
//
// A peer also counts as dead if it has announced its end, or if its program is too old for
// the format on which the members have agreed.
//
// A peer is unresponsive, usually before it is suspected, if it refuses a connection or stays silent
// for 2 s after a gossip request. Only Redis Sentinel acts on that, because a mistake there costs
// just a reconnect.
//
// # Circuit breakers
//
// The results of the shards' calls open a peer's breaker. When it is half-open, a few gossip
// messages are its probes. The shards could not divide so few probes among themselves.
//
// If the probes of a peer that has returned fail, the next ones follow after 2 s, and then after
// pauses that double up to 30 s, because an old connection to the peer can still wait at that time.
// A restarted peer gets a closed breaker.
//
// # Clocks
//
// Each gossip message has the wall clock of its sender. The answer to a request was sent
// between the request and its arrival, so half of the round trip is the largest error of a
// comparison. This node's clock is right if it is near the median of all that it knows.
// While it is wrong, the node refuses requests, so each round also asks all peers that had another time. If these
// stop answering, the last answers of all peers decide, including those of dead peers.
//
// # Decisions
//
// A node has one breaker for each peer, since one in each shard would open later. Client requests
// are no probes, because they would wait. Nor does all gossip count as success, or the breaker
// would never stay open. So if a peer gossips but answers no calls, its breaker closes every 30 s,
// and five calls fail.
package health
