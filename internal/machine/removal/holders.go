package removal

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// holders describes the members that may store keys of a partition in the live layouts. It is immutable.
type holders struct {
	starts map[id.Node]uint64 // of the holders
	// digest covers these starts and the IDs of all members. Nodes compare it, because the leader of a round may not have
	// heard of a member that has a hint. With a limit of fallbacks it also covers the layouts of all datacentres, because
	// messages have only the stamp of their sender's datacentre (scenario release-unaware).
	digest uint64
}

// holdersOf returns the holders of a partition.
func (rm *Remover) holdersOf(p ring.Partition) *holders {
	if !rm.view.LimitsFallbacks() {
		p = 0 // all partitions have the same holders
	}
	if h := rm.holders[p]; h != nil {
		return h
	}
	h := &holders{starts: make(map[id.Node]uint64)}
	b := []byte("holders")
	for _, n := range slices.Sorted(maps.Keys(rm.starts)) {
		if rm.view.IsHolder(n, p) {
			h.starts[n] = rm.starts[n]
		}
		b = append(binary.AppendUvarint(b, uint64(len(n))), n...)
		b = binary.BigEndian.AppendUint64(b, h.starts[n])
	}
	if rm.view.LimitsFallbacks() {
		// A member takes part only if it has the leader's layouts of all datacentres. One that is behind could be released,
		// then adopt a layout in which it is a fallback, and take a value whose tombstone is removed without asking it.
		b = binary.BigEndian.AppendUint64(b, rm.layouts)
	}
	h.digest = xxhash.Sum64(b)
	rm.holders[p] = h
	return h
}

// participantsOf returns the members that a round must ask, beginning with this node. These are the holders, and each other member
// until it is released, because it may have been a holder in an earlier layout. Releases count only in contact with a majority,
// and not with everyMember.
func (rm *Remover) participantsOf(p *partition, everyMember bool, out *core.Out) []participant {
	all := []participant{{node: rm.config.Self, start: rm.config.Start, owner: true}}
	starts := rm.holdersOf(p.number).starts
	for i := range rm.view.Peers {
		peer := &rm.view.Peers[i]
		_, holds := starts[peer.ID]
		owner := rm.owns(peer.ID, p.number)
		mayLeaveOut := !everyMember && !holds && rm.isReleased(p, peer.ID, out) && rm.informedSince != core.Never
		if mayLeaveOut {
			continue
		}
		// The owners are not enough. A fallback may have a deleted value in a hint, and would bring it back by delivering
		// the hint after the tombstone is removed.
		all = append(all, participant{node: peer.ID, start: peer.Start, owner: owner, former: !holds})
	}
	return all
}

// owns reports whether a member owns a partition in a live layout of its datacentre.
func (rm *Remover) owns(n id.Node, p ring.Partition) bool {
	return rm.view.Layouts.Owns(n, p) || slices.ContainsFunc(rm.view.OtherDatacentres, func(s core.Datacentre) bool { return s.Layouts.Owns(n, p) })
}

// isReleased reports whether a member has stored nothing of a partition throughout a round in the live layouts.
func (rm *Remover) isReleased(p *partition, n id.Node, out *core.Out) bool {
	if p.released == nil {
		p.released = make(map[uint64]bool)
		for b := rm.local.ReleaseRecord(p.number, out); len(b) >= 8; b = b[8:] {
			p.released[binary.BigEndian.Uint64(b)] = true
		}
	}
	// A member that is no holder may still have values from an earlier layout. If rounds left it out before its release,
	// it could deliver a deleted value after the tombstone is removed.
	return p.released[rm.releaseOf(n)]
}

// releaseOf returns the entry of a member in the record at kvstore.ReleaseKey. It is valid only for the member's disk and the live layouts.
func (rm *Remover) releaseOf(n id.Node) uint64 {
	peer, _ := rm.view.Peer(n)
	b := binary.BigEndian.AppendUint64([]byte(n), peer.Instance)
	return xxhash.Sum64(binary.BigEndian.AppendUint64(b, rm.layouts))
}

// release releases the former holders that have stored nothing throughout a round. If a crash loses the record, they are asked again.
func (rm *Remover) release(r *round, out *core.Out) {
	p, before := r.partition, len(r.partition.released)
	for i := range r.participants {
		if a := &r.participants[i]; a.former && a.empty && !a.changed {
			p.released[rm.releaseOf(a.node)] = true
		}
	}
	if len(p.released) == before {
		return
	}
	var record []byte
	for i := range rm.view.Peers {
		if entry := rm.releaseOf(rm.view.Peers[i].ID); p.released[entry] {
			record = binary.BigEndian.AppendUint64(record, entry)
		}
	}
	out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.ReleaseKey(p.number), Value: record})
}

// watchMajority notes since when this node would have heard of a layout with other holders.
func (rm *Remover) watchMajority(now core.Now) {
	if rm.view.KnowsHolders() {
		rm.informedSince = min(rm.informedSince, now.Mono)
	} else {
		// A majority may have made a released member a fallback again without this node hearing of it. Rounds must ask
		// such members too, or one of them could bring a deleted value back after its tombstone is removed.
		rm.informedSince = core.Never
	}
}

// mayMissHolder reports whether a round has left out a member that a later layout may have made a holder (scenario
// holders-cut-off). Gossip gets half a gap to bring that news. A layout that is even newer does not matter, because no
// replaced version was left by then.
func (rm *Remover) mayMissHolder(now core.Now, r *round) bool {
	asksAll := len(r.participants)+len(r.silent) == len(rm.starts)
	return rm.view.LimitsFallbacks() && !asksAll && rm.informedSince > now.Mono-rm.gap()/2
}

// digestOfLayouts returns a digest of the stamps of all datacentres. It is the same in each datacentre.
func digestOfLayouts(v *core.View) uint64 {
	digest := func(datacentreID string, s core.Stamp) uint64 {
		return xxhash.Sum64(fmt.Appendf(nil, "%d %q %d %d %d", v.Cluster, datacentreID, s.Layout.Number, s.Layout.Digest, s.Phase))
	}
	sum := digest(v.HomeID, v.Stamp())
	for i := range v.OtherDatacentres {
		sum += digest(v.OtherDatacentres[i].ID, v.OtherDatacentres[i].Layouts.Stamp())
	}
	return sum
}
