package coordinator

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A new expiry, or a change of one field, is a small part of its key, and other owners nearly always have the rest. So they first
// get only the difference, with the digest of the whole set. An owner whose merge has another digest refuses it, and gets the whole set.

const (
	// contendedFor is how long after a write of another node a change is sent as a whole. It is many times the duration of a write.
	contendedFor = 50 * time.Millisecond

	// largeSetBytes is the size above which the whole set costs more than a refused difference.
	largeSetBytes = 4 << 10
)

// replication is what a write sends to other owners.
type replication struct {
	// set is the sibling set that every owner is to have.
	set version.Siblings
	// difference is sent instead of set if digest, which is that of set, is not 0.
	difference version.Siblings
	digest     uint64
	// summary and large take the place of all this for a key with an index.
	summary *version.Summary
	large   *core.LazySet
}

// whole returns the set that every owner is to have.
func (s *replication) whole() version.Siblings {
	if s.large != nil {
		return s.large.Get()
	}
	return s.set
}

// replicationOf returns what is sent for a write that this node has minted.
func (r *request) replicationOf(now core.Now, res *core.LocalResult) replication {
	if res.Summary != nil {
		return replication{summary: res.Summary, large: res.Whole}
	}
	whole := replication{set: res.Set}
	size := res.Set.Size()
	if r.Update == nil || size < cmp.Or(r.c.config.DigestBytes, digestBytes) {
		return whole
	}
	isLarge := size > largeSetBytes
	if !isLarge && (r.Update.IsTransaction() || r.hasOtherWriters(now, res.Previous)) {
		return whole
	}
	difference := res.Set.Since(res.Previous)
	if 2*difference.Size() > size {
		return whole
	}

	// The digest lets an owner notice that it has missed an earlier change. Without it, that owner would acknowledge a
	// set that it does not have, and could keep a member that the client has removed.
	return replication{set: res.Set, difference: difference, digest: core.DigestOf(res.Set)}
}

// hasOtherWriters reports whether another node has just written the key. Then the owners probably differ.
func (r *request) hasOtherWriters(now core.Now, set version.Siblings) bool {
	return slices.ContainsFunc(set.Versions, func(v version.Version) bool {
		return v.Dot.Actor.Node != r.c.shard.Self && (now.Wall-time.Duration(v.Timestamp)).Abs() < contendedFor
	})
}

// forOwner returns the message for an owner, and the size by which its timeout grows.
func (s *replication) forOwner(key kvstore.Key, p *peer) (m core.Apply, bytes int) {
	switch {
	case p.needsWhole:
	case s.summary != nil:
		return core.Apply{Key: key, Summary: s.summary.For(p.Node)}, s.large.Size
	case s.digest != 0:
		return core.Apply{Key: key, Set: s.difference, Whole: s.digest}, s.set.Size()
	}
	set := s.whole()
	return core.Apply{Key: key, Set: set}, set.Size()
}

// sendWhole repeats a question with or for the whole set, because a difference or summary was not enough.
// A second refusal is a copy of the first one.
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
