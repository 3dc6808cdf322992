package removal

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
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
		if n := len(c.read(m).Live()); n != want && !m.down {
			return fmt.Sprintf("%s has %d lives, want %d", m.id, n, want)
		}
	}
	return ""
}

// livesScenarios are the counterexamples about rounds for hidden lives.
func livesScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "life-extended-in-hint", Bug: "remove-lives-uncompared", Run: lifeExtendedInHint},
		{Name: "hint-moves-in-round", Bug: "poll-once", Run: hintMovesInRound},
		{Name: "life-at-slow-clock", Bug: "poll-ignores-clocks", Run: lifeAtSlowClock},
		{Name: "missed-shorter-ttl", Bug: "trust-merged-lives", Run: missedShorterTTL},
		{Name: "borrowed-ttl", Bug: "remove-one-of-equals", Run: borrowedTTL},
		{Name: "half-a-life", Bug: "trim-unseen-life", Run: halfALife},
		{Name: "life-with-delete", Bug: "remove-delete-records", Run: lifeWithDelete},
		{Name: "extended-before-crash", Bug: "poll-after-restart", Run: extendedBeforeCrash},
		{Name: "crowded-key", Bug: "no-crowded-rounds", Run: crowdedKey},
	}
}

func TestLivesScenarios(t *testing.T) { coretest.RunScenarios(t, livesScenarios()) }

// newSettled returns a cluster whose members have not started lately.
func newSettled(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t)
	c.run(2 * id.MaxMessageAge)
	return c
}

// hideLife gives the owners a hidden life and a later one. It returns the set of a node that has extended the first life.
func (c *cluster) hideLife() (extended version.Siblings) {
	extended = c.update(c.changeAtOwners(increment(), time.Second), 2, types.ExpireUpdate(), 24*time.Hour)
	c.run(2 * time.Second)
	c.changeAtOwners(increment(), 0)
	return extended
}

// hintFor gives the member that is no owner a hint for an owner.
func (c *cluster) hintFor(owner *member, set version.Siblings) {
	c.other.replica.Hint(c.Time(), &core.Hint{Key: newKey(c.key), Set: set, Owner: owner.id}, false, &c.other.out)
	c.collect(c.other)
}

// crowd lets the first owner run a round for the key at once.
func (c *cluster) crowd() {
	c.owners[0].tracker.Crowded(newKey(c.key))
	c.run(time.Millisecond)
}

// Only a fallback has the extension of a life.
func lifeExtendedInHint(t *testing.T) string {
	c := newSettled(t)
	c.hintFor(c.owners[0], c.hideLife())
	c.run(2 * removalTime)
	return c.wantLives(2)
}

// The fallback delivers the extension after the owners have answered, and before it answers itself.
func hintMovesInRound(t *testing.T) string {
	c := newSettled(t)
	extended := c.hideLife()
	c.hintFor(c.owners[1], extended)
	c.failSend = func(e *core.Envelope) bool { return e.To == c.other.id }
	c.crowd()
	c.store(extended, c.owners[1])
	c.other.replica.RemoveHint(newKey(c.key), c.owners[1].id, extended, &c.other.out)
	c.collect(c.other)
	c.failSend = nil
	c.run(2 * retryPause)
	return c.wantLives(2)
}

// The clock of a fallback is behind. It can extend the life for some more seconds.
func lifeAtSlowClock(t *testing.T) string {
	c := newSettled(t)
	c.other.skew = -5 * time.Second
	c.view()
	c.hideLife()
	c.crowd()
	before := c.wantLives(2)
	c.run(5 * time.Second)
	c.crowd()
	return before + c.wantLives(1)
}

// The last owner has missed that a TTL was shortened. It shows the life, and may extend it.
func missedShorterTTL(t *testing.T) string {
	c := newSettled(t)
	set := c.update(c.changeAtOwners(increment(), time.Hour), 1, types.ExpireUpdate(), time.Second)
	c.run(2 * time.Second)
	c.store(c.update(set, 1, increment(), 0), c.owners[:2]...)
	c.crowd()
	if n := len(c.read(c.owners[0]).Live()); n != 2 {
		return fmt.Sprintf("%d lives are left, want 2", n)
	}
	return ""
}

// Two nodes have begun a counter, and one has set no TTL. The leader has not heard of that life, which expires with the other one.
func borrowedTTL(t *testing.T) string {
	c := newSettled(t)
	withoutTTL := c.update(version.Siblings{}, 2, increment(), 0)
	c.hideLife()
	c.store(withoutTTL, c.owners[1])
	c.crowd()
	c.store(c.read(c.owners[0]), c.owners[1])
	if _, fields := types.Read(c.read(c.owners[1]), int64(c.Time().Wall)); len(fields) != 1 || string(fields[0].Value) != "1" {
		return fmt.Sprintf("the counter is %q, want 1", fields)
	}
	return ""
}

// An owner has missed a member of a set that a round removes, and gets it later.
func halfALife(t *testing.T) string {
	c := newSettled(t)
	add := func(member string) *types.Update {
		return &types.Update{Type: types.Set, Changes: []types.Change{{Action: types.Put, Field: []byte(member)}}}
	}
	unaware := c.update(c.changeAtOwners(add("tea"), 0), 2, add("jam"), 0)
	c.changeAtOwners(types.ExpireUpdate(), time.Second)
	c.run(2 * time.Second)
	c.changeAtOwners(add("milk"), 0)
	c.store(unaware, c.owners[0])
	c.crowd()
	c.store(unaware, c.owners[1])
	if _, fields := types.Read(c.read(c.owners[1]), int64(c.Time().Wall)); len(fields) != 1 {
		return fmt.Sprintf("the set has %q, want only the milk", fields)
	}
	return ""
}

// An owner sends an extension, and loses it in a crash. The message is still on its way.
func extendedBeforeCrash(t *testing.T) string {
	c := newSettled(t)
	extended := c.hideLife()
	c.restart(c.owners[1], c.owners[1].store.Store)
	c.view()
	c.crowd()
	c.store(extended, c.owners...)
	return c.wantLives(2)
}

// countInWindows lets the first owner begin lives of a counter, and returns the most that the key has had at once.
func (c *cluster) countInWindows(n int, window time.Duration) (most int) {
	for range n {
		c.write(core.LocalWrite{Update: increment(), Write: version.Write{Expires: int64(c.Time().Wall + window)}})
		most = max(most, len(c.read(c.owners[0]).Live()))
		c.run(window)
	}
	return most
}

// A rate limiter cannot wait for the next search.
func crowdedKey(t *testing.T) string {
	if most := newSettled(t).countInWindows(30, 100*time.Millisecond); most > 10 {
		return fmt.Sprintf("the key has had %d lives", most)
	}
	return ""
}

func TestLivesAreRemovedDuringLayoutChange(t *testing.T) {
	c := newSettled(t)
	for _, m := range c.members {
		c.viewAt(m, core.PhaseCopy, c.layout, c.layout)
	}
	if most := c.countInWindows(30, time.Second); most > 10 {
		t.Errorf("the key has had %d lives", most)
	}
}

func TestExpiredSiblingsAreRemoved(t *testing.T) {
	c := newSettled(t)
	for range 30 {
		c.write(core.LocalWrite{Write: version.Write{Data: []byte("v"), Timestamp: int64(c.Time().Wall), Expires: int64(c.Time().Wall + time.Second)}})
		c.run(time.Second)
	}
	if n := len(c.read(c.owners[2]).Versions); n > 10 {
		t.Errorf("the key has %d siblings", n)
	}
}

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
	c.owners[1].skew, c.owners[2].skew, c.other.skew = ahead, ahead, ahead
	c.view()
	c.run(2 * removalTime)
	if diff := c.wantLives(1); diff != "" {
		t.Errorf("after the expiry: %s", diff)
	}
}

// A rate limiter uses its key all the time. Searches find its hidden lives, and at last the key.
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

// A node that is nearly full keeps hidden members, which a dead node may have extended.
func TestNearlyFullNodeKeepsHiddenMembers(t *testing.T) {
	c := newCluster(t)
	c.other.down = true
	c.changeAtOwners(&types.Update{Type: types.Set, Changes: []types.Change{{Action: types.Put, Field: []byte("tea")}}}, time.Minute)
	c.owners[0].replica.SetSpace(&core.Space{State: core.SpaceLow, NearlyFull: true, Allowance: core.UnlimitedSpace, Measurement: 1})
	c.view()
	c.run(removalTime)
	if diff := c.wantLives(1); diff != "" {
		t.Error(diff)
	}
}
