package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// What a client remembers at least: so many writes of a key, and an abandoned attempt for so long after an overwrite.
const (
	rememberedWrites = 32
	rememberedFor    = 4 * time.Minute
)

// RetryStats counts the writes whose attempts are numbered.
type RetryStats struct {
	Cancelled   uint64 // acknowledged writes that were executed more than once
	Overwrites  uint64 // acknowledged deletes and overwrites after an abandoned attempt of their client
	Forgotten   uint64 // long contexts that clients have dropped from their receipts
	RemovedCuts uint64
}

// retryChecker checks that no earlier write of a client can appear after its delete or overwrite, and that no earlier attempt can
// appear beside an acknowledged one. It does not wait for the versions to meet. It merges what the acknowledged write has stored
// with each replica and hint in the cluster.
type retryChecker struct {
	*facts
	stored  map[*write][]execution // never iterated, like the other maps
	ended   map[clientAndKey][]*write
	earlier map[*write][]*write // what was in ended when a delete or overwrite began
	// promisedBy has the acknowledged write after which a write must not be executed.
	promisedBy map[*write]*write
}

type clientAndKey struct{ client, key int }

// execution is the set that one execution of a write has stored.
type execution struct {
	record uint64
	set    version.Siblings
}

// writeBegan: a client that follows the rules for retries has begun a write.
type writeBegan struct {
	operation *operation
	forgets   bool // the client has just forgotten its acknowledged writes of the key, because their context is long and old
}

func newRetryChecker(w *facts) *retryChecker {
	return &retryChecker{
		facts: w, stored: map[*write][]execution{}, ended: map[clientAndKey][]*write{}, earlier: map[*write][]*write{}, promisedBy: map[*write]*write{},
	}
}

func (c *retryChecker) observe(e event) {
	switch e := e.(type) {
	case writeBegan:
		c.noteBegin(e)
	case minted:
		c.noteMint(e)
	case finished:
		if wr := e.operation.write; wr != nil && wr.numbering != notNumbered {
			c.writeEnded(e.operation, e.result)
		}
	}
}

func (c *retryChecker) noteBegin(e writeBegan) {
	o := e.operation
	at := clientAndKey{o.client.index, o.key.index}
	if e.forgets {
		c.report.Stats.Attempts.Forgotten++
		c.ended[at] = slices.DeleteFunc(slices.Clone(c.ended[at]), func(wr *write) bool { return wr.outcome == audit.Done })
	}
	if o.write.remembers && (o.op == clientop.OpPut && o.write.overwrite || o.op == clientop.OpDelete) {
		c.earlier[o.write] = c.ended[at]
	}
}

func (c *retryChecker) noteMint(e minted) {
	wr := e.write
	if by := c.promisedBy[wr]; by != nil {
		c.fail("late", "write %d to %s is executed after the later write %d of its client was acknowledged", wr.number, wr.key.key, by.number)
	}
	all := c.stored[wr]
	if wr.numbering != notNumbered && (len(all) == 0 || all[len(all)-1].record != c.history.records) {
		c.stored[wr] = append(all, execution{record: c.history.records, set: e.set.Shape()})
	}
}

func (c *retryChecker) writeEnded(o *operation, r *clientop.Result) {
	wr, at := o.write, clientAndKey{o.client.index, o.key.index}
	if wr.outcome == audit.Done {
		c.checkAcknowledged(wr, r.Context)
	}
	if o.isSkipped(r) {
		c.checkSkipped(wr)
	}
	delete(c.earlier, wr)

	// The client of a write without an ID is like a Redis connection. Without an answer it has lost that connection.
	knowsWrite := !wr.id.IsZero() || r.Outcome == clientop.Written || r.Abandoned != nil
	if wr.remembers && knowsWrite && wr.outcome != audit.NotWritten {
		all := append(slices.Clone(c.ended[at]), wr)
		c.ended[at] = all[max(0, len(all)-rememberedWrites):]
	}
}

// checkAcknowledged checks the set of the execution that the client's context stands for.
func (c *retryChecker) checkAcknowledged(wr *write, context version.Clock) {
	k, all := wr.key, c.stored[wr]
	acknowledged := -1
	for _, i := range wr.mints {
		if m := &k.mints[i]; context.Covers(m.dot) {
			acknowledged = slices.IndexFunc(all, func(x execution) bool { return x.record == m.record })
		}
	}
	if acknowledged < 0 {
		return // it had no effect
	}
	x := all[acknowledged]
	gone := c.mustBeGone(wr)
	for _, earlier := range gone {
		c.promisedBy[earlier] = wr
		if earlier.outcome == audit.Unknown && len(earlier.mints) > 0 || len(c.stored[earlier]) > 1 {
			c.report.Stats.Attempts.Overwrites++
		}
	}

	// A retry that finds its write replaced mints nothing, so it cancels nothing. An execution without data cancels nothing either.
	followed := slices.ContainsFunc(k.mints[wr.mints[0]:], func(m mint) bool { return m.write != wr })
	hasData := slices.ContainsFunc(wr.mints, func(i int) bool { return k.mints[i].record == x.record && !k.mints[i].tombstone })
	if len(all) > 1 && hasData && (acknowledged == len(all)-1 || !followed) {
		c.report.Stats.Attempts.Cancelled++
		gone = append(gone, wr)
	}
	if len(gone) > 0 {
		c.checkGone(wr, x, gone)
	}
}

// mustBeGone returns the earlier writes of its client that an acknowledged write must have removed.
func (c *retryChecker) mustBeGone(wr *write) (gone []*write) {
	for _, earlier := range c.earlier[wr] {
		forgotten := c.promisedBy[earlier] != nil && c.now-earlier.ended > rememberedFor
		if !forgotten && (wr.overwrite || earlier.outcome == audit.Unknown) {
			gone = append(gone, earlier)
		}
	}
	return gone
}

// checkSkipped checks a delete that has found nothing, and so has written nothing. No failed write of its client may be left.
func (c *retryChecker) checkSkipped(wr *write) {
	for _, earlier := range c.mustBeGone(wr) {
		for _, i := range earlier.mints {
			if m := &wr.key.mints[i]; earlier.outcome == audit.Unknown && !m.tombstone && !wr.key.cancelled.Has(i) && c.isStored(wr.key, m.dot) {
				c.fail("reappears", "write %d finds nothing to delete, but the failed write %d of its client is at a node", wr.number, earlier.number)
			}
		}
	}
}

func (c *retryChecker) isStored(k *keyHistory, d version.Dot) bool {
	return slices.ContainsFunc(c.nodes, func(p *process) bool { return p.created && p.up && hasDot(p.latest[k.index], d) })
}

// checkGone checks that no merge with the set of an execution has data of some writes, other than that of the execution itself.
func (c *retryChecker) checkGone(wr *write, x execution, gone []*write) {
	k := wr.key
	c.verify(func() {
		for _, p := range c.nodes {
			if !p.created {
				continue
			}
			for _, other := range [...]version.Siblings{p.durable[k.index], p.hints.durable[k.index], p.latest[k.index]} {
				merged, _ := version.Merge(x.set, other.Shape()) // other checkers report a conflict
				for i := range merged.Versions {
					at, known := k.At(merged.Versions[i].Dot)
					if !known || k.removed.Has(at) { // only a disk that will be set aside has it
						continue
					}
					if m := &k.mints[at]; !m.tombstone && m.record != x.record && slices.Contains(gone, m.write) && !c.mayShowOldData() {
						c.fail("reappears", "write %d to %s is acknowledged, but %v has %v of write %d, which will appear beside it",
							wr.number, k.key, p.id, m.dot, m.write.number)
					}
				}
			}
		}
	})
}

// checkRemovedCuts checks that no node has a version that only the removed cuts cancel.
func (c removalChecker) checkRemovedCuts(p *process, k *keyHistory, cuts version.Clock) {
	c.report.Stats.Attempts.RemovedCuts += uint64(len(cuts.Cuts()))
	k.entryRemovedAt = c.now
	for _, q := range c.nodes {
		if !q.created || q.waitsForDiskCheck() || c.isReleasedOldCopy(q, p.view, k) {
			continue
		}
		if q.durable[k.index].HasCancelled(cuts) || q.hints.durable[k.index].HasCancelled(cuts) {
			c.fail("forgetting", "%v removes %v from %s, but %v still has a cancelled version", p.id, cuts, k.key, q.id)
		}
	}
}
