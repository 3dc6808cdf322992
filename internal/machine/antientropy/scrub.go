package antientropy

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// scrubPlan gives each partition a turn in Config.ScrubInterval. The wall clock at the start says whose turn is the first, so
// no progress must be stored.
type scrubPlan struct {
	partitions int           // of the cluster
	turn       time.Duration // the time for one partition
	next       int           // the partition of this shard that is scrubbed next
	due        time.Duration // Mono, when its turn ends; core.Never: scrubbing is off
}

// planScrubbing makes a plan for the partitions of the view, unless there is one.
func (a *AntiEntropy) planScrubbing(now core.Now) {
	l := a.view.ReadLayout()
	if a.config.ScrubInterval == 0 || l == nil || l.Partitions() == a.scrub.partitions {
		return
	}
	turn := a.config.ScrubInterval / time.Duration(l.Partitions())
	a.scrub = scrubPlan{partitions: l.Partitions(), turn: turn, due: core.Never}
	if a.config.Shard < l.Partitions() {
		a.scrub.next = int(now.Wall.Abs()/turn%time.Duration(l.Partitions())) - 1
		a.scrub.due = now.Mono - now.Wall.Abs()%turn
		a.advanceScrubbing()
	}
}

// advanceScrubbing moves the plan to the next partition of this shard.
func (a *AntiEntropy) advanceScrubbing() {
	for s := &a.scrub; ; {
		s.next = (s.next + 1) % s.partitions
		s.due += s.turn
		if s.next%a.config.Shards == a.config.Shard {
			return
		}
	}
}

// scrubIfDue begins to scrub the next partition. It waits while trees are being built.
func (a *AntiEntropy) scrubIfDue(now core.Now) {
	if now.Mono >= a.scrub.due && a.local.Trees().Building == 0 {
		a.local.Scrub(ring.Partition(a.scrub.next))
		if a.config.OnScrub != nil {
			a.config.OnScrub(ring.Partition(a.scrub.next))
		}
		a.advanceScrubbing()
	}
}
