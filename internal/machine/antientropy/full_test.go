package antientropy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A node with a full disk sends what its peer lacks, but reads nothing until it has space again.
func TestFullNodeFetchesNothing(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	c.put(0, "key-1", "x")
	c.put(1, "key-2", "y")
	c.setSpace(core.Space{State: core.SpaceFull, Measurement: 1})
	fetched := 0
	c.onSend = func(e *core.Envelope) {
		if _, ok := e.Msg.(*core.Read); ok && e.From == c.nodes[1].id {
			fetched++
		}
	}
	c.run(3 * interval)
	has := func(n int, key string) bool { return !c.get(n, key).IsEmpty() }
	if fetched > 0 || has(1, "key-1") {
		t.Errorf("the full node has read %d keys, and has key-1: %v; want 0, false", fetched, has(1, "key-1"))
	}
	if !has(0, "key-2") {
		t.Error("the full node has not sent key-2")
	}
	c.setSpace(core.Space{Allowance: core.UnlimitedSpace, Measurement: 2})
	c.run(3 * interval)
	if !has(1, "key-1") {
		t.Error("the node has space again, but lacks key-1")
	}
}

// A peer reads what only a full node has, and sends it the deletes, which free space. Other sets are
// offered again in each interval.
func TestFullNodeGivesItsKeysAndTakesDeletes(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	const keys = 100 // of each kind; more than fit into one window
	kind := func(i int) (lacks, has, deleted string) {
		return fmt.Sprint("lacks-", i), fmt.Sprint("has-", i), fmt.Sprint("deleted-", i)
	}
	for i := range keys {
		lacks, has, deleted := kind(i)
		c.put(0, lacks, strings.Repeat("x", 1000))
		c.put(1, has, "y")
		c.putAll(deleted, strings.Repeat("z", 1000))
		set, _ := c.get(0, deleted).Put(c.get(0, deleted).Clock, actor("n1"), version.Write{Tombstone: true})
		c.apply(0, deleted, set)
	}
	c.setSpace(core.Space{State: core.SpaceFull, Measurement: 1})
	c.run(3 * interval)
	for i := range keys {
		_, has, deleted := kind(i)
		if c.get(0, has).IsEmpty() {
			t.Errorf("%s was not read from the full node", has)
		}
		if !expiry.IsGone(c.get(1, deleted), 0) {
			t.Errorf("%s is not deleted at the full node", deleted)
		}
	}
	refused := 0
	c.onSend = func(e *core.Envelope) {
		if _, ok := e.Msg.(*core.Refused); ok {
			refused++
		}
	}
	c.run(3 * interval)
	if refused == 0 || refused > 4*windowKeys { // one window in each exchange
		t.Errorf("the full node has refused %d sets in three intervals; want 1 to %d", refused, 4*windowKeys)
	}
	c.setSpace(core.Space{Allowance: core.UnlimitedSpace, Measurement: 2})
	c.run(3 * interval)
	c.requireEqual(3 * keys)
}

// setSpace sets the free space of the second node.
func (c *cluster) setSpace(r core.Space) {
	for _, s := range c.nodes[1].shards {
		s.replica.SetSpace(&r)
	}
}
