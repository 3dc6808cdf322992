package removal

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	// ignoreFor is how long a node ignores clock entries that it has dropped. After this time the
	// other owners have dropped them too, and no message with them is in flight. It must end,
	// because an owner that missed the removal still has the entries, and owners must become equal.
	ignoreFor = id.MaxMessageAge

	// maxDropped limits the dropped entries that a node remembers. Each takes about 100 bytes. Above
	// the limit the oldest ones may come back, and are removed again later.
	maxDropped = 1 << 16
)

// dropped remembers the clock entries that this node has dropped recently. While a key is in use,
// sets with the old clock are always in flight, and would bring the entries back.
type dropped struct {
	clocks  map[string]droppedClock
	order   []droppedKey // oldest first
	entries int          // total length of all clocks
}

type droppedClock struct {
	clock version.Clock
	until time.Duration // Mono
}

type droppedKey struct {
	key   string
	until time.Duration // Mono
}

// add remembers the dropped entries of a key.
func (d *dropped) add(now time.Duration, key kvstore.Key, gone version.Clock) {
	if d.clocks == nil {
		d.clocks = make(map[string]droppedClock)
	}
	before := d.clocks[string(key.Data())].clock
	c := droppedClock{clock: before.Join(gone), until: now + ignoreFor}
	d.clocks[string(key.Data())] = c
	d.order = append(d.order, droppedKey{string(key.Data()), c.until})
	d.entries += entriesOf(c.clock) - entriesOf(before)
	for d.entries > maxDropped {
		d.removeOldest()
	}
}

func entriesOf(c version.Clock) int { return c.Len() + len(c.Cuts()) }

// removeOldest removes the oldest key, unless more of its entries were dropped later.
func (d *dropped) removeOldest() {
	oldest := d.order[0]
	d.order = d.order[1:]
	if c := d.clocks[oldest.key]; c.until == oldest.until {
		d.entries -= entriesOf(c.clock)
		delete(d.clocks, oldest.key)
	}
}

// expire removes the entries that need not be ignored any more.
func (d *dropped) expire(now time.Duration) {
	for len(d.order) > 0 && d.order[0].until <= now {
		d.removeOldest()
	}
}

// next returns when the next entries expire.
func (d *dropped) next() time.Duration {
	if len(d.order) == 0 {
		return core.Never
	}
	return d.order[0].until
}

// Dropped returns the clock entries that this node ignores for a key.
func (t *Tracker) Dropped(key kvstore.Key) version.Clock {
	return t.dropped.clocks[string(key.Data())].clock
}
