package remoteclock

import (
	"maps"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Peers has the best reading of each peer's clock.
type Peers map[id.Node]peer

// peer is a reading of the clock of one start of a peer.
type peer struct {
	start uint64
	Reading
}

// Current returns the reading of a peer's clock, unless it is too old or of another start.
func (c Peers) Current(now time.Duration, n id.Node, start uint64) (r Reading, ok bool) {
	known, ok := c[n]
	return known.Reading, ok && known.start == start && now-known.At <= MaxAge
}

// Add adds a reading.
func (c Peers) Add(n id.Node, start uint64, r Reading) {
	if known := c[n]; known.start == start {
		r = known.Or(r)
	}
	c[n] = peer{start, r}
}

// Keep forgets the peers for which keep is false.
func (c Peers) Keep(keep func(id.Node) bool) {
	maps.DeleteFunc(c, func(n id.Node, _ peer) bool { return !keep(n) })
}
