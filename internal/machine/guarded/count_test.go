package guarded

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// count counts the keys of the present database through the first of some nodes, as in "2 counted" or "2 listed".
func (c *cluster) count(nodes string) string {
	q := &clientop.Request{Op: clientop.OpGuardedList, Guarded: &clientop.Guarded{MayCount: true}, List: new(clientop.ListOptions)}
	r := c.submit(each(nodes)[0], q)
	if c.Deliver(among(nodes)); r.Code == 0 {
		c.run(nodes, 2*time.Second)
	}
	c.Queue = nil
	switch {
	case !r.won():
		return r.Code.String()
	case r.GuardedPage.Counted:
		return fmt.Sprint(r.GuardedPage.Keys, " counted")
	}
	return fmt.Sprint(len(r.GuardedPage.Items), " listed")
}

// mustCount describes a count that is not the wanted one.
func (c *cluster) mustCount(nodes, want string) string {
	if got := c.count(nodes); got != want {
		return fmt.Sprintf("%s find %s; want %s", nodes, got, want)
	}
	return ""
}

func (c *cluster) wantCount(nodes, want string) {
	c.t.Helper()
	if bad := c.mustCount(nodes, want); bad != "" {
		c.t.Error(bad)
	}
}

// newCountingCluster returns a cluster whose owners have built their indexes.
func newCountingCluster(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, "abc")
	c.run(names, time.Second)
	return c
}

// The owners a and b have each missed another write, so both have one of the two keys.
func countWithoutHashes(t *testing.T) string {
	c := newCountingCluster(t)
	c.at("x").set("ac", value("1"))
	c.at("y").set("bc", value("1"))
	return c.mustCount("ab", "2 listed")
}

// A transaction has created two keys, and has installed only the last one.
func countDespiteHolds(t *testing.T) string {
	c := newCountingCluster(t)
	c.begin(incrementBoth).before(clientop.InstallStep)
	c.restart("a")
	return c.mustCount("bca", "2 listed")
}

// The owners a and b leave. The key is deleted and erased, and they return with their old records.
func countVoidRecords(t *testing.T) string {
	c := newCountingCluster(t)
	c.set("abc", value("1"))
	c.move("cde", names)
	c.set("cde", clientop.GuardedValue{})
	c.run("cde", 20*time.Minute)
	c.move("abc", names)
	return c.mustCount("ab", "0 counted")
}

func TestCountReadsNoRecords(t *testing.T) {
	c := newCountingCluster(t)
	for i := range 50 {
		c.at(fmt.Sprint(i)).set("abc", value("1"))
	}
	c.at("0").set("abc", value("2"))
	c.at("1").set("abc", clientop.GuardedValue{})
	c.at("missed by c").set("ab", value("1"))
	c.database = 2
	c.set("abc", value("1"))
	c.reads, c.sent = 0, 0
	c.wantCount("dabc", "1 counted")
	c.database = 1
	c.wantCount("dcab", "50 counted")
	if c.reads > 0 || c.sent > 12 {
		t.Errorf("two counts have taken %d reads and %d messages", c.reads, c.sent)
	}
}

// After a restart, the owners count their records again, in several steps. Clients write meanwhile.
func TestCountsReturnAfterARestart(t *testing.T) {
	c := newCountingCluster(t)
	keys := 3 * buildKeys
	for i := range keys {
		c.at(fmt.Sprint(i)).set("abc", value("1"))
	}
	for _, name := range each("abc") {
		c.restart(name)
	}
	c.run("abc", time.Second)
	for _, name := range each("abc") {
		c.step(name, func(core.Now, *core.Out) { c.nodes[name].countKeys(0, 1, tenure{}) })
		c.step(name, c.nodes[name].Tick)
		if count := c.nodes[name].counts[0]; count == nil || count.cursor == nil {
			t.Fatalf("%s is not in the middle of its scan", name)
		}
	}
	for i := range 20 {
		c.at(fmt.Sprint(i)).set("abc", clientop.GuardedValue{})
	}
	c.run("abc", time.Second)
	c.wantCount("abc", fmt.Sprint(keys-20, " counted"))
}

func TestCountIncludesAnExpiredKeyForAWhile(t *testing.T) {
	c := newCountingCluster(t)
	c.setLasting(time.Second)
	c.wantCount("abc", "1 counted")
	c.run("abc", time.Minute)
	c.wantCount("abc", "0 counted")
}

func TestCountsWaitForTheAgreement(t *testing.T) {
	c := newCountingCluster(t)
	c.set("abc", value("1"))
	c.setView("a", func(v *core.View) { v.Agreed = core.FormatKeyCounts - 1 })
	c.wantCount("abc", "1 listed")
}

func TestCountNeedsAMajority(t *testing.T) {
	c := newCountingCluster(t)
	c.judge("a", "bc", core.Dead)
	c.wantCount("a", "no_majority")
}
