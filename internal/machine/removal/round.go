package removal

import (
	"slices"
	"sort"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// roundGap is the time for which no key of a round may change. A longer Config.TTL passes before the round, when the key needs
	// no memory.
	roundGap = id.MinTombstoneTTL

	// trackGaps is the time, in gaps, for which a holder keeps a track that is not collected. The leader compares keys for at most
	// half a gap, waits for a gap, and retries for another gap.
	trackGaps = 3

	// maxActive limits the rounds of a shard that exchange messages at the same time. With several, a distant or silent member does
	// not delay the other partitions.
	maxActive = 8

	// batchKeys and batchBytes limit the records that each owner reads for one request. Client requests of the same shard wait meanwhile.
	batchKeys  = 256
	batchBytes = 256 << 10

	// coldBatchKeys replaces batchKeys while reads wait for the disk. A member must read the batches of all active rounds
	// within answerTimeout.
	coldBatchKeys = 64
)

// phase is the progress of a round. The package documentation describes the phases.
type phase uint8

const (
	announcing phase = iota
	comparing
	waiting
	collecting
	removing

	// A round for hidden lives goes through these phases for each batch of keys.
	reading
	polling
	pollingOwners
)

// round removes keys, hidden lives or clock entries from one partition. Only its leader has this state.
type round struct {
	partition    *partition
	kind         core.RoundKind
	number       uint64
	phase        phase
	participants []participant // this node is the first one
	silent       []id.Node     // the members that it leaves out
	own          *track        // of this node; nil in a round for hidden lives
	begunAt      time.Duration // Mono
	fence        *fence        // nil without silent members
	lives        *livesBatch   // the keys whose hidden lives it is polling for, or nil
	isUrgent     bool          // it is for crowded keys, and not from a search

	// keys has the sorted hashes of the keys that the search has found. After the comparison it has only the confirmed keys.
	keys      []uint64
	confirmed []uint64 // during the comparison
	spans     []span   // of the due index, in which the keys are
	cursor    cursor
	gate      core.PrefetchGate
	changed   filter // of all participants

	exchange
	dueAt    time.Duration // Mono, when the round goes on, while it is not active
	deadline time.Duration // Mono, of the comparison, and later of retries
}

// gap returns the time for which a round waits.
func (rm *Remover) gap() time.Duration { return min(rm.config.TTL, roundGap) }

// removesKeys reports whether a round removes whole keys. Only such a round releases former holders, and has overdue keys.
func (r *round) removesKeys() bool { return r.kind == core.RoundKeys }

// hasWork reports whether a round may remove a key or release a member.
func (r *round) hasWork() bool {
	mayRelease := r.removesKeys() && slices.ContainsFunc(r.participants, func(a participant) bool { return a.former })
	return len(r.keys) > 0 || mayRelease
}

func (r *round) covers(entry []byte) bool {
	return slices.ContainsFunc(r.spans, func(s span) bool { return s.contains(entry) })
}

// includes reports whether a key belongs to the round, and is not known to have changed.
func (r *round) includes(key kvstore.Key, hash uint64) bool {
	_, found := slices.BinarySearch(r.keys, hash)
	if !found {
		// The last scan can find a tombstone that has arrived after the comparison. No holder has confirmed it, so one
		// may still have the deleted value, which would come back.
		return false
	}
	return r.own == nil || !r.own.changed.mayHave(key.Position()) && !r.changed.mayHave(key.Position())
}

// begin announces a round.
func (rm *Remover) begin(now core.Now, r *round, out *core.Out) {
	p := r.partition
	r.number, r.deadline = rm.newNumber(), now.Mono+rm.gap()/2
	r.changed = filter{seed: r.number, size: filterSizeFor(len(r.keys))}
	r.begunAt = now.Mono
	slices.Sort(r.keys)
	rm.keys[r.kind] += len(r.keys)
	rm.active, p.rounds = append(rm.active, r), append(p.rounds, r)
	if r.kind == core.RoundLives {
		r.beginScan(reading)
		return
	}
	rm.ask(now, r, r.trackRequest(rm.holdersOf(p.number)), out)
	r.own = rm.tracker.find(p.number, r.number) // if it is nil, ask has cancelled the round
}

func (r *round) trackRequest(h *holders) *core.Track {
	return &core.Track{Round: r.number, Members: h.digest, Kind: r.kind, Silent: r.silent, FilterBytes: r.changed.size, Collect: r.phase == collecting}
}

// advance does the next step of a round, when all participants have answered the latest request.
func (rm *Remover) advance(now core.Now, r *round, out *core.Out) {
	switch r.phase {
	case announcing:
		rm.noteAnswered(r)
		r.keepFence()
		r.beginScan(comparing)
		rm.compare(now, r, out)
	case comparing:
		rm.compare(now, r, out)
	case waiting:
		r.phase = collecting
		rm.ask(now, r, r.trackRequest(r.own.holders), out)
	case collecting:
		if rm.mayMissHolder(now, r) || !r.wasQuietSince(r.begunAt) {
			rm.cancel(r)
			return
		}
		rm.noteAnswered(r)
		if r.removesKeys() {
			// A former holder is released only here, after a whole round in which it has stored nothing. After an earlier
			// release it could return with a snapshot that has deleted values, and is too recent to count as an old disk.
			rm.release(r, out)
		}
		r.beginScan(removing)
		rm.remove(now, r, out)
	case removing:
		rm.remove(now, r, out)
	case reading, polling, pollingOwners:
		rm.advanceLives(now, r, out)
	}
}

// noteAnswered notes that all participants have answered. Silent members go on blocking the keys that they may know.
func (rm *Remover) noteAnswered(r *round) {
	if len(r.silent) == 0 {
		rm.unblock(r.partition)
	}
}

func (r *round) beginScan(next phase) { r.phase, r.cursor = next, cursor{spans: slices.Clone(r.spans)} }

// compare notes which keys of the latest batch are confirmed, and sends the next batch.
func (rm *Remover) compare(now core.Now, r *round, out *core.Out) {
	_, _, sent := fieldsOf(r.message)
	var confirmed []core.KeyDigest
	for i, k := range sent {
		if !r.unconfirmed[i] {
			confirmed = append(confirmed, k)
		}
	}
	if m, ok := r.message.(*core.Confirm); ok && len(confirmed) > 0 && len(r.silent) > 0 && !m.DiscardHints {
		// The hints for silent owners must go before the wait, because they may have replaced values. They must not go
		// before all other owners have confirmed the key, or a delete would have too few copies.
		rm.ask(now, r, &core.Confirm{Round: m.Round, Members: m.Members, Keys: confirmed, DiscardHints: true}, out)
		return
	}
	for _, k := range confirmed {
		r.confirmed = append(r.confirmed, rm.hashOf(k.Key))
	}
	r.exchange = exchange{}
	if now.Mono >= r.deadline {
		r.cursor = cursor{} // a later round takes the other keys
	}
	if keys := rm.nextBatch(now, r, out); len(keys) > 0 {
		rm.ask(now, r, &core.Confirm{Round: r.number, Members: r.own.holders.digest, Keys: keys}, out)
	} else if r.cursor.isDone() {
		rm.wait(now, r)
	}
}

// wait ends the comparison.
func (rm *Remover) wait(now core.Now, r *round) {
	rm.keys[r.kind] += len(r.confirmed) - len(r.keys)
	r.keys = slices.Clone(r.confirmed)
	r.confirmed = nil
	slices.Sort(r.keys)
	rm.progress.Waiting += len(r.keys)
	r.phase = waiting
	r.deadline = now.Mono + 2*rm.gap()
	if !r.hasWork() {
		rm.end(r)
		return
	}

	// The confirmations are not enough to remove a tombstone. A message with the deleted value may still be on its way,
	// or a holder may restart from an older disk, and the value would come back. So the round waits until such messages
	// are too old, and then collects what has changed at all holders.
	rm.suspend(r, now.Mono+rm.gap())
}

// remove tells the owners to remove the next batch.
func (rm *Remover) remove(now core.Now, r *round, out *core.Out) {
	if keys := rm.nextBatch(now, r, out); len(keys) > 0 {
		rm.ask(now, r, &core.Forget{Round: r.number, Members: r.own.holders.digest, Keys: keys}, out)
	} else if r.cursor.isDone() {
		rm.end(r)
	}
}

// nextBatch returns the next keys of a round with tracks. It may return none before the end.
func (rm *Remover) nextBatch(now core.Now, r *round, out *core.Out) (keys []core.KeyDigest) {
	for _, item := range rm.readBatch(now, r, out) {
		digest, ok := r.own.rules.digest(r.own, item.Set)
		key := core.KeyDigest{Key: item.Key, Digest: digest}
		if len(r.silent) > 0 {
			// A silent member may have a value that an older key has replaced.
			ok = ok && r.fence.isOlderThan(item.Set.Clock)
			key.Clock = item.Set.Clock
		}
		if ok {
			keys = append(keys, key)
		}
	}
	return keys
}

// readBatch reads the next keys of a round. It may return none before the end.
func (rm *Remover) readBatch(now core.Now, r *round, out *core.Out) (items []clientop.Item) {
	hadEntries, most := len(r.cursor.entries) > 0, batchKeys
	rm.read(now, &r.cursor, out)
	if out.PrefetchMode != core.PrefetchNothing {
		if !hadEntries {
			return nil // the next step prefetches their records
		}
		most = coldBatchKeys
	}
	records, size := 0, 0
	for len(r.cursor.entries) > 0 && records < most && size < batchBytes {
		entry, key := r.cursor.take()
		hash := rm.hashOf(key)
		if !r.includes(key, hash) {
			continue
		}
		set, current := rm.local.DueSet(entry, out)
		records, size = records+1, size+key.Len()+set.Size()
		if current && !r.leavesToOther(key, hash) {
			items = append(items, clientop.Item{Key: key, Set: set})
		}
	}
	rm.budget.chargeRemote(now.Mono, records*admission.ItemCost+size)
	return items
}

// leavesToOther reports whether this round would remove a part of a key that another round removes as a whole. That change would
// make the key wait for a further round.
func (r *round) leavesToOther(key kvstore.Key, hash uint64) bool {
	removesIt := func(other *round) bool { return other.removesKeys() && other.includes(key, hash) }
	return !r.removesKeys() && slices.ContainsFunc(r.partition.rounds, removesIt)
}

// suspend lets an active round wait until a time.
func (rm *Remover) suspend(r *round, until time.Duration) {
	rm.active.Remove(r)
	r.dueAt = until
	at := sort.Search(len(rm.suspended), func(i int) bool { return rm.suspended[i].dueAt > until })
	rm.suspended = slices.Insert(rm.suspended, at, r)
}

// cancel ends a round early. A later search finds its keys again.
func (rm *Remover) cancel(r *round) {
	rm.progress.Cancelled++
	rm.end(r)
}

// end frees what a round uses, which must not be suspended. Its tracks expire by themselves.
func (rm *Remover) end(r *round) {
	rm.active.Remove(r)
	r.partition.rounds.Remove(r)
	rm.keys[r.kind] -= len(r.keys)
	if r.hasWaited() {
		rm.progress.Waiting -= len(r.keys)
	}
	if r.isUrgent {
		rm.urgent--
	}
}

// hasWaited reports whether a round has reached its wait.
func (r *round) hasWaited() bool { return waiting <= r.phase && r.phase <= removing }
