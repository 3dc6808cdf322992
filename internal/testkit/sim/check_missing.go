package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

const (
	// announceTime is how long a node may take to put a new hint into its record, and to gossip that.
	announceTime = 250 * time.Millisecond
	// spreadRounds is the number of gossip rounds after which each connected member has such a record.
	spreadRounds = 8
)

// missingChecker checks that a read which finds nothing can know that: an owner has answered, no hint has more, and no delete that
// it shows has failed.
type missingChecker struct {
	*facts
	// announced has the latest record that each node has gossiped, and announcedAt when one has last changed its hints.
	announced   [maxNodes]core.Member
	announcedAt time.Duration
	// fewCopies has the writes that a node has acknowledged with fewer than W copies, after it had found all voters lost.
	fewCopies []*write
}

func (c *missingChecker) observe(e event) {
	switch e := e.(type) {
	case sent:
		c.noteRecord(e.by, e.envelope.Msg)
	case answered:
		if o := e.attempt.operation; o.write == nil && succeeded(e.result) && e.by.view != nil {
			c.checkOwnerAnswered(e.by, e.attempt, e.result)
			c.checkDeleteStored(e.by, o, e.result)
			c.checkHintsRead(e.by, e.attempt, e.result)
		}
		c.noteFewCopies(e.by, e.attempt.operation, e.result)
	}
}

// noteFewCopies records a write that an outdated layout has placed. Its copy may be at a node that is neither an owner nor a fallback.
func (c *missingChecker) noteFewCopies(p *process, o *operation, r *clientop.Result) {
	hasFewCopies := o.write != nil && r.Outcome == clientop.Written && r.Required < o.write.required
	if hasFewCopies && len(viewsWithoutVoters(c.nodes, p, o)) > 0 {
		c.fewCopies = append(c.fewCopies, o.write)
	}
}

func (c *missingChecker) noteRecord(p *process, m core.Message) {
	gossip, ok := m.(*core.Gossip)
	if !ok || len(gossip.State.Members) == 0 || gossip.State.Members[0].ID != p.id {
		return
	}
	before, rec := &c.announced[p.index], &gossip.State.Members[0]
	if rec.Undelivered != before.Undelivered || rec.MayHoldHints() != before.MayHoldHints() {
		c.announcedAt = c.now
	}
	*before = *rec
}

// checkOwnerAnswered checks that no get of fallbacks alone shows a key, member or field as missing.
func (c *missingChecker) checkOwnerAnswered(p *process, a *attempt, r *clientop.Result) {
	o := a.operation
	isReduced := c.mayReduce(o) || o.r < c.plan.R
	if o.op != clientop.OpGet || r.Acknowledged > r.Fallbacks || r.Incomplete || isReduced || mayHaveOtherAnswers(p, a, r) {
		return
	}
	typ, fields := types.Read(r.Set, int64(c.wall(p)))
	lacksField := o.field != "" && typ != types.Value && !slices.ContainsFunc(fields, func(f types.Field) bool { return string(f.Name) == o.field })
	if typ == types.None || lacksField {
		c.fail("missing", "%v answers that %s or its field %q is missing, but only %d fallbacks have answered", p.id, o.key.key, o.field, r.Fallbacks)
	}
}

// mayHaveOtherAnswers reports whether a get may have answers that its votes do not show: of another datacentre, or of all owners
// if none is filled.
func mayHaveOtherAnswers(p *process, a *attempt, r *clientop.Result) bool {
	if len(p.view.OtherDatacentres) == 0 && r.Unfilled > 0 {
		return true
	}
	return slices.ContainsFunc(append(p.viewsSince(a.began), p.view), func(v *core.View) bool {
		return v != nil && slices.ContainsFunc(v.Peers, func(q core.Peer) bool { return v.IsForeign(q.ID) && q.Status == core.Alive })
	})
}

// checkDeleteStored checks that a delete is stored like an acknowledged one if a get or list shows its key as missing.
func (c *missingChecker) checkDeleteStored(p *process, o *operation, r *clientop.Result) {
	if o.options.ForWrite || o.options.Partial || o.watches || r.Incomplete || isReduced(r) || !c.showsDelete(p, o, r) {
		return // durabilityChecker judges the reads of writes
	}
	k := o.key
	c.verify(func() {
		need := min(durabilityChecker{c.facts}.copiesNeeded(p, o, r), r.Required)
		for _, v := range r.Set.Versions {
			if at, known := k.At(v.Dot); known && k.mints[at].tombstone && !k.removed.Has(at) && c.countHoldersOrLost(k, v.Dot) < need {
				c.fail("failed delete", "%v shows %s as deleted by %v, which is durable at %d nodes; it needs %d",
					p.id, k.key, v.Dot, c.countHoldersOrLost(k, v.Dot), need)
			}
		}
	})
}

func (c *missingChecker) showsDelete(p *process, o *operation, r *clientop.Result) bool {
	if o.op == clientop.OpList {
		return !expiry.Exists(r.Set, int64(c.wall(p)))
	}
	return types.TypeOf(r.Set, int64(c.wall(p))) == types.None
}

// checkHintsRead checks that a get or list of a connected cluster has the writes for which fallbacks have voted.
func (c *missingChecker) checkHintsRead(p *process, a *attempt, r *clientop.Result) {
	o := a.operation
	if c.manual || o.watches || r.Incomplete || isReduced(r) || o.byOldLayout {
		return
	}
	k := o.key
	covered, _ := k.CoveredBy(r.Context)
	var overlapping audit.Set
	for votes := max(1, c.plan.N-r.Required+1); votes < len(k.acked); votes++ {
		overlapping.AddAll(k.acked[votes])
	}
	// A lost disk may have had a hint. Only anti-entropy makes up for that.
	missed := overlapping.Minus(k.Closure(covered)).Minus(k.removed).Minus(k.notRestored).Minus(k.lost)
	if missed.IsEmpty() {
		return
	}
	knownUntil, connected := c.knowsHintsUntil(p, a)
	if !connected {
		return
	}
	c.verify(func() {
		c.stillNeeded(k, missed).Each(func(i int) {
			m := &k.mints[i]
			wr := m.write
			isOwed := wr.ended < knownUntil && m.home == o.answeredIn && wr.required >= c.plan.W && !o.lostBefore.Has(i)
			if isOwed && !c.excusedIf(slices.Contains(c.fewCopies, wr), outdatedLayout) {
				c.fail("pending hints", "%v answers %v of %s without %v of write %d, which was acknowledged %v before, although all nodes are connected",
					p.id, o.op, k.key, m.dot, wr.number, a.began-wr.ended)
			}
		})
	})
}

// knowsHintsUntil reports whether all members were connected throughout a request. Its node then knew of the hints that were stored until
// the returned time.
func (c *missingChecker) knowsHintsUntil(p *process, a *attempt) (until time.Duration, connected bool) {
	members := slices.Collect(c.members())
	areConnected := func(since time.Duration) bool {
		working := c.trouble.working(members, since, func(d delay) bool { return d.machine == core.MachineCoordinator && d.until >= a.began })
		return !slices.ContainsFunc(members, func(q *process) bool { return !q.isIn(working) })
	}
	if !areConnected(a.began) {
		return 0, false
	}
	hasRecord := func(q *process) bool {
		rec := &c.announced[q.index]
		holder := core.HintHolder{ID: q.id, Undelivered: rec.Undelivered}
		return q.home != p.home || !rec.MayHoldHints() || a.view != nil && slices.Contains(a.view.HintHolders, holder)
	}
	if c.announcedAt < a.began && !slices.ContainsFunc(members, func(q *process) bool { return !hasRecord(q) }) {
		return a.began - announceTime, true
	}
	until = a.began - spreadRounds*c.plan.Gossip
	return until, areConnected(until)
}

// mayLackOwner reports whether a request may fail because no working owner had copied its partition.
func (c availabilityChecker) mayLackOwner(a *attempt, at reach, r *clientop.Result) bool {
	o := a.operation
	reportsMissing := o.op == clientop.OpGet || o.write != nil && o.write.update != nil && o.write.update.IsExpire()
	refusal := *r
	refusal.Outcome = clientop.NotWritten // it is unknown if another node was asked to execute the write before
	if !refusal.IsFallbacksOnly() || !reportsMissing {
		return false
	}
	l := at.coordinator.view.ReadLayout()
	for p := range c.membersIn(at.working) {
		shard := p.shards[int(at.partition)%len(p.shards)]
		isUnfilled := (shard.filling || shard.filledAt >= a.began) && c.mustRefill(p, at.partition, a.began)
		if l.Owns(p.id, at.partition) && !isUnfilled {
			return false
		}
	}
	return true
}

// holderTime returns how long a request may wait for members that have hints, and do not work.
func (c availabilityChecker) holderTime(a *attempt, at reach) time.Duration {
	isFailed := func(h core.HintHolder) bool {
		return h.MayHavePartition(at.partition) && !c.nodes[peerIndex(h.ID)].isIn(at.working)
	}
	hasFailedHolder := func(v *core.View) bool { return v != nil && slices.ContainsFunc(v.HintHolders, isFailed) }
	for p := range c.membersIn(at.working) {
		mayRead := p == at.coordinator || a.operation.write != nil && p.isIn(a.operation.write.forwardedTo)
		if mayRead && slices.ContainsFunc(p.viewsSince(a.began), hasFailedHolder) {
			return min(a.operation.timeout/4, 2*c.plan.PeerTimeout)
		}
	}
	return 0
}
