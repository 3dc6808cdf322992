package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Count adds what this coordinator has counted since the start.
func (c *Coordinator) Count(to *telemetry.Counters) {
	to.Add(&c.counters)
	c.caller.Count(to)
}

// countAnswer counts a client's request that is answered.
func (c *Coordinator) countAnswer(op clientop.Op, code contract.Code) {
	c.counters.Requests[op][code]++
	switch code {
	case contract.CodeTooManySiblings:
		c.counters.Limits[telemetry.LimitSiblings]++
	case contract.CodeSetTooLarge:
		c.counters.Limits[telemetry.LimitSetBytes]++
	case contract.CodeClockTooLong:
		c.counters.Limits[telemetry.LimitClock]++
	default:
	}
}

// countQuorum counts how a quorum has ended, undecided at its deadline. Of one that was met it also counts the
// votes of fallbacks, and whether votes were missing.
func (c *Coordinator) countQuorum(kind telemetry.QuorumKind, v quorum.Verdict, t quorum.Tally) {
	switch v {
	case quorum.Won:
		c.counters.Quorums[kind][telemetry.QuorumMet]++
		c.counters.Fallbacks[kind] += uint64(t.Fallbacks)
		if t.Missing() > 0 {
			c.counters.Reduced[kind]++
		}
	case quorum.Lost:
		c.counters.Quorums[kind][telemetry.QuorumLost]++
	case quorum.Undecided:
		c.counters.Quorums[kind][telemetry.QuorumExpired]++
	}
}

// addLatency notes how long a request took. Only the latest core.MaxLatencies are kept: older ones would not
// outlive them in Control's window either.
func (c *Coordinator) addLatency(d time.Duration) {
	if c.answers < core.MaxLatencies {
		c.latencies = append(c.latencies, d)
	} else {
		c.latencies[c.answers%core.MaxLatencies] = d
	}
	c.answers++
}

// Answered reports whether any request was answered since TakeLatencies.
func (c *Coordinator) Answered() bool { return c.answers > 0 }

// TakeLatencies returns how long the latest requests took, from their arrival at this node to their
// answer.
func (c *Coordinator) TakeLatencies() []time.Duration {
	taken := c.latencies
	c.latencies, c.answers = nil, 0
	return taken
}
