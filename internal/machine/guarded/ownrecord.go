package guarded

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// loadOwn returns this node's record for the beginning of a round, and whether it is loaded and counts as a vote. If ready is false,
// the record is being prefetched, and the round begins again afterwards.
func (r *rounds) loadOwn(onlyReads bool, out *core.Out) (own vote, votes, ready bool) {
	m := r.m
	forClient := slices.ContainsFunc(r.waiting, func(p *proposal) bool { return !p.isBackground() })
	slowDisk := out.PrefetchMode == core.PrefetchAll || out.PrefetchMode == core.PrefetchBackground && !forClient
	var read core.Prefetch
	if slowDisk && !r.prefetched && m.view.Guard.Owns(m.disk(), r.partition) {
		read = m.prefetchRecords(r.partition, r.key)
	}
	if read == nil {
		own, votes = m.load(r.key, out)
		return own, votes, true
	}
	if onlyReads {
		// The read asks this node with a message, so that the owners read their disks at the same time.
		return vote{}, false, true
	}
	r.step = pausing
	r.prefetched = true
	m.start(r)
	id := r.id
	out.Prefetches = append(out.Prefetches, core.PrefetchJob{Read: read, ForClient: forClient, Done: func(now core.Now, out *core.Out) {
		if r.id == id {
			chargeProposals(now, r.waiting, m.config.Self)
			r.begin(now, false, out)
			m.endStep(now, out)
		}
	}})
	return vote{}, false, false
}

// guess returns what a key probably has, by this node's own record. ok is false if that record is no help.
func (m *Machine) guess(now core.Now, key kvstore.GuardedKey, out *core.Out) (v clientop.GuardedValue, ok bool) {
	waitsForDisk := out.PrefetchMode == core.PrefetchAll && !m.records.isInMemory(key.Data())
	if waitsForDisk || !m.hasStableVote() || !m.reachesMajority(m.partitionOf(key)) {
		return v, false
	}
	own, votes := m.load(key, out)
	s, _ := keystate.DecodeWithoutSenders(own.State)
	switch {
	case !votes || s.Hold != nil:
		return v, false
	case isExpired(&s.Value, m.lived(now, &own.Record), now.Wall):
		return v, true
	}
	s.Value.TTL = 0
	return s.Value, true
}
