package removal

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// answerTimeout is the time for the answer to a request. A member may have to read a batch from a slow disk.
	answerTimeout = 3 * time.Second

	// maxAttempts limits how often a request is sent to a member. A blocker is asked only once. After a refusal or a failed send,
	// the next attempt follows after retryPause, so that gossip can spread the news of a restart.
	maxAttempts = 5
	retryPause  = time.Second
)

// exchange is the latest request of a round.
type exchange struct {
	peercall.Request
	message     core.Message
	unconfirmed []bool // by index of the request's keys
	batch       uint64 // must be durable before this node's own answer counts
	// contactAt is the latest Mono at which a node that has answered may have been in contact with a silent member, or noContact.
	contactAt time.Duration
}

// participant is a member that takes part in a round.
type participant struct {
	node   id.Node
	start  uint64
	owner  bool
	former bool // it is no holder in the live layouts, but is not released yet

	serial  uint64 // of its track
	empty   bool   // see track.empty
	changed bool   // its collected filter has a key
	epochs  uint64 // see core.Tracked
}

// isAskedIn reports whether a participant gets the requests of a phase.
func (a *participant) isAskedIn(p phase) bool {
	if p == comparing {
		return !a.empty
	}
	return a.owner || p != removing && p != pollingOwners
}

// ask executes a request at this node, and sends it to the other participants.
func (rm *Remover) ask(now core.Now, r *round, message core.Message, out *core.Out) {
	_, _, keys := fieldsOf(message)
	answer, batch := rm.answer(now, r.partition.number, message, out)
	r.exchange = exchange{
		ID: rm.sender.NewID(0), Partition: r.partition.number,
		message: message, unconfirmed: make([]bool, len(keys)), batch: batch, contactAt: noContact,
	}
	if !rm.accept(now, r, rm.config.Self, answer) || out.Failed != nil {
		rm.cancel(r)
		return
	}
	for _, a := range r.participants[1:] {
		if a.isAskedIn(r.phase) {
			r.Targets = append(r.Targets, peercall.Target{Node: a.node})
			rm.send(now, r, r.Target(a.node), out)
		}
	}
}

// send asks a participant. If its breaker is open, the attempt counts as failed.
func (rm *Remover) send(now core.Now, r *round, t *peercall.Target, out *core.Out) {
	t.Tries++
	if rm.sender.Open(t.Node) {
		t.Due = now.Mono + retryPause
		return
	}
	rm.budget.chargeRemote(now.Mono, admission.MessageCost)
	rm.sender.Send(&r.Request, t, now.Mono+answerTimeout, r.message, out)
}

// accept notes the answer of a participant. It returns false if the round cannot succeed any more.
func (rm *Remover) accept(now core.Now, r *round, from id.Node, answer core.Message) (ok bool) {
	var except []uint32
	switch m := answer.(type) {
	case *core.Tracked:
		ok = r.acceptTrack(from, m)
		r.noteQuiet(now, m.Quiet)
	case *core.Confirmed:
		ok, except = r.phase == comparing, m.Except
	case *core.Forgotten:
		ok = r.phase == removing || r.phase == reading
	case *core.Polled:
		ok, except = r.lives != nil, m.Except
		if ok {
			r.noteQuiet(now, m.Quiet)
			r.lives.add(m)
		}
	}
	for _, i := range except {
		if int(i) < len(r.unconfirmed) {
			r.unconfirmed[i] = true
		}
	}
	if delaysKeys := r.removesKeys() && len(except) > 0; !ok || delaysKeys {
		r.partition.delay.blame(now, from)
	}
	return ok
}

// acceptTrack is accept for a track.
func (r *round) acceptTrack(from id.Node, m *core.Tracked) bool {
	a := &r.participants[slices.IndexFunc(r.participants, func(a participant) bool { return a.node == from })]
	if r.phase == announcing {
		a.serial = m.Serial
		a.empty = m.Empty
		a.epochs = m.Epochs
		return m.Serial != 0
	}
	a.changed = len(m.Changed) > 0
	if m.Serial != a.serial {
		// The participant has lost the track that began before the comparison, and may have begun another one for a late
		// copy of the announcement. That track lacks the changes in between, so the round could remove the tombstone of
		// a value that the participant has got meanwhile (scenario removal-second-track).
		return false
	}
	fits := !a.changed || len(m.Changed) == r.changed.size
	if r.phase != collecting || !fits {
		return false
	}
	r.changed.merge(m.Changed)
	return true
}

// dueOf returns when the next step of an active round is due.
func (rm *Remover) dueOf(r *round) time.Duration {
	if !r.Pending() && r.batch <= rm.durable {
		return r.gate.RetryAt()
	}
	return r.NextDue()
}

// retry asks the participants again that are due. If a participant has no attempts left, the round is postponed.
func (rm *Remover) retry(now core.Now, r *round, out *core.Out) {
	for i := range r.Targets {
		t := &r.Targets[i]
		if t.Acked || t.Due > now.Mono {
			continue
		}
		if t.Call.Pending() {
			rm.sender.Failed(&t.Call, peercall.NoReply, out)
		}
		attempts := maxAttempts
		if t.Node == r.partition.delay.blocker || rm.sender.IsDown(t.Node) {
			attempts = 1
		}
		if t.Tries >= attempts && r.kind == core.RoundLives {
			rm.cancel(r) // the member may have extended a life
			return
		}
		if t.Tries >= attempts {
			// A silent participant may still have a deleted value. If the round removed the tombstone without it, the
			// value would come back when the participant returns.
			rm.block(now, r.partition, t.Node)
			rm.postpone(now, r)
			return
		}
		rm.send(now, r, t, out)
	}
}

// postpone repeats a request later, because a member does not answer. If the member is only unreachable, it keeps its track.
// A round that has not waited yet is cancelled instead, which loses little.
func (rm *Remover) postpone(now core.Now, r *round) {
	due := now.Mono + min(rm.config.Interval, rm.gap()/2)
	if !r.hasWaited() || due >= r.deadline {
		rm.cancel(r)
		return
	}
	for i := range r.Targets {
		r.Targets[i].Tries, r.Targets[i].Call = 0, peercall.Call{}
	}
	rm.suspend(r, due)
}

// Deliver handles a member's answer.
func (rm *Remover) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	r, t := rm.active.Awaited(e.Req, e.From)
	if t == nil {
		return
	}
	if _, refused := e.Msg.(*core.Refused); refused {
		rm.sender.RefusedBy(&t.Call, e, out)
		t.Due = now.Mono + retryPause
	} else {
		rm.sender.Acknowledge(now, t, out)
		if !rm.accept(now, r, e.From, e.Msg) {
			rm.cancel(r)
		}
	}
	rm.schedule(now)
}

// SendFailed handles a request that was not sent.
func (rm *Remover) SendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if e.Reply {
		return
	}
	_, t := rm.active.Awaited(e.Req, e.To)
	if t == nil {
		out.Reports = append(out.Reports, core.PeerReport{Peer: e.To, Failed: 1})
		return
	}
	rm.sender.Failed(&t.Call, peercall.NotSent, out)
	t.Due = now.Mono + retryPause
	rm.schedule(now)
}
