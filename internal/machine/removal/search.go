package removal

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// maxRoundKeys limits the keys of a round. A search that finds more keys begins several rounds.
	maxRoundKeys = core.MaxFilterBytes / filterBytesPerKey

	// maxKeys limits the deleted and expired keys in all rounds that a shard leads. They take 64 MiB, and allow the shard to remove
	// 20,000 keys a second. The other kinds of rounds take more memory for a key, also at the other owners.
	maxKeys   = 8 << 20
	maxLives  = 2 << 20
	maxClocks = 256 << 10

	// maxSearchesPerGap limits how many rounds overlap, because each of them makes writes a little slower.
	maxSearchesPerGap = 14
)

// partition is a partition that this node owns.
type partition struct {
	number   ring.Partition
	due      time.Duration // Mono, of the next search
	rounds   peercall.Table[*round]
	released map[uint64]bool // see releaseOf; nil: not read yet
	delay    delay
	fences   []*fence // for the different silent members that its rounds have had
}

// search looks for keys of a partition that are due and in no round. It reads only the due index.
type search struct {
	partition *partition
	kind      core.RoundKind
	cursor    cursor
	keys      []uint64 // for the next round; see hashOf
	spans     []span   // in which these keys were found
	spansLeft int      // of the cursor, at the latest of these keys
	began     bool     // the search has found work for a round
	isBlocked bool     // it has found work that must wait for a member
}

// planSearches lists the partitions that this node owns. Their first searches are spread over an interval.
func (rm *Remover) planSearches(now core.Now) {
	delays := make(map[ring.Partition]delay)
	for _, p := range rm.partitions {
		delays[p.number] = delay{overdueSince: p.delay.overdueSince}
	}
	rm.partitions, rm.search = nil, nil
	l := rm.view.ReadLayout()
	for n := rm.config.Shard; l != nil && n < l.Partitions(); n += rm.config.Shards {
		if p := ring.Partition(n); l.Owns(rm.config.Self, p) {
			due := now.Mono + time.Duration(rm.rng.Int64N(int64(rm.config.Interval)))
			rm.partitions = append(rm.partitions, &partition{number: p, due: due, delay: delays[p]})
		}
	}
	slices.SortStableFunc(rm.partitions, func(a, b *partition) int { return cmp.Compare(a.due, b.due) })
}

// stepSearch does one step of the search of the next partition.
func (rm *Remover) stepSearch(now core.Now, out *core.Out) {
	p := rm.partitions[0]
	if rm.search == nil {
		rm.checkOverdue(now, p, out)
		if !rm.leads(p.number) {
			rm.unblock(p)
			rm.endSearch(now, overdueInterval)
			return
		}
		rm.search = &search{partition: p}
	}
	s := rm.search
	for ; s.kind < core.RoundKinds; s.kind++ {
		if s.cursor.isDone() { // the search for this kind begins
			s.cursor = cursor{spans: rm.dueSpans(now, p, s.kind)}
		}
		rm.collectKeys(now, s, out)
		if blocked := rm.beginRound(now, s, out); blocked {
			s.cursor, s.keys, s.spans = cursor{}, nil, nil // a long backlog is not read in vain
		}
		if !s.cursor.isDone() {
			return
		}
	}
	if s.began {
		rm.endSearch(now, rm.gap()/maxSearchesPerGap)
		return
	}
	if len(p.rounds) == 0 && !s.isBlocked {
		rm.unblock(p)
	}
	rm.endSearch(now, 0)
}

// collectKeys adds the keys of the next entries to a search. At the limit of memory, it leaves the rest to a later search.
func (rm *Remover) collectKeys(now core.Now, s *search, out *core.Out) {
	if rm.keys[s.kind]+len(s.keys) >= rm.limitOf(s.kind) {
		s.cursor = cursor{}
	}
	rm.read(now, &s.cursor, out)
	for len(s.cursor.entries) > 0 && len(s.keys) < rm.roundKeys {
		entry, key := s.cursor.take()
		hash := rm.hashOf(key)
		isTaken := func(r *round) bool { return r.kind == s.kind && r.covers(entry) && r.includes(key, hash) }
		if slices.ContainsFunc(s.partition.rounds, isTaken) {
			continue
		}
		if inNewSpan := len(s.keys) == 0 || s.spansLeft != len(s.cursor.spans); inNewSpan {
			s.spans = append(s.spans, span{from: bytes.Clone(entry)})
			s.spansLeft = len(s.cursor.spans)
		}
		last := &s.spans[len(s.spans)-1]
		last.to = append(append(last.to[:0], entry...), 0) // just after the entry
		s.keys = append(s.keys, hash)
	}
}

// beginRound begins a round for the keys of a search, when these are complete. A round without keys can release former holders, or
// set a fence. beginRound reports whether a member blocks the rounds of this kind.
func (rm *Remover) beginRound(now core.Now, s *search, out *core.Out) (blocked bool) {
	p := s.partition
	r := &round{partition: p, kind: s.kind, keys: s.keys, spans: s.spans}
	mayBeUseful := r.removesKeys() && rm.layout != nil && len(p.rounds) == 0 && (rm.view.LimitsFallbacks() || rm.hasSilent())
	if len(s.keys) == 0 && !mayBeUseful {
		return false // without listing the participants, which may read the disk
	}
	r.participants = rm.participantsOf(p, r.kind == core.RoundLives, out)
	mayLeaveOut := rm.hasSilent() && (r.removesKeys() || r.kind == core.RoundLives)
	if i := slices.IndexFunc(r.participants, func(a participant) bool { return rm.sender.IsDown(a.node) }); i >= 0 {
		if r.hasWork() && r.kind != core.RoundLives {
			// This member may have a deleted value, which would come back with it once the tombstone is removed.
			rm.block(now, p, r.participants[i].node)
			s.isBlocked = true
		}
		if mayLeaveOut {
			rm.leaveOutSilent(r, out)
		} else if r.hasWork() {
			return true
		}
	}
	if !r.hasWork() && len(r.silent) == 0 {
		return false // it has no keys, and all former holders are released
	}
	if complete := s.cursor.isDone() || len(s.keys) == rm.roundKeys; complete {
		s.keys = nil
		s.spans = nil
		s.began = s.began || r.hasWork()
		rm.begin(now, r, out)
	}
	return false
}

// endSearch schedules the next search of the current partition, after Config.Interval or a longer pause.
func (rm *Remover) endSearch(now core.Now, pause time.Duration) {
	p, others := rm.partitions[0], rm.partitions[1:]
	rm.search, p.due = nil, now.Mono+max(pause, rm.config.Interval)
	rm.partitions = slices.Insert(others, sort.Search(len(others), func(i int) bool { return others[i].due > p.due }), p)
}

// hashOf returns the hash by which the leader remembers a key. Clients do not know its seed.
func (rm *Remover) hashOf(key kvstore.Key) uint64 {
	var d xxhash.Digest
	d.ResetWithSeed(rm.config.Seed)
	_, _ = d.Write(key.Data()) // it never fails
	return d.Sum64()
}
