package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// sweepKeys, sweepBytes and sweepPartitions limit one step. Client requests of the same shard wait until it ends.
	sweepKeys       = 64
	sweepBytes      = 128 << 10
	sweepPartitions = 16

	// sweepPause is the shortest time between two passes over all records. After a pass that has found little to do, the
	// pause is so long that the passes read idleRate bytes a second.
	sweepPause = time.Minute
	idleRate   = 256 << 10

	// sweepTurn is how much later each further owner takes care of a record, so that usually the first one does.
	sweepTurn = 2 * time.Minute

	// oldHold is the age from which the sweeper takes a hold for abandoned.
	oldHold = 10 * time.Second

	// sweepReceipts limits the receipts of one key that a pass ends.
	sweepReceipts = 64
)

// sweeper reads all records of the shard, again and again. It removes those that are void. For a key that does not exist or
// has expired it starts a round, after which the owners erase it. It also ends the holds and receipts that transactions have left.
type sweeper struct {
	position
	m           *Machine
	slot        admission.Slot
	next        time.Duration // Mono, when the next step is due
	bytes       int           // that this pass has read
	read, found int           // records in this pass
	running     int           // proposals that have not ended
}

// isIdle reports whether the sweeper must wait for something else than time. While owners copy, no record may go.
func (s *sweeper) isIdle() bool { return !s.m.hasStableVote() || s.running > 0 }

// nextStep returns when tick is due.
func (s *sweeper) nextStep() time.Duration {
	if s.isIdle() {
		return core.Never
	}
	return max(s.next, s.m.pool.RetryAt(&s.slot))
}

// tick reads the next records.
func (s *sweeper) tick(now core.Now, out *core.Out) {
	m := s.m
	if s.isIdle() || now.Mono < s.next || !m.pool.MayStep(now.Mono, &s.slot) {
		return
	}
	g, cost, before := m.view.Guard, admission.MessageCost, s.read
	var keys []core.GuardedKey
	for n := 0; n < sweepPartitions && s.read == before && int(s.partition) < g.Partitions(); n++ {
		first, last := g.Range(s.partition)
		s.after = m.records.scan(first, last, s.after, core.Limit{Keys: sweepKeys, Bytes: sweepBytes}, out, func(key core.GuardedKey, r record) {
			s.read++
			cost += len(key.Data()) + len(r.state)
			if s.isVoid(&r, out) || s.isDue(now, &r) {
				keys = append(keys, key)
			}
		})
		for _, key := range keys {
			s.handle(now, key, out)
		}
		if s.after.IsZero() {
			s.partition += ring.Partition(m.config.Shards)
		}
	}
	s.found, s.bytes = s.found+len(keys), s.bytes+cost
	m.pool.Charge(now.Mono, &s.slot, cost)
	m.pool.Release(now.Mono, &s.slot)
	if int(s.partition) >= g.Partitions() {
		pause := sweepPause
		if s.found*16 < s.read {
			pause = max(pause, idlePause(s.bytes))
		}
		s.restart(now.Mono + pause)
	}
}

// idlePause returns the pause after a pass that has read so many bytes, and has found little to do.
func idlePause(bytes int) time.Duration { return time.Duration(bytes/idleRate) * time.Second }

// restart plans a pass that starts at the first partition at a time.
func (s *sweeper) restart(at time.Duration) {
	s.position, s.next, s.bytes, s.read, s.found = position{partition: ring.Partition(s.m.config.Shard)}, at, 0, 0, 0
}

// rank returns this node's place among the owners of the present partition, or -1.
func (s *sweeper) rank() int {
	return slices.IndexFunc(s.m.view.Guard.Live[0].Owners(s.partition), func(d decision.Disk) bool { return d.Node == s.m.config.Self })
}

// isVoid reports whether a record is from an earlier tenure. A disk that has lost its vote keeps its records until it has a
// new one, in case an operator needs them.
func (s *sweeper) isVoid(r *record, out *core.Out) bool {
	t, votes := s.m.tenure(s.partition, out)
	return votes && r.since != t.since || s.rank() < 0
}

// isDue reports whether this node should start a round for a record.
func (s *sweeper) isDue(now core.Now, r *record) bool {
	turn := time.Duration(s.rank()) * sweepTurn
	found, _ := decodeState(r.state)
	age := s.m.ageOf(now, r)
	switch {
	case len(found.receipts) > 0: // the record of a busy key never gets old
		return age >= turn
	case found.hold != nil:
		return age >= oldHold+turn
	case found.value.Exists():
		late := core.MaxClockError + turn
		return isExpired(&found.value, s.m.lived(now, r)-late, now.Wall-late) && (r.ages || s.m.clockCode(now) == core.CodeOK)
	}
	found.age(age - turn)
	return found.isEmpty() && age >= turn
}

// handle removes a record or starts a round for it, unless it has changed since the scan.
func (s *sweeper) handle(now core.Now, key core.GuardedKey, out *core.Out) {
	m := s.m
	r, _, ok := m.records.record(key, out)
	found, _ := decodeState(r.state)
	allAlive := !slices.ContainsFunc(m.view.Guard.Live[0].Owners(s.partition), func(d decision.Disk) bool {
		_, ok := m.reach(d.Node)
		return !ok || !m.hasDisk(d)
	})
	switch {
	case !ok || r.promised == 0:
	case s.isVoid(&r, out):
		invariant.Require(!m.view.Guard.IsChanging(), "no record is removed while new owners copy")
		m.records.replace(key, r.state, nil, out)
	case !s.isDue(now, &r):
	case found.hold != nil || len(found.receipts) > 0:
		s.endTransactions(now, key, &found, out)
	case allAlive || found.value.Exists():
		s.running++
		m.propose(now, &proposal{Propose: &core.Propose{Key: key}, deadline: now.Mono + peercall.AnswerTime, done: s.swept}, out)
	}
}

// endTransactions ends the receipts in a state, or else its hold.
func (s *sweeper) endTransactions(now core.Now, key core.GuardedKey, found *state, out *core.Out) {
	done := func(core.Now, *core.Proposed, *core.Out) { s.running-- }
	for _, r := range found.receipts[:min(len(found.receipts), sweepReceipts)] {
		s.running++
		s.m.endReceipt(now, key, r, out, done)
	}
	if len(found.receipts) == 0 {
		s.running++
		s.m.endHold(now, key, found.hold, out, done)
	}
}

// swept is called at the end of a round.
func (s *sweeper) swept(core.Now, *core.GuardedValue) { s.running-- }

// erasure waits for the remaining votes on an empty state. With those of all owners, no older state exists any more.
type erasure struct {
	ticket
	poll
	m     *Machine
	erase *core.Erase
}

// eraseLater takes over the question of a round that has decided an empty state.
func (m *Machine) eraseLater(now core.Now, r *rounds, out *core.Out) {
	if !r.next.isEmpty() || r.guard.IsChanging() {
		return
	}
	e := &erasure{ticket: r.ticket, poll: r.poll, m: m, erase: &core.Erase{Guard: r.guard.Name, Key: r.key, Ballot: r.last}}
	r.ticket, r.voters = ticket{}, nil
	m.tasks[e.id] = e
	m.wakeAt(&e.ticket, now.Mono+peercall.AnswerTime)
	e.settle(now, out)
}

func (e *erasure) deliver(now core.Now, from *core.Envelope, out *core.Out) {
	if a, ok := from.Msg.(*core.Accepted); ok && a.Granted && e.find(from.From) != nil {
		*e.find(from.From) = voter{node: from.From, answer: granted, disk: a.Disk}
		e.settle(now, out)
	}
}

// settle tells the owners to erase the record, when all of them have accepted the empty state.
func (e *erasure) settle(now core.Now, out *core.Out) {
	allAccepted := e.count(e.guard.Live[0], hasVoted) >= len(e.voters)
	if !allAccepted {
		// A majority is not enough. An owner that has missed the delete would have the only record, and bring the
		// value back.
		return
	}
	for _, v := range e.voters {
		invariant.Require(v.answer == granted, "a record is erased only when all owners have accepted the empty state")
		e.m.send(e.id, v.node, e.partition, now.Mono+peercall.AnswerTime, e.erase, out)
	}
	e.m.end(&e.ticket)
}

func (e *erasure) sendFailed(core.Now, *core.Envelope, *core.Out) { e.m.end(&e.ticket) }
func (e *erasure) wake(core.Now, *core.Out)                       { e.m.end(&e.ticket) }
