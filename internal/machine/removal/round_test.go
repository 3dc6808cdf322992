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

// roundScenarios are the counterexamples about tracks and filters.
func roundScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "removal-extended-in-hint", Bug: "reap-without-others", Run: removalExtendedInHint},
		{Name: "removal-between-scans", Bug: "reap-uncompared", Run: removalBetweenScans},
		{Name: "removal-unwritten-entry", Bug: "reap-uncompared", Run: removalUnwrittenEntry},
		{Name: "removal-repeated-announcement", Bug: "repeat-clears-track", Run: removalRepeatedAnnouncement},
		{Name: "removal-second-track", Bug: "accept-any-track", Run: removalSecondTrack},
		{Name: "removal-lost-record", Bug: "changes-untracked", Run: removalLostRecord},
		{Name: "removal-without-slots", Bug: "no-removal-credit", Run: removalWithoutSlots},
	}
}

func TestRoundScenarios(t *testing.T) { coretest.RunScenarios(t, roundScenarios()) }

// neighbours returns other keys in the partition of c.key.
func (c *cluster) neighbours(n int) (keys []kvstore.Key) {
	for i := 0; len(keys) < n; i++ {
		if k := fmt.Append(nil, "neighbour-", i); c.layout.Partition(k) == c.layout.Partition(c.key) {
			keys = append(keys, newKey(k))
		}
	}
	return keys
}

// storeAtOwners merges a set into the replicas of some keys, at their owners that are up.
func (c *cluster) storeAtOwners(set version.Siblings, keys ...kvstore.Key) {
	c.t.Helper()
	for _, key := range keys {
		for _, owner := range c.layout.Owners(c.layout.At(key.Position())) {
			if m := c.member(owner); !m.down {
				m.replica.Apply(key, set, &m.out)
				c.collect(m)
			}
		}
	}
}

// deletedAt returns the tombstone of the value of deleted, with a timestamp.
func deletedAt(at int64) version.Siblings {
	v, _ := deleted()
	set, _ := v.Put(v.Clock, actor(2), version.Write{Tombstone: true, Timestamp: at})
	return set
}

// removalExtendedInHint: a key has expired at all owners, but a fallback has the write that has extended its TTL.
func removalExtendedInHint(t *testing.T) string {
	t.Helper()
	c := newCluster(t)
	set := c.expiring(0, time.Minute)
	c.store(set, c.owners...)
	extended, _ := set.Put(version.Clock{}, actor(2), version.Write{
		Kind: version.Expiry, Tombstone: true, Life: set.Versions[0].LifeOf(), Expires: int64(c.Time().Wall + 24*time.Hour),
	})
	c.other.replica.Hint(c.Time(), &core.Hint{Key: newKey(c.key), Set: extended, Owner: c.owners[0].id}, false, &c.other.out)
	c.collect(c.other)
	c.run(2 * removalTime)
	c.require("while a fallback has the later expiry", "ooo")
	return c.failure
}

// newSurrounded returns a cluster whose owners have a value of c.key, and tombstones of other keys with the timestamps 1 and 3.
func newSurrounded(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t)
	v, _ := deleted()
	c.store(v, c.owners...)
	for i, key := range c.neighbours(2) {
		c.storeAtOwners(deletedAt(int64(1+2*i)), key)
	}
	return c
}

// removalBetweenScans: an old tombstone reaches two owners while a round waits.
func removalBetweenScans(t *testing.T) string {
	t.Helper()
	c := newSurrounded(t)
	c.run(2 * interval)
	c.store(deletedAt(2), c.owners[:2]...)
	c.run(removalTime)
	return c.lostTombstone(c.owners[2])
}

// removalUnwrittenEntry: the leader has a tombstone before the round, but its entry is not in the stored index until later.
func removalUnwrittenEntry(t *testing.T) string {
	t.Helper()
	c := newSurrounded(t)
	c.store(deletedAt(2), c.owners[:2]...)
	entry := kvstore.DueKey(c.layout.Partition(c.key), kvstore.DueDeleted, 2, newKey(c.key).Data())
	c.owners[0].store.Commit([]kvstore.Write{{Key: entry, Delete: true}})
	c.run(2 * interval)
	c.owners[0].store.Commit([]kvstore.Write{{Key: entry}})
	c.run(removalTime)
	return c.lostTombstone(c.owners[2])
}

// removalRepeatedAnnouncement: a fallback gets the value during the round, and then a copy of the announcement.
func removalRepeatedAnnouncement(t *testing.T) string {
	t.Helper()
	return announceAgain(t, func(*cluster) {})
}

// removalSecondTrack: the same, but the fallback has lost its track in between, because it had another view for a moment.
func removalSecondTrack(t *testing.T) string {
	t.Helper()
	return announceAgain(t, func(c *cluster) {
		c.viewAt(c.other, core.PhaseCopy, c.layout)
		c.view()
	})
}

func announceAgain(t *testing.T, before func(*cluster)) string {
	t.Helper()
	c := newDeleted(t)
	c.run(2 * interval)
	c.hint(c.other, c.key, true)
	before(c)
	c.receive(&c.log[slices.IndexFunc(c.log, func(e core.Envelope) bool { return e.To == c.other.id })])
	c.run(removalTime)
	c.require("while a fallback has the value", "ooo")
	return c.failure
}

// removalLostRecord: the disk of an owner loses a confirmed tombstone, and a late message brings the value. To that owner it looks
// like a new key.
func removalLostRecord(t *testing.T) string {
	t.Helper()
	c := newDeleted(t)
	v, _ := deleted()
	c.run(interval)
	c.owners[2].store.Damage(newKey(c.key).Data())
	c.store(v, c.owners[2])
	c.run(removalTime)
	return c.lostTombstone(c.owners[2])
}

// removalWithoutSlots: clients write keys with a TTL, and leave the nodes no time for background work.
func removalWithoutSlots(t *testing.T) string {
	t.Helper()
	const keys, minutes = 100, 20
	c := newCluster(t)
	for _, m := range c.members {
		m.budget.pool.Limit(c.Now, 0, 0)
	}
	for batch := range slices.Chunk(c.neighbours(keys*minutes), keys) {
		c.storeAtOwners(c.expiring(0, time.Second), batch...)
		c.run(time.Minute)
	}
	if got, want := c.owners[0].Progress().Keys, keys*(minutes-uint64(removalTime/time.Minute)); got < want {
		return fmt.Sprintf("%d keys are removed; want %d", got, want)
	}
	return ""
}

// Clients write half of the expired keys again, and many new ones. The other half must go in the same round.
func TestRewrittenKeysDoNotDelayOthers(t *testing.T) {
	const expired = 1000
	c := newCluster(t)
	keys, set := c.neighbours(5*expired), c.expiring(0, time.Second)
	c.storeAtOwners(set, keys[:expired]...)
	c.run(2 * interval)
	c.storeAtOwners(value(set, 2), keys[expired/2:]...)
	c.run(ttl)
	for _, m := range c.owners {
		if n := m.Progress().Keys; n < expired/2*99/100 || n > expired/2 {
			t.Errorf("%s has removed %d keys; want nearly %d", m.id, n, expired/2)
		}
	}
}

// An owner that drops the data of an expired value only during the round does not make the key wait for another round.
func TestLateDropDoesNotDelayRemoval(t *testing.T) {
	c := newCluster(t)
	c.owners[1].expiry.pause = c.Now + 4*interval
	c.store(c.expiring(0, time.Second), c.owners...)
	c.run(removalTime)
	c.expect("after one round", "---")
}

// A search that finds more keys than a round may have begins several rounds at once.
func TestBacklogTakesSeveralRounds(t *testing.T) {
	const keys = 2 * scanEntries
	c := newCluster(t)
	c.owners[0].roundKeys = scanEntries + 100
	c.storeAtOwners(deletedAt(1), c.neighbours(keys)...)
	c.run(interval)
	if first := c.owners[0]; len(first.suspended) != 2 || first.Progress().Waiting != keys {
		t.Errorf("%d rounds wait, with %d keys; want 2 with %d", len(first.suspended), first.Progress().Waiting, keys)
	}
	c.run(ttl)
	for _, m := range c.owners {
		if m.store.Len() > 0 {
			t.Errorf("%s has %d records left", m.id, m.store.Len())
		}
	}
}

func TestRoundsLeaveNothingInMemory(t *testing.T) {
	c := newDeleted(t)
	c.run(removalTime + ttl + sweepInterval)
	for _, m := range c.members {
		if rounds := len(m.active) + len(m.suspended); rounds+len(m.tracker.tracks)+m.keys[core.RoundKeys] != 0 {
			t.Errorf("%s has %d rounds with %v keys, and tracks in %d partitions", m.id, rounds, m.keys, len(m.tracker.tracks))
		}
	}
}

// A long clock does not shorten the time for which a tombstone stays.
func TestTombstoneWithLongClockWaitsForTheTTL(t *testing.T) {
	c, old := newWriter(t)
	c.owners[0].config.TTL = 10 * ttl
	set, _ := old.Put(old.Clock, actor(99), version.Write{Tombstone: true, Timestamp: int64(c.Time().Wall)})
	c.store(set, c.owners...)
	c.run(10*ttl - time.Second)
	c.expect("before the TTL", "ooo")
	c.run(2 * interval)
	c.expect("after the TTL", "---")
}

// Each owner that is up shows how long a key is overdue, and the member that it waits for.
func TestOverdueKeysNameTheirCause(t *testing.T) {
	restart := func(c *cluster, m *member) { c.restart(m, m.store.Store) }
	kill := func(_ *cluster, m *member) { m.down = true }
	for name, test := range map[string]struct {
		leader bool
		fault  func(*cluster, *member)
	}{
		"a spare keeps restarting": {false, restart}, "the leader keeps restarting": {true, restart},
		"a spare is dead": {false, kill}, "the leader is dead": {true, kill},
	} {
		c := newCluster(t)
		cause, want := c.other, c.Time().Wall+20*time.Minute
		if test.leader {
			cause = c.owners[0]
		}
		c.store(c.expiring(0, 0), c.owners...)
		for range 6 {
			test.fault(c, cause)
			c.view()
			c.run(5 * time.Minute)
		}
		for _, m := range c.owners {
			if p := m.Progress(); !m.down && (p.OverdueSince != want || p.OverdueFor != cause.id) {
				t.Errorf("%s: %s shows %+v; want a key that waits for %s since %v", name, m.id, p, cause.id, want)
			}
		}
		restart(c, cause)
		c.view()
		c.run(removalTime + interval)
		for _, m := range c.owners {
			if p := m.Progress(); p.OverdueSince != 0 || p.OverdueFor != "" || p.Blocker != "" {
				t.Errorf("%s: %s shows %+v after the fault", name, m.id, p)
			}
		}
	}
}
