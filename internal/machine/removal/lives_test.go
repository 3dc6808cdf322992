package removal

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// update returns a set after actor n has changed it. A TTL of 0 sets none.
func (c *cluster) update(set version.Siblings, n int, u *types.Update, ttl time.Duration) version.Siblings {
	stamp := types.Stamp{Actor: actor(n), Wall: int64(c.Time().Wall)}
	if ttl != 0 {
		stamp.Expires = stamp.Wall + int64(ttl)
	}
	r, _ := u.Apply(set, stamp)
	return r.Set
}

func increment() *types.Update {
	return &types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: 1}}}
}

// changeAtOwners changes the key at all owners, and returns its set.
func (c *cluster) changeAtOwners(u *types.Update, ttl time.Duration) version.Siblings {
	set := c.update(c.read(c.owners[0]), 1, u, ttl)
	c.store(set, c.owners...)
	return set
}

// wantLives says which owner has another number of lives with content.
func (c *cluster) wantLives(want int) string {
	for _, m := range c.owners {
		if n := len(c.read(m).Live()); n != want {
			return fmt.Sprintf("%s has %d lives, want %d", m.id, n, want)
		}
	}
	return ""
}

// extendedInHint: all owners have a hidden life and a later one. After a delay, only a fallback gets the extension of the first.
func extendedInHint(t *testing.T, delay time.Duration) string {
	t.Helper()
	c := newCluster(t)
	extended := c.update(c.changeAtOwners(increment(), time.Second), 2, types.ExpireUpdate(), 24*time.Hour)
	c.run(2 * time.Second)
	c.changeAtOwners(increment(), 0)
	c.run(delay)
	c.other.replica.Hint(c.Time(), &core.Hint{Key: newKey(c.key), Set: extended, Owner: c.owners[0].id}, false, &c.other.out)
	c.collect(c.other)
	c.run(2 * removalTime)
	return c.wantLives(2)
}

func lifeExtendedInHint(t *testing.T) string { return extendedInHint(t, 0) }

func lifeExtendedInRound(t *testing.T) string { return extendedInHint(t, roundGap/2) }

// lifeWithDelete: a hidden share records the delete of a share that has continued elsewhere.
func lifeWithDelete(t *testing.T) string {
	c := newCluster(t)
	other := c.update(c.update(version.Siblings{}, 2, increment(), 0), 2, types.ExpireUpdate(), 0)
	deleted, _ := other.PutAll(other.Clock, actor(1), types.Replace(other, other.Clock, "", version.Write{Tombstone: true}))
	c.store(expiry.KeepExpiries(deleted, other), c.owners...)
	c.changeAtOwners(increment(), time.Second)
	c.store(c.update(other, 2, increment(), 0), c.owners...)
	c.run(2 * removalTime)
	if _, fields := types.Read(c.read(c.owners[0]), int64(c.Time().Wall)); len(fields) != 1 || string(fields[0].Value) != "1" {
		return fmt.Sprintf("the counter is %q, want 1", fields)
	}
	return ""
}

// The first owner's clock is hours ahead, and nobody has noticed it. By that clock a counter has expired, and was created again.
func TestLifeIsRemovedOnlyByTheClocksOfAllOwners(t *testing.T) {
	const ahead = 3 * time.Hour
	c := newCluster(t)
	c.owners[0].skew = ahead
	c.view()
	first := c.changeAtOwners(increment(), 2*time.Hour)
	second, _ := increment().Apply(first, types.Stamp{Actor: actor(1), Wall: int64(c.at(c.owners[0]).Wall)})
	c.store(second.Set, c.owners...)
	c.run(2 * removalTime)
	if diff := c.wantLives(2); diff != "" {
		t.Errorf("before the expiry: %s", diff)
	}
	c.owners[1].skew, c.owners[2].skew = ahead, ahead
	c.view()
	c.run(2 * removalTime)
	if diff := c.wantLives(1); diff != "" {
		t.Errorf("after the expiry: %s", diff)
	}
}

// A rate limiter uses its key all the time, and its writes evict lives. Rounds still remove the oldest ones, and at last the key.
func TestLivesOfBusyKeyAreRemoved(t *testing.T) {
	c := newCluster(t)
	const window = 5 * time.Second
	first := c.changeAtOwners(increment(), window).Versions[0].Life
	for range removalTime / window {
		c.run(window)
		c.changeAtOwners(increment(), window)
	}
	for _, m := range c.owners {
		if k := expiry.Of(c.read(m)); k.Find(first) != nil {
			t.Errorf("%s still has the first life", m.id)
		}
	}
	c.run(3 * removalTime)
	c.expect("after the last window", "---")
}

// A set with a tombstone loses its expired members first, and is then removed.
func TestExpiredSetWithTombstoneIsRemoved(t *testing.T) {
	c := newCluster(t)
	change := func(action types.Action, member string) {
		c.changeAtOwners(&types.Update{Type: types.Set, Changes: []types.Change{{Action: action, Field: []byte(member)}}}, time.Second)
	}
	change(types.Put, "tea")
	change(types.Put, "jam")
	change(types.Remove, "jam")
	c.run(removalTime)
	if diff := c.wantLives(0); diff != "" {
		t.Error(diff)
	}
	c.run(removalTime)
	c.expect("after the second round", "---")
}

// While a dead member blocks the rounds, only a nearly full node drops hidden members.
func TestNearlyFullNodeEvicts(t *testing.T) {
	c := newCluster(t)
	c.other.down = true
	c.changeAtOwners(&types.Update{Type: types.Set, Changes: []types.Change{{Action: types.Put, Field: []byte("tea")}}}, time.Minute)
	for i, m := range c.owners {
		m.replica.SetSpace(&core.Space{State: core.SpaceLow, NearlyFull: i == 0, Allowance: core.UnlimitedSpace, Measurement: 1})
	}
	c.view()
	c.run(removalTime)
	for i, m := range c.owners {
		kept, evicted := len(c.read(m).Live()), int(m.replica.Evictions().ForSpace)
		if kept != min(i, 1) || evicted != 1-kept {
			t.Errorf("owner %d has %d members, and counts %d evictions", i, kept, evicted)
		}
	}
}
