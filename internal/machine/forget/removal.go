package forget

import (
	"slices"
	"sort"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// answerTimeout is the time for the answer to a request. A member may have to read MaxForgetKeys
	// keys from a slow disk.
	answerTimeout = 3 * time.Second

	// maxAttempts limits how often a member is asked in one step. A blocker is asked only once. After a
	// refusal or a failed send the next attempt follows after retryPause, so that gossip can spread
	// news of a restart.
	maxAttempts = 5
	retryPause  = time.Second

	// LongestStep is how long a step may wait for one member, when the others have answered.
	LongestStep = maxAttempts * (answerTimeout + retryPause)

	// roundGap is the time between the two rounds. A longer Config.TTL passes before the first one, when
	// the key needs no memory.
	roundGap = id.MinTombstoneTTL

	// blockedPause is the time after which the next batch is tried while a member blocks removals.
	blockedPause = time.Minute

	// maxGaps is the time, in gaps between the rounds, for which a removal is retried after its first round,
	// and for which tokens are kept.
	maxGaps = 2
)

// step is the progress of a removal.
type step uint8

const (
	confirming   step = iota // all members are asked for the first time, and keep tokens
	reconfirming             // all members are asked whether they still have their tokens
	removing                 // the owners are told to remove the keys
)

// kind is what is removed from the keys of a removal.
type kind uint8

const (
	deletedKeys  kind = iota // the whole key, which was deleted or has ended
	idleClocks               // all clock entries without a version, if the key does not change
	activeClocks             // clock entries of ended actors, even if the key changes
	kinds
)

// gap returns the minimum time between the two rounds.
func (f *Forget) gap() time.Duration { return min(f.config.TTL, roundGap) }

// removal is the removal of a batch of keys or clock entries from one partition.
type removal struct {
	partition    ring.Partition
	kind         kind
	number       uint64
	step         step
	keys         []core.KeyDigest
	unconfirmed  []bool        // by index of keys: a member does not confirm the key
	participants []participant // members that must answer the current step
	dueAt        time.Duration // Mono, when the next step begins, while the removal waits
	retryUntil   time.Duration // Mono, after which a failed step is not repeated
	// batch is the one that this node's own answer waits for, or 0 if it is durable.
	batch uint64
}

// participant is a member that must answer the current step of a removal.
type participant struct {
	node     id.Node
	answered bool
	attempts int
	call     peercall.Call
	awaited  bool          // it was asked, and the request has not failed
	due      time.Duration // Mono, when it is asked again, or becomes a blocker
}

// nextDue returns when the next participant is due.
func (r *removal) nextDue() time.Duration {
	at := core.Never
	for i := range r.participants {
		if !r.participants[i].answered {
			at = min(at, r.participants[i].due)
		}
	}
	return at
}

// awaitsAnswer reports whether a participant was asked and may still answer.
func (r *removal) awaitsAnswer() bool {
	return slices.ContainsFunc(r.participants, func(a participant) bool { return a.awaited && !a.answered })
}

// bytes returns how much memory the removal takes.
func (r *removal) bytes() int {
	n := removalOverhead
	for i := range r.keys {
		n += r.keys[i].Key.Len() + keyOverhead
	}
	return n
}

// markUnconfirmed notes the keys that a member does not confirm, by their indexes.
func (r *removal) markUnconfirmed(except []uint32) {
	for _, i := range except {
		if int(i) < len(r.unconfirmed) {
			r.unconfirmed[i] = true
		}
	}
}

// beginReady begins the next removal that a scan has prepared.
func (f *Forget) beginReady(now core.Now, out *core.Out) {
	r := f.ready[0]
	f.ready = f.ready[1:]
	f.number++
	r.number = f.number
	f.removals[r.number] = r
	f.waitingBytes += r.bytes()
	f.begin(now, r, confirming, out)
}

// begin begins a step of a removal, first at this node and then at the others.
func (f *Forget) begin(now core.Now, r *removal, s step, out *core.Out) {
	f.active = r
	f.generation++
	r.step = s
	r.unconfirmed = make([]bool, len(r.keys))
	switch s {
	case confirming, reconfirming:
		var except []uint32
		except, r.batch = f.confirm(now, r.partition, r.number, s == reconfirming, r.keys, out)
		r.markUnconfirmed(except)
		f.dropUnconfirmed(r)
	case removing: // keys that this node has lost may still exist at other owners
		f.forget(now, r.partition, r.number, r.keys, out)
	}
	if out.Failed != nil {
		return
	}
	if len(r.keys) == 0 {
		f.end(r)
		return
	}
	r.participants = f.participants(r)
	for i := range r.participants {
		f.send(now, r, &r.participants[i], out)
	}
	f.advance(now, out)
}

// participants returns the members that must answer the current step.
func (f *Forget) participants(r *removal) []participant {
	var all []participant
	for _, p := range f.view.Peers {
		owner := f.owns(p.ID, r.partition)
		if r.step == removing && !owner || !owner && bug.On(bug.ReapWithoutOthers) {
			continue
		}
		all = append(all, participant{node: p.ID})
	}
	return all
}

// owns reports whether a member owns a partition in the layout of its site.
func (f *Forget) owns(n id.Node, p ring.Partition) bool {
	return f.layout.Owns(n, p) || slices.ContainsFunc(f.view.Sites, func(s core.Site) bool { return s.Layouts.Newest().Owns(n, p) })
}

// dropUnconfirmed removes the keys that a member does not confirm from a removal. This node drops its
// tokens for them, so that the next scan includes them again.
func (f *Forget) dropUnconfirmed(r *removal) {
	f.waitingBytes -= r.bytes()
	kept := r.keys[:0:0]
	for i, k := range r.keys {
		if r.unconfirmed[i] {
			f.tokens.drop(k.Key.Position(), r.number)
		} else {
			kept = append(kept, k)
		}
	}
	r.keys, r.unconfirmed = kept, make([]bool, len(kept))
	f.waitingBytes += r.bytes()
}

// send asks a participant. If its breaker is open, the attempt counts as failed.
func (f *Forget) send(now core.Now, r *removal, a *participant, out *core.Out) {
	a.attempts++
	if f.caller.Open(a.node) {
		a.awaited, a.due = false, now.Mono+retryPause
		return
	}
	f.caller.Try(&a.call, a.node)
	a.awaited, a.due = true, now.Mono+answerTimeout
	f.pool.ChargeRemote(now.Mono, &f.slot, admission.MessageCost+admission.ItemCost*len(r.keys))
	var m core.Message
	switch r.step {
	case confirming, reconfirming:
		m = &core.Confirm{Round: r.number, Again: r.step == reconfirming, Members: f.members, Keys: r.keys}
	case removing:
		m = &core.Forget{Round: r.number, Members: f.members, Keys: r.keys}
	}
	out.Sends = append(out.Sends, core.Envelope{
		From: f.config.Self, To: a.node, Cluster: f.view.Cluster, Start: f.config.Start,
		Req: f.reqID(), Partition: r.partition, Stamp: f.view.Stamp(), Deadline: a.due, Msg: m,
	})
}

// reqID returns the ID of all requests of the current step.
func (f *Forget) reqID() core.ReqID {
	return core.NewReqID(f.config.Shard, core.MachineForget, 0, f.generation)
}

// retry asks the participants again that are due. If one has no attempts left, the removal is postponed.
func (f *Forget) retry(now core.Now, out *core.Out) {
	r := f.active
	for i := range r.participants {
		a := &r.participants[i]
		if a.answered || a.due > now.Mono {
			continue
		}
		if a.awaited {
			f.caller.Failed(&a.call, peercall.NoReply, out)
		}
		if a.attempts >= maxAttempts || f.isBlocker(a.node) {
			f.block(now, a.node)
			if bug.On(bug.ReapWithoutSilent) {
				a.answered = true
				continue
			}
			f.postpone(now, r)
			return
		}
		f.send(now, r, a, out)
	}
	f.advance(now, out)
}

// Deliver handles a member's answer.
func (f *Forget) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	a := f.awaited(e.Req, e.From)
	if a == nil {
		return
	}
	switch m := e.Msg.(type) {
	case *core.Confirmed:
		if f.active.step == removing {
			return
		}
		f.active.markUnconfirmed(m.Except)
	case *core.Forgotten:
		if f.active.step != removing {
			return
		}
	case *core.Refused:
		f.caller.RefusedBy(&a.call, e, out)
		a.awaited, a.due = false, now.Mono+retryPause
		f.afterStep(now)
		return
	default:
		return // no valid answer
	}
	a.answered = true
	f.caller.Answered(now.Mono, &a.call, 0, out)
	f.unblock(a.node)
	f.advance(now, out)
	f.afterStep(now)
}

// SendFailed handles a request that was not sent.
func (f *Forget) SendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if e.Reply {
		return
	}
	a := f.awaited(e.Req, e.To)
	if a == nil {
		out.Reports = append(out.Reports, core.PeerReport{Peer: e.To, Failed: 1})
		return
	}
	f.caller.Failed(&a.call, peercall.NotSent, out)
	a.awaited, a.due = false, now.Mono+retryPause
	f.afterStep(now)
}

// awaited returns the participant whose answer to a request is missing, or nil if the request is not one
// of the current step.
func (f *Forget) awaited(req core.ReqID, n id.Node) *participant {
	if f.active == nil || req != f.reqID() {
		return nil
	}
	i := slices.IndexFunc(f.active.participants, func(a participant) bool { return a.node == n && !a.answered })
	if i < 0 {
		return nil
	}
	return &f.active.participants[i]
}

// advance begins the next step when all participants have answered.
func (f *Forget) advance(now core.Now, out *core.Out) {
	r := f.active
	if r.batch != 0 || slices.ContainsFunc(r.participants, func(a participant) bool { return !a.answered }) {
		return
	}
	if r.step == removing {
		f.end(r)
		return
	}
	f.skipDeleted(r)
	f.dropUnconfirmed(r)
	switch {
	case len(r.keys) == 0:
		f.end(r)
	case r.step == reconfirming || bug.On(bug.ReapEarly):
		f.begin(now, r, removing, out)
	default:
		r.retryUntil = now.Mono + maxGaps*f.gap()
		due := now.Mono + f.gap()
		if bug.On(bug.SecondRoundAtOnce) {
			due = now.Mono
		}
		f.enqueue(r, reconfirming, due)
	}
}

// skipDeleted excludes deleted keys from a removal of clock entries, if another removal already waits to
// remove them as a whole. A change of their clocks would cancel that one.
func (f *Forget) skipDeleted(r *removal) {
	if r.kind != activeClocks {
		return
	}
	for i := range r.keys {
		number, ok := f.tokens.unchanged.get(r.keys[i].Key.Position())
		if other := f.removals[number]; ok && other != nil && other.kind == deletedKeys {
			r.unconfirmed[i] = true
		}
	}
}

// enqueue lets the active removal wait until its next step is due.
func (f *Forget) enqueue(r *removal, next step, due time.Duration) {
	f.active = nil
	r.step, r.participants, r.dueAt = next, nil, due
	at := sort.Search(len(f.waiting), func(i int) bool { return f.waiting[i].dueAt > due })
	f.waiting = slices.Insert(f.waiting, at, r)
	f.progress.Waiting += len(r.keys)
}

// dequeue returns the first waiting removal.
func (f *Forget) dequeue() *removal {
	r := f.waiting[0]
	f.waiting = f.waiting[1:]
	f.progress.Waiting -= len(r.keys)
	return r
}

// postpone repeats the current step later, because a member does not answer. If the member was only
// unreachable, it still has its tokens. There are none in the first step, so that the removal ends, and the
// next scan starts it again.
func (f *Forget) postpone(now core.Now, r *removal) {
	if due := now.Mono + min(f.config.Interval, f.gap()/2); r.step != confirming && due < r.retryUntil {
		f.enqueue(r, r.step, due)
		return
	}
	if r.step == confirming { // the other keys would wait for the same member
		f.scanPaused = now.Mono + blockedPause
	}
	f.progress.Cancelled++
	f.end(r)
}

// end ends the active removal.
func (f *Forget) end(r *removal) {
	f.active = nil
	f.release(r)
}

// release frees what a removal uses, including this node's tokens.
func (f *Forget) release(r *removal) {
	f.waitingBytes -= r.bytes()
	delete(f.removals, r.number)
	for _, k := range r.keys {
		f.tokens.drop(k.Key.Position(), r.number)
	}
}

// cancelAll cancels all removals.
func (f *Forget) cancelAll() {
	if f.active != nil {
		f.waiting = append(f.waiting, f.active)
		f.active = nil
	}
	f.progress.Cancelled += uint64(len(f.waiting))
	for _, r := range f.waiting {
		f.release(r)
	}
	f.waiting, f.ready, f.progress.Waiting = nil, nil, 0
	f.generation++
}
