package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// The clients that name limits follow the rules of package retry, as the project's own clients do. The others have idempotency
// keys and remember nothing.

// numbering says who numbers the attempts at a write.
type numbering uint8

const (
	notNumbered      numbering = iota
	numberedByClient           // as for the Go, Python and TypeScript clients
	numberedByNode             // as for an embedded node, or for Redis if the node also draws the ID
)

// attemptsOfWrite has what is known of the attempts at one write.
type attemptsOfWrite struct {
	numbering numbering
	series    retry.Series
	// remembers is set if the client keeps receipts. receipt is that of the key when the write began.
	remembers bool
	receipt   *retry.Receipt
}

// beginAttempts decides how a client makes the attempts at a write.
func (w *workload) beginAttempts(o *operation) {
	wr, c := o.write, o.client
	if !withPlans || wr == nil || o.final || wr.restores || wr.update != nil && wr.update.AddsNumbers() {
		return
	}
	wr.remembers = c.namesLimits()
	switch {
	case o.via != nil || w.manual:
		wr.numbering, wr.remembers = w.scenarioNumbering, w.scenarioNumbering != notNumbered
	case wr.id.IsZero(), c.namesLimits() && (wr.onlyOnce() || wr.number%3 == 0):
		wr.numbering = numberedByNode
	case c.namesLimits():
		wr.numbering = numberedByClient
	}
	forgets := false
	if receipt := c.receipts[o.key.index]; receipt != nil {
		remembered := receipt.RememberedAt(int64(epoch + w.now))
		if forgets = remembered.Len() < receipt.Len(); forgets {
			c.receipts[o.key.index] = &remembered
		}
	}
	wr.receipt = c.receipts[o.key.index]
	w.emit(writeBegan{operation: o, forgets: forgets})
}

// numberAttempt adds the number of an attempt and the client's earlier writes to its request.
func (a *attempt) numberAttempt(r *clientop.Request) {
	wr := a.operation.write
	if !wr.id.IsZero() {
		r.Options.Attempt, r.NodeRetries = a.inSeries, wr.numbering == numberedByNode
	}
	switch {
	case !wr.remembers || wr.receipt == nil:
	case r.Overwrites():
		r.Earlier = wr.receipt.ForOverwrite()
	case r.Op == clientop.OpDelete:
		r.Earlier = wr.receipt.ForDelete()
	}
}

// awaitsQuiet notes the result of an attempt. If a node may still begin the attempt, it lets the client go on after that time.
func (w *workload) awaitsQuiet(a *attempt, r *clientop.Result) bool {
	wr := a.operation.write
	if wr == nil || a.inSeries == 0 {
		return false
	}
	switch {
	case r.Outcome == clientop.NotWritten:
		wr.series.NotExecuted(a.inSeries)
	case r.Code != contract.CodeStopped && a.answered:
		wr.series.Ended(a.inSeries)
	}
	if !wr.remembers || wr.series.QuietAt < w.now {
		return false
	}
	w.queue.push(wr.series.QuietAt+1, func() { w.continueOperation(a.operation, r) })
	return true
}

// noteReceipt lets a client remember a write that has ended.
func (w *workload) noteReceipt(o *operation, r *clientop.Result) {
	wr, c := o.write, o.client
	if wr == nil || !wr.remembers {
		return
	}
	ended := retry.Write{Acknowledged: r.Outcome == clientop.Written, Overwrites: wr.overwrite && wr.update == nil, At: int64(epoch + w.now)}
	if ended.Acknowledged {
		ended.Context = r.Context
	}
	switch {
	case r.Abandoned != nil:
		ended.Abandoned = *r.Abandoned
	case wr.series.Latest > 1, wr.series.Latest == 1 && !ended.Acknowledged:
		ended.Abandoned = wr.id
	}
	var after retry.Receipt
	if wr.receipt != nil {
		after = *wr.receipt
	}
	after = after.After(ended)
	if other := c.receipts[o.key.index]; other != wr.receipt {
		after = other.Join(after)
	}
	c.receipts[o.key.index] = &after
}

// noteCancelled records which mints a stored set has removed without replacing them.
func (k *keyHistory) noteCancelled(set *version.Siblings) {
	if len(set.Clock.Cuts()) == 0 {
		return
	}
	for _, i := range k.numbered {
		m := &k.mints[i]
		if k.cancelled.Has(i) || hasDot(*set, m.dot) {
			continue
		}
		// Only a write that has seen the last execution of an acknowledged write may remove it.
		mayBeCut := m.write.outcome != audit.Done || !k.isLatestExecution(m) || !k.isAcknowledged(i)
		isCut := set.Clock.Cancels(m.id, m.retry) && (mayBeCut || k.isCutByOwnOverwrite(i))
		if isCut || set.Clock.Covers(m.dot) && k.restoresMember(m) {
			k.cancelled.Add(i)
		}
	}
}

// isCutByOwnOverwrite reports whether a client has overwritten its own mint after it had forgotten the context, and kept only the cut.
func (k *keyHistory) isCutByOwnOverwrite(i int) bool {
	m := &k.mints[i]
	return slices.ContainsFunc(k.mints[i+1:], func(later mint) bool {
		wr := later.write
		if !wr.overwrite || !wr.remembers || wr.receipt == nil {
			return false
		}
		earlier := wr.receipt.ForOverwrite()
		return earlier.Cancels(m.id, m.retry) && !earlier.Covers(m.dot)
	})
}

func (k *keyHistory) isLatestExecution(m *mint) bool {
	return k.mints[m.write.mints[len(m.write.mints)-1]].record == m.record
}

func (k *keyHistory) isAcknowledged(i int) bool {
	for n := range k.acked {
		if k.acked[n].Has(i) {
			return true
		}
	}
	return false
}

// restoresMember reports whether a mint is the retry of an addition whose earlier attempt another write has replaced.
func (k *keyHistory) restoresMember(m *mint) bool {
	if !m.isMember || m.retry == 0 {
		return false
	}
	for _, earlier := range m.write.mints {
		if e := &k.mints[earlier]; e.record >= m.record || e.field() != m.field() {
			continue
		}
		for later := earlier + 1; later < len(k.mints); later++ {
			mayReplace := k.Replaced(later).Has(earlier) || k.mints[later].beside.Has(earlier) // only mixed keys have the second
			if k.mints[later].write != m.write && mayReplace {
				return true
			}
		}
	}
	return false
}

// cancelledIn returns the cancelled mints that a clock covers or has covered, and all that they have replaced.
func (k *keyHistory) cancelledIn(clock version.Clock) audit.Set {
	if k.cancelled.IsEmpty() {
		return nil
	}
	covered, _ := k.CoveredBy(clock)
	covered.AddAll(k.removed)
	return k.Closure(covered.And(k.cancelled))
}
