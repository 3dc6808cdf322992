package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// sweepKeys, sweepBytes and sweepPartitions limit one step. Client requests of the same shard wait until it ends.
	sweepKeys       = 64
	sweepBytes      = 128 << 10
	sweepPartitions = 16

	// sweepPause is the time between two passes over all records. While a pass finds little to do, it reads idleRate bytes
	// a second.
	sweepPause = time.Minute
	idleRate   = 256 << 10

	// sweepTurn is how much later each further owner takes care of a record, so that usually the first one does.
	sweepTurn = 2 * time.Minute

	// oldHold is the age from which the sweeper takes a hold for abandoned.
	oldHold = 10 * time.Second

	// sweepReceipts limits the receipts of one key that a pass ends.
	sweepReceipts = 64
)

// sweep is a pass over the partitions that cleans up records. It removes those that are void. For a key that does not exist or
// has expired it starts a round, after which the owners erase it. It also ends the holds and receipts that transactions have left.
type sweep struct {
	position
	m       *Machine
	slot    admission.Slot
	gate    core.PrefetchGate
	next    time.Duration // Mono, when the next step is due
	running int           // proposals that have not ended
}

// isIdle reports whether the sweep must wait for something else than time. While owners copy, no record may go.
func (s *sweep) isIdle() bool { return !s.m.hasStableVote() || s.running > 0 }

// nextStep returns when the next step is due.
func (s *sweep) nextStep() time.Duration {
	if s.isIdle() {
		return core.Never
	}
	return max(s.next, s.m.pool.RetryAt(&s.slot), s.gate.RetryAt())
}

// beginStep reports whether a step may run, which must then call endStep.
func (s *sweep) beginStep(now core.Now, out *core.Out, prefetch func() core.Prefetch) bool {
	return !s.isIdle() && now.Mono >= s.next && s.gate.Ready(out, prefetch) && s.m.pool.MayStep(now.Mono, &s.slot)
}

func (s *sweep) endStep(now core.Now, bytes int) {
	s.gate.Reset()
	s.m.pool.Charge(now.Mono, &s.slot, admission.MessageCost+bytes)
	s.m.pool.Release(now.Mono, &s.slot)
}

func sweepLimit() kvstore.Limit { return kvstore.Limit{Keys: sweepKeys, Bytes: sweepBytes} }

// sweepRecords handles the next records of the present partition. It returns how many it has read, how many of them needed work,
// and their size. After the last ones, s.after is zero.
func (s *sweep) sweepRecords(now core.Now, out *core.Out) (read, found, bytes int) {
	var keys []kvstore.GuardedKey
	turn := s.turn()
	first, last := s.m.view.Guard.Range(s.partition)
	s.after = s.m.records.scan(first, last, s.after, sweepLimit(), out, func(key kvstore.GuardedKey, r keystate.Record) {
		read++
		bytes += len(key.Data()) + len(r.State)
		if s.isVoid(&r, out) || s.isDue(now, key, &r, turn) {
			keys = append(keys, key)
		}
	})
	for _, key := range keys {
		if r, _, ok := s.m.records.record(key, out); ok { // it may have changed since the scan
			s.handleRecord(now, key, &r, out)
		}
	}
	return read, len(keys), bytes
}

// sweeper slowly reads all records of the shard, again and again. It finds what the due index lacks: void records, promises
// without a state, holds and receipts.
type sweeper struct {
	sweep
	done int // partitions in this pass
}

// tick reads the next records.
func (s *sweeper) tick(now core.Now, out *core.Out) {
	if !s.beginStep(now, out, s.prefetch) {
		return
	}
	var read, found, bytes int
	for n := 0; n < sweepPartitions && read == 0 && s.done < s.partitions(); n++ {
		s.partition = s.partitionAfter(s.done)
		if read, found, bytes = s.sweepRecords(now, out); s.after.IsZero() {
			s.done++
		}
	}
	s.endStep(now, bytes)
	if found*16 < read {
		s.next = now.Mono + s.m.idlePause(bytes)
	}
	if s.done >= s.partitions() {
		s.restart(now.Mono + sweepPause)
	}
}

func (s *sweeper) prefetch() core.Prefetch {
	var ranges []kvstore.KeyRange
	var tenures core.Prefetch
	after := s.after
	for done := s.done; done < min(s.done+sweepPartitions, s.partitions()); done++ {
		p := s.partitionAfter(done)
		first, last := s.m.view.Guard.Range(p)
		ranges = append(ranges, rangeAfter(first, last, after))
		tenures = tenures.Then(s.m.prefetchRecords(p))
		after = kvstore.GuardedKey{}
	}
	return tenures.Then(core.PrefetchRanges(ranges, sweepLimit()))
}

// partitions returns the number of this shard's partitions.
func (s *sweep) partitions() int {
	c := &s.m.config
	return (s.m.view.Guard.Partitions() - c.Shard + c.Shards - 1) / c.Shards
}

// partitionAfter returns the partition that a pass reads after so many others. A pass over a large store takes days, so each
// process begins at a random one. Otherwise a node that restarts daily would never reach the last partitions.
func (s *sweeper) partitionAfter(done int) ring.Partition {
	c := &s.m.config
	first := int(c.Start % uint64(s.partitions()))
	return ring.Partition((first+done)%s.partitions()*c.Shards + c.Shard)
}

// idlePause returns the pause after background work that has read so many bytes, and has found little to do.
func (m *Machine) idlePause(bytes int) time.Duration {
	rate := share.Of(idleRate, m.config.Shards)
	return time.Duration(bytes) * (time.Second / time.Duration(rate))
}

// restart plans a pass that starts at a time.
func (s *sweeper) restart(at time.Duration) { s.position, s.done, s.next = position{}, 0, at }

// rank returns this node's place among the owners of the present partition, or -1.
func (s *sweep) rank() int {
	return slices.IndexFunc(s.m.view.Guard.Live[0].Owners(s.partition), func(d decision.Disk) bool { return d.Node == s.m.config.Self })
}

// turn returns how long this node leaves the records of the present partition to other owners.
func (s *sweep) turn() (turn time.Duration) {
	for _, owner := range s.m.view.Guard.Live[0].Owners(s.partition)[:max(0, s.rank())] {
		// A dead owner gets no turn. Each write makes a record young again, so the receipts of a busy key would wait for its return.
		if _, reached := s.m.reach(owner.Node); reached {
			turn += sweepTurn
		}
	}
	return turn
}

// isVoid reports whether a record is from an earlier tenure. A disk that has lost its vote keeps its records until it has a
// new one, in case an operator needs them.
func (s *sweep) isVoid(r *keystate.Record, out *core.Out) bool {
	t, votes := s.m.tenure(s.partition, out)
	return votes && r.Since != t.Since || s.rank() < 0
}

// isDue reports whether this node should start a round for a record, which it leaves to other owners for a turn.
func (s *sweep) isDue(now core.Now, key kvstore.GuardedKey, r *keystate.Record, turn time.Duration) bool {
	found, _ := keystate.DecodeState(r.State)
	age := s.m.ageOf(now, r)
	switch {
	case len(found.Receipts) > 0: // the record of a busy key never gets old
		return age >= turn
	case found.Hold != nil:
		return s.m.holdAge(now, key, found.Hold.ID, age) >= oldHold+found.Hold.Patience+turn
	case found.Value.Exists():
		late := core.MaxClockError + turn
		return isExpired(&found.Value, s.m.lived(now, r)-late, now.Wall-late) && (r.Ages || s.m.clockCode(now) == contract.CodeOK)
	}
	found.Age(age - turn)
	return found.IsEmpty() && age >= turn
}

// handleRecord removes a record or starts a round for it, if that is due.
func (s *sweep) handleRecord(now core.Now, key kvstore.GuardedKey, r *keystate.Record, out *core.Out) {
	m := s.m
	found, _ := keystate.DecodeState(r.State)
	switch {
	case r.Promised == 0:
	case s.isVoid(r, out):
		invariant.Require(!m.view.Guard.IsChanging(), "no record is removed while new owners copy")
		m.removeRecord(key, r, out)
	case !s.isDue(now, key, r, s.turn()):
	case found.Hold != nil || len(found.Receipts) > 0:
		s.endTransactions(now, key, &found, out)
	case m.reachesAllOwners(s.partition) || found.Value.Exists():
		s.running++
		m.propose(now, &proposal{Propose: &core.Propose{Key: key}, deadline: now.Mono + peercall.AnswerTime, done: s.swept}, out)
	}
}

// reachesAllOwners reports whether a record of a partition can be erased.
func (m *Machine) reachesAllOwners(p ring.Partition) bool {
	return m.reachedOwners(p) == len(m.view.Guard.Live[0].Owners(p))
}

// reachedOwners returns how many owners of a partition may answer, and still have the disk that the guard names.
func (m *Machine) reachedOwners(p ring.Partition) int {
	return countFunc(m.view.Guard.Live[0].Owners(p), func(d decision.Disk) bool {
		_, ok := m.reach(d.Node)
		return ok && m.hasDisk(d)
	})
}

// endTransactions ends the receipts in a state, or else its hold.
func (s *sweep) endTransactions(now core.Now, key kvstore.GuardedKey, found *keystate.State, out *core.Out) {
	done := func(core.Now, *core.Proposed, *core.Out) { s.running-- }
	for _, r := range found.Receipts[:min(len(found.Receipts), sweepReceipts)] {
		s.running++
		s.m.endReceipt(now, key, r, out, done)
	}
	if len(found.Receipts) == 0 {
		s.running++
		s.m.endHold(now, key, found.Hold, out, done)
	}
}

// swept is called at the end of a round.
func (s *sweep) swept(core.Now, *clientop.GuardedValue) { s.running-- }
