package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/peercall"
	"github.com/dynamo-kv/dynamo/internal/version"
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
	*request
	untimed
	sent bool   // the sets are on their way; until then answers of owners are awaited
	held uint64 // bytes that the request counts for in repairs.held
}

// repairs limits and counts the repairs of a shard.
type repairs struct {
	open     int    // reads that are answered and not over
	held     uint64 // bytes that they keep in memory
	counts   core.RepairReport
	reported core.RepairReport
	at       time.Duration // Mono, of the latest report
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

// afterAnswer follows the answer of a read. The owners that were asked are awaited, then each that has less
// than all of them together gets the set. Most reads end here, since all have answered alike.
func (r *repairing) afterAnswer(now core.Now, out *core.Out) {
	r.task, r.repeats = r, false
	behind := 0
	for i := range r.peers {
		p := &r.peers[i]
		switch {
		case p.state == asked && p.owner == "":
		case p.state != done:
			p.state = failed
		case r.isBehind(p):
			behind++
		}
	}
	if r.isBehindHere() {
		behind++
	}
	switch {
	case behind == 0 && !r.awaitsAnswer():
		r.end(now, core.Result{}, out)
	case !r.fits():
		r.c.repairs.counts.Dropped += uint64(behind)
		r.end(now, core.Result{}, out)
	default:
		r.Deadline = r.deadline(now)
		r.settle(now, out)
	}
}

// fits reports whether the read may keep its set for repairs, and takes the memory: a set for each
// owner. One read always may, however large its set is. Anti-entropy repairs the others.
func (r *repairing) fits() bool {
	c := r.c
	limit := c.config.RepairBytes / uint64(c.shard.Count)
	if limit == 0 {
		return false
	}
	need := uint64(len(r.peers)+1) * uint64(r.Key.Len()+r.read.merged.Size())
	if c.repairs.open >= maxRepairs || c.background > maxBackground ||
		c.repairs.held > 0 && c.repairs.held+need > limit {
		c.counters.Limits[core.LimitRepairs]++
		return false
	}
	r.held = need
	c.repairs.open++
	c.repairs.held += need
	return true
}

// end ends the request, and counts the repairs that have failed.
func (r *repairing) end(now core.Now, result core.Result, out *core.Out) {
	repairs := &r.c.repairs
	if r.held > 0 {
		repairs.open--
		repairs.held -= r.held
	}
	late := r.Deadline <= now.Mono
	for i := range r.peers {
		if p := &r.peers[i]; p.repaired && (p.state == failed || late && p.state != done) {
			repairs.counts.Failed++
		}
	}
	r.finish(now, result, out)
}

// deadline returns when the repair is given up: each owner is asked once. A message that is made from
// a request's state must not outlive the request's own messages.
func (r *repairing) deadline(now core.Now) time.Duration {
	return min(now.Mono+r.longestTimeout()+peercall.Transfer(r.read.merged.Size(), 0), r.began+id.MaxMessageAge)
}

// isBehind reports whether a node has answered as an owner, with less than all answers together.
func (r *repairing) isBehind(p *peer) bool {
	return p.state == done && p.owner == "" && !p.answer.Covers(r.read.merged)
}

// isBehindHere reports the same of this node. What it has stored since the read began does not count
// yet: a set that is merged twice is the same.
func (r *repairing) isBehindHere() bool {
	return r.local == done && r.ownsRead() && !r.read.own.Covers(r.read.merged)
}

func (r *repairing) message(_ core.Now, p *peer) (core.Message, int) {
	p.repaired = true
	r.c.repairs.counts.Sent++
	return &core.Apply{Key: r.Key, Set: r.read.merged}, r.read.merged.Size()
}

func (r *repairing) answered(now core.Now, p *peer, m core.Message, out *core.Out) {
	switch m := m.(type) {
	case *core.Applied:
		if p.repaired {
			r.succeeded(now, p, out)
		}
	case *core.ReadReply:
		r.answeredLate(now, p, m.Set, out)
	}
}

// answeredLate takes the answer of an owner to a read that is decided.
func (r *repairing) answeredLate(now core.Now, p *peer, set version.Siblings, out *core.Out) {
	awaited := r.replied && !r.sent
	switch {
	case p.state != asked:
	case awaited && !r.c.merge(&r.read.merged, set):
		p.state = failed
	case awaited, set.Covers(r.read.merged):
		p.answer = set
		r.succeeded(now, p, out)
		return
	case !r.replied && !p.repaired:
		r.ask(now, p, out) // what else it has, a later read will find
	}
	r.advance(now, out)
}

func (r *repairing) settle(now core.Now, out *core.Out) {
	if !r.replied {
		r.settleBlocking(now, out)
		return
	}
	if r.awaitsAnswer() {
		return
	}
	if !r.sent {
		r.sent = true
		r.Deadline = r.deadline(now)
		r.sendSets(now, out)
	}
	if !r.awaitsAnswer() {
		r.end(now, core.Result{}, out)
	}
}

// sendSets sends each owner that is behind what the read has found.
func (r *repairing) sendSets(now core.Now, out *core.Out) {
	for i := range r.peers {
		if p := &r.peers[i]; r.isBehind(p) {
			r.ask(now, p, out)
		}
	}
	if r.isBehindHere() {
		r.apply(out)
	}
}

// apply merges what the read has found into this node's own replica.
func (r *repairing) apply(out *core.Out) {
	batch, why := r.c.local.Apply(r.Key, r.read.merged, out)
	if why != 0 {
		r.local = failed
		r.c.repairs.counts.Failed++
		return
	}
	if !r.read.own.Covers(r.read.merged) {
		r.c.repairs.counts.Own++
	}
	r.awaitLocal(batch)
}

// beforeAnswer starts what a blocking read does before its answer. Owners that answered with all of
// the set have it already; the others are sent it.
func (r *repairing) beforeAnswer(now core.Now, out *core.Out) {
	r.task = r
	syncing := r.local == asked && r.ownsRead()
	r.sendSets(now, out)
	if syncing { // its answer is not merged, but may have all of it soon
		r.apply(out)
	}
	r.sent = true
	if r.count(r.c.view.ReadLayout()).verdict() != won {
		r.c.repairs.counts.Waited++
	}
	r.settleBlocking(now, out)
}

// settleBlocking answers once R owners have what the read returns, or cannot any more. Where one that
// was sent it fails, another owner gets it.
func (r *repairing) settleBlocking(now core.Now, out *core.Out) {
	for {
		t := r.count(r.c.view.ReadLayout())
		switch verdict := t.verdict(); verdict {
		case won:
			r.c.countQuorum(core.QuorumRepair, verdict, t)
			r.end(now, r.read.found(now, t), out)
			return
		case lost:
			r.c.countQuorum(core.QuorumRepair, verdict, t)
			r.end(now, t.result(core.CodeQuorum, core.NotWritten), out)
			return
		case undecided:
		}
		next := r.inState(idle)
		if next == nil || r.expected() >= t.need {
			return
		}
		r.ask(now, next, out)
	}
}

func (r *repairing) expire(now core.Now, out *core.Out) {
	if r.replied {
		r.end(now, core.Result{}, out)
		return
	}
	t := r.count(r.c.view.ReadLayout())
	r.c.countQuorum(core.QuorumRepair, undecided, t)
	r.end(now, t.result(core.CodeTimeout, core.NotWritten), out)
}

// relayout ends repairs after the answer, since the owners may be others. A blocking read starts over.
func (r *repairing) relayout(now core.Now, out *core.Out) {
	switch {
	case !r.read.hasNewOwners():
	case r.replied:
		r.end(now, core.Result{}, out)
	default:
		r.sent = false
		r.restart(now, out)
	}
}
