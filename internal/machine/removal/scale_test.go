package removal

import (
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// scalePartitions is enough for each of 100 nodes to lead rounds.
const scalePartitions = 128

// TestRemovalScales gives clusters of several sizes the same backlog for each node. It prints how many keys a node removes in a
// second with one background slot. Each request counts at its receiver too.
func TestRemovalScales(t *testing.T) {
	long.Only(t)
	const keysPerNode, slotRate = 4000, 32 << 20 / 10
	var rates []float64
	for _, nodes := range []int{3, 10, 100} {
		c := newClusterOf(t, nodes, 1<<bits.Len(uint(nodes)), ring.AllFallbacks)
		for i := range nodes * keysPerNode {
			c.storeAtOwners(deletedAt(1), kvstore.NewKey(strconv.Itoa(i)))
		}
		cost, sent := int64(0), 0
		c.OnDeliver = func(e *core.Envelope) {
			if _, _, keys := fieldsOf(e.Msg); !e.Reply {
				cost, sent = cost+int64(admission.MessageCost+len(keys)*costOf(deletedAt(1))), sent+len(keys)
			}
		}
		for _, m := range c.members {
			m.tracker.roundCredit = 0
			m.budget.pool.Limit(c.Now, 1, slotRate)
		}
		c.run(removalTime)
		for _, m := range c.members {
			cost += m.budget.pool.Charged()
			if m.store.Len() > 0 {
				t.Fatalf("%d nodes: %s has %d records left", nodes, m.id, m.store.Len())
			}
		}
		rates = append(rates, float64(3*nodes*keysPerNode)*slotRate/float64(cost))
		t.Logf("%3d nodes: a node removes %.0f copies a second; a key is sent %.1f times", nodes, rates[len(rates)-1], float64(sent)/float64(nodes*keysPerNode))
	}
	if slices.Min(rates) < 0.85*slices.Max(rates) {
		t.Errorf("the rates differ by more than 15 %%: %.0f", rates)
	}
}

// TestPartitionsKeepUpBesideFaults deletes a key of each partition every minute for two hours. One of 100 nodes is down, and another
// one restarts every three minutes. A partition keeps up if none of its keys is ever overdue.
func TestPartitionsKeepUpBesideFaults(t *testing.T) {
	long.Only(t)
	for _, test := range []struct{ fallbacks, atLeast, atMost int }{{3, 80, 99}, {ring.AllFallbacks, 0, 0}} {
		c := newClusterOf(t, 100, scalePartitions, test.fallbacks)
		c.OnDeliver = nil
		c.run(removalTime) // the first rounds release the members that are no holders
		c.members[0].down = true
		rng, behind := core.Stream(1, "restarts"), make(map[ring.Partition]bool)
		for minute := range 120 {
			if minute%3 == 0 {
				m := c.members[1+rng.IntN(len(c.members)-1)]
				c.restart(m, m.store.Store)
				c.view()
			}
			c.deleteInEachPartition()
			c.run(time.Minute)
			c.noteOverdue(behind)
		}
		percent := 100 * (scalePartitions - len(behind)) / scalePartitions
		t.Logf("with a limit of fallbacks: %v; %d %% of the partitions keep up", c.layout.LimitsFallbacks(), percent)
		if percent < test.atLeast || percent > test.atMost {
			t.Errorf("want %d to %d %%", test.atLeast, test.atMost)
		}
	}
}

func (c *cluster) deleteInEachPartition() {
	done := make(map[ring.Partition]bool)
	for i := 0; len(done) < c.layout.Partitions(); i++ {
		key := kvstore.NewKey(fmt.Sprint(int64(c.Now), i))
		if p := c.layout.At(key.Position()); !done[p] {
			done[p] = true
			c.storeAtOwners(deletedAt(int64(c.Time().Wall)), key)
		}
	}
}

// noteOverdue adds the partitions in which an owner has an overdue key.
func (c *cluster) noteOverdue(to map[ring.Partition]bool) {
	for _, m := range c.members {
		for _, p := range m.partitions {
			if p.delay.overdueSince != 0 {
				to[p.number] = true
			}
		}
	}
}
