package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	// reportRepairsEach is how often Control hears of repairs: they are for people, and reads are
	// many.
	reportRepairsEach = time.Second

	// maxRepairs bounds the reads that are answered and not over. They must not take the slots of
	// writes that wait for their last owners, with which they share maxBackground.
	maxRepairs = 1024
)

// repairing brings what a read has found to the owners that answered with less. A read does so
// after its answer, once; a blocking one before it, until R owners have durably what it returns.
//
// An owner gets the whole merged set, never a part of it. Only the set says by its clock which
// versions are replaced: a set without the versions that the owner has already would make the owner
// drop them. Merging the whole set is right whatever the owner has by then, and may be repeated. All
// of the set was durable at some node when it answered.
type repairing struct {
	defaults
	r *request
	// sent is set once the sets are on their way. Until then, answers to the read are awaited.
	sent bool
	// held is the number of bytes with which the request counts in repairs.held.
	held uint64
}

// repairs limits and counts the repairs of a shard.
type repairs struct {
	// open counts the reads that are answered and keep their set for repairs.
	open int
	// held is the number of bytes that these reads keep in memory.
	held uint64
	// counts has the counts since the start, and reported those of the latest report.
	counts, reported core.RepairReport
	// at is the Mono of the latest report.
	at time.Duration
	// excerptsAt is the Mono from which the next read with different excerpts may repair its key.
	excerptsAt time.Duration
}

// Repairs returns the counts as last reported, and whether Control is to get them now.
func (c *Coordinator) Repairs(now core.Now) (r core.RepairReport, changed bool) {
	if c.RepairsDue() <= now.Mono {
		c.repairs.reported, c.repairs.at = c.repairs.counts, now.Mono
		changed = true
	}
	return c.repairs.reported, changed
}

// RepairCounts returns the counts since the start.
func (c *Coordinator) RepairCounts() core.RepairReport { return c.repairs.counts }

// RepairsDue returns when Control is to get the counts, core.Never if it has them.
func (c *Coordinator) RepairsDue() time.Duration {
	if c.repairs.counts == c.repairs.reported {
		return core.Never
	}
	return c.repairs.at + reportRepairsEach
}

func newRepairing(r *request) *repairing { return r.c.spares.repairing.take(repairing{r: r}) }

func (t *repairing) stop() {
	c := t.r.c
	if t.held > 0 {
		c.repairs.open--
		c.repairs.held -= t.held
	}
	c.spares.repairing.keep(t)
}

// begin takes over the calls of the read or search. A blocking read also keeps their policy, so it repeats no call after a search.
func (t *repairing) begin(now core.Now, out *core.Out) outcome {
	invariant.Check(t.r.Op == clientop.OpGet, "only a get repairs")
	t.r.countVotesAs(quorum.Repair)
	if t.r.replied {
		return t.afterAnswer(now)
	}
	return t.beforeAnswer(now, out)
}

// afterAnswer follows the answer of a read. The owners that were asked are awaited, then each that has less
// than all of them together gets the set. Most reads end here, since all have answered alike.
func (t *repairing) afterAnswer(now core.Now) outcome {
	r := t.r
	r.calls.policy = policy{}
	behind := 0
	for i := range r.calls.peers {
		switch p := &r.calls.peers[i]; {
		case p.State == quorum.Asked && p.For == "":
		case p.State != quorum.Done:
			p.State = quorum.Failed
		case t.isBehind(p):
			behind++
		}
	}
	if t.isBehindHere() {
		behind++
	}
	switch {
	case behind == 0 && !r.awaitsAnswer():
		return then(finish)
	case !t.fits():
		r.c.repairs.counts.Dropped += uint64(behind)
		return then(finish)
	}
	r.Deadline = t.deadline(now)
	return then(settle)
}

// fits reports whether the read may keep its set for repairs, and takes the memory: a set for each
// owner. One read always may, however large its set is. Anti-entropy repairs the others.
func (t *repairing) fits() bool {
	r, c := t.r, t.r.c
	limit := c.config.RepairBytes / uint64(c.shard.Count)
	if limit == 0 {
		return false
	}
	need := uint64(len(r.calls.peers)+1) * uint64(r.Key.Len()+r.found.merged.Size())
	if c.repairs.open >= maxRepairs || c.background > maxBackground ||
		c.repairs.held > 0 && c.repairs.held+need > limit {
		c.counters.Limits[telemetry.LimitRepairs]++
		return false
	}
	t.held = need
	c.repairs.open++
	c.repairs.held += need
	return true
}

// end ends the request, and counts the repairs that have failed.
func (t *repairing) end(now core.Now, result clientop.Result) outcome {
	r := t.r
	late := r.Deadline <= now.Mono
	for i := range r.calls.peers {
		if p := &r.calls.peers[i]; p.repaired && (p.State == quorum.Failed || late && p.State != quorum.Done) {
			r.c.repairs.counts.Failed++
		}
	}
	return finishWith(result)
}

// deadline returns when the repair is given up: each owner is asked once. A message that is made from
// a request's state must not outlive the request's own messages.
func (t *repairing) deadline(now core.Now) time.Duration {
	r := t.r
	return min(now.Mono+r.calls.longestTimeout()+peercall.Transfer(r.found.merged.Size(), 0), r.began+id.MaxMessageAge)
}

// isBehind reports whether a node has answered as an owner, with less than all answers together.
func (t *repairing) isBehind(p *peer) bool {
	return p.State == quorum.Done && p.For == "" && !p.answer.Covers(t.r.found.merged)
}

// isBehindHere reports the same of this node. What it has stored since the read began does not count
// yet: a set that is merged twice is the same.
func (t *repairing) isBehindHere() bool {
	r := t.r
	return r.own.State == quorum.Done && r.ownsRead() && !r.found.own.Covers(r.found.merged)
}

func (t *repairing) message(_ core.Now, p *peer) (core.Message, int) {
	r := t.r
	invariant.Check(p.For == "", "only owners are repaired")
	p.repaired = true
	r.c.repairs.counts.Sent++
	return &core.Apply{Key: r.Key, Set: r.found.merged}, r.found.merged.Size()
}

// awaitsRead reports whether answers to the read still add to the set. That of a blocking read is fixed, because the client gets it.
func (t *repairing) awaitsRead() bool { return t.r.replied && !t.sent }

func (t *repairing) durable() {
	if t.awaitsRead() {
		t.r.mergeOwn()
	}
}

func (t *repairing) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	switch m := m.(type) {
	case *core.Applied:
		if p.repaired {
			t.r.calls.succeeded(now, p, out)
			return then(settle)
		}
	case *core.ReadReply:
		isPartial := m.Excerpt || m.Omitted > 0
		if isPartial && !p.repaired {
			p.State = quorum.Failed // it says nothing about the rest of the key
		} else if !isPartial {
			t.answeredLate(now, p, m.Set, out)
		}
		return then(settle)
	}
	return then(wait)
}

// answeredLate takes the answer of an owner to a read that is decided.
func (t *repairing) answeredLate(now core.Now, p *peer, set version.Siblings, out *core.Out) {
	r := t.r
	switch {
	case p.State != quorum.Asked:
	case t.awaitsRead() && !r.c.merge(&r.found.merged, set):
		p.State = quorum.Failed
	case t.awaitsRead(), set.Covers(r.found.merged):
		p.answer = set
		r.calls.succeeded(now, p, out)
	case !r.replied && !p.repaired:
		r.ask(now, p, out) // what else it has, a later read will find
	}
}

func (t *repairing) settle(now core.Now, out *core.Out) outcome {
	r := t.r
	if !r.replied {
		return t.settleBlocking(now, out)
	}
	if !t.sent && !r.awaitsAnswer() {
		r.Deadline = t.deadline(now)
		t.sendSets(now, out)
	}
	if r.awaitsAnswer() {
		return then(wait)
	}
	return t.end(now, clientop.Result{})
}

// sendSets sends each owner that is behind what the read has found.
func (t *repairing) sendSets(now core.Now, out *core.Out) {
	r := t.r
	t.sent = true
	for i := range r.calls.peers {
		if p := &r.calls.peers[i]; t.isBehind(p) {
			r.ask(now, p, out)
		}
	}
	if t.isBehindHere() {
		t.apply(out)
	}
}

// apply merges what the read has found into this node's own replica.
func (t *repairing) apply(out *core.Out) {
	r := t.r
	invariant.Check(r.ownsRead(), "a read repairs this node's replica only if it is an owner")
	batch, why := r.c.local.Apply(r.Key, r.found.merged, out)
	if why != 0 {
		r.own.State = quorum.Failed
		r.c.repairs.counts.Failed++
		return
	}
	if !r.found.own.Covers(r.found.merged) {
		r.c.repairs.counts.Own++
	}
	r.awaitOwn(batch)
}

// beforeAnswer starts what a blocking read does before its answer. Owners that answered with all of
// the set have it already; the others are sent it.
func (t *repairing) beforeAnswer(now core.Now, out *core.Out) outcome {
	r := t.r
	invariant.Check(!r.rule.Sloppy, "a blocking read counts only owners")
	syncing := r.own.State == quorum.Asked && r.ownsRead()
	t.sendSets(now, out)
	if syncing { // its answer is not merged, but may have all of it soon
		t.apply(out)
	}
	if t.votes().Verdict() != quorum.Won {
		r.c.repairs.counts.Waited++
	}
	return then(settle)
}

// votes counts the owners that have what a blocking read returns.
func (t *repairing) votes() quorum.Tally { return t.r.quorum().Count(t.r.c.view.ReadLayout()) }

// settleBlocking answers once R owners have what the read returns, or cannot any more. Where one that
// was sent it fails, another owner gets it.
func (t *repairing) settleBlocking(now core.Now, out *core.Out) outcome {
	r, votes := t.r, t.votes()
	switch verdict := votes.Verdict(); verdict {
	case quorum.Won:
		r.c.countQuorum(telemetry.QuorumRepair, verdict, votes)
		return t.end(now, r.resultOfGet(now, votes))
	case quorum.Lost:
		r.c.countQuorum(telemetry.QuorumRepair, verdict, votes)
		return t.end(now, votes.Result(contract.CodeQuorum, clientop.NotWritten))
	case quorum.Undecided:
	}
	next := r.calls.inState(quorum.Idle)
	if next == nil || r.quorum().Expected(r.c.view.ReadLayout()) >= votes.Need {
		return then(wait)
	}
	r.ask(now, next, out)
	return then(settle)
}

func (t *repairing) expire(now core.Now, _ *core.Out) outcome {
	if t.r.replied {
		return t.end(now, clientop.Result{})
	}
	votes := t.votes()
	t.r.c.countQuorum(telemetry.QuorumRepair, quorum.Undecided, votes)
	return t.end(now, votes.Result(contract.CodeTimeout, clientop.NotWritten))
}

// relayout ends repairs after the answer, since the owners may be others. A blocking read starts over.
func (t *repairing) relayout(now core.Now, _ *core.Out) outcome {
	switch {
	case !t.r.hasNewOwners():
		return then(wait)
	case t.r.replied:
		return t.end(now, clientop.Result{})
	}
	return then(restart)
}
