package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// newGroupOwners returns owners whose first one sends groups.
func newGroupOwners(t *testing.T) *owners {
	t.Helper()
	c := newOwners(t)
	s := c.shards["n1"]
	s.options.Coordinator.MinGroup = 1
	s.Shard = node.NewShard(s.options, 0, s.store)
	v := stableView("n1", s.layout)
	v.Agreed, v.Format, v.Peers = core.FormatNewest, core.FormatNewest, []core.Peer{{ID: "n2", Status: core.Alive}, {ID: "n3", Status: core.Alive}}
	s.SetView(s.now, v, &s.out)
	s.commit()
	return c
}

func requestsOf(op core.Op, keys ...string) (all []core.Request) {
	for _, key := range keys {
		all = append(all, core.Request{Op: op, Key: newKey(key), Value: []byte("v"), Options: core.Options{Overwrite: op == core.OpPut}})
	}
	return all
}

// begin submits requests in one drain.
func (c *owners) begin(requests []core.Request) {
	first := c.shards["n1"]
	for i := range requests {
		requests[i].Arrived, requests[i].Deadline = first.now.Mono, first.now.Mono+time.Duration(1+10*i)*time.Millisecond
		first.Submit(first.now, &requests[i], &first.out)
	}
	first.Tick(first.now, &first.out)
	c.carryOut(first)
}

// expect delivers all messages except those for some nodes, and compares their kinds and the number of successes.
func (c *owners) expect(want string, cut ...id.Node) {
	c.t.Helper()
	var kinds []string
	c.successes = 0
	for ; len(c.queue) > 0; c.queue = c.queue[1:] {
		if e := c.queue[0]; !slices.Contains(cut, e.To) {
			s := c.shards[e.To]
			s.Deliver(s.now, &e, &s.out)
			s.Tick(s.now, &s.out)
			kinds = append(kinds, strings.TrimPrefix(fmt.Sprintf("%T", e.Msg), "*core."))
			c.carryOut(s)
		}
	}
	if got := fmt.Sprint(kinds, c.successes); got != want {
		c.t.Errorf("got %s, want %s", got, want)
	}
}

func TestRequestsOfDrainShareMessages(t *testing.T) {
	c := newGroupOwners(t)
	c.begin(requestsOf(core.OpPut, "a", "b", "c"))
	c.expect("[Group Group GroupReply GroupReply] 3")
	c.begin(requestsOf(core.OpGet, "a", "b", "c"))
	c.expect("[Group GroupReply] 3")
}

// The other owners have missed a write, so only that read gets an answer of its own. Nothing is asked again.
func TestDifferentSetLeavesGroup(t *testing.T) {
	c := newGroupOwners(t)
	c.run(requestsOf(core.OpPut, "a", "b", "c")...)
	c.begin(requestsOf(core.OpPut, "b"))
	c.expect("[] 0", "n2", "n3")
	c.begin(requestsOf(core.OpGet, "a", "b", "c"))
	c.expect("[Group ReadReply GroupReply Apply Applied] 3")
}

// The first member times out, which ends the group. Its answer still counts for the others.
func TestAnswerReachesFormerMembers(t *testing.T) {
	c := newGroupOwners(t)
	c.begin(requestsOf(core.OpPut, "a", "b", "c"))
	first := c.shards["n1"]
	first.now.Mono += 2 * time.Millisecond
	first.Tick(first.now, &first.out)
	if r := first.out.Replies; len(r) != 1 || r[0].Result.Code != core.CodeTimeout {
		t.Fatalf("the replies are %+v, want one timeout", r)
	}
	c.carryOut(first)
	c.expect("[Group GroupReply] 2", "n3")
}

// An owner with other shards splits a group.
func TestSplitGroup(t *testing.T) {
	c := newGroupOwners(t)
	c.begin(requestsOf(core.OpPut, "a", "b", "c"))
	group := c.queue[0]
	if node.SpansShards(&group, 1) || !node.SpansShards(&group, c.shards["n1"].layout.Partitions()) {
		t.Error("the group must fit one shard, and must not fit a shard for each partition")
	}
	c.queue = nil
	for one := range group.Split {
		c.queue = append(c.queue, *one)
	}
	c.expect("[Apply Apply Apply Applied Applied Applied] 3")
}
