package guarded

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// beginList begins to list the page behind a key.
func (c *cluster) beginList(at id.Node, after kvstore.GuardedKey) *reply {
	return c.submit(at, &clientop.Request{Op: clientop.OpGuardedList, Guarded: &clientop.Guarded{After: after}, List: &clientop.ListOptions{Data: true}})
}

// listed is read with a list, in a cluster with one key.
func (c *cluster) listed(nodes string) string {
	r := c.beginList(each(nodes)[0], kvstore.GuardedKey{})
	c.run(nodes, time.Second)
	c.Queue = nil
	switch {
	case !r.won():
		return r.Code.String()
	case len(r.GuardedPage.Items) == 0:
		return missing
	}
	return string(r.GuardedPage.Items[0].Value.Data)
}

// failWrite leaves a write that some owners have promised, and that only a minority has accepted. Its proposer e crashes.
func (c *cluster) failWrite(promising, accepting string, w clientop.GuardedWrite) {
	c.write("e", w)
	for range 2 { // the first ballot may be too low
		c.Deliver(without[*core.Accept]("e" + promising))
		c.Now += peerTimeout / 4
		c.step("e", c.nodes["e"].Tick)
	}
	c.Deliver(func(e *core.Envelope) bool {
		_, isAccept := e.Msg.(*core.Accept)
		return isAccept && e.To != "e" && among("e"+accepting)(e)
	})
	c.Queue = nil
	c.restart("e")
}

// A flush has failed after its delete had reached a. The list of the next flush omits the key, and then a stops.
func listUndecided(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	c.failWrite("abc", "a", clientop.GuardedWrite{})
	if got := c.listed("ab"); got != missing {
		t.Fatalf("the list shows %s", got)
	}
	return c.mustRead("bc", missing)
}

// A scan waits at b for one batch, and then finds the delete in the next batch. b loses power before that is durable.
func listVolatile(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	b := c.nodes["b"]
	c.write("d", clientop.GuardedWrite{})
	c.Deliver(without[*core.Accept]("abcd"))
	b.store.Slow = true
	earlier := b.records.batch
	c.at("other").raise("b")
	list := c.at("k").beginList("e", kvstore.GuardedKey{})
	c.Deliver(among("be"))
	c.Deliver(among("abd"))
	c.step("b", func(now core.Now, out *core.Out) { b.Durable(now, earlier, out) })
	c.restart("b")
	c.run("abe", minPatience+time.Millisecond)
	if !list.won() {
		return ""
	}
	c.Queue = nil
	return c.mustRead("bc", missing)
}

// undecidedCopy returns a cluster in which only a has accepted a delete, and only c a later round that has kept the value x.
// Then d has replaced b, and has copied the delete.
func undecidedCopy(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	c.failWrite("ab", "a", clientop.GuardedWrite{})
	c.failWrite("bc", "c", clientop.GuardedWrite{If: clientop.IfMissing})
	c.move("acd", "abd")
	return c
}

func copyDecides(t *testing.T) string {
	c := undecidedCopy(t)
	if got := c.read("ad"); got != missing {
		t.Fatalf("a and d read %s", got)
	}
	return c.mustRead("cd", missing)
}

func TestLaterReadsAgreeWithAList(t *testing.T) {
	for name, test := range map[string]struct {
		prepare                func(*testing.T) *cluster
		listing, reading, want string
	}{
		"a put at one owner":                     {failedPut, "ab", "bc", "x"},
		"a put at an owner that does not answer": {failedPut, "bc", "ab", missing},
		"a copy of an undecided delete":          {undecidedCopy, "ad", "cd", missing},
		"a minority that becomes a majority":     {undecidedAfterShrinking, "ab", "cb", missing},
		"an expiry by one clock":                 {expiredByOneClock, "ab", "bc", missing},
		"an age that the owners have not stored": {expiredByAge, "ab", "bc", missing},
	} {
		t.Run(name, func(t *testing.T) {
			c := test.prepare(t)
			if got := c.listed(test.listing); got != test.want {
				t.Fatalf("the list shows %s instead of %s", got, test.want)
			}
			for _, name := range each(names) {
				c.restart(name)
			}
			if bad := c.mustRead(test.reading, test.want); bad != "" {
				t.Error(bad)
			}
		})
	}
}

func failedPut(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, "abc")
	c.failWrite("ab", "a", clientop.GuardedWrite{Value: value("x")})
	return c
}

// undecidedAfterShrinking is like undecidedCopy, but a and b have accepted the delete as two of five owners.
func undecidedAfterShrinking(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, "abcde")
	c.set("abcde", value("x"))
	c.failWrite("ab", "ab", clientop.GuardedWrite{})
	c.failWrite("cd", "c", clientop.GuardedWrite{If: clientop.IfMissing})
	c.change(names, "abc")
	c.run("abd", time.Second)
	c.run("cde", time.Second)
	if !c.finish() {
		t.Fatal("the owners have not copied the partition")
	}
	return c
}

func expiredByOneClock(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, "abc")
	c.setExpiring()
	c.nodes["a"].skew = 5 * time.Second
	return c
}

func expiredByAge(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, "abc")
	c.setLasting(3 * time.Second)
	c.run("abc", 3*time.Second)
	return c
}

func TestListOfDecidedKeysAsksOnce(t *testing.T) {
	c := newCluster(t, "abc")
	c.at("deleted").set("abc", clientop.GuardedValue{})
	c.at("copied").set("abc", clientop.GuardedValue{})
	c.move("abd", "abcd")
	c.at("missed by b").set("ad", value("x"))
	c.sent = 0
	if got := c.listed("abd"); got != "x" || c.sent != 4 {
		t.Errorf("a list shows %s after %d messages; want one question to two peers", got, c.sent)
	}
}

func TestListFailsIfItCannotDecideAKey(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	c.failWrite("abc", "a", clientop.GuardedWrite{})
	list := c.beginList("a", kvstore.GuardedKey{})
	c.Deliver(without[*core.Propose]("abc"))
	c.run("a", 4*time.Second)
	if list.Code != contract.CodeNoMajority {
		t.Errorf("the list ends with %v", list.Code)
	}
}

func TestPageLimitsItsReads(t *testing.T) {
	c := newCluster(t, "abc")
	const keys = 100
	for i := range keys {
		c.at(fmt.Sprint(i)).create("a", "x")
	}
	c.Deliver(among("ac"))
	c.Queue = nil
	found := 0
	for page := new(clientop.GuardedPage); !page.Done; {
		r := c.beginList("a", page.Through)
		c.run("ab", time.Second)
		if !r.won() || len(r.GuardedPage.Items) == keys {
			t.Fatalf("the list ends with %v, or has read all keys at once", r.Code)
		}
		page = r.GuardedPage
		found += len(page.Items)
	}
	if found != keys {
		t.Errorf("the pages have %d keys; want %d", found, keys)
	}
}
