package coordinator

import (
	"maps"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// fullFor is how long a peer that lacks disk space is sent no puts. It is several times the interval
	// at which the peer measures its space, so that few puts are refused, and short enough that the peer
	// gets puts soon after it has space again.
	fullFor = time.Second

	// hintOverhead is about what a hint needs beside its key and value: a clock, a dot, its owners.
	hintOverhead = 256
)

// mayHint reports whether this node may write into its hints for owners that cannot be reached. A node
// that leaves may be stopped at any time, and the hints with it.
func (c *Coordinator) mayHint(key kvstore.Key, size int) bool {
	return !c.view.Leaving && c.local.HasHintSpace(key.Len()+size+hintOverhead)
}

// expireFull forgets the peers that may have disk space again.
func (c *Coordinator) expireFull(now core.Now) {
	maps.DeleteFunc(c.full, func(_ id.Node, until time.Duration) bool { return until <= now.Mono })
}

// lacksSpace reports whether a peer is not asked to store the write. A write that adds nothing goes everywhere,
// since it may free space.
func (r *request) lacksSpace(n id.Node) bool {
	return !r.addsNothing && r.c.full[n] != 0
}

// mayFit reports whether enough nodes may have space for the write to meet its quorum in every live
// layout. Otherwise it is refused before anything is stored.
func (r *request) mayFit() bool {
	c := r.c
	if len(c.full) == 0 || r.addsNothing {
		return true
	}
	for _, l := range c.view.Layouts.Live {
		fit := 0
		l.Preference(r.partition, func(n id.Node) bool {
			if owner := l.Owns(n, r.partition); !r.lacksSpace(n) && (owner || r.rule.Sloppy && c.status(n) != core.Dead) {
				fit++
			}
			return fit < r.rule.Need(l)
		})
		if fit < r.rule.Need(l) {
			return false
		}
	}
	return true
}
