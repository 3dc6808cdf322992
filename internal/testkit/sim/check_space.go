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

// checkSpace checks the writes of a full shard. It may remove records, and change records
// without making them larger.
func (c spaceChecker) checkSpace(p *process, l *loop, wr kvstore.Write, earlier []kvstore.Write) {
	if l.view == nil || l.view.Space == nil || l.view.Space.State != core.SpaceFull {
		return
	}
	before := c.recordOf(p, wr.Key, earlier)
	limit := len(before) + maxGrowth
	if countLive(wr.Value) < countLive(before) {
		c.report.Stats.Space.Shrunk++
		limit += tombstoneGrowth
	}
	if len(wr.Value) > limit {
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

// countLive returns the number of values in a record. It ignores errors, because other checks
// report them.
func countLive(value []byte) int {
	var set version.Siblings
	if len(value) > 0 {
		set, _ = replica.StoredSet(value)
	}
	return len(set.Live())
}
