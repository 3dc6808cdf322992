package guarded

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

// ask asks all owners the question of the present step in a usual round. So many bytes are sent or stored for it.
func (r *rounds) ask(now core.Now, bytes int, out *core.Out) {
	m := r.m
	m.start(r)
	m.listVoters(now, &r.poll, m.view.Guard.Live)
	if r.step == accepting {
		r.askToAccept(now, out)
	} else {
		m.askSpares(now, &r.ticket, &r.poll, r.question, out)
	}
	r.awaitAnswers(now, bytes, r.tries, out)
	r.settle(now, out)
}

func (r *rounds) deliver(now core.Now, e *core.Envelope, out *core.Out) {
	v := r.find(e.From)
	if v == nil {
		return
	}
	if v.answer == granted {
		r.noteWitness(now, e, out)
		return
	}
	r.waitedForVote(now, e.From)
	switch a := e.Msg.(type) {
	case *core.Refused:
		if r.sendsDataAfter(now, v, a, out) {
			return
		}
		r.noteRefusal(e.From, a, out)
	case *core.Prepared:
		if r.step.isAccepting() {
			return // it answers another question
		}
		r.takePrepared(v, a)
	case *core.Accepted:
		if r.step == reading || r.step == preparing {
			return // it has no state, so it is no promise
		}
		r.take(v, a.Granted, a.Disk, a.Promised)
		v.began, v.lived = r.next.Began, a.Lived
	}
	if r.step.isShort() {
		r.followShort(now, out)
	}
	r.settle(now, out)
}

// takePrepared takes an owner's answer to the first question.
func (r *rounds) takePrepared(v *voter, a *core.Prepared) {
	r.take(v, a.Granted, a.Disk, a.Promised)
	if !a.Granted {
		return
	}
	state, omitted := a.State, a.Omitted
	if a.Accepted == r.question.Known && a.Accepted != 0 {
		state, omitted = r.known, r.omitted
	}
	head := keystate.HeadOf(state)
	v.ballot, v.quiet, v.began, v.lived = a.Accepted, a.Promised <= a.Accepted, head.Began, a.Lived
	v.full, v.lostPromise = a.Full, a.LostPromise
	if r.found == nil || outranks(a, r.found) {
		r.found, r.next = &core.Prepared{Accepted: a.Accepted, State: state, Omitted: omitted, Age: a.Age, Sealed: a.Sealed}, head
		r.exists = r.exists || a.Accepted != 0 || a.Promised != 0 && r.step == reading
	}
}

// outranks reports whether a round prefers the state in one answer to that in another one.
func outranks(a, b *core.Prepared) bool {
	if rankOf(a) != rankOf(b) {
		return rankOf(a) > rankOf(b)
	}
	if isSealedAbove(a) != isSealedAbove(b) {
		// The other state has exactly the ballot of the seal, so it is void too.
		return isSealedAbove(a)
	}
	return cmp.Or(cmp.Compare(a.Accepted, b.Accepted), cmp.Compare(a.Age, b.Age)) > 0
}

func (r *rounds) take(v *voter, yes bool, disk uint64, promised core.Ballot) {
	v.answer, v.disk, r.highest = outbid, disk, max(r.highest, promised)
	if yes {
		v.answer = granted
	}
}

func (r *rounds) sendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	r.note(e.To, unreachable)
	r.settle(now, out)
}

// settle goes on when the present question has a majority, or can get none.
func (r *rounds) settle(now core.Now, out *core.Out) {
	if r.needsSpares() {
		r.askSpares(now, out)
	}
	switch won := r.hasWon(); {
	case won && r.needsAllOwners() && r.has(awaited):
		r.m.wakeAt(&r.ticket, min(r.due, now.Mono+minPatience+r.m.longestTrip(r.partition)))
	case won && (r.step.isAccepting() || !r.mayExpire(now)):
		r.advance(now, out)
	case !r.majority(mayVote):
		r.retry(now, out)
	case won || r.has(outbid) || r.has(refused): // the missing votes may be those of a node that has failed
		r.m.wakeAt(&r.ticket, min(r.due, now.Mono+now.Mono-r.asked+r.m.usual.mean+firstPause<<min(r.tries, 8)))
	}
}

// hasWon reports whether the present question has the votes that the round needs.
func (r *rounds) hasWon() bool {
	if r.step.isShort() {
		return r.majority(r.countsInShortRound)
	}
	return r.majority(hasVoted) && !r.awaitsSpace()
}

// advance ends a question that has a majority.
func (r *rounds) advance(now core.Now, out *core.Out) {
	invariant.Require(r.majority(hasVoted), "a round goes on only with a majority in each live group")
	switch r.step {
	case reading:
		r.endRead(now, out)
	case preparing:
		r.execute(now, out)
	case accepting:
		r.endDecided(now, out)
	case acceptingShort:
		r.m.counters.Short++
		r.endDecided(now, out)
	case pausing, preparingShort:
	}
}

// endDecided ends a round whose state a majority has accepted.
func (r *rounds) endDecided(now core.Now, out *core.Out) {
	r.short.undecided = false
	result := r.result(now)
	r.m.eraseLater(now, r, out)
	r.succeed(now, &result, out)
}

// retry gives up the present question. The proposals are executed again, which finds their outcomes if the owners have
// accepted them after all.
func (r *rounds) retry(now core.Now, out *core.Out) {
	r.waitedInVain(now)
	if r.step.isShort() {
		r.fallBack(now, out)
		return
	}
	code := r.obstacle()
	if code == contract.CodeStorageFull {
		r.needsFullDisk = true
		r.refuseForSpace(now, out)
		return
	}
	if code != contract.CodeOK {
		r.fail(now, code, out)
		return
	}
	if r.has(outbid) {
		r.m.counters.Conflicts++
		r.giveWay(now, out)
	} else if r.has(full) { // the owners with space are slow, or have no vote
		r.needsFullDisk = true
	}
	maxPause := min((firstPause+now.Mono-r.asked)<<min(r.tries, 8), r.pauseLimit())
	r.tries++
	mayBeFirstBallot := r.tries == 1 && !r.has(refused) // it may just have been below the owners' promises
	if mayBeFirstBallot || len(r.running)+len(r.waiting) == 0 {
		r.begin(now, true, out)
		return
	}
	r.step = pausing
	r.m.start(r)
	r.m.wakeAt(&r.ticket, now.Mono+time.Duration(r.m.rng.Int64N(int64(maxPause))))
}

// pauseLimit returns the longest pause before the next try.
func (r *rounds) pauseLimit() time.Duration {
	if !r.has(outbid) {
		return lastPause
	}
	// The other proposer needs two round trips without a higher ballot. If no pause were that long, neither would ever win.
	return lastPause + tripsPerRequest*r.m.longestTrip(r.partition)
}

// giveWay ends the proposals of background work, if another proposer has outbid a repeated round.
func (r *rounds) giveWay(now core.Now, out *core.Out) {
	if r.tries == 0 {
		return
	}
	// The other proposer may have clients, whose requests would time out while the two outbid each other. Background work finds the
	// key again in its next pass.
	for _, p := range slices.Concat(r.running, r.waiting) {
		if p.isBackground() {
			r.m.answer(now, p, core.Proposed{Code: contract.CodeOverloaded}, out)
		}
	}
	r.running = slices.DeleteFunc(r.running, (*proposal).isBackground)
	r.waiting = slices.DeleteFunc(r.waiting, (*proposal).isBackground)
}

func (r *rounds) wake(now core.Now, out *core.Out) {
	switch {
	case r.step == pausing:
		r.waitedInVain(now)
		r.begin(now, true, out)
	case r.awaitsTransfer(now):
		r.m.noteBusy(now)
		r.pingAwaited(now, out)
		r.m.wakeAt(&r.ticket, min(now.Mono+r.m.config.PeerTimeout, r.transferUntil))
	case r.has(spare):
		r.m.noteLatePeers(&r.poll)
		r.askSpares(now, out)
	case r.hasWon(): // it has waited for a further age, or for the last owner
		r.advance(now, out)
	default:
		r.pingAwaited(now, out)
		r.retry(now, out)
	}
}

// pingAwaited pings the peers that have not answered the present question.
func (r *rounds) pingAwaited(now core.Now, out *core.Out) {
	for _, v := range r.voters {
		if v.answer == awaited && v.node != r.m.config.Self {
			r.m.contact(v.node).ping(now, r.key, out)
		}
	}
}
