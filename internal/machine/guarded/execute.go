package guarded

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

// decode takes the state that was found as the next one. It ends all proposals if this node cannot judge it.
func (r *rounds) decode(now core.Now, out *core.Out) bool {
	var err error
	code := contract.CodeOK
	if r.next, err = keystate.DecodeState(r.found.State); err != nil {
		code = contract.CodeUnsupported
	} else if r.next.NeedsWallClock() {
		// The value expires at a point in time. A node whose clock is ahead would end a lock that is still held.
		code = r.m.clockCode(now)
	}
	r.next.Value.Omitted = r.found.Omitted
	r.next.DeriveStamp(r.found.Accepted)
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
	invariant.Require(r.found.Omitted == 0, "a round proposes no state that lacks its data")
	r.next.Age(r.found.Age)
	r.expire(now)
	for _, p := range r.waiting {
		if p.Write != nil {
			r.next.Advance(p.start, p.Open, r.m.keepFor(now, p))
		}
	}
	slices.SortStableFunc(r.waiting, func(a, b *proposal) int { return cmp.Compare(b.rank(), a.rank()) })
	n, found := 0, r.next.Value.Version
	for version := uint64(r.first); n < len(r.waiting) && version <= uint64(r.last); n++ {
		if r.apply(now, r.waiting[n], version) {
			version++
		}
	}
	r.checkNext(found)
	r.running, r.waiting = r.waiting[:n:n], r.waiting[n:]
	r.accept = &core.Accept{Guard: r.guard.Name, Key: r.key, Ballot: r.last, State: r.encodeNext(), UsesReserve: r.usesReserve()}
	r.accept.Lived, _ = r.ages()
	if r.step == preparingShort {
		r.askShort(now, out)
		return
	}
	r.step = accepting
	r.ask(now, len(r.accept.State), out)
}

// apply executes a proposal on the next state, and reports whether it has used up a version.
func (r *rounds) apply(now core.Now, p *proposal, version uint64) bool {
	// Even a failed write changes the stamp of a key without a record, so both attempts would lose.
	givesWay := r.next.Stamp != 0 && r.m.breaksReservation(now, p)
	switch {
	case p.Step.CleansUp():
		p.code, p.version = r.next.CleanUp(p.Step, version), version
	case p.evicts != nil && r.next.Evict(p.evicts.version, version):
		p.code, p.version = contract.CodeOK, version
		p.evicts.removed = true
	case r.lacksSpaceFor(p):
		p.code = contract.CodeStorageFull
		return false
	case givesWay:
		// The attempt whose turn it is would lose and begin again, while all older transactions wait behind it. The step fails like one
		// with an old stamp, so a repeat still finds its outcome.
		losing, step := *p.Propose, *p.Step
		losing.Step, step.Stamp = &step, noStamp
		p.code, p.version = r.next.Write(p.start, &losing, version)
	case p.Write != nil:
		p.code, p.version = r.next.Write(p.start, p.Propose, version)
	default:
		p.code = contract.CodeOK
		return false
	}
	r.expire(now) // the client may have named a time that is past, or a hold may have ended
	if p.request != nil && p.code != keystate.CodeHeld {
		p.request.proposed = true
	}
	return p.version == version
}

// expire removes the next value if it has expired.
func (r *rounds) expire(now core.Now) {
	if r.agreesOnExpiry(now) {
		r.next.Remove(uint64(r.last))
	}
}

// encodeNext encodes the next state. A missing key stores its stamp only to keep an earlier one. Otherwise its stamp is the
// round's ballot, or 0 if the record may be erased.
func (r *rounds) encodeNext() []byte {
	s := &r.next
	keepsStamp := s.Stamp < uint64(r.first) && !s.IsEmpty()
	if !s.Value.Exists() && !keepsStamp {
		s.Stamp = 0
	}
	if s.IsEmpty() { // it must equal the erased record that follows it
		s.Value.Removed = 0
	}
	var encoded []byte
	if isLarge(len(s.Value.Data)) {
		r.buffer = keystate.NewBuffer(s.AppendWithoutData(nil), s.Value.Data)
		encoded = r.buffer.State()
	} else {
		encoded = s.Encode()
	}
	s.DeriveStamp(r.last)
	return encoded
}

// checkNext asserts what holds for the state that a round proposes. found is the version before its writes.
func (r *rounds) checkNext(found uint64) {
	v := &r.next.Value
	reserved := uint64(r.first) <= v.Version && v.Version <= uint64(r.last)
	invariant.Check(v.Version == found || !v.Exists() || reserved, "a new version is one of the round's ballots")
	invariant.Check((r.next.Began == 0) == (v.TTL == 0), "a value has an age exactly if it has a TTL")
}

// succeed answers the running proposals, because it is decided that the key has a value.
func (r *rounds) succeed(now core.Now, value *clientop.GuardedValue, out *core.Out) {
	m := r.m
	m.counters.Rounds++
	for _, p := range r.running {
		if r.next.Hold != nil && p.tentative && p.needsValue() {
			m.passOn(now, p, out)
			continue
		}
		if r.next.Hold != nil && p.needsValue() {
			m.block(now, r.key).waitForHold(now, p, r.next.Hold, r.holdAge(now), out)
			continue
		}
		m.noteOutcome(now, p)
		m.endReservation(p)
		m.answer(now, p, r.resultOf(p, value), out)
	}
	if r.next.Hold == nil {
		r.unblock()
	}
	if !slices.ContainsFunc(r.waiting, m.endsTurn) {
		r.waiting = slices.DeleteFunc(r.waiting, func(p *proposal) bool { return m.holds(now, p) })
	}
	r.running = nil
	r.tries = 0
	r.needsFullDisk = false
	r.begin(now, true, out)
}

// resultOf returns the answer to a running proposal.
func (r *rounds) resultOf(p *proposal, value *clientop.GuardedValue) core.Proposed {
	a := core.Proposed{Code: p.code, Value: value.Within(p.Allowance), Delay: r.m.delayFor(p)}
	switch reads := p.Write == nil && !p.Step.CleansUp(); {
	case reads && p.Step != nil && !p.Step.AnySize && len(a.Value.Data) > clientop.MaxStepBytes:
		// A transaction reads hundreds of keys at a time, whose values could exhaust the memory of its node.
		return core.Proposed{Code: contract.CodeSetTooLarge}
	case reads:
		a.Code = codeOfRead(value)
	case p.code != contract.CodeConditionFailed:
		a.Value = clientop.GuardedValue{Version: p.version, Time: value.Time}
	case p.Step != nil:
		a.Value = clientop.GuardedValue{}
	}
	if p.Step != nil {
		a.Value.Stamp = r.next.Stamp
	}
	if p.code == contract.CodeConditionFailed && p.Write != nil && p.Step != nil && r.next.WouldAccept(p.Step) {
		// The step has given way to a reservation, in this round or in an earlier one. With an unchanged stamp, the attempt would
		// conclude that its receipt does not fit, and fail.
		a.Value.Stamp = noStamp
	}
	return a
}

func codeOfRead(v *clientop.GuardedValue) contract.Code {
	if v.Exists() {
		return contract.CodeOK
	}
	return contract.CodeNotFound
}

// fail answers all running and waiting proposals with an error code.
func (r *rounds) fail(now core.Now, code contract.Code, out *core.Out) {
	for _, p := range slices.Concat(r.running, r.waiting) {
		r.m.answer(now, p, core.Proposed{Code: code}, out)
	}
	r.running, r.waiting = nil, nil
	r.begin(now, true, out) // ends the rounds of this key, because nothing waits
}
