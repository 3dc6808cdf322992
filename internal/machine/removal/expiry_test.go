package removal

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// expiryScenarios are the counterexamples about clocks (internal/machine/replica/README.md, "Rules for values that expire").
func expiryScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "expired-by-one-clock", Bug: "forget-by-one-clock", Run: expiredByOneClock},
		{Name: "corrected-clocks", Bug: "expire-by-former-clock", Run: correctedClocks},
		{Name: "dropped-too-early", Bug: "drop-at-end", Run: droppedTooEarly},
	}
}

func TestExpiryScenarios(t *testing.T) { coretest.RunScenarios(t, expiryScenarios()) }

// expiring returns a set with a value that expires after some time.
func (c *cluster) expiring(n int, after time.Duration) version.Siblings {
	set, _ := version.Siblings{}.Put(version.Clock{}, actor(1), version.Write{
		ID: version.WriteID{byte(n + 1), byte(n >> 8), byte(n >> 16)}, Data: []byte("v"), Expires: int64(c.Time().Wall + after),
	})
	return set
}

// expiredByOneClock: the clock of the first owner is hours ahead, and nobody has noticed it.
func expiredByOneClock(t *testing.T) string {
	t.Helper()
	c := newCluster(t)
	c.owners[0].skew = 3 * time.Hour
	c.view()
	c.store(c.expiring(0, 2*time.Hour), c.owners...)
	c.run(2 * removalTime)
	if len(c.read(c.owners[0]).Live()) > 0 {
		t.Fatal("the first owner still has the value")
	}
	for _, m := range c.owners[1:] {
		if len(c.read(m).Live()) != 1 {
			return fmt.Sprintf("%s has removed a value that has not ended", m.id)
		}
	}
	return ""
}

// correctedClocks: the clocks of all members are hours ahead while they remove a key. A counter is written after they were corrected.
func correctedClocks(t *testing.T) string {
	t.Helper()
	c := newCluster(t)
	setClocks := func(skew time.Duration) {
		for _, m := range c.members {
			m.skew = skew
		}
		c.view()
	}
	setClocks(3 * time.Hour)
	c.store(c.expiring(0, time.Second), c.owners...)
	c.run(2 * removalTime)
	if !c.read(c.owners[0]).IsEmpty() {
		t.Fatal("no round has run by the wrong clocks")
	}
	setClocks(0)
	c.changeAtOwners(increment(), 2*time.Hour)
	c.run(2 * removalTime)
	if c.holders() != "ooo" {
		return "the owners have removed a counter that has not expired"
	}
	return ""
}

// droppedTooEarly: the clock of an owner is ahead by less than a node can notice.
func droppedTooEarly(t *testing.T) string {
	t.Helper()
	c := newCluster(t)
	m := c.owners[0]
	m.skew = core.MaxClockError - time.Second
	c.view()
	c.store(c.expiring(0, time.Minute), m)
	c.run(time.Minute - time.Second)
	if len(c.read(m).Live()) == 0 {
		return "the data is gone before the value has ended"
	}
	c.run(time.Minute)
	if len(c.read(m).Live()) > 0 {
		t.Error("the data is still there a minute after the end")
	}
	return ""
}

// A key that has expired is dropped by each owner, and then removed without waiting for the TTL of deletes.
func TestExpiredKeysAreRemoved(t *testing.T) {
	c := newCluster(t)
	for _, m := range c.members {
		m.config.TTL = 1000 * ttl
	}
	c.store(c.expiring(0, time.Hour), c.owners...)
	c.run(time.Hour + core.MaxClockError - time.Second)
	if len(c.read(c.owners[1]).Live()) != 1 || len(c.log) > 0 {
		t.Errorf("the value is gone before its end, or there were %d messages", len(c.log))
	}
	c.run(2 * time.Second)
	for _, m := range c.owners {
		if set := c.read(m); set.IsEmpty() || len(set.Live()) > 0 {
			t.Errorf("after the end %s has %v; want the version without data", m.id, set)
		}
	}
	c.run(removalTime)
	c.expect("after the round", "---")
	for _, m := range c.owners {
		if n := m.store.Len(); n > 0 {
			t.Errorf("%s still has %d records", m.id, n)
		}
	}
}

// Tombstones wait for the TTL, unless their time is in the future.
func TestTombstonesWaitForTheTTL(t *testing.T) {
	for name, tc := range map[string]struct{ written, removed time.Duration }{
		"deleted now":         {0, 10 * ttl},
		"deleted some time":   {-5 * ttl, 5 * ttl},
		"deleted long ago":    {-100 * ttl, ttl},
		"by a wrong clock":    {100 * ttl, ttl},
		"before 1970 (wrong)": {-2000 * time.Hour, ttl},
	} {
		c := newCluster(t)
		for _, m := range c.members {
			m.config.TTL = 10 * ttl
		}
		set, _ := version.Siblings{}.Put(version.Clock{}, actor(1), version.Write{Tombstone: true, Timestamp: int64(c.Time().Wall + tc.written)})
		c.store(set, c.owners...)
		c.run(tc.removed - time.Second)
		c.expect(name+": before the TTL", "ooo")
		c.run(2*interval + time.Second)
		c.expect(name+": after the TTL", "---")
	}
}

// With keys that expire at a steady rate, the number of records levels off.
func TestRemovalKeepsUp(t *testing.T) {
	const step, keys = 20 * time.Second, 20 // in each step
	c := newCluster(t)
	records := func() (n int) {
		for _, m := range c.members {
			n += m.store.Len()
		}
		return n
	}
	levels := []int{0}
	const phase = int(removalTime / step)
	for n := range 3 * phase {
		for i := range keys {
			key := newKey(fmt.Sprint(n, "/", i))
			for _, owner := range c.layout.Owners(c.layout.At(key.Position())) {
				m := c.member(owner)
				m.replica.Apply(key, c.expiring(n*keys+i, 10*time.Second), &m.out)
				c.collect(m)
			}
		}
		c.run(step)
		if (n+1)%phase == 0 {
			levels = append(levels, records())
		}
	}
	if last := len(levels) - 1; levels[last] > levels[last-1]*11/10 {
		t.Errorf("the number of records grows: %v", levels)
	}
	if waiting := c.members[0].Progress().Waiting; waiting == 0 {
		t.Error("no key waits for its removal")
	}
}

// When many values expire together, a node drops them over minutes, and faster the later it is. So it keeps up with
// whatever expires.
func TestExpiredValuesAreDroppedGently(t *testing.T) {
	const keys = 2000
	c := newCluster(t)
	for i := range keys {
		m := c.owners[0]
		m.replica.Apply(newKey(fmt.Sprint("together-", i)), c.expiring(i, time.Second), &m.out)
		c.collect(m)
	}
	c.owners[0].tracker.expiryCredit = 0
	dropped := c.owners[0].replica.DroppedValues
	c.run(dropSpan + core.MaxClockError)
	before := dropped()
	c.run(time.Second)
	if n := dropped() - before; n == 0 || n > uint64(dropKeys*(time.Second/dropPause+1)) {
		t.Errorf("%d values are dropped in the first second", n)
	}
	c.run(time.Minute)
	if n := dropped(); n != keys {
		t.Errorf("%d of %d values are dropped after a minute", n, keys)
	}
}

// An owner whose clock is set during the round still removes what had expired for certain before.
func TestClockIsSetDuringRound(t *testing.T) {
	c := newCluster(t)
	c.store(c.expiring(0, time.Minute), c.owners...)
	confirmed := func() bool {
		return slices.ContainsFunc(c.log, func(e core.Envelope) bool { _, ok := e.Msg.(*core.Confirmed); return ok })
	}
	for !confirmed() {
		c.run(time.Second)
	}
	c.owners[1].skew = -time.Hour
	c.run(removalTime)
	c.expect("after the round", "---")
}

// Watchers hear of an expiry when the row's data is dropped, so rows must not wait for a backlog of other keys.
func TestRowsAreDroppedFirst(t *testing.T) {
	const keys, rows = 5000, 100
	c := newCluster(t)
	m := c.owners[0]
	row := func(i int) kvstore.Key { return kvstore.NewCollection(8, fmt.Sprint(i%2)).Row(fmt.Append(nil, i)) }
	for i := range keys {
		m.replica.Apply(kvstore.NewKey(fmt.Sprint(i)), c.expiring(i, time.Second), &m.out)
		m.replica.Apply(row(i%rows), c.expiring(0, 2*time.Second), &m.out)
		c.collect(m)
	}
	m.tracker.expiryCredit = 0
	c.run(2*dropSpan + core.MaxClockError + rowsInterval)
	if n := m.replica.DroppedValues(); n > keys*2/3 {
		t.Fatalf("%d values are dropped; the test needs a backlog", n)
	}
	for i := range rows {
		if set, _ := m.replica.Read(row(i), &m.out); len(set.Live()) > 0 {
			t.Fatalf("row %d still has its value", i)
		}
	}
}
