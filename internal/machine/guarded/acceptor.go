package guarded

import (
	"bytes"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/forest"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// maxScans limits the scans that wait for the disk.
const maxScans = 1024

// ownerRole is the part of a Machine that stores records, votes, and keeps the records up to date.
type ownerRole struct {
	records records
	trees   *forest.Forest
	indexer indexer
	counts  keyCounts
	scans   []waitingScan
	damaged uint64 // see core.GuardedReport
	copier  copier
	sweeper sweeper
	due     dueSweeper
	catchUp catchUp
	clock   voteClock

	listeners     listeners
	repeatedHolds map[string]repeatedHold // by store key
	// lostAcceptedUntil is the Mono until which a peer may accept a short round whose promise is lost; see tenure.lost.
	lostAcceptedUntil time.Duration
}

// newOwnerRole returns the role without its trees, and without the links of its background work to the Machine.
func newOwnerRole(c Config, store kvstore.Store, cache Cache) ownerRole {
	return ownerRole{
		records: newRecords(store, cache, c.Shards), clock: voteClock{heard: map[id.Node]uint64{}},
		repeatedHolds: map[string]repeatedHold{}, counts: keyCounts{}, listeners: listeners{byKey: map[string][]listener{}},
	}
}

// waitingScan is a Scan that waits until the batch with this node's latest vote is durable.
type waitingScan struct {
	request *core.Envelope
	batch   uint64
}

// compareGuard returns why this node refuses a request by another guard than its own, or 0.
func (m *Machine) compareGuard(e *core.Envelope, name ring.Name, out *core.Out) core.Refusal {
	switch order := name.Compare(m.view.Guard.NameOrZero()); {
	case order > 0 || name.IsZero():
		out.Reports = append(out.Reports, core.PeerReport{Peer: e.From, GuardAhead: true})
		return core.RefusedBehind
	case order < 0:
		// The new owners may have copied already. They would never learn a value that the old owners decide
		// without them, and a later read would miss it.
		return core.RefusedStale
	}
	return 0
}

// tenure returns what this node stores for a partition, and whether it votes on it.
func (m *Machine) tenure(p ring.Partition, out *core.Out) (t tenure, votes bool) {
	g, self := m.view.Guard, m.disk()
	if self.Instance == 0 || !g.Owns(self, p) {
		return t, false
	}
	t, ok := m.records.tenure(p, out)
	becomesOwner := ok && !g.Live[0].Owns(self, p)
	if becomesOwner && t.Since != g.Name.Number {
		// A new tenure voids the records from an earlier time as owner. The other owners may have deleted and
		// erased those keys since, and the old values would come back.
		t = tenure{Since: g.Name.Number}
		m.records.putTenure(p, t, out)
	}
	return t, ok
}

// vote is an owner's knowledge of a key.
type vote struct {
	keystate.Record
	tenure tenure
	batch  uint64 // makes the record durable
	// inMemory is the highest promise to this node's own short rounds, which the record may lack.
	inMemory core.Ballot
}

// load returns what this node knows of a key, unless it has no vote on it.
func (m *Machine) load(key kvstore.GuardedKey, out *core.Out) (v vote, votes bool) {
	if v.tenure, votes = m.tenure(m.view.Guard.At(key.Position()), out); !votes {
		return v, false
	}
	if v.Record, v.batch, votes = m.records.record(key, out); v.Since != v.tenure.Since {
		v.Record = keystate.Record{Since: v.tenure.Since, Indexed: v.Indexed}
	}
	v.Promised = max(v.Promised, v.tenure.PromiseFor(key))
	v.inMemory = max(v.tenure.forgotten, m.promisedInMemory(key))
	return v, votes
}

// highest returns the highest ballot that an owner has promised for a key.
func (v *vote) highest() core.Ballot { return max(v.highestStored(), v.inMemory) }

func (v *vote) highestStored() core.Ballot {
	if v.Promised == 0 {
		return v.tenure.Floor
	}
	return v.Promised
}

// mayPromise reports whether all ballots of a round are higher than those that the owner has promised.
func (v *vote) mayPromise(q *core.Prepare) bool {
	// An equal ballot is not enough. A proposer that has restarted could use it for a second value, and a read could
	// not tell which of the two was decided.
	return q.First > v.highest()
}

// loadFor is load for a peer's request. It refuses the request if this node does not vote on it.
func (m *Machine) loadFor(now core.Now, e *core.Envelope, name ring.Name, key kvstore.GuardedKey, out *core.Out) (v vote, votes bool) {
	why := m.compareGuard(e, name, out)
	if why == 0 && m.view.Guard.At(key.Position()) != e.Partition { // it may belong to another shard
		why = core.RefusedInvalid
	}
	if why == 0 {
		if v, votes = m.load(key, out); votes {
			invariant.Check(name == m.view.Guard.Name, "an owner votes only in rounds of its own guard")
			return v, true
		}
		why = core.RefusedNotOwner
	}
	if _, silent := e.Msg.(*core.Erase); !silent {
		m.reply(now, e, &core.Refused{Why: why}, 0, out)
	}
	return v, false
}

// prepare answers the first question of a round, or a read. A full disk refuses only puts of keys that do not exist.
func (m *Machine) prepare(now core.Now, e *core.Envelope, q *core.Prepare, out *core.Out) {
	if q.OnlyUse {
		m.noteCacheUse(now, q.Key)
		return
	}
	v, votes := m.loadFor(now, e, q.Guard, q.Key, out)
	if !votes {
		return
	}
	if q.Last != 0 {
		if !v.mayPromise(q) {
			m.reply(now, e, &core.Prepared{Disk: m.view.Acceptor, Promised: v.highest(), Start: m.config.Start, Clock: now.Mono}, 0, out)
			return
		}
		if m.refusesCacheKey(q.Key, &v.Record) && !q.Cleans || !m.reserveForPromise(q, &v) {
			m.reply(now, e, &core.Refused{Why: core.RefusedStorageFull}, 0, out)
			return
		}
		invariant.Require(q.Last > v.highest(), "an owner promises only higher ballots than before")
		m.saveClock(now, out)
		promiseBatch := m.promise(q, &v, out)

		// The answer waits until the promise is durable. After a power loss this owner would otherwise accept a
		// lower ballot, and two writes with the same condition could both win.
		v.batch = promiseBatch
	} else if !q.Peeks {
		m.noteCacheRead(now, q.Key, v.State)
	}
	invariant.Check(q.Last == 0 || v.batch == m.records.batch, "a promise is durable before its answer")
	answer := m.describe(now, q.Key, &v)
	if v.Accepted == q.Known {
		answer.State = nil
	}
	if q.Last == 0 {
		answer.State, answer.Omitted = stateWithin(answer.State, q.Allowance)
	}
	m.reply(now, e, answer, v.batch, out)
}

// promise promises the ballots of a round, and returns the batch that makes this durable.
func (m *Machine) promise(q *core.Prepare, v *vote, out *core.Out) uint64 {
	v.Promised = q.Last
	if v.promisesInTenure() {
		return m.promiseInTenure(q.Key, v.tenure, q.Last, out)
	}
	return m.putRecord(q.Key, v.State, &v.Record, out)
}

// describe returns this node's answer to a first question that it grants.
func (m *Machine) describe(now core.Now, key kvstore.GuardedKey, v *vote) *core.Prepared {
	r := &v.Record
	return &core.Prepared{
		Disk: m.view.Acceptor, Granted: true, Promised: m.promiseForReads(now, key, r), Accepted: r.Accepted, State: r.State,
		Age: m.ageOf(now, r), Lived: m.lived(now, r), Full: !m.space.HasSpace(), LostPromise: r.Accepted < v.tenure.lost,
		Sealed: v.tenure.Sealed, Start: m.config.Start, Clock: now.Mono,
	}
}

// accept answers the second question of a round, or the only one of a short round.
func (m *Machine) accept(now core.Now, e *core.Envelope, q *core.Accept, out *core.Out) {
	v, votes := m.loadFor(now, e, q.Guard, q.Key, out)
	if !votes {
		return
	}
	q, buffer, isComplete := m.completed(q, &v.Record)
	next, err := keystate.DecodeWithoutSenders(q.State)
	switch {
	case !isComplete || err != nil || q.Ballot == 0:
		m.reply(now, e, &core.Refused{Why: core.RefusedInvalid}, 0, out)
	case q.Ballot < v.highest(), q.First != 0 && !m.agreesWithShortRound(now, q, &v):
		m.reply(now, e, &core.Accepted{Disk: m.view.Acceptor, Promised: v.highest(), Start: m.config.Start, Clock: now.Mono}, 0, out)
	case q.First != 0 && !m.hasSpaceForShortRound(q.Key, &v.Record),
		!m.reserve(q.Key, len(q.State), func() bool { return m.fullDiskAccepts(q, &v.Record) }):
		m.reply(now, e, &core.Refused{Why: core.RefusedStorageFull}, 0, out)
	default:
		if isLarge(len(q.State)) {
			m.noteBusy(now)
		}
		promised := v.highest()
		m.noteHold(now, q.Key, &v.Record, next.Hold)
		v.Buffer = buffer
		batch := m.store(now, &v.Record, &core.AcceptedState{Key: q.Key, Ballot: q.Ballot, State: q.State, Lived: q.Lived}, out)
		invariant.Require(v.Accepted >= promised, "an owner accepts no ballot below its promise")

		// The answer waits for the batch. After a power loss only a minority might have the decided value otherwise,
		// and a read of the others would miss it.
		invariant.Check(batch == m.records.batch && out.Sync, "an accepted state is durable before its answer")
		m.reply(now, e, &core.Accepted{
			Disk: m.view.Acceptor, Granted: true, Promised: q.Ballot, Lived: m.lived(now, &v.Record), Start: m.config.Start, Clock: now.Mono,
		}, batch, out)
	}
}

// store replaces the state in a record, and returns the batch that makes this durable.
func (m *Machine) store(now core.Now, r *keystate.Record, s *core.AcceptedState, out *core.Out) uint64 {
	invariant.Check(m.view.Guard.Owns(m.disk(), m.view.Guard.At(s.Key.Position())), "only a disk that the guard names stores a state")
	old := r.State
	promised := r.Promised
	head := keystate.HeadOf(s.State)
	began := head.Began
	age := s.Lived
	if began == keystate.HeadOf(old).Began {
		// Each round accepts the value again, even if its writes fail. If that reset the age, a lock for which other
		// clients keep asking would never expire.
		age = m.lived(now, r)
	}
	*r = keystate.Record{
		Since: r.Since, Promised: max(r.Promised, s.Ballot), Accepted: s.Ballot, Start: m.config.Start, Stored: now.Steady(),
		Ages: began != 0, Born: m.clockAt(now).Run - age, State: s.State, Buffer: r.Buffer, Indexed: r.Indexed,
	}
	if !head.Value.Exists() {
		// The due index has the entry at KeepOutcomes after Born in each release, so a state that may go earlier is born earlier.
		deleted, _ := keystate.DecodeState(s.State)
		r.Ages, r.Born = true, m.clockAt(now).Run+deleted.Keep()-keystate.KeepOutcomes
	}
	m.noteCacheWrite(now, s.Key, old, r, out)
	invariant.Require(r.Promised >= max(promised, r.Accepted), "the promise in a record never falls, and is at least its accepted ballot")
	m.saveClock(now, out)
	m.listeners.tell(now, s.Key, s.State, out)
	return m.putRecord(s.Key, old, r, out)
}

// erase removes a record with an empty state that all owners have. Its promise stays, for the whole partition.
func (m *Machine) erase(now core.Now, e *core.Envelope, q *core.Erase, out *core.Out) {
	v, votes := m.loadFor(now, e, q.Guard, q.Key, out)
	if !votes || v.Accepted != q.Ballot || q.Ballot == 0 {
		return
	}
	if v.Promised > v.Accepted {
		// The write of that later round may fail. Reads do not see the promise for the partition, so they would not outbid it.
		return
	}
	m.keepPromise(e.Partition, &v, out)
	invariant.Require(m.records.tenures[e.Partition].Floor >= v.Promised, "the promise of an erased record stays for its partition")
	m.removeRecord(q.Key, &v.Record, out)
	m.counters.Erased++
	m.noteCacheWrite(now, q.Key, v.State, &keystate.Record{Since: v.Since}, out)
}

// keepPromise makes the promise of a record hold for all keys of its partition that have no record.
func (o *ownerRole) keepPromise(p ring.Partition, v *vote, out *core.Out) {
	// A round may still rely on the promise. If it were erased with the record, this owner would accept a lower
	// ballot too, and both rounds would win.
	if v.Promised > v.tenure.Floor {
		v.tenure.Floor = v.Promised
		o.records.putTenure(p, v.tenure, out)
	}
}

// ageOf returns for how long this node has had the state of a record, at least.
func (m *Machine) ageOf(now core.Now, r *keystate.Record) time.Duration {
	if r.Start == m.config.Start {
		return now.Steady() - r.Stored
	}
	return now.Steady()
}

// valueIn returns the value in a state that this node has stored, and so has checked.
func valueIn(encoded []byte) *clientop.GuardedValue { return new(keystate.ValueOf(encoded)) }

// queueScan answers a Scan when the store has all votes that this node has cast so far.
func (m *Machine) queueScan(now core.Now, e *core.Envelope, q *core.Scan, out *core.Out) {
	why := m.compareGuard(e, q.Guard, out)
	if why == 0 {
		why = m.voteForSeal(now, e.Partition, q, out)
	}
	switch {
	case why != 0:
		m.reply(now, e, &core.Refused{Why: why}, 0, out)
	case m.records.pending() == 0:
		m.scan(now, e, out)
	case len(m.scans) >= maxScans:
		m.reply(now, e, &core.Refused{Why: core.RefusedOverloaded}, 0, out)
	default:
		m.scans = append(m.scans, waitingScan{e, m.records.pending()})
	}
}

// answerScans answers the scans that have waited for batch n or an earlier one.
func (m *Machine) answerScans(now core.Now, n uint64, out *core.Out) {
	done := 0
	for ; done < len(m.scans) && m.scans[done].batch <= n; done++ {
		m.pool.NoteStep(admission.Urgent) // as for a scan that is answered at once
		m.scan(now, m.scans[done].request, out)
	}
	m.scans = slices.Delete(m.scans, 0, done)
}

// scan answers a Scan. After an operator has accepted a loss, a disk without a vote shows what it still has.
func (m *Machine) scan(now core.Now, e *core.Envelope, out *core.Out) {
	q, g := e.Msg.(*core.Scan), m.view.Guard
	why := m.compareGuard(e, q.Guard, out)
	if why == 0 && (int(e.Partition) >= g.Partitions() || !q.After.IsZero() && g.At(q.After.Position()) != e.Partition) {
		why = core.RefusedInvalid
	}
	if why != 0 {
		m.reply(now, e, &core.Refused{Why: why}, 0, out)
		return
	}
	t, votes := m.tenure(e.Partition, out)
	salvages := g.Forced && m.view.MayVoteOnGuardedKeys() && !g.Live[0].Owns(m.disk(), e.Partition) && !m.hasSources(e.Partition)
	if !votes && !salvages {
		m.reply(now, e, &core.Refused{Why: core.RefusedNotOwner}, 0, out)
		return
	}
	if q.Parts != 0 && m.awaitsTree(e.Partition) {
		m.reply(now, e, &core.Refused{Why: core.RefusedOverloaded}, 0, out)
		return
	}
	answer := &core.Scanned{
		Disk: m.view.Acceptor, LostPromise: m.hiddenPromise(now, e.Partition, t), Sealed: t.Sealed, Start: m.config.Start, Clock: now.Mono,
	}
	if q.Parts != 0 {
		answer.Cells, answer.Depth = m.sums(e.Partition, q.Spans, int(q.Parts))
	}
	if q.Counts && votes {
		answer.Count = m.countKeys(e.Partition, q.Database, t)
	}
	ranges, limit := m.planScan(e.Partition, q)
	answer.Through = m.records.scanRanges(ranges, limit, out, func(key kvstore.GuardedKey, r keystate.Record) {
		r.Promised = max(r.Promised, t.PromiseFor(key))
		pending := m.promiseForReads(now, key, &r) > r.Accepted
		isBlank := r.Accepted == 0 && !pending
		if isBlank || r.Since != t.Since && !salvages {
			return
		}
		if !q.Data {
			r.State = keystate.WithoutData(r.State)
		}
		answer.States = append(answer.States, core.AcceptedState{Key: key, Ballot: r.Accepted, State: r.State, Lived: m.lived(now, &r), Pending: pending})
	})
	answer.Done = answer.Through.IsZero()
	m.reply(now, e, answer, m.scannedBatch(), out)
}

// planScan returns the records that the answer to a Scan needs.
func (m *Machine) planScan(p ring.Partition, q *core.Scan) (ranges []kvstore.KeyRange, limit kvstore.Limit) {
	if q.Parts != 0 || q.Counts {
		return nil, limit
	}
	spans := q.Spans
	if len(spans) == 0 {
		spans = wholePartition()
	}
	first, last := m.view.Guard.Range(p)
	for _, s := range spans {
		from, to := merkle.Span(s).Positions(uint64(first), uint64(last))
		if r := rangeAfter(ring.Position(from), ring.Position(to), q.After); bytes.Compare(r.From, r.To) < 0 {
			ranges = append(ranges, r)
		}
	}
	limit = q.ScanLimit()
	limit.Only.Database = q.Database
	return ranges, limit
}

// scannedBatch returns the batch that must be durable before the answer to a scan, or 0.
func (o *ownerRole) scannedBatch() uint64 {
	// The scan may have found votes that are not durable yet, and a list counts them. If a power loss undid such a
	// vote, a key that the list has shown as deleted could return.
	return o.records.pending()
}
