package coordinator

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Increments of one counter that arrive in the same drain are combined into one increment. So a counter with many clients needs
// one read, one version and one message to each owner for all of them. Each client gets the number that it would have got if
// the increments had run one after the other. Increments with a write ID run alone, because a retry must find its own version.

// increments has the increments that may be combined.
type increments struct {
	// waiting has those of the present drain. They begin at its end.
	waiting []*clientop.Request
	// parts has the requests of clients for each combined increment that has no result yet. It is never iterated.
	parts map[*clientop.Request][]*clientop.Request
}

func (x *increments) due() time.Duration {
	if len(x.waiting) == 0 {
		return core.Never
	}
	return 0
}

// mayCombine reports whether a request is a single increment without a write ID, a time by which it must begin, a trace
// or the option Previous.
func mayCombine(q *clientop.Request) bool {
	if q.Op != clientop.OpUpdate || len(q.Update.Changes) != 1 || changeOf(q).Action != types.Add {
		return false
	}
	hasIDOrLimit := !q.Options.WriteID.IsZero() || q.BeginBy != 0
	return !hasIDOrLimit && q.Trace == nil && !q.Options.Previous
}

func changeOf(q *clientop.Request) *types.Change { return &q.Update.Changes[0] }

// compareCounters orders increments by their key and field.
func compareCounters(a, b *clientop.Request) int {
	return cmp.Or(a.Key.Compare(b.Key), bytes.Compare(changeOf(a).Field, changeOf(b).Field))
}

// beginIncrements begins the increments that wait.
func (c *Coordinator) beginIncrements(now core.Now, out *core.Out) {
	all := c.increments.waiting
	c.increments.waiting = nil // answerClient may add others
	slices.SortStableFunc(all, compareCounters)
	for rest := all; len(rest) > 0; {
		n := c.countCombinable(rest, out)
		if q := c.combine(rest[:n], out); q != nil {
			c.submit(now, q, out)
		}
		rest = rest[n:]
	}
	clear(all)
	if c.increments.waiting == nil {
		c.increments.waiting = all[:0]
	}
}

// countCombinable returns how many of the first increments can be combined, which is at least 1.
func (c *Coordinator) countCombinable(all []*clientop.Request, out *core.Out) int {
	first := all[0]
	if len(all) == 1 || !isAlike(first, all[1]) {
		return 1
	}
	stored, _ := c.local.Read(first.Key, out)
	sum := int64(0)
	for i, q := range all {
		if !isAlike(first, q) {
			return max(1, i)
		}
		number := changeOf(q).Number
		if overflows := (sum+number < 0) != (number < 0); overflows {
			// The sum would wrap around, and move the counter in the wrong direction.
			return max(1, i)
		}
		if !stored.Clock.Dominates(q.Context) {
			// This client has seen a version that this node lacks. The increments of the other clients would wait for
			// that version too, and fail as stale if only a dead node has it.
			return max(1, i)
		}
		sum += number
	}
	return len(all)
}

// isAlike reports whether two increments differ only in their size.
func isAlike(a, b *clientop.Request) bool {
	sameCounter := compareCounters(a, b) == 0 && a.Update.Type == b.Update.Type
	// Opposite signs can hide an overflow. At the highest value, 1 and −1 would succeed together, and one client would
	// get a number that has wrapped around.
	sameSign := (changeOf(a).Number < 0) == (changeOf(b).Number < 0)
	sameOptions := a.Options == b.Options && a.Deadline-a.Arrived == b.Deadline-b.Arrived
	// An increment that has waited during a standstill is refused, and must not take a new one with it.
	sameSide := a.ArrivedAfter == b.ArrivedAfter
	return sameCounter && sameSign && sameOptions && sameSide
}

// combine returns the request that executes some increments, or nil if all their clients have given up.
func (c *Coordinator) combine(alike []*clientop.Request, out *core.Out) *clientop.Request {
	if len(alike) == 1 {
		return alike[0]
	}
	whole, change := *alike[0], types.Change{Action: types.Add, Field: changeOf(alike[0]).Field}
	parts := make([]*clientop.Request, 0, len(alike))
	for _, q := range alike {
		if hasGivenUp(q, out) {
			continue
		}
		parts = append(parts, q)
		change.Number += changeOf(q).Number
		whole.Context = whole.Context.Join(q.Context)
		whole.Arrived, whole.Deadline = min(whole.Arrived, q.Arrived), min(whole.Deadline, q.Deadline)
	}
	if len(parts) == 0 {
		return nil
	}
	whole.Connection = parts[0].Connection
	whole.Origin = nil // one closed connection must not cancel the increments of the others
	whole.Update, whole.Client = &types.Update{Type: whole.Update.Type, Changes: []types.Change{change}}, nil
	c.increments.parts[&whole] = parts
	return &whole
}

// retryOtherConnections returns the parts of a refused increment that belong to the connection in whose turn it has waited. The others
// begin again, because the limiter refuses the busiest connections first.
func (c *Coordinator) retryOtherConnections(refused clientop.Connection, parts []*clientop.Request) (own []*clientop.Request) {
	for _, part := range parts {
		if part.Connection == refused {
			own = append(own, part)
		} else {
			c.increments.waiting = append(c.increments.waiting, part)
		}
	}
	return own
}

// answerClient answers the client of a request, or all clients of a combined increment. If the sum does not fit into the counter,
// some of its parts may, so they run alone.
func (c *Coordinator) answerClient(q *clientop.Request, result clientop.Result, out *core.Out) {
	parts, isCombined := c.increments.parts[q]
	if !isCombined {
		if q.Allowance != 0 {
			c.shard.Reads.End(q, result.Size())
		}
		c.countAnswer(q.Op, result.Code)
		out.Replies = append(out.Replies, clientop.Reply{Request: q, Result: result})
		return
	}
	delete(c.increments.parts, q)
	if result.Code == contract.CodeNotNumber && result.Outcome == clientop.NotWritten {
		for _, part := range parts {
			part.Options.WriteID = c.drawWriteID()
		}
		c.increments.waiting = append(c.increments.waiting, parts...)
		return
	}
	if result.Code == contract.CodeOverloaded && result.Outcome == clientop.NotWritten {
		parts = c.retryOtherConnections(q.Connection, parts)
	}
	for _, part := range slices.Backward(parts) { // the last one gets the number after the whole sum
		part.Timing = q.Timing
		c.answerClient(part, result, out)
		if result.Code == contract.CodeOK {
			result.Number -= changeOf(part).Number
		}
	}
}
