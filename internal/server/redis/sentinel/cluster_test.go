package sentinel

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// cluster has trackers that exchange their offers once a second. Each node can write alone. Nodes are known by their index.
type cluster struct {
	t     *testing.T
	now   time.Duration
	nodes []*testNode
	isCut func(a, b int) bool // may be nil
}

type testNode struct {
	tracker   Tracker
	status    *telemetry.ClusterStatus
	directory *Directory
	frozen    bool
	moves     int // of the default name
}

func newCluster(t *testing.T, datacentres ...string) *cluster {
	c := &cluster{t: t}
	first := status(t, datacentres...)
	for _, m := range first.Members {
		st := *first
		st.Self = m.ID
		st.Members = slices.Clone(first.Members)
		st.Member(m.ID).Incarnation = 1
		c.nodes = append(c.nodes, &testNode{status: &st})
	}
	c.run(settled)
	return c
}

// settled is enough time for an offer to reach all nodes, and for their reactions.
const settled = 5 * time.Second

func (c *cluster) run(length time.Duration) {
	for end := c.now + length; c.now < end; c.now += time.Second {
		for i, n := range c.nodes {
			if !n.frozen {
				c.update(i) // first with old knowledge, as after a restart or a freeze
				c.hear(i)
				c.update(i)
			}
		}
	}
}

// hear gives a node the newest records of all peers that it reaches.
func (c *cluster) hear(i int) {
	known := c.nodes[i].status.Members
	for j, peer := range c.nodes {
		known[j].Unresponsive = peer.frozen || c.isCut != nil && (c.isCut(i, j) || c.isCut(j, i))
		for k, m := range peer.status.Members {
			if !known[j].Unresponsive && m.Changed > known[k].Changed {
				known[k].Member = m.Member
			}
		}
	}
}

func (c *cluster) update(i int) {
	n := c.nodes[i]
	n.status.Mono = c.now
	n.directory = n.tracker.Update(n.status, Local{Aliases: []string{"cache"}, Policy: nodestatus.Policy{MinR: 1, MinW: 1}})
	n.status.Members[i].Redis = n.directory.Offer
	n.status.Members[i].Changed++
	if slices.ContainsFunc(n.directory.Switches, func(s Switch) bool { return s.Name == DefaultName }) {
		n.moves++
	}
}

// restart leaves a node only what it has on its disk.
func (c *cluster) restart(i int) {
	st := c.nodes[i].status
	c.nodes[i] = &testNode{status: st}
	st.Members[i].Incarnation++
	for j := range st.Members {
		st.Members[j].Redis = core.RedisOffer{}
		st.Members[j].Unresponsive = false
		if j != i {
			st.Members[j].Changed = 0
		}
	}
}

// answer returns the node that another one names, or -1.
func (c *cluster) answer(asked int, name string) int {
	m, _ := c.nodes[asked].directory.Master(name)
	return slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.status.Self == m.ID })
}

// agreed returns the node of a name. All nodes that run must give the same answer.
func (c *cluster) agreed(name string) int {
	c.t.Helper()
	var answers []int
	for i, n := range c.nodes {
		if !n.frozen {
			answers = append(answers, c.answer(i, name))
		}
	}
	if answers[0] < 0 || slices.Min(answers) != slices.Max(answers) {
		c.t.Fatalf("at %v, the answers for %s are %v", c.now, name, answers)
	}
	return answers[0]
}

func TestDefaultNameDoesNotMoveBack(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		c := newCluster(t, "aaa")
		for range 3 {
			failed := c.agreed(DefaultName)
			c.nodes[failed].frozen = true
			c.run(settled)
			successor := c.agreed(DefaultName)
			moves := c.nodes[successor].moves
			c.nodes[failed].frozen = false
			if restarts {
				c.restart(failed)
			}
			c.run(2 * recoveryTime)
			if got := c.agreed(DefaultName); got == failed || got != successor || c.nodes[got].moves != moves || c.agreed("cache") != got {
				t.Errorf("restarts %v: the name has gone from %d to %d, and then to %d", restarts, failed, successor, got)
			}
		}
	}
}

func TestMajorityKeepsTheNameAfterAPartition(t *testing.T) {
	for alone := range 3 {
		c := newCluster(t, "aaa")
		c.isCut = func(a, b int) bool { return a == alone && b != alone }
		c.run(time.Minute)
		want := c.answer((alone+1)%3, DefaultName)
		c.isCut = func(a, b int) bool { return a == alone && b == want } // this link heals last
		c.run(settled)
		c.isCut = nil
		c.run(time.Minute)
		if got := c.agreed(DefaultName); got != want || got == alone {
			t.Errorf("after node %d was cut off, the name has gone from %d to %d", alone, want, got)
		}
	}
}

func TestNamesComeToRestAfterRandomFaults(t *testing.T) {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 0))
		c := newCluster(t, "aaaaa")
		for range 10 {
			links := rng.Uint32()
			c.isCut = func(a, b int) bool { return a < b && links>>(5*a+b)&1 == 1 }
			c.restart(rng.IntN(5))
			c.run(time.Duration(1+rng.IntN(5)) * time.Second)
		}
		c.run(healingTime + settled)
		for _, n := range c.nodes {
			n.moves = 0
		}
		c.run(healingTime)
		if slices.ContainsFunc(c.nodes, func(n *testNode) bool { return n.moves > 0 }) {
			t.Errorf("seed %d: the name keeps moving while links are broken", seed)
		}
		c.isCut = nil
		c.run(settled)
		c.agreed(DefaultName)
		c.run(recoveryTime)
		for i, n := range c.nodes {
			if got := c.agreed(string(n.status.Self)); got != i {
				t.Errorf("seed %d: the name of node %d is at node %d", seed, i, got)
			}
		}
	}
}

func TestOwnNameReturnsAfterAHealthyMinute(t *testing.T) {
	c := newCluster(t, "aaa")
	for range 3 {
		c.nodes[1].frozen = true
		c.run(settled)
		c.restart(1)
		c.run(recoveryTime - settled)
		if c.agreed("n2") == 1 || c.nodes[1].directory.Redirects {
			t.Fatalf("a node in a crash loop has %+v", c.nodes[1].directory)
		}
	}
	c.run(2 * settled)
	if c.agreed("n2") != 1 {
		t.Error("the name has not returned")
	}

	c.nodes[1].frozen = true
	c.run(settled)
	c.nodes[1].frozen = false
	c.run(recoveryTime - settled)
	if c.answer(0, "n2") == 1 {
		t.Error("the name has returned too early after a freeze")
	}
}

// A client that asks several sentinels would change its node again and again, and lose the commands in flight each time.
func TestNodesAgreeOnAllNamesInARollingRestart(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}, {0, 1, 2, 3, 4}, {4, 2, 0, 3, 1}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			c := newCluster(t, strings.Repeat("a", len(order)))
			holders := func() (all []int) {
				for _, n := range c.nodes {
					all = append(all, c.agreed(string(n.status.Self)))
				}
				return all
			}
			for _, i := range order {
				c.nodes[i].frozen = true
				c.run(settled)
				before := holders()
				c.restart(i)
				c.run(settled)
				if after := holders(); !slices.Equal(before, after) {
					t.Errorf("the start of node %d has moved the names from %v to %v", i, before, after)
				}
			}
		})
	}
}

func TestNamesReturnFromAnotherDatacentre(t *testing.T) {
	c := newCluster(t, "aaa", "aaa")
	for _, serving := range []bool{false, true} {
		for _, n := range c.nodes[:3] {
			n.status.Serving = serving
		}
		c.run(settled)
		for _, m := range c.nodes[0].directory.Masters {
			if isLocal := m.ID <= id.Node("n3"); isLocal != serving {
				t.Errorf("the datacentre serves: %v; %s is at %s", serving, m.Name, m.ID)
			}
		}
	}
}
