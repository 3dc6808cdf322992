package guarded

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// spareVersions is how many versions a round reserves for writes that arrive during its first question.
	spareVersions = 8

	// The pause before a round is tried again is random, and its limit doubles with each try. So two proposers do not
	// outbid each other for ever. With distant owners, the limit can exceed lastPause; see rounds.pauseLimit.
	firstPause = 2 * time.Millisecond
	lastPause  = 100 * time.Millisecond

	// renewAt is the number of ballots of a guard after which this node asks for the next guard. It is half of all.
	renewAt = 1 << 42
)

// proposal is a request that waits for a round.
type proposal struct {
	*core.Propose
	start    uint64        // of the process that has sent it
	arrived  time.Duration // Mono
	deadline time.Duration // Mono; it is not executed later
	// Exactly one of these says who waits for it.
	from    *core.Envelope
	request *request
	done    func(core.Now, *clientop.GuardedValue) // of background work, which needs a whole round

	evicts *eviction // nil unless the background work is an eviction

	code     contract.Code // of its execution in the present round
	version  uint64
	admitted bool // it has come before the present reservation
	lastTry  bool // one of its rounds has failed for lack of space
	// tentative says that it is a read of this node's client, and that another node is the key's proposer. It begins no whole round.
	tentative bool
}

// isBackground reports whether background work waits for the proposal, and no client.
func (p *proposal) isBackground() bool { return p.done != nil }

// onlyReads reports whether a single question can answer the proposal.
func (p *proposal) onlyReads() bool { return p.Write == nil && !p.isBackground() && !p.Step.CleansUp() }

func (p *proposal) isPlainWrite() bool { return p.Write != nil && p.Step == nil }

func (p *proposal) endsHold() bool {
	return p.Step.Is(clientop.InstallStep) || p.Step.Is(clientop.ReleaseStep)
}

// rounds runs the rounds for one key, one after the other, while requests wait for it.
type rounds struct {
	ticket
	poll
	m       *Machine
	key     kvstore.GuardedKey
	waiting []*proposal
	running []*proposal // their answers depend on the present question
	step    step
	tries   int // that have failed in a row
	// needsFullDisk says that one of these tries has failed because a full disk had refused it.
	needsFullDisk bool
	// prefetched says that a round has waited for this node's record already.
	prefetched bool
	short      shortRound

	question    *core.Prepare  // the latest first question
	known       []byte         // this node's state when that was asked
	highest     core.Ballot    // the highest promise that this node knows
	first, last core.Ballot    // of the present round, which proposes with the last one
	found       *core.Prepared // the answer with the highest accepted ballot
	exists      bool           // an owner has had a record of the key
	next        state          // which the round proposes
	buffer      stateBuffer    // has next if its value is large, until this node has accepted it
}

type step uint8

const (
	pausing step = iota
	reading
	preparing
	accepting
)

// proposeFor takes the proposal of a peer.
func (m *Machine) proposeFor(now core.Now, e *core.Envelope, q *core.Propose, out *core.Out) {
	if l := m.view.ReadLayout(); l == nil || l.At(q.Key.Position()) != e.Partition {
		m.reply(now, e, &core.Refused{Why: core.RefusedInvalid}, 0, out)
		return
	}
	p := &proposal{Propose: q, start: e.Start, deadline: e.Deadline, from: e}
	switch {
	case q.BeginBy == 0:
	case q.Start != m.config.Start:
		p.deadline = 0
	default:
		// The limit is on the clock of this process, so a delay in the network counts. A write that a cut has held
		// back could otherwise run after its client's error, and undo that client's next write.
		p.deadline = min(p.deadline, q.BeginBy)
	}
	m.forPeers++
	m.propose(now, p, out)
}

// propose adds a proposal to the next round for its key.
func (m *Machine) propose(now core.Now, p *proposal, out *core.Out) {
	m.proposals++
	if code := m.mayPropose(now, p); code != contract.CodeOK {
		m.answer(now, p, core.Proposed{Code: code}, out)
		return
	}
	if p.arrived = now.Mono; m.holds(now, p) {
		return
	}
	r := m.rounds[string(p.Key.Data())]
	if r != nil {
		r.waiting = append(append(r.waiting, m.release(p)...), p)
		r.noteTransfer(now, p, out)
		return
	}
	r = &rounds{m: m, key: p.Key, waiting: append(m.release(p), p), poll: poll{partition: m.view.Guard.At(p.Key.Position())}}
	m.rounds[string(p.Key.Data())] = r
	r.begin(now, true, out)
}

// mayPropose returns why this node does not take a proposal, or CodeOK.
func (m *Machine) mayPropose(now core.Now, p *proposal) contract.Code {
	needed := uint64(1)
	if p.Write != nil {
		needed += core.Ballot(min(p.Write.Above, clientop.MaxRestoredVersion)).Guard()
	}
	switch {
	case p.deadline <= now.Mono:
		return contract.CodeTimeout
	case p.from != nil && m.view.Shutdown != core.ShutdownNone: // the peer asks the next owner at once
		return contract.CodeNotReady
	case m.view.Guard.NameOrZero().Number < needed:
		m.need(now, needed)
		return contract.CodeNotReady
	case m.proposals > maxRequests:
		return contract.CodeOverloaded
	case p.Write != nil && needsWallClock(&p.Write.Value):
		return m.clockCode(now)
	}
	return contract.CodeOK
}

// answer ends a proposal.
func (m *Machine) answer(now core.Now, p *proposal, a core.Proposed, out *core.Out) {
	invariant.Check(m.proposals > 0, "each proposal is answered once")
	m.proposals--
	switch {
	case p.isBackground():
		p.code = a.Code
		p.done(now, new(a.Value))
	case p.request != nil:
		m.answers = append(m.answers, ownAnswer{p.request, a})
	default:
		m.forPeers--
		a.Start, a.Clock = m.config.Start, now.Mono
		m.reply(now, p.from, new(a), 0, out)
	}
}

// begin begins a round for all that waits, or ends if nothing does. Reads alone first try a single question, and so do writes at
// the first owner.
func (r *rounds) begin(now core.Now, mayRead bool, out *core.Out) {
	m := r.m
	invariant.Check(m.rounds[string(r.key.Data())] == r, "a shard runs one round at a time for a key")
	r.waiting, r.running, r.found = append(r.running, r.waiting...), nil, nil
	if slices.ContainsFunc(r.waiting, (*proposal).endsHold) {
		r.unblock()
	}
	r.endShort()
	r.waitedForRound(now)
	r.selectWaiting(now, out)
	onlyReads := mayRead && !slices.ContainsFunc(r.waiting, func(p *proposal) bool { return !p.onlyReads() })
	if !onlyReads || r.tries > 0 {
		r.passOnTentative(now, out)
	}
	if len(r.waiting) == 0 {
		r.keepOwnPromise(out)
		m.end(&r.ticket)
		delete(m.rounds, string(r.key.Data()))
		return
	}
	if m.view.Guard == nil { // this node has another cluster
		r.fail(now, contract.CodeNotReady, out)
		return
	}
	own, votes, ready := r.loadOwn(onlyReads, out)
	if !ready {
		return
	}
	r.question, r.known = &core.Prepare{Guard: m.view.Guard.Name, Key: r.key, Known: own.accepted}, own.state
	switch {
	case onlyReads:
		r.beginRead(now, &own, votes, out)
	case !r.chooseBallots(now, &own):
		r.fail(now, contract.CodeNotReady, out)
	case votes && r.mayBeShort(now, &own, out):
		r.beginShort(now, &own, out)
	default:
		r.step = preparing
		r.question.First, r.question.Last, r.question.Cleans = r.first, r.last, r.cleans(&own)
		r.ask(now, r.question, len(own.state), out)
	}
}

// chooseBallots chooses the range of ballots of a round. It reports false if the guard has too few left.
func (r *rounds) chooseBallots(now core.Now, own *vote) bool {
	m := r.m
	guard, lowest := m.view.Guard.Name.Number, m.firstBallot()
	r.first = max(r.highest, own.highest(), m.promises[r.partition], lowest) + 1
	r.last = r.first + core.Ballot(len(r.waiting)+spareVersions)
	if r.last-lowest > renewAt {
		m.need(now, guard+1)
	}
	if r.last.Guard() != lowest.Guard() {
		return false
	}
	invariant.Check(r.first > own.highest() && r.first.Guard() == guard, "a ballot is above this node's promise, and begins with the number of the guard")
	r.highest = r.last
	return true
}

// cleans reports whether a full disk should promise even if it has no value of the key. own is this node's record.
func (r *rounds) cleans(own *vote) bool {
	stored := headOf(own.state).value
	if r.needsFullDisk && stored.Exists() {
		// The full disk may have missed a lock, which its holder wants to renew. But a full proposer asks for no change that it
		// would refuse itself.
		if r.m.space.HasSpace() || r.m.mayChange(&own.record) {
			return true
		}
	}
	hasRecord := r.exists || own.promised != 0
	return slices.ContainsFunc(r.waiting, func(p *proposal) bool {
		addsNothing := hasRecord && (p.Write == nil || !p.Write.Value.Exists() || stored.Exists() && p.loses(&stored))
		return p.isBackground() || p.Step.CleansUp() || addsNothing
	})
}

// notePromise remembers why an owner has refused a round, so that the next ones begin above. A round that wins with the
// others is not repeated, and this owner would otherwise miss all later ones too: it would get no write of the key, and the
// record could never be erased.
func (m *Machine) notePromise(p ring.Partition, promised core.Ballot) {
	if g := m.view.Guard; g != nil && int(p) < g.Partitions() && promised.Guard() == g.Name.Number {
		m.promises[p] = max(m.promises[p], promised)
	}
}

// firstBallot returns the lowest ballot of the present guard.
func (m *Machine) firstBallot() core.Ballot {
	// New owners know nothing of the old owners' promises, so each guard has higher ballots than the earlier ones.
	// A value that one owner has accepted earlier could otherwise outrank a value that was decided later.
	return core.FirstBallot(m.view.Guard.Name.Number)
}

// selectWaiting ends the waiting proposals whose time is over, because outcomes are not kept for later ones. It also removes those
// that must give way to another transaction.
func (r *rounds) selectWaiting(now core.Now, out *core.Out) {
	r.waiting = slices.DeleteFunc(r.waiting, func(p *proposal) bool {
		switch {
		case p.deadline <= now.Mono:
			r.m.answer(now, p, core.Proposed{Code: contract.CodeTimeout}, out)
		case r.m.skipsList(now, p):
			r.m.answer(now, p, core.Proposed{Code: contract.CodeConditionFailed}, out)
		default:
			return r.m.waitsOnList(now, p) || r.m.waitsForReservation(now, p)
		}
		return true
	})
}

func (r *rounds) ask(now core.Now, question core.Message, bytes int, out *core.Out) {
	m := r.m
	m.start(r)
	m.listVoters(now, &r.poll, m.view.Guard.Live)
	r.askOwners(now, question, out)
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
		r.noteRefusal(e.From, a, out)
	case *core.Prepared:
		if r.step == accepting {
			return // it answers another question
		}
		r.takePrepared(v, a)
	case *core.Accepted:
		if r.step == reading || r.step == preparing {
			return // it has no state, so it is no promise
		}
		r.take(v, a.Granted, a.Disk, a.Promised)
		v.began, v.lived = r.next.began, a.Lived
	}
	if r.short.running {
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
	state := a.State
	if a.Accepted == r.question.Known && a.Accepted != 0 {
		state = r.known
	}
	head := headOf(state)
	v.ballot, v.quiet, v.began, v.lived = a.Accepted, a.Promised <= a.Accepted, head.began, a.Lived
	v.full = a.Full
	if r.found == nil || cmp.Or(cmp.Compare(a.Accepted, r.found.Accepted), cmp.Compare(a.Age, r.found.Age)) > 0 {
		r.found, r.next = &core.Prepared{Accepted: a.Accepted, State: state, Age: a.Age}, head
		r.exists = r.exists || a.Accepted != 0 || a.Promised != 0 && r.step == reading
	}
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
	case won && (r.step == accepting || !r.mayExpire(now)):
		r.advance(now, out)
	case !r.majority(mayVote):
		r.retry(now, out)
	case won || r.has(outbid) || r.has(refused): // the missing votes may be those of a node that has failed
		r.m.wakeAt(&r.ticket, min(r.due, now.Mono+now.Mono-r.asked+r.m.usual.mean+firstPause<<min(r.tries, 8)))
	}
}

// hasWon reports whether the present question has the votes that the round needs.
func (r *rounds) hasWon() bool {
	if r.short.running {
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
		if r.short.running {
			r.m.counters.Short++
		}
		result := r.result(now)
		r.m.eraseLater(now, r, out)
		r.succeed(now, &result, out)
	case pausing:
	}
}

// decode takes the state that was found as the next one. It ends all proposals if this node cannot judge it.
func (r *rounds) decode(now core.Now, out *core.Out) bool {
	var err error
	code := contract.CodeOK
	if r.next, err = decodeState(r.found.State); err != nil {
		code = contract.CodeUnsupported
	} else if r.next.needsWallClock() {
		// The value expires at a point in time. A node whose clock is ahead would end a lock that is still held.
		code = r.m.clockCode(now)
	}
	r.next.deriveStamp(r.found.Accepted)
	if code != contract.CodeOK {
		r.fail(now, code, out)
	}
	return code == contract.CodeOK
}

// execute applies the waiting proposals to the state that was found, and asks the owners to accept the result.
func (r *rounds) execute(now core.Now, out *core.Out) {
	invariant.Check(len(r.running) == 0, "a round executes its proposals after the promises")
	r.selectWaiting(now, out)
	if r.guard.Name != r.m.view.Guard.NameOrZero() || len(r.waiting) == 0 {
		r.begin(now, false, out)
		return
	}
	if !r.decode(now, out) {
		return
	}
	r.next.age(r.found.Age)
	r.expire(now)
	for _, p := range r.waiting {
		if p.Write != nil {
			r.next.advance(p.start, p.Open, r.m.keepFor(now, p))
		}
	}
	slices.SortStableFunc(r.waiting, func(a, b *proposal) int { return cmp.Compare(b.rank(), a.rank()) })
	n, found := 0, r.next.value.Version
	for version := uint64(r.first); n < len(r.waiting) && version <= uint64(r.last); n++ {
		if r.apply(now, r.waiting[n], version) {
			version++
		}
	}
	r.checkNext(found)
	r.step, r.running, r.waiting = accepting, r.waiting[:n:n], r.waiting[n:]
	question := &core.Accept{Guard: r.guard.Name, Key: r.key, Ballot: r.last, State: r.encodeNext(), UsesReserve: r.usesReserve()}
	question.Lived, _ = r.ages()
	if r.short.running {
		r.askShort(now, question, out)
	} else {
		r.ask(now, question, len(question.State), out)
	}
}

// apply executes a proposal on the next state, and reports whether it has used up a version.
func (r *rounds) apply(now core.Now, p *proposal, version uint64) bool {
	switch {
	case p.Step.CleansUp():
		p.code, p.version = r.next.cleanUp(p.Step, version), version
	case p.evicts != nil && r.next.evict(p.evicts.version, version):
		p.code, p.version = contract.CodeOK, version
		p.evicts.removed = true
	case r.lacksSpaceFor(p):
		p.code = contract.CodeStorageFull
		return false
	case p.Write != nil:
		p.code, p.version = r.next.write(p.start, p.Propose, version)
	default:
		p.code = contract.CodeOK
		return false
	}
	r.expire(now) // the client may have named a time that is past, or a hold may have ended
	if p.request != nil && p.code != codeHeld {
		p.request.proposed = true
	}
	return p.version == version
}

// expire removes the next value if it has expired.
func (r *rounds) expire(now core.Now) {
	if r.agreesOnExpiry(now) {
		r.next.remove(uint64(r.last))
	}
}

// encodeNext encodes the next state. A missing key stores its stamp only to keep an earlier one. Otherwise its stamp is the
// round's ballot, or 0 if the record may be erased.
func (r *rounds) encodeNext() []byte {
	s := &r.next
	keepsStamp := s.stamp < uint64(r.first) && !s.isEmpty()
	if !s.value.Exists() && !keepsStamp {
		s.stamp = 0
	}
	var encoded []byte
	if isLarge(len(s.value.Data)) {
		r.buffer = newStateBuffer(s.appendWithoutData(nil), s.value.Data)
		encoded = r.buffer.state()
	} else {
		encoded = s.encode()
	}
	s.deriveStamp(r.last)
	return encoded
}

// checkNext asserts what holds for the state that a round proposes. found is the version before its writes.
func (r *rounds) checkNext(found uint64) {
	v := &r.next.value
	reserved := uint64(r.first) <= v.Version && v.Version <= uint64(r.last)
	invariant.Check(v.Version == found || !v.Exists() || reserved, "a new version is one of the round's ballots")
	invariant.Check((r.next.began == 0) == (v.TTL == 0), "a value has an age exactly if it has a TTL")
}

// rank orders the proposals of a round: the end of a hold comes first, and then the writes with the most losses.
func (p *proposal) rank() uint64 {
	if p.endsHold() {
		return math.MaxUint64
	}
	return uint64(p.losses())
}

func (p *proposal) losses() uint32 {
	if p.Write == nil {
		return 0
	}
	return p.Write.Losses
}

// succeed answers the running proposals, because it is decided that the key has a value.
func (r *rounds) succeed(now core.Now, value *clientop.GuardedValue, out *core.Out) {
	m := r.m
	m.counters.Rounds++
	for _, p := range r.running {
		if r.next.hold != nil && p.tentative {
			m.passOn(now, p, out)
			continue
		}
		if r.next.hold != nil && p.needsValue() {
			m.block(now, r.key).waitForHold(now, p, r.next.hold, r.holdAge(now), out)
			continue
		}
		m.noteOutcome(now, p)
		m.endReservation(p)
		m.answer(now, p, r.resultOf(p, value), out)
	}
	if r.next.hold == nil {
		r.unblock()
	}
	if !slices.ContainsFunc(r.waiting, m.endsTurn) {
		r.waiting = slices.DeleteFunc(r.waiting, func(p *proposal) bool { return m.holds(now, p) })
	}
	r.running = nil
	r.tries = 0
	r.needsFullDisk = false
	r.short.failed = false
	r.begin(now, true, out)
}

// resultOf returns the answer to a running proposal.
func (r *rounds) resultOf(p *proposal, value *clientop.GuardedValue) core.Proposed {
	a := core.Proposed{Code: p.code, Value: *value, Delay: r.m.delayFor(p)}
	switch reads := p.Write == nil && !p.Step.CleansUp(); {
	case reads && p.Step != nil && !p.Step.AnySize && len(value.Data) > clientop.MaxTransactionBytes:
		// A transaction reads hundreds of keys at a time, whose values could exhaust the memory of its node.
		return core.Proposed{Code: contract.CodeSetTooLarge}
	case reads && value.Exists():
		a.Code = contract.CodeOK
	case reads:
		a.Code = contract.CodeNotFound
	case p.code != contract.CodeConditionFailed:
		a.Value = clientop.GuardedValue{Version: p.version, Time: value.Time}
	case p.Step != nil:
		a.Value = clientop.GuardedValue{}
	}
	if p.Step != nil {
		a.Value.Stamp = r.next.stamp
	}
	return a
}

// fail answers all running and waiting proposals with an error code.
func (r *rounds) fail(now core.Now, code contract.Code, out *core.Out) {
	for _, p := range slices.Concat(r.running, r.waiting) {
		r.m.answer(now, p, core.Proposed{Code: code}, out)
	}
	r.running, r.waiting = nil, nil
	r.begin(now, true, out) // ends the rounds of this key, because nothing waits
}

// retry gives up the present question. The proposals are executed again, which finds their outcomes if the owners have
// accepted them after all.
func (r *rounds) retry(now core.Now, out *core.Out) {
	r.waitedInVain(now)
	if r.short.running {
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
	case r.hasWon(): // it has waited for a further age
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
