package guarded

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// exchange delivers the waiting messages, then those that they have caused, and so on until a request has its reply. It returns the
// number of these steps that crossed the network, and the bytes of the states in them.
func (c *cluster) exchange(r *reply) (steps, stateBytes int) {
	for r.Code == 0 && len(c.Queue) > 0 {
		waiting, crossed := c.Queue, false
		c.Queue = nil
		for _, e := range waiting {
			crossed = crossed || e.From != e.To
			if a, ok := e.Msg.(*core.Prepared); ok {
				stateBytes += len(a.State)
			}
			c.receive(&e)
		}
		if crossed {
			steps++
		}
	}
	c.Deliver(among(names))
	return steps, stateBytes
}

func (c *cluster) getAt(at string, g clientop.Guarded) *reply {
	return c.submit(id.Node(at), &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &g})
}

func TestRoundTripsOfAWrite(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(c *cluster, first, third string)
		trips  int
	}{
		"with three healthy owners": {func(*cluster, string, string) {}, 1},
		"after an expiry": {func(c *cluster, first, _ string) {
			c.set(first+"abc", clientop.GuardedValue{Type: value("").Type, Expires: 1, TTL: time.Millisecond})
		}, 1},
		"after a write has lost often": {func(c *cluster, first, _ string) {
			c.exchange(c.write(id.Node(first), clientop.GuardedWrite{If: clientop.IfExists, Losses: manyLosses}))
		}, 2},
		"after an idle half minute": {func(c *cluster, _, _ string) { c.Now += 30 * time.Second }, 1},
		"after an idle hour with catch-up": {func(c *cluster, first, _ string) {
			c.nodes[id.Node(first)].config.CompareInterval = 30 * time.Second
			c.run("abc", time.Hour)
		}, 1},
		"after an idle hour without catch-up": {func(c *cluster, _, _ string) { c.Now += time.Hour }, 2},
		"with a suspected owner":              {func(c *cluster, first, third string) { c.judge(id.Node(first), third, core.Suspected) }, 2},
		"with a full proposer":                {func(c *cluster, first, _ string) { c.nodes[id.Node(first)].full = true }, 2},
		"first after a restart":               {func(c *cluster, first, _ string) { c.restart(id.Node(first)) }, 2},
		"second after a restart": {func(c *cluster, first, _ string) {
			c.restart(id.Node(first))
			c.set(first+"abc", clientop.GuardedValue{})
		}, 1},
		"after a missed delete": {func(c *cluster, _, _ string) {
			c.set("d"+c.ownersInOrder()[1]+c.ownersInOrder()[2], clientop.GuardedValue{})
		}, 3},
	} {
		c, first, _, third := newLedCluster(t)
		tt.change(c, first, third)
		x := c.create(id.Node(first), "x")
		if steps, _ := c.exchange(x); !x.won() || steps != 2*tt.trips {
			t.Errorf("%s: %v after %d messages in a row; want %d round trips", name, x.Code, steps, tt.trips)
		}
	}
}

func TestFullOwnersStoreNoShortRound(t *testing.T) {
	c, first, second, third := newLedCluster(t)
	c.nodes[id.Node(second)].full, c.nodes[id.Node(third)].full = true, true
	x := c.create(id.Node(first), "x")
	if c.run("abc", time.Second); x.Code != contract.CodeStorageFull || c.read("abc") != missing {
		t.Errorf("the create has ended with %v, and a read shows %s", x.Code, c.read("abc"))
	}
	c.at("y").create(id.Node(first), "y")
	if c.run("abc", time.Second); c.nodes[id.Node(first)].counters.FellBack != 1 {
		t.Error("the next create tries a short round too, although the owners are known to be full")
	}
}

func TestReadAsksOnePeerForNoValue(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		c, first, _, _ := newLedCluster(t)
		c.set(first+"abc", value("x"))
		for _, owner := range c.ownersInOrder() {
			if c.trust(owner); restarted {
				c.compare = time.Hour
				c.restart(id.Node(owner))
			}
		}
		c.run("abc", maxAcceptTime+time.Second)
		for _, owner := range c.ownersInOrder() {
			c.sent = 0
			read := c.getAt(owner, clientop.Guarded{})
			if _, bytes := c.exchange(read); !read.won() || string(read.Guarded.Data) != "x" || c.sent != 2 || bytes != 0 {
				t.Errorf("restarted %v: a read at %s ends with %v after %d messages with %d bytes of states", restarted, owner, read.Code, c.sent, bytes)
			}
		}
	}
}

func TestReadOfDisagreeingOwnersGoesToTheProposer(t *testing.T) {
	c, first, second, third := newLedCluster(t)
	c.set("d"+first+third, value("x"))
	c.trust(second)
	read := c.getAt(second, clientop.Guarded{})
	c.Deliver(func(e *core.Envelope) bool {
		if q, ok := e.Msg.(*core.Prepare); ok && q.Last != 0 && string(e.From) == second {
			t.Error("the reader competes with the proposer")
		}
		return true
	})
	if !read.won() || string(read.Guarded.Data) != "x" {
		t.Errorf("the read has ended with %v", read.Code)
	}
}

func TestReadsLeaveAFrozenOwner(t *testing.T) {
	c, first, _, third := newLedCluster(t)
	c.set(first+"abc", value("x"))
	read := c.getAt(first, clientop.Guarded{})
	if c.run(first+third, 2*minSpareDelay); !read.won() {
		t.Fatalf("the first read has ended with %v", read.Code)
	}
	read = c.getAt(first, clientop.Guarded{})
	if c.Deliver(among(first + third)); !read.won() {
		t.Errorf("the second read waits for the frozen owner too")
	}
}

func TestEachOwnerHearsOfTheReadOfACache(t *testing.T) {
	c := newCluster(t, "abc")
	c.database, c.limits[testCache] = testCache, 1<<20
	for _, owner := range each("abc") {
		c.restart(owner)
	}
	first := c.ownersInOrder()[0]
	c.trust(first)
	c.set(first+"abc", value("x"))
	c.exchange(c.getAt(first, clientop.Guarded{}))
	for _, owner := range each("abc") {
		if c.nodes[owner].evictorOf(testCache).uses.LastUse(uint64(kvstore.NewKey(c.key).Position())) == 0 {
			t.Errorf("%v does not know that the key was read", owner)
		}
	}
}

func TestGuessNeedsNoMessage(t *testing.T) {
	c, first, second, _ := newLedCluster(t)
	version := c.set(first+"abc", value("x"))
	if guess := c.getAt(second, clientop.Guarded{MayGuess: true}); !guess.Unconfirmed || guess.Guarded.Version != version || len(c.Queue) > 0 {
		t.Errorf("an owner answers %+v, and sends %d messages", guess, len(c.Queue))
	}
	read := c.getAt("d", clientop.Guarded{MayGuess: true})
	if c.exchange(read); read.Unconfirmed || !read.won() {
		t.Errorf("a node without a record answers %+v", read)
	}
}

func TestRecordsAreReadOnce(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	c.caches = true
	for _, owner := range each("abc") {
		c.restart(owner)
	}
	c.read("abc")
	c.reads = 0
	if got := c.read("abc"); got != "x" || c.reads != 0 {
		t.Errorf("the second read shows %s after %d reads of the store", got, c.reads)
	}
	c.set("abc", value("y"))
	for _, owner := range each("abc") {
		c.nodes[owner].records.evict(0)
	}
	if got := c.read("abc"); got != "y" {
		t.Errorf("a read shows %s after the write of y", got)
	}
}

func TestListTakesValuesFromItsOwnNode(t *testing.T) {
	c, first, second, third := newLedCluster(t)
	c.set(first+"abc", value("x"))
	list := func() (data []string, fromPeers int) {
		q := &clientop.Request{Op: clientop.OpGuardedList, Range: new(clientop.Range), List: &clientop.ListOptions{Data: true}, Guarded: new(clientop.Guarded)}
		r := c.submit(id.Node(first), q)
		c.Deliver(func(e *core.Envelope) bool {
			if scan, ok := e.Msg.(*core.Scan); ok && scan.Data && e.To != e.From {
				fromPeers++
			}
			return true
		})
		for _, item := range r.GuardedPage.Items {
			data = append(data, string(item.Value.Data))
		}
		slices.Sort(data)
		return data, fromPeers
	}
	if data, fromPeers := list(); !slices.Equal(data, []string{"x", "z"}) || fromPeers != 0 {
		t.Errorf("the list has %q, and has asked %d peers for values", data, fromPeers)
	}
	c.set("d"+second+third, value("y"))
	if data, _ := list(); !slices.Equal(data, []string{"y", "z"}) {
		t.Errorf("after a missed write, the list has %q", data)
	}
}
