package guarded

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// A key can be read only when a majority stores its newest state. Two rules keep it readable if each majority has a full disk:
//
//   - A round refuses the writes that need space before any owner stores them.
//   - A full disk stores a state that it has missed in its reserve, after a client's request has failed once without that.

// voteTries is for how many tries a write waits for an owner that refuses to vote, before it fails for the full disk of another one.
// The pauses between them give that owner the time to learn a new guard.
const voteTries = 6

const (
	// senderBytes is about the size of a sender with one outcome, and ttlBytes what a TTL adds to a record.
	senderBytes = 48
	ttlBytes    = 32
	// usualSenders is the number of senders that a key has headroom for: the process that has written it, and another one.
	usualSenders = 2
	// numberGrowth is how much longer the numbers in a state may be when a process renews its lock.
	numberGrowth = 8
	// lockBytes is the size of the largest state that a full disk takes for a lock.
	lockBytes = 4 << 10
)

// reserve reports whether a record of about so many bytes may be written. On a full disk it asks needed.
func (m *Machine) reserve(key kvstore.GuardedKey, bytes int, needed func() bool) bool {
	// If needed were passed to the interface, each vote would allocate it with all its variables.
	allowed := m.space.Fits(key, bytes) || needed()
	m.space.Reserve(key, bytes, allowed)
	return allowed
}

// reserveForPromise reports whether this node has the space to promise for a key of which it knows v.
func (m *Machine) reserveForPromise(q *core.Prepare, v *vote) bool {
	own := &v.Record
	if v.promisesInTenure() {
		return m.reserve(q.Key, 0, func() bool { return q.Cleans || m.mayChange(own) })
	}
	return m.reserve(q.Key, len(own.State), func() bool { return m.fullDiskPromises(q, own) })
}

// fullDiskPromises reports whether a full disk gives its promise for a key of which it has the record own.
func (m *Machine) fullDiskPromises(q *core.Prepare, own *keystate.Record) bool {
	if own.Promised == 0 {
		// The promise needs a new record. A node that has missed many keys would stop when clients delete them.
		return q.Cleans && m.space.FitsReserve(recordBytes(q.Key))
	}
	// A promise writes the whole record again.
	return (q.Cleans || m.mayChange(own)) && m.space.MayRewrite(len(own.State), false)
}

// mayChange reports whether a full disk has the space to change a record's value without deleting it.
func (m *Machine) mayChange(own *keystate.Record) bool {
	// Without this test, clients that give many keys a TTL would use up the space that is needed to delete them.
	mayBeLock := len(own.State) <= lockBytes && own.HasDueEntry()
	return valueIn(own.State).Exists() && (m.space.KeepsHeadroom() || mayBeLock || m.space.CanSpare(len(own.State)))
}

// fullDiskAccepts reports whether a full disk accepts the next state in place of its record own.
func (m *Machine) fullDiskAccepts(q *core.Accept, own *keystate.Record) bool {
	switch next, _ := keystate.DecodeState(q.State); {
	case next.IsEmpty():
		// The owners erase it next, which is the only way in which the delete of a small value frees space. An owner that has
		// missed the key gets a record until then. Without a limit, the rounds of all other owners together would stop the node.
		return own.Promised != 0 || m.space.FitsErasure(m.growth(q, own))
	case addsNoData(own.State, &next):
		// Even a delete or a new TTL adds an outcome and a due entry. Without this limit, enough of them would stop the node.
		growth := m.growth(q, own) - numberGrowth
		if !next.Value.Exists() {
			return m.space.FitsReserve(growth)
		}
		// A client that waits may only want to read a state that a minority has stored.
		fits := m.space.CanSpare(growth) || q.UsesReserve && m.space.FitsReserve(growth)
		return fits && m.space.MayRewrite(len(q.State), true)
	}
	return q.UsesReserve && m.space.FitsReserve(len(q.State))
}

// growth returns by how many bytes the free space shrinks if a state replaces that of a record. It may be negative.
func (m *Machine) growth(q *core.Accept, own *keystate.Record) int {
	next := &keystate.Record{Promised: q.Ballot, Accepted: q.Ballot, State: q.State}
	return m.spaceOf(q.Key, next) - m.spaceOf(q.Key, own)
}

// spaceOf returns the space that a record takes, with its due entry and its headroom.
func (m *Machine) spaceOf(key kvstore.GuardedKey, r *keystate.Record) int {
	if r.Promised == 0 {
		return 0
	}
	bytes := recordBytes(key) + len(r.State) + m.headroom(key, r)
	if r.HasDueEntry() {
		bytes += kvstore.DueEntryBytes(key.Data())
	}
	return bytes
}

// recordBytes returns about the size of a record without its state.
func recordBytes(key kvstore.GuardedKey) int { return kvstore.PairBytes + len(key.Data()) + 48 }

// headroom returns the kvstore.Write.Headroom of a record. It covers a change of the TTL through another node, and then a delete
// through any node.
func (m *Machine) headroom(key kvstore.GuardedKey, r *keystate.Record) int {
	if !m.space.KeepsHeadroom() {
		return 0
	}
	bytes := senderBytes * max(0, usualSenders-keystate.CountSenders(r.State))
	if keystate.HeadOf(r.State).Value.Version != 0 {
		bytes += senderBytes
	}
	if !r.HasDueEntry() {
		bytes += kvstore.DueEntryBytes(key.Data()) + ttlBytes
	}
	return bytes
}

// addsNoData reports whether the next state is a delete, a value that is no larger than the stored one, or the end of a hold, but
// not a new hold.
func addsNoData(stored []byte, next *keystate.State) bool {
	own, _ := keystate.DecodeState(stored)
	switch {
	case own.Hold != nil && next.Hold == nil:
		return true
	case next.Hold != nil && (own.Hold == nil || own.Hold.ID != next.Hold.ID):
		return false
	}
	return !isLarger(&next.Value, &own.Value)
}

// needsSpace reports whether a full disk that stores a value would refuse the result of the proposal.
func (p *proposal) needsSpace(stored *clientop.GuardedValue) bool {
	return p.Write != nil && (p.Step.Is(clientop.HoldStep) || isLarger(&p.Write.Value, stored))
}

// isLarger reports whether a value needs more space than the stored one.
func isLarger(next, stored *clientop.GuardedValue) bool {
	return next.Exists() && (!stored.Exists() || next.Size() > stored.Size())
}

// hasSpace reports whether the owners that have promised, and whose disks are not full, are a majority.
func (r *rounds) hasSpace() bool {
	if r.step.isShort() {
		return true // this node has space, and no other owner accepts without it
	}
	return r.majority(func(v *voter) bool { return hasVoted(v) && !v.full })
}

// awaitsSpace reports whether a round that has a majority of promises needs a further one for a write, and may still get it.
func (r *rounds) awaitsSpace() bool {
	if r.step != preparing || r.hasSpace() {
		return false
	}
	mayStore := func(v *voter) bool {
		if v.answer == refused {
			return r.tries < voteTries
		}
		return isReached(v) && v.answer != full && !v.full
	}
	found := valueIn(r.found.State)
	return r.majority(mayStore) && slices.ContainsFunc(r.waiting, func(p *proposal) bool { return p.needsSpace(found) })
}

// lacksSpaceFor reports whether only a minority would accept the result of a proposal. Each later read would have to complete it.
func (r *rounds) lacksSpaceFor(p *proposal) bool {
	if p.Write == nil || r.hasSpace() {
		return false
	}
	return !p.loses(&r.next.Value) && p.needsSpace(valueIn(r.found.State))
}

// loses reports whether the proposal is a write whose condition does not hold for a value. It then only reads.
func (p *proposal) loses(v *clientop.GuardedValue) bool { return p.isPlainWrite() && !p.Write.Holds(v) }

// refuseForSpace ends the proposals that fail because each majority has a full disk. The others get one more try: they may only
// have shared the round with a write, or need the reserve.
func (r *rounds) refuseForSpace(now core.Now, out *core.Out) {
	own, _ := r.m.load(r.key, out)
	stored := valueIn(own.State)
	proposals := slices.Concat(r.running, r.waiting)
	r.running = nil
	r.waiting = nil
	for _, p := range proposals {
		if p.isBackground() || p.lastTry || p.needsSpace(stored) && !p.loses(stored) {
			r.m.answer(now, p, core.Proposed{Code: contract.CodeStorageFull}, out)
			continue
		}
		p.lastTry = true
		r.waiting = append(r.waiting, p)
	}
	r.begin(now, true, out)
}

// usesReserve reports whether full disks should accept the present round, whatever space it needs.
func (r *rounds) usesReserve() bool {
	// Background work can wait for space. A full owner that catches up would otherwise use up its reserve.
	clientWaits := slices.ContainsFunc(r.running, func(p *proposal) bool { return !p.isBackground() && p.code != contract.CodeStorageFull })
	return r.needsFullDisk && clientWaits
}
