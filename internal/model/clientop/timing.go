package clientop

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Cause is what a request has spent time on.
type Cause uint8

// The causes.
const (
	CauseUnknown Cause = iota
	CauseQueue         // it had not begun yet
	CauseCPU           // its shard was working, which includes reads of the disk that block the loop
	CauseDisk          // this node's disk
	CausePeer          // the answer of another node
	CauseHeldKey       // a transaction, or other requests for the same key

	// Causes is the number of causes.
	Causes = iota
)

// String returns the name of the cause in the API.
func (c Cause) String() string {
	return [Causes]string{"unknown", "queue", "cpu", "disk", "peer", "held_key"}[c]
}

// Spent has a duration for each cause.
type Spent [Causes]time.Duration

// Longest returns the cause with the most time, or CauseUnknown if none has any.
func (s *Spent) Longest() Cause {
	longest := CauseUnknown
	for c := range Cause(Causes) {
		if s[c] > s[longest] {
			longest = c
		}
	}
	return longest
}

// Timing divides the time of a request among the causes. A request can wait for several things at once, so the time between two
// of its inputs counts for the later input. No decision of a machine depends on it.
type Timing struct {
	Until time.Duration // Mono; the time before it is in Spent
	Spent Spent
	// Peer is the node that has ended the longest wait with CausePeer, and peerWait is the length of that wait.
	Peer     id.Node
	peerWait time.Duration
	// Stalled is for the shell: the total time of the loop's slow drains when it took the request.
	Stalled time.Duration
	// Background is like Stalled, for the total time of the loop's background work.
	Background time.Duration
}

// Charge counts the time since the previous charge for a cause.
func (t *Timing) Charge(now time.Duration, c Cause) {
	if now > t.Until {
		t.Spent[c] += now - t.Until
		t.Until = now
	}
}

// ChargePeer is Charge for the answer of another node.
func (t *Timing) ChargePeer(now time.Duration, peer id.Node) {
	if wait := now - t.Until; wait > t.peerWait {
		t.Peer = peer
		t.peerWait = wait
	}
	t.Charge(now, CausePeer)
}

// Measured is what a node has measured of its client's request. It is not sent between nodes.
type Measured struct {
	Took     time.Duration
	Cause    Cause   // of most of that time
	Peer     id.Node // only meaningful with CausePeer
	KeyBytes int     // the size of the whole key, even if the request needed only a part; 0: not known
	// CPU is the working time of a list, a restore or a script, whose cost does not follow from its size. It is 0 for other requests.
	CPU time.Duration
}

// Slower returns the measurement that took longer, with the larger of both keys.
func (m Measured) Slower(o Measured) Measured {
	slower := m
	if o.Took >= m.Took {
		slower = o
	}
	slower.KeyBytes = max(m.KeyBytes, o.KeyBytes)
	return slower
}
