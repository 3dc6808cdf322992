package sim

import (
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// spaceChecker checks that full nodes use no more disk space.
type spaceChecker struct{ *facts }

func (c spaceChecker) observe(e event) {
	if e, ok := e.(written); ok {
		if e.isClientKey() && !e.write.Delete {
			c.checkSpace(e.by, e.loop, *e.write, e.earlier)
		}
	}
}

// checkSpace checks the writes of a full shard. It may remove records, store tombstones, finish its refill, and change other records
// without making them larger. Small disks show whether the reserve is enough for that.
func (c spaceChecker) checkSpace(p *process, l *loop, wr kvstore.Write, earlier []kvstore.Write) {
	if l.view == nil || l.view.Space == nil || l.view.Space.State != core.SpaceFull {
		return
	}
	before := c.recordOf(p, wr.Key, earlier)
	had, has := setIn(before), setIn(wr.Value)
	isNew := func(v version.Version) bool { return !had.Clock.Covers(v.Dot) }
	limit := len(before) + maxGrowth
	switch {
	case len(has.Live()) < len(had.Live()):
		c.report.Stats.Space.Shrunk++
		limit += tombstoneGrowth
	case !slices.ContainsFunc(has.Live(), isNew):
		limit += tombstoneGrowth
	}
	isDeleted := !has.IsEmpty() && len(has.Live()) == 0
	mayBeRefill := l.filling && kvstore.IsDataKey(wr.Key)
	if len(wr.Value) > limit && !isDeleted && !mayBeRefill {
		c.fail("space", "%v has no space left, but a record of %q grows from %d to %d bytes", p.id, kvstore.ClientKey(wr.Key), len(before), len(wr.Value))
	}
}

// recordOf returns a record as it was before a write, which earlier writes of the same batch
// may have changed.
func (c spaceChecker) recordOf(p *process, key []byte, earlier []kvstore.Write) []byte {
	for _, e := range slices.Backward(earlier) {
		if string(e.Key) == string(key) {
			return e.Value
		}
	}
	value, err := p.disk.Get(key)
	if err != nil && !errors.Is(err, kvstore.ErrNotFound) {
		panic("sim: cannot read the disk of a running process: " + err.Error())
	}
	return value
}

// setIn returns the versions in a record. It ignores errors, because other checks report them.
func setIn(value []byte) (set version.Siblings) {
	if len(value) > 0 {
		set, _ = replica.StoredSet(value)
	}
	return set
}
