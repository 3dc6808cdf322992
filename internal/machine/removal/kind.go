package removal

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// kindRules has the rules of a core.RoundKind whose rounds have tracks. The leader calls the first three methods, and each participant the others.
type kindRules interface {
	// limit returns how many keys all such rounds of a shard may have.
	limit() int
	// dueSpans returns where the due index has the keys for such a round.
	dueSpans(now core.Now, p ring.Partition) []span
	// digest returns what the participants compare. ok is false if the set has nothing to remove.
	digest(k *track, set version.Siblings) (digest uint64, ok bool)

	// confirm reports whether this node agrees to the removal. If so, it adds the key to the track.
	confirm(now core.Now, k *track, c candidate, out *core.Out) bool
	// invalidates reports whether a new set at a position may undo what this node has confirmed.
	invalidates(k *track, at ring.Position, set version.Siblings) bool
	// remove does the removal at an owner that stores set, and reports whether it has removed anything.
	remove(now core.Now, k *track, key core.KeyDigest, set version.Siblings, out *core.Out) bool
}

func (rm *Remover) rulesOf(k core.RoundKind) kindRules {
	return [...]kindRules{
		core.RoundKeys:         wholeKeys{equalSets{rm}},
		core.RoundIdleClocks:   idleClocks{equalSets{rm}},
		core.RoundActiveClocks: activeClocks{rm},
		core.RoundCuts:         oldCuts{rm},
	}[k]
}

// dueSpans returns where the due index has the keys for a round of any kind. It returns none if such a round cannot run.
func (rm *Remover) dueSpans(now core.Now, p *partition, k core.RoundKind) []span {
	switch {
	case k == core.RoundLives:
		return []span{spanOf(p.number, kvstore.DueHidden, 0, rm.expiredBy(now))}
	case rm.layout == nil:
		return nil
	}
	return rm.rulesOf(k).dueSpans(now, p.number)
}

// limitOf returns how many keys all rounds of a kind may have.
func (rm *Remover) limitOf(k core.RoundKind) int {
	if k == core.RoundLives {
		return maxLives
	}
	return rm.rulesOf(k).limit()
}

// candidate is a key with the leader's digest, and what this node stores for it.
type candidate struct {
	core.KeyDigest
	set    version.Siblings
	owner  bool // this node owns the key
	hinted bool // this node has a hint or marker for the key
}

// equalSets has the rules of the kinds for which all owners must have the same set throughout the round.
type equalSets struct{ *Remover }

func (equalSets) digest(_ *track, set version.Siblings) (uint64, bool) { return digestOf(set), true }

// confirmEqual confirms a key without a hint, if an owner has a set that matches, or another holder has no set.
func (equalSets) confirmEqual(k *track, c candidate, matches func() bool) bool {
	switch {
	case c.hinted:
	case c.owner && matches(), !c.owner && c.set.IsEmpty():
		k.confirmed.add(c.Key.Position())
		return true
	}
	return false
}

func (equalSets) invalidates(k *track, at ring.Position, _ version.Siblings) bool {
	return k.empty || k.confirmed.mayHave(at)
}

// wholeKeys removes keys that were deleted or have expired.
type wholeKeys struct{ equalSets }

func (wholeKeys) limit() int { return maxKeys }

// dueSpans includes a tombstone so late that its round ends after Config.TTL. Tombstones from the future were written by a wrong
// clock, and do not wait.
func (rm wholeKeys) dueSpans(now core.Now, p ring.Partition) []span {
	return []span{
		spanOf(p, kvstore.DueExpired, 0, rm.expiredBy(now)),
		spanOf(p, kvstore.DueDeleted, 0, int64(now.Wall-(rm.config.TTL-rm.gap()))),
		spanOf(p, kvstore.DueDeleted, int64(now.Wall+core.MaxClockError), math.MaxInt64-1),
	}
}

// isSameAndGone reports whether a set has the leader's digest, and is deleted or expired by this node's own clock.
func (rm wholeKeys) isSameAndGone(now core.Now, set version.Siblings, digest uint64) bool {
	return digestOf(set) == digest && expiry.IsGone(set, rm.expiredBy(now))
}

func (rm wholeKeys) confirm(now core.Now, k *track, c candidate, _ *core.Out) bool {
	return rm.confirmEqual(k, c, func() bool { return rm.isSameAndGone(now, c.set, c.Digest) })
}

func (rm wholeKeys) remove(now core.Now, _ *track, key core.KeyDigest, set version.Siblings, out *core.Out) bool {
	removed := rm.isSameAndGone(now, set, key.Digest) && rm.local.Remove(key.Key, set, out)
	if removed {
		rm.progress.Keys++
	}
	return removed
}

// idleClocks removes all clock entries without a version, from keys that do not change.
type idleClocks struct{ equalSets }

func (idleClocks) limit() int { return maxClocks }

func (idleClocks) dueSpans(_ core.Now, p ring.Partition) []span { return longClocks(p) }

func (rm idleClocks) confirm(_ core.Now, k *track, c candidate, _ *core.Out) bool {
	return rm.confirmEqual(k, c, func() bool { return digestOf(c.set) == c.Digest })
}

func (rm idleClocks) remove(_ core.Now, _ *track, key core.KeyDigest, set version.Siblings, out *core.Out) bool {
	if digestOf(set) != key.Digest {
		return false
	}
	removedEntries := rm.local.RemoveClockEntries(key.Key, set, out)
	rm.progress.ClockEntries += uint64(removedEntries)
	return removedEntries > 0
}

// longClocks returns where the due index has the keys with long clocks.
func longClocks(p ring.Partition) []span {
	return []span{spanOf(p, kvstore.DueClock, kvstore.DueEntries, kvstore.DueEntriesAndCuts)}
}
