package coordinator

import (
	"cmp"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A new expiry, or a change of one field, is a small part of its key, and other owners nearly always have the rest. So they first
// get only the difference, with the digest of the whole set. An owner whose merge has another digest refuses it, and gets the whole set.

// replication is what a write sends to other owners.
type replication struct {
	// set is the sibling set that every owner is to have.
	set version.Siblings
	// difference is sent instead of set if digest, which is that of set, is not 0.
	difference version.Siblings
	digest     uint64
}

// replicationOf returns what is sent for a write that this node has minted.
func (r *request) replicationOf(res *core.LocalResult) replication {
	whole := replication{set: res.Set}
	isSmall := res.Set.Size() < cmp.Or(r.c.config.DigestBytes, digestBytes)
	if r.Update == nil || r.Update.IsTransaction() || isSmall || r.c.view.Agreed < core.FormatDifferences {
		return whole
	}
	if res.Partial || !res.Previous.Equal(r.found.own) { // other writes are under way, so the owners probably differ
		return whole
	}
	difference := res.Set.Since(res.Previous)
	if 2*difference.Size() > res.Set.Size() {
		return whole
	}
	return replication{set: res.Set, difference: difference, digest: core.DigestOf(res.Set)}
}

// forOwner returns the fields Set and Whole of a message to an owner.
func (s *replication) forOwner(p *peer) (set version.Siblings, whole uint64) {
	if s.digest == 0 || p.needsWhole {
		return s.set, 0
	}
	return s.difference, s.digest
}

// sendWhole sends the whole set to an owner that has refused the difference. A second refusal is a copy of the first one.
func (r *request) sendWhole(now core.Now, p *peer, out *core.Out) {
	if p == nil || p.needsWhole {
		return
	}
	p.needsWhole = true
	if p.State == quorum.Asked {
		r.c.caller.Refused(&p.call)
		r.ask(now, p, out)
	}
}
