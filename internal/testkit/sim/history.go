package sim

import (
	"encoding/binary"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/usermodel"
)

// history records what clients did and the results that they got, by key. What a write had seen
// follows from the results of the client's reads. Only two facts come from the nodes: the dot
// of each write, and what an overwrite has replaced.
type history struct {
	*facts
	keys   []*keyHistory
	byKey  map[string]*keyHistory // never iterated
	writes []*write
	byID   map[version.WriteID]*write // never iterated
	// records is the number of records that nodes have written.
	records uint64
}

// keyHistory is the history of one key.
type keyHistory struct {
	audit.VersionGraph // of the mints
	index              int
	key                []byte
	row                kvstore.Key // whose bytes are key; zero for an ordinary key
	typ                types.Type  // that clients use it as; None: whole values
	mints              []mint

	// acked has the mints of acknowledged writes, by their W.
	acked [maxReplicas + 1]audit.Set
	// strict has those of acked for which only owners have voted, by datacentre.
	strict [maxDatacentreIDs][maxReplicas + 1]audit.Set
	// observed has the mints that reads have returned.
	observed      audit.Set
	blockingReads blockingReads
	// removed has the mints that the cluster has removed: tombstones, clock
	// entries, and everything that these had replaced. No node has a value of them any more.
	removed          audit.Set
	tombstoneRemoved bool          // the key was removed and not written since
	everRemoved      bool          // an owner has removed the key at some time
	written          time.Duration // time of the latest mint
	entryRemovedAt   time.Duration // when a clock entry was last removed
	inRoundUntil     time.Duration // the latest end of a removal round that has taken the key during the faults

	// lost has the mints that are on no disk any more. notRestored has those that a node has lost with its disk, until all owners
	// have them again, and reverted those of them that an old copy of a disk lacks. See lostdisk.go.
	lost, notRestored, reverted audit.Set
	// onOldCopy has the mints that nodes have made on old copies of their disks, and setAside those of them that were set aside.
	onOldCopy, setAside audit.Set

	// namedByReceipt has the mints that an overwrite has covered by its client's receipt, while its node lacked them.
	namedByReceipt audit.Set

	removedLives   audit.Set // the mints of expired lives that a removal round has taken from a key that stays
	livesRemovedAt time.Duration
	lives          livesHistory

	// wrongWall is the latest wall time, less epoch, by which a node has changed the key while most clocks that it reached were wrong,
	// its own included. misled says that there is such a time.
	wrongWall time.Duration
	misled    bool

	// numbered has the mints with data whose attempts are numbered, and cancelled those that a cut has removed somewhere.
	numbered  []int
	cancelled audit.Set

	mixed *mixedKey // nil: clients use only some commands

	contexts    [8]*clientContext // the latest contexts that clients got, as a ring buffer
	nextContext int
}

// maxReplicas is the largest N of a plan.
const maxReplicas = 5

// mint is one version. A write has several mints if several owners have executed it.
type mint struct {
	dot        version.Dot
	write      *write
	home       int           // whose owners had to answer the node that minted it
	index      int           // among the mints of one execution of the write
	record     uint64        // number of the record in which it was first stored, which names the execution
	minted     time.Duration // when
	timestamp  int64
	id         version.WriteID
	retry      uint8
	isMember   bool
	tombstone  bool
	setsExpiry bool
	life       version.Life
	counts     bool          // the version is a Count
	sum        uint64        // hash of the version's data, with its timestamp
	expires    time.Duration // when the value expires; 0: never
	beside     audit.Set     // of a mixed key: the mints that its first record has covered
}

// write is one write of a client, with all its attempts.
type write struct {
	number      int
	id          version.WriteID // zero: the node draws it
	key         *keyHistory
	tombstone   bool
	overwrite   bool
	context     *clientContext // nil: the client has seen nothing
	value       []byte
	update      *types.Update // of a counter, set or map; nil: the write replaces the whole key
	began       time.Duration
	ended       time.Duration    // when the client got the outcome
	outcome     audit.Outcome    // Unknown until then
	required    int              // effective W
	attempts    int              // sent by the client
	mints       []int            // indexes in the key's mints
	change      *usermodel.Write // of a mixed key
	restores    bool             // it is the key of a restore
	sliced      version.Siblings // what its slice has minted, if the client has learnt that
	forwardedTo uint32           // the nodes that another one has asked to execute it, as bits
	attemptsOfWrite
	// mayBeLate is set if a client that does not number its attempts has sent it again, while a node could still begin it.
	mayBeLate bool
	found     owed      // the mints of a mixed key that it had to find
	covered   audit.Set // those that its context covers, or that were removed before it began
	abandoned bool      // its client has closed the connection while the write waited for a paused node
}

// clientContext is a context that a client got.
type clientContext struct {
	clock     version.Clock
	seen      audit.Set // the mints that the client has seen by it, and all that they replace
	fromWrite bool
	counts    version.Counts
	readAt    time.Duration
}

func newHistory(w *facts, keys int) *history {
	h := &history{facts: w, byKey: make(map[string]*keyHistory), byID: make(map[version.WriteID]*write)}
	for i := range keys {
		k := &keyHistory{index: i, key: keyName(w.plan.Seed, i), typ: w.plan.typeOf(i), mixed: w.plan.mixedOf(i)}
		if withRows && w.plan.Rows && i%4 != 3 {
			k.row = w.plan.collection(i % 4 / 2).Row(k.key)
			k.key = k.row.Bytes()
		}
		h.keys = append(h.keys, k)
		h.byKey[string(k.key)] = k
	}
	return h
}

func (h *history) observe(e event) {
	switch e, ok := e.(written); {
	case !ok || !e.isClientKey():
	case e.write.Delete:
		h.recordRemoved(e.by, e.loop, e.write.Key)
	default:
		h.recordWritten(e.by, e.loop, e.write.Key, e.write.Value)
	}
}

// stored returns the key as nodes have it.
func (k *keyHistory) stored() kvstore.Key {
	if k.row.IsZero() {
		return kvstore.NewKey(k.key)
	}
	return k.row
}

func (k *keyHistory) position() ring.Position {
	if k.row.IsZero() {
		return ring.Hash(k.key)
	}
	return k.row.Position()
}

// keyName returns the i-th key of a seed. The keys are printable, have different lengths, and
// are spread over the partitions.
func keyName(seed uint64, i int) []byte {
	const digits = "0123456789abcdef"
	sum := mix(seed + uint64(i))
	b := []byte{'k', digits[i/10%10], digits[i%10], '/'}
	for n := range 2 + i%3 {
		b = append(b, digits[sum>>(4*n)&15])
	}
	return b
}

// writeOf returns the write that has created a version, or nil if no client wrote it.
func (h *history) writeOf(k *keyHistory, v *version.Version) *write {
	var found *write
	if k.isTyped() || k.mixed != nil {
		if found = h.byID[v.WriteID]; found != nil && found.key == k {
			return found
		}
		return nil
	}
	if v.Tombstone || h.manual { // the values of a person have no numbers
		found = h.byID[v.WriteID]
	} else if n, ok := audit.ParseValue(v.Data, k.key); ok && n < len(h.writes) {
		found = h.writes[n]
	}
	if found == nil || found.key != k || found.tombstone != v.Tombstone || !found.id.IsZero() && found.id != v.WriteID {
		return nil
	}
	return found
}

// recordWritten checks a record that a step has written. New dots are added to the history, and
// known ones must have the same data as before.
func (h *history) recordWritten(p *process, l *loop, dataKey, value []byte) {
	set, err := replica.StoredSet(value)
	if err != nil {
		h.fail("store", "%v writes an invalid record: %v", p.id, err)
		return
	}
	k := h.byKey[string(kvstore.ClientKey(dataKey))]
	if k == nil {
		h.fail("phantom", "%v writes the key %q, which no client wrote", p.id, kvstore.ClientKey(dataKey))
		return
	}
	h.records++
	h.noteWrongClocks(p, l.view, k)
	if withPlans && k.mixed != nil {
		h.noteMixedRecord(p, l, k, &set)
	}
	hint := kvstore.IsHintKey(dataKey)
	if hint {
		h.emit(hintChanges{p, l, k, value})
	} else {
		h.emit(replicaChanges{p, k, set})
	}
	stored := p.latest[k.index].Clock
	p.noteRecord(k, hint, set)
	for i := range set.Versions {
		v := &set.Versions[i]
		if v.Dropped {
			h.report.Stats.Dropped++
		}
		if at, ok := k.At(v.Dot); !ok {
			h.noteMint(p, k, &set, v)
			k.noteNamedByReceipt(stored)
			if hint {
				h.report.Stats.Hints.Minted++
			}
		} else if m := &k.mints[at]; !m.matches(v) {
			h.fail("equal dots", "%v has other data for %v of %s: write %v instead of write %d", p.id, v.Dot, k.key, v.WriteID, m.write.number)
		}
	}
	k.noteCancelled(&set)
}

// recordRemoved checks the removal of a record. It is a hint, a key that an owner has removed,
// or an unowned key.
func (h *history) recordRemoved(p *process, l *loop, dataKey []byte) {
	k := h.byKey[string(kvstore.ClientKey(dataKey))]
	if k == nil {
		return
	}
	h.noteWrongClocks(p, l.view, k)
	if kvstore.IsHintKey(dataKey) {
		h.emit(hintChanges{p, l, k, nil})
		p.noteRecord(k, true, version.Siblings{})
		return
	}
	if l.view.Layouts.Owns(p.id, l.view.ReadLayout().At(k.position())) {
		h.emit(keyRemoved{p, l.view, k})
	} else {
		h.emit(keyGivenAway{p, l.view, k})
	}
	p.noteRecord(k, false, version.Siblings{})
}

// noteRecord updates what a process has stored of a key. The record is not yet durable.
func (p *process) noteRecord(k *keyHistory, hint bool, set version.Siblings) {
	if !hint { // hintChanged has recorded a hint
		p.latest[k.index] = set
		p.records++
	}
	p.unsynced = append(p.unsynced, unsynced{batch: p.disk.Last() + 1, key: k.index, hint: hint, set: set})
}

func versionSum(v *version.Version) uint64 {
	sum := xxhash.Sum64(v.Data) ^ mix(uint64(v.Timestamp)) ^ mix(uint64(v.Expires)+3) ^ mix(uint64(v.Life)+uint64(v.Born)+4) ^
		mix(binary.BigEndian.Uint64(v.WriteID[:8])+1) ^ mix(binary.BigEndian.Uint64(v.WriteID[8:])+2)
	if v.Tombstone {
		sum = ^sum
	}
	return sum
}

// noteMint adds a version with a new dot. Only the node that minted it may store it first,
// because a replica does not mint when it merges. The node that mints a slice does not store it.
func (h *history) noteMint(p *process, k *keyHistory, set *version.Siblings, v *version.Version) {
	wr := h.writeOf(k, v)
	if v.Dot.Actor.Node != p.id && (wr == nil || !wr.restores) {
		h.fail("mint", "%v is the first to store %v of %s, which another node must have minted", p.id, v.Dot, k.key)
	}
	if wr == nil {
		h.fail("phantom", "%v mints %v of %s, which no client wrote", p.id, v.Dot, k.key)
		wr = &write{number: -1, key: k}
	}
	if !wr.sliced.IsEmpty() && !wr.sliced.Clock.Covers(v.Dot) {
		h.fail("minted twice", "%v mints write %d to %s as %v, although its slice has %v", p.id, wr.number, k.key, v.Dot, wr.sliced.Clock)
	}
	if wr.outcome == audit.NotWritten {
		h.fail("phantom", "%v mints write %d to %s after its client was told that it is not written", p.id, wr.number, k.key)
	}
	if wr.outcome == audit.Done {
		h.failUnless(wr.mayBeLate, lateWrite, "late", "%v mints write %d to %s after its client was told that it is written", p.id, wr.number, k.key)
	}
	m := mint{
		dot: v.Dot, write: wr, home: h.readDatacentre(p), record: h.records, minted: h.now, timestamp: v.Timestamp,
		tombstone: v.Tombstone, counts: v.Kind == version.Count, life: v.LifeOf(), sum: versionSum(v),
		setsExpiry: v.Kind == version.Expiry && !v.IsLink(), id: v.WriteID, retry: v.Retry, isMember: types.IsMember(v),
	}
	for _, i := range wr.mints {
		if k.mints[i].record == m.record {
			m.index++
		}
	}
	if u := wr.update; u != nil && k.mixed == nil {
		m.index = min(m.index, len(u.Changes)-1) // the put of a counted field has a second version, with the amounts that it has seen
	}
	if v.Expires != 0 && v.Kind != version.Expiry {
		m.expires = time.Duration(v.Expires) - epoch
	}
	var past audit.Set
	switch {
	case k.mixed != nil: // its clocks say what was replaced
		m.beside, _ = k.CoveredBy(set.Clock)
	case wr.update != nil:
		past = k.replacedByUpdate(set, &m)
	case wr.overwrite:
		past = k.replacedBy(set)
	case wr.context != nil:
		past = wr.context.seen
	}
	if at := h.earlierMint(p, wr, &m); at >= 0 && wr.attempts < 2 {
		h.fail("minted twice", "%v mints write %d to %s as %v, and has already minted it as %v; the client sent it once",
			p.id, wr.number, k.key, v.Dot, k.mints[at].dot)
	}
	if k.tombstoneRemoved {
		k.tombstoneRemoved = false
		h.report.Stats.Recreated++
	}
	k.written = h.now
	at := k.Add(past)
	k.Name(at, m.dot)
	if wr.numbering != notNumbered && !m.tombstone {
		k.numbered = append(k.numbered, at)
	}
	if p.lostDisk.onOldCopy {
		k.onOldCopy.Add(at)
	}
	if wr.transaction() != nil {
		k.nameEarlierSteps(at, m.dot)
	}
	k.mints, wr.mints = append(k.mints, m), append(wr.mints, at)
	h.emit(minted{p, wr, set})
	h.trace.printf(h.now, "  minted %v of %s for write %d, context %v, overwrite %v", v.Dot, k.key, wr.number, wr.context != nil, wr.overwrite)
}

// earlierMint returns an earlier mint of a write by the same node, or -1. A node may execute a
// write only once for each time that the client has sent it. Only another owner may execute it
// again, when the first one does not answer, and only if it does not add to a counter.
func (h *history) earlierMint(p *process, wr *write, m *mint) int {
	for _, i := range wr.mints {
		earlier := &wr.key.mints[i]
		if earlier.record != m.record && (earlier.dot.Actor.Node == p.id || wr.onlyOnce()) {
			return i
		}
	}
	return -1
}

// replacedBy returns what an overwrite has replaced. This is all that the clock of the
// resulting set covers, except the versions in the set, and all that these had replaced in
// turn. The node may never have heard of the latter, or have removed it.
func (k *keyHistory) replacedBy(set *version.Siblings) audit.Set {
	covered, _ := k.CoveredBy(set.Clock)
	past := k.Closure(covered)
	for i := range set.Versions {
		if at, ok := k.At(set.Versions[i].Dot); ok && past.Has(at) {
			past[at>>6] &^= 1 << (at & 63)
		}
	}
	return past
}

// lookUp returns the mints of the versions in a set, and these together with all that they
// replace. It reports versions that no client wrote.
func (h *history) lookUp(who string, k *keyHistory, set *version.Siblings) (shown, covered audit.Set) {
	for i := range set.Versions {
		v := &set.Versions[i]
		at, ok := k.At(v.Dot)
		if !ok {
			h.fail("phantom", "%s of %s has %v, which no node minted", who, k.key, v.Dot)
			continue
		}
		m := &k.mints[at]
		if k.mixed == nil && !m.matches(v) { // readers see the expiry of the life in its versions
			h.fail("equal dots", "%s of %s has other data for %v", who, k.key, v.Dot)
		}
		if m.write.outcome == audit.NotWritten {
			h.fail("phantom", "%s of %s has write %d, whose client was told that it is not written", who, k.key, m.write.number)
		}
		shown.Add(at)
	}
	covered = k.Closure(shown)
	covered.AddAll(k.cancelledIn(set.Clock))
	if k.mixed != nil {
		covered.AddAll(k.replacedBy(set))
	}
	return shown, covered
}

// checkContext checks that a clock covers nothing that its client has not seen.
func (h *history) checkContext(who string, k *keyHistory, clock version.Clock, seen audit.Set) {
	covered, unknown := k.CoveredBy(clock)
	h.verify(func() {
		h.notExpired(k, covered.Minus(seen)).Each(func(i int) {
			h.fail("context", "%s of %s has a context that covers %v of write %d, which it has not seen",
				who, k.key, k.mints[i].dot, k.mints[i].write.number)
		})
	})
	if unknown > 0 && unknown > k.replacedAtOnce(clock) {
		h.fail("context", "%s of %s has a context that covers %d dots that were never minted", who, k.key, unknown)
	}
}

// replacedAtOnce counts the dots of a clock that lie between two mints of one record. A later step of their write has replaced these
// versions, so no node has stored them.
func (k *keyHistory) replacedAtOnce(clock version.Clock) (count uint64) {
	for i := 1; i < len(k.mints); i++ {
		before, after := &k.mints[i-1], &k.mints[i]
		if before.record != after.record || before.dot.Actor != after.dot.Actor {
			continue
		}
		for counter := before.dot.Counter + 1; counter < after.dot.Counter; counter++ {
			dot := version.Dot{Actor: after.dot.Actor, Counter: counter}
			if _, isMinted := k.At(dot); !isMinted && clock.Covers(dot) {
				count++
			}
		}
	}
	return count
}

// addContext stores the context that an operation has returned, so that its client and others can use it.
func (o *operation) addContext(c *clientContext) {
	k := o.key
	o.client.contexts[k.index], k.contexts[k.nextContext%len(k.contexts)] = c, c
	k.nextContext++
}

// checkSiblings reports versions that another version has replaced. The other version was
// certainly written.
func (h *history) checkSiblings(who string, k *keyHistory, shown, certain audit.Set) {
	k.FalseSiblings(shown, certain, func(i, by int) {
		checker := "false sibling"
		if k.mints[by].tombstone {
			checker = "resurrection"
		}
		h.failWrite(k.mints[i].write, checker, "%s of %s has %v of write %d, although %v of write %d had seen it",
			who, k.key, k.mints[i].dot, k.mints[i].write.number, k.mints[by].dot, k.mints[by].write.number)
	})
}
