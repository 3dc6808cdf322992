package guarded

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// withFullOwner returns a cluster whose key has the value x, and in which the disk of b is full.
func withFullOwner(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	c.nodes["b"].full = true
	return c
}

// losses has the ways in which c stops storing values, so that each majority needs a full disk. Each returns the nodes that still run.
func losses() map[string]func(*cluster) string {
	return map[string]func(*cluster) string{
		"dead": func(c *cluster) string {
			c.judge("a", "c", core.Dead)
			return "ab"
		},
		"silent": func(*cluster) string { return "ab" },
		"full": func(c *cluster) string {
			c.nodes["c"].full = true
			return "abc"
		},
		"without a vote": func(c *cluster) string {
			c.setView("c", func(v *core.View) { v.Acceptor = 0 })
			return "abc"
		},
	}
}

func TestRefusedWriteLeavesTheKeyAsItWas(t *testing.T) {
	for name, lose := range losses() {
		t.Run(name, func(t *testing.T) {
			c := withFullOwner(t)
			c.nodes["b"].reserveUsed = true
			nodes := lose(c)
			write := c.write("a", clientop.GuardedWrite{Value: value("larger")})
			read := c.get() // these two share the round of the write
			create := c.create("a", "larger")
			c.run(nodes, time.Second)
			if write.Code != contract.CodeStorageFull || write.Outcome != clientop.NotWritten {
				t.Errorf("the write ends with %v and %v", write.Code, write.Outcome)
			}
			if !read.won() || create.Code != contract.CodeConditionFailed {
				t.Errorf("the read ends with %v, and the create with %v", read.Code, create.Code)
			}
			if bad := c.mustRead(nodes, "x"); bad != "" {
				t.Error(bad)
			}
		})
	}
}

func TestFullOwnerStoresWhatARequestNeeds(t *testing.T) {
	renew := func(c *cluster, nodes string) string {
		c.set(nodes, value("larger"))
		return c.read(nodes)
	}
	requests := map[string]func(*cluster, string) string{"read": (*cluster).read, "list": (*cluster).listed, "renewal": renew}
	for loss, lose := range losses() {
		for name, request := range requests {
			for _, old := range []clientop.GuardedValue{{}, value("x")} {
				t.Run(loss+"/"+name, func(t *testing.T) {
					c := newCluster(t, "abc")
					c.set("abc", old)
					c.nodes["b"].full = true
					c.set("abc", value("larger"))
					if got := request(c, lose(c)); got != "larger" {
						t.Errorf("the result is %s, after b has kept %q", got, old.Data)
					}
				})
			}
		}
	}
}

func TestFullOwnerKeepsItsReserveBesideAMajority(t *testing.T) {
	c := withFullOwner(t)
	c.set("abc", value("larger"))
	c.compare = time.Minute
	c.restart("b")
	if c.read("abc") != "larger" || c.listed("abc") != "larger" {
		t.Error("the value is not shown")
	}
	c.run("ab", 2*time.Minute) // b tries to catch up
	if got := c.stored("b", c.key).Value.Data; string(got) != "x" {
		t.Errorf("the full disk has stored %s", got)
	}
}

func TestReserveHasLimits(t *testing.T) {
	c := withFullOwner(t)
	c.set("abc", value("larger"))
	c.nodes["b"].reserveUsed = true
	if bad := c.mustRead("ab", contract.CodeStorageFull.String()); bad != "" {
		t.Error(bad)
	}
	c.nodes["b"].keepsHeadroom = true
	c.set("ab", clientop.GuardedValue{})
}

func TestRefusedCreateDoesNotFailARead(t *testing.T) {
	c := withFullOwner(t)
	c.judge("a", "c", core.Dead)
	create := c.at("new").create("a", "x")
	read := c.get()
	c.run("ab", time.Second)
	if create.Code != contract.CodeStorageFull || read.Code != contract.CodeNotFound {
		t.Errorf("the create ends with %v, and the read with %v", create.Code, read.Code)
	}
}

func TestRefusedTransactionLeavesItsKeysReadable(t *testing.T) {
	c := newCluster(t, "abc")
	c.begin(incrementBoth).finish()
	c.nodes["b"].full = true
	c.nodes["b"].reserveUsed = true
	c.judge("a", "c", core.Dead)
	hold := c.begin(incrementBoth).before(clientop.HoldStep).do(0)
	if hold.Code != contract.CodeStorageFull {
		t.Errorf("the hold ends with %v", hold.Code)
	}
	c.want("1", "1")
}

// Each of these requests adds an outcome and a due entry, although it adds no data.
func TestSmallChangesNeedHeadroomOrReserve(t *testing.T) {
	expiring := value("x")
	expiring.TTL, expiring.Expires = time.Hour, int64(time.Hour)
	for name, next := range map[string]clientop.GuardedValue{"delete": {}, "new TTL": expiring} {
		for _, test := range []struct {
			keepsHeadroom, reserveUsed bool
			want                       contract.Code
		}{{true, true, contract.CodeOK}, {false, false, contract.CodeOK}, {false, true, contract.CodeStorageFull}} {
			c := newCluster(t, "abc")
			c.set("abc", value("x"))
			for _, n := range c.nodes {
				n.full, n.keepsHeadroom, n.reserveUsed = true, test.keepsHeadroom, test.reserveUsed
			}
			if r := c.await(c.write("b", clientop.GuardedWrite{Value: next})); r.Code != test.want {
				t.Errorf("%s with %+v: %v", name, test, r.Code)
			}
		}
	}
}

func TestFullOwnerStoresNoTombstoneForKeyThatItHasMissed(t *testing.T) {
	c := newCluster(t, "abc")
	c.nodes["b"].full, c.nodes["b"].reserveUsed = true, true
	c.set("abc", value("x"))
	c.set("abc", clientop.GuardedValue{})
	if n := c.countRecords("b", kvstore.IsGuardedKey); n != 0 {
		t.Errorf("the full disk has %d records", n)
	}
	if c.run("abc", keystate.KeepOutcomes+2*duePause); c.countRecords("a", kvstore.IsGuardedKey) != 0 {
		t.Error("the full disk keeps the others from erasing the key")
	}
}

// Until its erasure, each key that the owner has missed needs a record. Many of them at once would stop the node.
func TestErasureWaitsForSpaceAtAnOwnerThatHasMissedTheKey(t *testing.T) {
	c := newCluster(t, "abc")
	b := c.nodes["b"]
	b.full, b.reserveUsed, b.erasuresUsed = true, true, true
	c.set("abc", value("x"))
	c.set("abc", clientop.GuardedValue{})
	if c.run("abc", keystate.KeepOutcomes+2*duePause); c.countRecords("a", kvstore.IsGuardedKey) == 0 || b.counters.Erased > 0 {
		t.Fatal("the full disk has stored a record, although it had no space")
	}
	b.erasuresUsed = false
	if c.run("abc", keystate.KeepOutcomes+2*duePause); c.countRecords("a", kvstore.IsGuardedKey) != 0 {
		t.Error("the key is not erased when there is space")
	}
}

// Each change writes the whole record again. Enough changes of large values would stop a node whose disk is full.
func TestFullOwnersPaceRewrites(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	for _, n := range c.nodes {
		n.full, n.rewritesUsed = true, true
	}
	change := c.write("a", clientop.GuardedWrite{Value: value("y")})
	c.run("abc", time.Second)
	if change.Code != contract.CodeStorageFull {
		t.Errorf("the change ends with %v", change.Code)
	}
	if bad := c.mustRead("abc", "x"); bad != "" {
		t.Error(bad)
	}
}

func TestChangesLeaveTheReserveForDeletes(t *testing.T) {
	c := newCluster(t, "abc")
	large := value(strings.Repeat("x", 2*lockBytes))
	c.set("abc", large)
	for _, n := range c.nodes {
		n.full, n.onlyForDeletes = true, true
	}
	change := c.write("a", clientop.GuardedWrite{Value: large})
	c.run("abc", time.Second)
	remove := c.write("a", clientop.GuardedWrite{})
	c.run("abc", time.Second)
	if change.Code != contract.CodeStorageFull || !remove.won() {
		t.Errorf("the change ends with %v, and the delete with %v", change.Code, remove.Code)
	}
}

// The full disk has no space for a value that it has missed, and gets some only when the flush deletes keys.
func TestFlushListsKeysThatCannotBeRead(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("ac", value("x"))
	c.nodes["b"].full, c.nodes["b"].reserveUsed = true, true
	c.judge("a", "c", core.Dead)
	if got := c.listed("ab"); got != contract.CodeStorageFull.String() {
		t.Fatalf("a list ends with %q", got)
	}
	r := c.submit("a", &clientop.Request{Op: clientop.OpGuardedList, Guarded: &clientop.Guarded{ForDelete: true}, List: &clientop.ListOptions{}})
	if c.run("ab", time.Second); !r.won() || len(r.GuardedPage.Items) != 1 {
		t.Errorf("the list of a flush ends with %v and %+v", r.Code, r.GuardedPage)
	}
}
