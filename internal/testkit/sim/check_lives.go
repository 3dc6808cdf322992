package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// livesChecker checks that content leaves a record only because a client has replaced it, or in a removal round for a life that no
// node has extended.
type livesChecker struct{ *facts }

// livesHistory is what livesChecker knows of a key.
type livesHistory struct {
	removed      map[version.Life]version.Clock // the versions with which a round has removed each life
	mayLoseHints bool                           // the leader of a round has told others to discard their hints
	lostHint     bool                           // a node has done so
}

func (c livesChecker) observe(e event) {
	switch e := e.(type) {
	case replicaChanges:
		c.recordChanged(e.at, e.key, e.at.latest[e.key.index], e.set)
	case hintChanges:
		if e.record != nil {
			_, set, _ := replica.StoredHint(e.record) // recordWritten has checked it
			c.recordChanged(e.at, e.key, e.at.hints.current[e.key.index].set, set)
		}
	case keyRemoved:
		set := e.by.latest[e.key.index]
		c.checkNotExtended(e.by, e.key, set, set.Live())
	case sent:
		c.noteDiscard(e.envelope)
	}
}

func (c livesChecker) noteDiscard(e *core.Envelope) {
	if m, ok := e.Msg.(*core.Confirm); ok && m.DiscardHints {
		for _, key := range m.Keys {
			if k := c.history.byKey[string(key.Key.Bytes())]; k != nil {
				k.lives.mayLoseHints = true
			}
		}
	}
}

// recordChanged checks a change of a replica or hint.
func (c livesChecker) recordChanged(p *process, k *keyHistory, old, set version.Siblings) {
	key := expiry.Of(set)
	for i := range set.Versions {
		v := &set.Versions[i]
		if v.Dropped && v.Born != 0 && key.KeepsData(v) {
			c.fail("expiry", "%v drops the data of %v of %s, whose life another node may have extended", p.id, v.Dot, k.key)
		}
		if _, known := k.At(v.Dot); !known {
			c.checkMint(p, k, old, set, v)
		}
	}
	if len(set.Versions) < len(old.Versions) && set.Clock.Equal(old.Clock) {
		c.checkRound(p, k, old, set)
	}
}

// checkMint checks a version that a node has just minted.
func (c livesChecker) checkMint(p *process, k *keyHistory, old, set version.Siblings, v *version.Version) {
	// A node that has missed the TTL of a life shows it, even after its removal, and can give it another one in vain.
	removed, wasRemoved := k.lives.removed[v.Life]
	if wasRemoved && c.isExtension(v) && old.Clock.Dominates(removed) && hasContentIn(set, removed) {
		c.verify(func() {
			if c.clockError() == 0 {
				c.fail("expiry", "%v extends a life of %s that a round has removed: %v", p.id, k.key, v.Dot)
			}
		})
	}
	wr := c.history.byID[v.WriteID]
	if wr == nil || !onlyIncrements(wr.update) || v.Kind != version.Count {
		return
	}
	for _, o := range old.Live() {
		at, _ := k.At(o.Dot)
		if o.Born != 0 && o.Life != v.Life && !hasDot(set, o.Dot) && !k.removedLives.Has(at) && !mayBeReplaced(k, o.Dot) {
			c.fail("expiry", "an increment of %s at %v destroys %v, which belongs to another life", k.key, p.id, o.Dot)
		}
	}
}

func onlyIncrements(u *types.Update) bool {
	return u != nil && !u.IsTransaction() && u.Type == types.Value && u.Counts()
}

// hasContentIn reports whether a set still has some of the removed versions. A late addition to their life is not among them, and may get a TTL.
func hasContentIn(set version.Siblings, removed version.Clock) bool {
	return slices.ContainsFunc(set.Live(), func(v version.Version) bool { return removed.Covers(v.Dot) })
}

// mayBeReplaced reports whether an earlier write may have replaced a version. An increment can learn that from its read.
func mayBeReplaced(k *keyHistory, d version.Dot) bool {
	at, _ := k.At(d)
	isLater := func(m mint) bool { return m.beside.Has(at) && !onlyIncrements(m.write.update) }
	return k.mixed == nil || slices.ContainsFunc(k.mints, isLater) || slices.ContainsFunc(k.mints[at+1:], func(m mint) bool {
		return m.life == k.mints[at].life && m.dot.Actor.Node == d.Actor.Node
	})
}

// checkRound checks the loss of versions that no write has replaced.
func (c livesChecker) checkRound(p *process, k *keyHistory, old, set version.Siblings) {
	var content []version.Version // that leaves the first record
	byLife := make(map[version.Life][]version.Version)
	for _, v := range old.Versions {
		at, known := k.At(v.Dot)
		if !known || hasDot(set, v.Dot) || v.IsDelete() {
			continue
		}
		if k.restoresMember(&k.mints[at]) {
			continue // a replica removes such a retry without a round, and without changing the clock
		}
		if !v.Tombstone && !k.removedLives.Has(at) {
			content = append(content, v)
		}
		byLife[v.LifeOf()] = append(byLife[v.LifeOf()], v)
		k.removedLives.Add(at)
		k.livesRemovedAt = c.now
	}
	if len(content) == 0 {
		return
	}
	c.report.Stats.RemovedLives += uint64(len(byLife))
	c.trace.printf(c.now, "  %v removes %d lives of %s", p.id, len(byLife), k.key)
	if k.lives.removed == nil {
		k.lives.removed = make(map[version.Life]version.Clock)
	}
	key := expiry.Of(old)
	for i := range content {
		v := &content[i]
		k.lives.removed[v.LifeOf()] = version.DotsOf(byLife[v.LifeOf()])
		c.verify(func() {
			if expires := key.ExpiryOf(v); expires == 0 || expires > int64(epoch+c.expiredBy(k)) {
				c.fail("expiry", "%v removes %v of %s, which has not expired", p.id, v.Dot, k.key)
			}
		})
	}
	c.checkNotExtended(p, k, old, content)
}

// isExtension reports whether a version lets its life last beyond the present.
func (c livesChecker) isExtension(v *version.Version) bool {
	return v.Kind == version.Expiry && !v.IsLink() && (v.Expires == 0 || v.Expires > int64(epoch+c.now))
}

// checkNotExtended checks that no node has extended the lives of some content, which a node removes from a set.
func (c livesChecker) checkNotExtended(p *process, k *keyHistory, set version.Siblings, content []version.Version) {
	for _, q := range c.nodes {
		if !q.created || q.waitsForDiskCheck() || c.isReleasedOldCopy(q, p.view, k) {
			continue
		}
		for _, e := range slices.Concat(q.durable[k.index].Versions, q.hints.durable[k.index].Versions) {
			isRemoved := func(v version.Version) bool { return v.LifeOf() == e.Life }
			if c.isExtension(&e) && !set.Clock.Covers(e.Dot) && slices.ContainsFunc(content, isRemoved) {
				c.fail("expiry", "%v removes a life of %s that %v has extended with %v", p.id, k.key, q.id, e.Dot)
			}
		}
	}
}

// isUselessHint reports whether a round may discard a hint with some versions: the key is gone, and each of its owners has all of
// them durably, or has never heard of them.
func (w *facts) isUselessHint(p *process, k *keyHistory, kept version.Clock) bool {
	isOwner := func(q *process) bool {
		return q.view != nil && q.view.ReadLayout() != nil && q.view.Layouts.Owns(q.id, q.view.ReadLayout().At(k.position()))
	}
	if !k.lives.mayLoseHints && !isOwner(p) { // a leader that is alone sends no message
		return false
	}
	isGone, isMissed := false, false
	for _, q := range w.nodes {
		switch {
		case !q.created || !isOwner(q):
		case q.durable[k.index].Clock.Dominates(kept):
			isGone = isGone || expiry.IsGone(q.durable[k.index], int64(epoch+max(w.now, k.wrongWall)+core.MaxClockError))
		case sharesActor(q.durable[k.index].Clock, kept):
			return false
		default:
			isMissed = true
		}
	}
	return isGone && (isMissed || k.lives.mayLoseHints)
}

// sharesActor reports whether two clocks have entries of the same actor.
func sharesActor(a, b version.Clock) bool {
	return slices.ContainsFunc(slices.Concat(a.Vector(), a.Dots()), func(d version.Dot) bool { return b.Max(d.Actor) > 0 })
}
