package forget

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/bug"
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
	request     core.Message
	id          core.ReqID
	unconfirmed []bool // by index of the request's keys
	batch       uint64 // must be durable before this node's own answer counts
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

	pending  bool // it must still answer the latest request
	inFlight bool // the request was sent, and has not failed
	attempts int
	call     peercall.Call
	due      time.Duration // Mono, when it is asked again, or becomes a blocker
}

// isAskedIn reports whether a participant gets the requests of a phase.
func (a *participant) isAskedIn(p phase) bool {
	if p == comparing {
		return !a.empty
	}
	return p != removing || a.owner
}

// ask executes a request at this node, and sends it to the other participants.
func (f *Forget) ask(now core.Now, r *round, request core.Message, out *core.Out) {
	f.generation++
	_, _, keys := fieldsOf(request)
	answer, batch := f.answer(now, r.partition.number, request, out)
	r.exchange = exchange{
		request: request, id: core.NewReqID(f.config.Shard, core.MachineForget, 0, f.generation),
		unconfirmed: make([]bool, len(keys)), batch: batch,
	}
	if !f.accept(now, r, &r.participants[0], answer) || out.Failed != nil {
		f.cancel(r)
		return
	}
	for i := 1; i < len(r.participants); i++ {
		if a := &r.participants[i]; a.isAskedIn(r.phase) {
			a.pending, a.attempts = true, 0
			f.send(now, r, a, out)
		}
	}
}

// send asks a participant. If its breaker is open, the attempt counts as failed.
func (f *Forget) send(now core.Now, r *round, a *participant, out *core.Out) {
	a.attempts++
	if f.caller.Open(a.node) {
		a.inFlight, a.due = false, now.Mono+retryPause
		return
	}
	f.caller.Try(&a.call, a.node)
	a.inFlight, a.due = true, now.Mono+answerTimeout
	f.budget.chargeRemote(now.Mono, admission.MessageCost)
	out.Sends = append(out.Sends, core.Envelope{
		From: f.config.Self, To: a.node, Cluster: f.view.Cluster, Start: f.config.Start,
		Req: r.exchange.id, Partition: r.partition.number, Stamp: f.view.Stamp(), Deadline: a.due, Msg: r.exchange.request,
	})
}

// accept notes the answer of a participant. It returns false if the round cannot succeed any more.
func (f *Forget) accept(now core.Now, r *round, a *participant, answer core.Message) (ok bool) {
	var except []uint32
	switch m := answer.(type) {
	case *core.Tracked:
		ok = r.acceptTrack(a, m)
	case *core.Confirmed:
		ok, except = r.phase == comparing, m.Except
	case *core.Forgotten:
		ok = r.phase == removing
	}
	for _, i := range except {
		if int(i) < len(r.exchange.unconfirmed) {
			r.exchange.unconfirmed[i] = true
		}
	}
	if !ok || len(except) > 0 && r.kind == core.RoundKeys {
		r.partition.delay.blame(now, a.node)
	}
	return ok
}

// acceptTrack is accept for a track. The collected track must be the one that has begun before the comparison. A participant may
// have lost that track, and begun another one for a late copy of the announcement (scenario reap-second-track).
func (r *round) acceptTrack(a *participant, m *core.Tracked) bool {
	if r.phase == announcing {
		a.serial, a.empty = m.Serial, m.Empty
		return m.Serial != 0
	}
	same := m.Serial == a.serial || bug.On(bug.AcceptAnyTrack)
	a.changed = len(m.Changed) > 0
	fits := !a.changed || len(m.Changed) == r.changed.size
	if r.phase != collecting || !same || !fits {
		return false
	}
	r.changed.merge(m.Changed)
	return true
}

// dueOf returns when the next step of an active round is due.
func (f *Forget) dueOf(r *round) time.Duration {
	at := core.Never
	for i := range r.participants {
		if a := &r.participants[i]; a.pending {
			at = min(at, a.due)
		}
	}
	if at == core.Never && r.exchange.batch <= f.durable {
		return 0
	}
	return at
}

// stepRound does the step of an active round that is due.
func (f *Forget) stepRound(now core.Now, r *round, out *core.Out) {
	if slices.ContainsFunc(r.participants, func(a participant) bool { return a.pending }) {
		f.retry(now, r, out)
	} else {
		f.advance(now, r, out)
	}
}

// retry asks the participants again that are due. If a participant has no attempts left, the round is postponed.
func (f *Forget) retry(now core.Now, r *round, out *core.Out) {
	for i := range r.participants {
		a := &r.participants[i]
		if !a.pending || a.due > now.Mono {
			continue
		}
		if a.inFlight {
			f.caller.Failed(&a.call, peercall.NoReply, out)
		}
		attempts := maxAttempts
		if a.node == r.partition.delay.blocker || f.isDown(a.node) {
			attempts = 1
		}
		switch {
		case a.attempts < attempts:
			f.send(now, r, a, out)
		case bug.On(bug.ReapWithoutSilent):
			a.pending = false
		default:
			f.block(now, r.partition, a.node)
			f.postpone(now, r)
			return
		}
	}
}

// postpone repeats a request later, because a member does not answer. If the member is only unreachable, it keeps its track.
// A round that has not waited yet is cancelled instead, which loses little.
func (f *Forget) postpone(now core.Now, r *round) {
	due := now.Mono + min(f.config.Interval, f.gap()/2)
	if r.phase < waiting || due >= r.deadline {
		f.cancel(r)
		return
	}
	for i := range r.participants {
		a := &r.participants[i]
		a.inFlight, a.attempts, a.call = false, 0, peercall.Call{}
	}
	f.suspend(r, due)
}

// isDown reports whether a member is dead, or its breaker is open.
func (f *Forget) isDown(n id.Node) bool {
	p, known := f.view.Peer(n)
	return known && (p.Status == core.Dead || f.caller.Open(n))
}

// Deliver handles a member's answer.
func (f *Forget) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	r, a := f.awaited(e.Req, e.From)
	if a == nil {
		return
	}
	if _, refused := e.Msg.(*core.Refused); refused {
		f.caller.RefusedBy(&a.call, e, out)
		a.inFlight, a.due = false, now.Mono+retryPause
	} else {
		f.caller.Answered(now.Mono, &a.call, 0, out)
		a.pending = false
		if !f.accept(now, r, a, e.Msg) {
			f.cancel(r)
		}
	}
	f.schedule(now)
}

// SendFailed handles a request that was not sent.
func (f *Forget) SendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if e.Reply {
		return
	}
	_, a := f.awaited(e.Req, e.To)
	if a == nil {
		out.Reports = append(out.Reports, core.PeerReport{Peer: e.To, Failed: 1})
		return
	}
	f.caller.Failed(&a.call, peercall.NotSent, out)
	a.inFlight, a.due = false, now.Mono+retryPause
	f.schedule(now)
}

// awaited returns the participant whose answer to a request is missing, or nil.
func (f *Forget) awaited(req core.ReqID, n id.Node) (*round, *participant) {
	for _, r := range f.active {
		if r.exchange.id != req {
			continue
		}
		if i := slices.IndexFunc(r.participants, func(a participant) bool { return a.node == n && a.pending }); i >= 0 {
			return r, &r.participants[i]
		}
	}
	return nil, nil
}
