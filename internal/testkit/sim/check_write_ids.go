package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// writeIDChecker checks that a node which starts knows the writes that it has replaced in the last minute, and that it removes
// their records later.
type writeIDChecker struct {
	*facts
	replaced map[*process][]replacedVersion // the oldest first
	storedAt map[*process]time.Duration     // when it has last stored such a record
}

// replacedVersion is a version that a replica has lost.
type replacedVersion struct {
	key   *keyHistory
	write version.WriteID
	dot   version.Dot
	at    time.Duration
	view  *core.View
}

func newWriteIDChecker(w *facts) writeIDChecker {
	return writeIDChecker{w, map[*process][]replacedVersion{}, map[*process]time.Duration{}}
}

func (c writeIDChecker) observe(e event) {
	switch e := e.(type) {
	case replicaChanges:
		c.noteReplaced(e)
	case written:
		if kvstore.IsReplacedKey(e.write.Key) && !e.write.Delete {
			c.storedAt[e.by] = c.now
		}
	case rangesDiscarded:
		if e.lost.Overlaps(kvstore.AllReplaced()) {
			delete(c.replaced, e.by)
		}
	case starts:
		c.checkRemembered(e.node)
	case longEqual:
		c.checkRemoved()
	}
}

func (c writeIDChecker) noteReplaced(e replicaChanges) {
	p := e.at
	view := p.shards[int(c.partitionOf(e.key.position()))%len(p.shards)].view
	if view == nil || mayLackSpace(view) {
		return
	}
	recent := c.replaced[p]
	for len(recent) > 0 && c.now-recent[0].at >= id.MaxMessageAge {
		recent = recent[1:]
	}
	for _, v := range p.latest[e.key.index].Versions {
		if !v.WriteID.IsZero() && !hasDot(e.set, v.Dot) {
			recent = append(recent, replacedVersion{e.key, v.WriteID, v.Dot, c.now, view})
		}
	}
	c.replaced[p] = recent
}

// mayLackSpace reports whether a shard may store no IDs, because its disk is nearly full.
func mayLackSpace(v *core.View) bool {
	const ample = 64 << 20 // large guarded values can use tens of megabytes between two measurements
	return v.Space != nil && (v.Space.State == core.SpaceFull || v.Space.Allowance < ample)
}

// checkRemembered loads the IDs from the disk of a node that starts. It uses one shard, which is usually not the node's number.
func (c writeIDChecker) checkRemembered(p *process) {
	replaced := c.replaced[p]
	delete(c.replaced, p)
	// What the crash has undone can be replaced again by a merge that never meets the version.
	replaced = slices.DeleteFunc(replaced, func(v replacedVersion) bool {
		stored := p.latest[v.key.index]
		return c.now-v.at >= id.MaxMessageAge || v.at <= p.lostDisk.replacedAt || !stored.Clock.Covers(v.dot) || hasDot(stored, v.dot)
	})
	if len(replaced) == 0 {
		return
	}
	r := replica.New(replica.Config{Self: p.id, Start: 1, Shards: 1}, p.disk)
	r.OpenReplaced(core.Now{}, replaced[0].view, new(core.Out))
	for _, v := range replaced {
		if r.FindReplaced(v.key.stored(), v.write, p.latest[v.key.index].Clock) == nil {
			c.fail("write IDs", "%v starts without the ID of %v of %s, which it replaced %v ago", p.id, v.dot, v.key.key, c.now-v.at)
		}
	}
}

// checkRemoved checks that no record has outlived its two generations.
func (c writeIDChecker) checkRemoved() {
	const lifetime = 2*id.MaxMessageAge + time.Minute // a node may start slowly
	for _, p := range c.nodes {
		isQuiet := p.up && p.view != nil && p.view.ReadLayout() != nil && c.now-max(c.storedAt[p], p.born, c.healedAt) > lifetime
		if isQuiet && len(p.disk.data.between(kvstore.AllReplaced())) > 0 {
			c.fail("write IDs", "%v still stores the IDs of writes that it replaced %v ago", p.id, c.now-c.storedAt[p])
		}
	}
}
