package removal

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// scenarios are the counterexamples of README.md. internal/machine/node has another
// one, removal-old-message, because the shard drops old messages.
func scenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "removal-fallback", Bug: "reap-without-others", Run: removalFallback},
		{Name: "removal-silent", Bug: "reap-without-silent", Run: removalSilent},
		{Name: "reap-volatile", Bug: "reap-volatile", Run: removalVolatile},
		{Name: "removal-one-round", Bug: "reap-early", Run: removalOneRound},
		{Name: "removal-late-tombstone", Bug: "second-round-at-once", Run: removalLateTombstone},
		{Name: "removal-discontinuity", Bug: "changes-untracked", Run: removalDiscontinuity},
	}
}

func TestScenarios(t *testing.T) { coretest.RunScenarios(t, scenarios()) }

// removalFallback: all owners have the tombstone, and another member still has the value.
func removalFallback(t *testing.T) string {
	t.Helper()
	return blockedByData(t, func(c *cluster, on bool) {
		if v, _ := deleted(); on {
			c.store(v, c.other)
		} else {
			c.remove(c.other)
		}
	})
}

// removalSilent: a dead owner has the value on its disk.
func removalSilent(t *testing.T) string {
	t.Helper()
	c := newCluster(t)
	v, deletion := deleted()
	c.store(v, c.owners...)
	c.owners[2].down = true
	c.store(deletion, c.owners[:2]...)
	c.run(5 * removalTime)
	c.require("while an owner is dead", "ooo")
	return c.failure
}

// blockedByData checks that a tombstone stays while a member has other data for its key. set stores or
// removes this data. It returns the failure, or an empty string.
func blockedByData(t *testing.T, set func(c *cluster, stored bool)) string {
	t.Helper()
	c := newDeleted(t)
	set(c, true)
	c.run(3 * removalTime)
	if c.read(c.owners[0]).IsEmpty() {
		return "the tombstone was removed, though a member has other data for the key"
	}
	set(c, false)
	c.run(removalTime)
	c.require("without the other data", "---")
	return c.failure
}

// A hint has the value, and a marker shows that an owner may not have the tombstone.
func TestHintsBlockRemoval(t *testing.T) {
	for name, hold := range map[string]func(c *cluster, on bool){
		"hint": func(c *cluster, on bool) {
			c.hint(c.other, c.key, on)
		},
		"hint at an owner": func(c *cluster, on bool) {
			c.hint(c.owners[1], c.key, on)
		},
		"marker at an owner": func(c *cluster, on bool) {
			m := c.owners[1]
			if on {
				m.replica.Mark(c.Time(), newKey(c.key), []id.Node{c.owners[2].id}, &m.out)
			} else {
				set, _ := m.replica.Read(newKey(c.key), &m.out)
				m.replica.RemoveHint(newKey(c.key), c.owners[2].id, set, &m.out)
			}
			c.collect(m)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if failure := blockedByData(t, hold); failure != "" {
				t.Error(failure)
			}
		})
	}
}

// removalVolatile: an owner has the tombstone, but loses it in a crash.
func removalVolatile(t *testing.T) string {
	t.Helper()
	v, deletion := deleted()
	for i := range 3 {
		c := newCluster(t)
		c.store(v, c.owners...)
		m := c.owners[i]
		old := m.store.Clone()
		m.store.Slow = true
		c.store(deletion, c.owners...)
		c.run(2 * removalTime)
		c.require("while an owner's writes are not durable", "ooo")
		m.store.Slow = false
		c.restart(m, old)
		c.view()
		c.run(2 * removalTime)
		if failure := c.lostTombstone(m); failure != "" {
			return failure
		}
	}
	return ""
}

// A fallback has removed the only key that it had of the partition, but a crash could bring the value back.
func TestRemovalThatIsNotDurableKeepsTombstone(t *testing.T) {
	v, _ := deleted()
	for name, k := range map[string]struct{ store, remove func(*cluster) }{
		"replica": {func(c *cluster) { c.store(v, c.other) }, func(c *cluster) { c.remove(c.other) }},
		"hint":    {func(c *cluster) { c.hint(c.other, c.key, true) }, func(c *cluster) { c.hint(c.other, c.key, false) }},
	} {
		c := newDeleted(t)
		k.store(c)
		c.other.store.Slow = true
		k.remove(c)
		c.run(2 * removalTime)
		c.expect("while the removal of the "+name+" is not durable", "ooo")
		c.other.store.Slow = false
		c.collect(c.other)
		c.run(2 * removalTime)
		c.expect("when the removal of the "+name+" is durable", "---")
	}
}

// lostTombstone returns a failure if the owners have removed the tombstone of the value at m.
func (c *cluster) lostTombstone(m *member) string {
	c.t.Helper()
	if set := c.read(m); c.failure == "" && (len(set.Live()) != 1 || c.holders() != "ooo") {
		c.failure = fmt.Sprintf("the value at %s is back, and its tombstone is gone: %s", m.id, c.holders())
	}
	return c.failure
}

// A message with the value that arrives during the round keeps the tombstone. Later ones are too old,
// because the TTL is longer than twice the maximum age of a message.
func TestMessageDuringRoundKeepsTombstone(t *testing.T) {
	if id.MinTombstoneTTL < 2*id.MaxMessageAge {
		t.Errorf("the minimum TTL is %v; messages are valid for %v", id.MinTombstoneTTL, id.MaxMessageAge)
	}
	c := newDeleted(t)
	v, _ := deleted()
	c.run(2 * interval)
	c.store(v, c.other) // the message reaches a fallback
	c.run(2 * removalTime)
	c.expect("after the message", "ooo+")
}

// removalOneRound: an owner restarts from an old disk during the round. It then has no track, whether or
// not the other members know about its restart.
func removalOneRound(t *testing.T) string {
	t.Helper()
	for _, known := range []bool{true, false} {
		for i := 1; i < 3; i++ {
			c := newCluster(t)
			v, deletion := deleted()
			c.store(v, c.owners...)
			old := c.owners[i].store.Clone()
			c.store(deletion, c.owners...)
			c.run(2 * interval)
			c.restart(c.owners[i], old)
			if known {
				c.view()
			} else {
				c.viewAt(c.owners[i], core.PhaseDone, c.layout)
			}
			c.run(3 * removalTime)
			if failure := c.lostTombstone(c.owners[i]); failure != "" {
				return failure
			}
			c.store(deletion, c.owners[i])
			c.view()
			c.run(removalTime)
			if c.require("when it has the tombstone again", "---"); c.failure != "" {
				return c.failure
			}
		}
	}
	return ""
}

// removalLateTombstone: an owner gets the tombstone late. The TTL does not begin with the tombstone's own
// timestamp, which is from 1970 here, or when the other owners got it.
func removalLateTombstone(t *testing.T) string {
	t.Helper()
	c := newCluster(t)
	v, deletion := deleted()
	c.store(deletion, c.owners[0], c.owners[1])
	c.store(v, c.owners[2])
	c.run(3 * removalTime)
	c.require("while an owner lacks the tombstone", "ooo")
	c.store(deletion, c.owners[2])
	c.run(ttl)
	c.require("a TTL after the last owner got it", "ooo")
	c.run(2 * interval)
	c.require("after the round", "---")
	return c.failure
}

// removalDiscontinuity: a node returns to an old state during the round, sends the value, and gets the
// tombstone again. At the end it has the set that it has confirmed.
func removalDiscontinuity(t *testing.T) string {
	t.Helper()
	_, deletion := deleted()
	again := func(owner int) func(c *cluster) {
		return func(c *cluster) {
			c.remove(c.owners[owner])
			c.store(deletion, c.owners[owner])
		}
	}
	for _, change := range []struct {
		name string
		do   func(c *cluster)
	}{
		{"an owner loses the tombstone and gets it again", again(1)},
		{"the first owner loses the tombstone and gets it again", again(0)},
		{"another member gets the value and removes it", func(c *cluster) {
			v, _ := deleted()
			c.store(v, c.other)
			c.remove(c.other)
		}},
	} {
		c := newDeleted(t)
		c.run(interval + ttl/2)
		change.do(c)
		c.run(ttl - time.Second)
		c.require("less than a TTL after the change", "ooo")
		c.run(removalTime)
		if c.require("more than a TTL after the change", "---"); c.failure != "" {
			return change.name + ": " + c.failure
		}
	}
	return ""
}

// While a member is dead, no tombstone is removed, and the status names the member.
func TestRemovalWaitsForTheDead(t *testing.T) {
	v, deletion := deleted()
	for name, who := range map[string]func(c *cluster) *member{
		"first owner":  func(c *cluster) *member { return c.owners[0] },
		"second owner": func(c *cluster) *member { return c.owners[1] },
		"third owner":  func(c *cluster) *member { return c.owners[2] },
		"other member": func(c *cluster) *member { return c.other },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.store(v, c.owners...)
			dead := who(c)
			dead.down = true
			for _, m := range c.owners {
				if m != dead {
					c.store(deletion, m)
				}
			}
			since := c.Time().Wall
			c.run(5 * removalTime)
			c.expect("while a member is dead", "ooo")
			first := c.owners[0]
			p := first.Progress()
			if first != dead && (p.Blocker != dead.id || p.BlockedSince < since || p.BlockedSince > since+3*interval || p.Keys > 0) {
				t.Errorf("progress %+v; want %s as the blocker", p, dead.id)
			}
			c.restart(dead, dead.store.Store)
			c.view()
			c.store(deletion, c.owners...)
			c.run(removalTime)
			c.expect("when the member has returned with the tombstone", "---")
			if p := c.owners[0].Progress(); p.Blocker != "" || p.Keys != 1 {
				t.Errorf("progress %+v; want one key removed, and no blocker", p)
			}
		})
	}
}

// A key that is written again is not removed: not if it is written during the round, and not if some
// owners have already removed it.
func TestKeyThatIsWrittenAgainStays(t *testing.T) {
	_, deletion := deleted()
	c := newDeleted(t)
	c.run(2 * interval)
	again := value(deletion, 3)
	c.store(again, c.owners[2])
	c.run(2 * removalTime)
	c.expect("after a write during the round", "ooo")

	c = newDeleted(t)
	c.Drop = func(e *core.Envelope) bool {
		_, removal := e.Msg.(*core.Forget)
		return removal && e.To == c.owners[2].id
	}
	c.run(removalTime)
	c.expect("when one owner has missed the removal", "--o")
	concurrent := value(c.read(c.owners[0]), 4)
	c.store(concurrent, c.owners...)
	c.Drop = nil
	c.run(3 * removalTime)
	for _, m := range c.owners {
		if live := c.read(m).Live(); len(live) != 1 {
			t.Errorf("%s has %d values of the key; want 1", m.id, len(live))
		}
	}
}

// An owner that has missed the removal gets the request again, and still has its track.
func TestRemovalIsRepeated(t *testing.T) {
	c := newDeleted(t)
	c.Drop = func(e *core.Envelope) bool {
		_, removal := e.Msg.(*core.Forget)
		return removal && e.To != c.owners[1].id
	}
	c.run(removalTime)
	c.expect("when only one owner got the request", "--o")
	c.Drop = nil
	c.run(2 * interval)
	c.expect("after the request was repeated", "---")
}

func TestLayoutChangeCancelsRemovals(t *testing.T) {
	c := newDeleted(t)
	c.run(2 * interval)
	if p := c.owners[0].Progress(); p.Waiting != 1 {
		t.Fatalf("progress %+v; want one waiting key", p)
	}
	next, err := c.layout.Plan(2, append(c.layout.Members(), ring.Member{ID: "e", Weight: 1}), 3)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range c.members {
		c.viewAt(m, core.PhaseCopy, c.layout, next)
	}
	c.run(2 * removalTime)
	c.expect("during the layout change", "ooo")
	if p := c.owners[0].Progress(); p.Waiting != 0 || p.Cancelled != 1 || p.Keys != 0 {
		t.Errorf("progress %+v; want one cancelled removal", p)
	}
	c.view()
	c.run(removalTime)
	c.expect("after the layout change", "---")
}

// A member refuses requests of a node that has another layout or other members, or is not an owner.
func TestServeRefuses(t *testing.T) {
	c := newDeleted(t)
	c.run(2 * interval)
	var good core.Envelope
	for _, e := range c.log {
		if _, ok := e.Msg.(*core.Confirm); ok && e.To == c.owners[1].id && e.From == c.owners[0].id && e.Partition == c.layout.Partition(c.key) {
			good = e
		}
	}
	confirm := *good.Msg.(*core.Confirm)
	for name, test := range map[string]struct {
		change func(e *core.Envelope, m *core.Confirm)
		want   core.Refusal
	}{
		"other members":     {func(_ *core.Envelope, m *core.Confirm) { m.Members++ }, core.RefusedBehind},
		"newer layout":      {func(e *core.Envelope, _ *core.Confirm) { e.Stamp.Layout.Number++ }, core.RefusedBehind},
		"not an owner":      {func(e *core.Envelope, _ *core.Confirm) { e.From = c.other.id }, core.RefusedNotOwner},
		"unknown partition": {func(e *core.Envelope, _ *core.Confirm) { e.Partition = 8 }, core.RefusedInvalid},
		"key of another partition": {func(_ *core.Envelope, m *core.Confirm) {
			m.Keys = []core.KeyDigest{{Key: newKey("of another partition")}}
		}, core.RefusedInvalid},
		"track of hidden lives": {func(e *core.Envelope, m *core.Confirm) {
			e.Msg = &core.Track{Round: m.Round + 1, Members: m.Members, Kind: core.RoundLives}
		}, core.RefusedInvalid},
	} {
		e, m := good, confirm
		e.Msg = &m
		test.change(&e, &m)
		c.owners[1].Serve(c.Time(), &e, &c.owners[1].out)
		answer := c.owners[1].out.Sends[0].Msg
		c.owners[1].out.Reset()
		if r, ok := answer.(*core.Refused); !ok || r.Why != test.want {
			t.Errorf("%s: answered with %T %v; want %v", name, answer, answer, test.want)
		}
	}
}

// Clock entries without a version are removed if the clock is long. A node whose own entry was removed
// mints its next version with a new actor.
func TestClockEntriesAreRemoved(t *testing.T) {
	c := newCluster(t)
	set := value(c.read(c.owners[0]), 0)
	c.store(set, c.owners[0])
	minted := c.owners[0].replica.Write(core.LocalWrite{Key: newKey(c.key), Context: set.Clock}, &c.owners[0].out)
	set = minted.Set
	for i := 1; set.Clock.Len() < id.ShortenClockEntries; i++ {
		set = value(set, i)
	}
	c.store(set, c.owners...)
	c.run(2 * removalTime)
	if n := c.read(c.owners[0]).Clock.Len(); n != id.ShortenClockEntries {
		t.Errorf("%d clock entries are left; want all %d, because the clock is short enough", n, id.ShortenClockEntries)
	}
	set = value(set, id.ShortenClockEntries)
	c.store(set, c.owners...)
	c.run(roundGap)
	if !c.read(c.owners[1]).Equal(set) {
		t.Error("clock entries are removed before the round")
	}
	c.run(2 * interval)
	for _, m := range c.owners {
		if got := c.read(m); got.Clock.Len() != 1 || len(got.Versions) != 1 || !got.Clock.Covers(set.Versions[0].Dot) {
			t.Errorf("%s has the clock %v; want only the entry of the version", m.id, got.Clock)
		}
		if p := m.Progress(); p.ClockEntries != id.ShortenClockEntries {
			t.Errorf("%s has removed %d entries; want %d", m.id, p.ClockEntries, id.ShortenClockEntries)
		}
	}
	again := c.owners[0].replica.Write(core.LocalWrite{Key: newKey(c.key), Context: set.Clock}, &c.owners[0].out)
	if len(again.Set.Versions) != 1 || len(minted.Set.Versions) != 1 || again.Set.Versions[0].Dot.Actor == minted.Set.Versions[0].Dot.Actor {
		t.Errorf("%v has the same actor as %v, whose entry was removed", again.Set.Versions, minted.Set.Versions)
	}
}

// Keys with values stay, and so do tombstones that differ between the owners.
func TestOtherKeysStay(t *testing.T) {
	c := newCluster(t)
	v, deletion := deleted()
	c.store(v, c.owners...)
	c.run(2 * removalTime)
	c.expect("with a value", "ooo")
	if n := count[*core.Confirm](c); n > 0 {
		t.Errorf("%d requests are sent, though no key has a tombstone", n)
	}
	c.store(deletion, c.owners...)
	c.store(tombstone(v, 7), c.owners[1])
	c.run(2 * removalTime)
	c.expect("with another tombstone at one owner", "ooo")
}

// Many keys are removed in few batches of limited size.
func TestRemovalsAreBatched(t *testing.T) {
	c := newCluster(t)
	v, deletion := deleted()
	stored := 0
	for i := 0; stored <= core.MaxRemovalKeys+100; i++ {
		key := []byte{byte(i), byte(i >> 8), byte(i >> 16)}
		if c.layout.Partition(key) != c.layout.Partition(c.key) {
			continue
		}
		set := deletion
		if stored == 0 {
			set = v
		}
		stored++
		for _, m := range c.owners {
			m.replica.Apply(newKey(key), set, &m.out)
		}
	}
	for _, m := range c.owners {
		c.collect(m)
	}
	c.run(removalTime)
	for _, m := range c.owners {
		if m.store.Len() != 1 {
			t.Errorf("%s has %d keys; want only the one with a value", m.id, m.store.Len())
		}
	}
	if n := count[*core.Confirm](c); n != 5*2 {
		t.Errorf("%d keys took %d requests; want five batches for each other owner, and none for the empty member", stored, n)
	}
}

// If the store fails, the node stops and sends no answer.
func TestFailedStore(t *testing.T) {
	c := newDeleted(t)
	c.run(2 * interval)
	m := c.owners[1]
	m.store.Broken = errors.New("disk failure")
	for _, e := range c.log {
		if _, ok := e.Msg.(*core.Confirm); ok && e.To == m.id {
			m.Serve(c.Time(), &e, &m.out)
			break
		}
	}
	if m.out.Failed == nil || len(m.out.Sends) > 0 {
		t.Errorf("Failed is %v, and %d answers are sent; want an error and no answer", m.out.Failed, len(m.out.Sends))
	}
}

// A key that has changed after the filters were collected is not removed, even if it has the same set again.
func TestOwnerKeepsChangedKey(t *testing.T) {
	c := newDeleted(t)
	_, deletion := deleted()
	c.Drop = func(e *core.Envelope) bool {
		if _, removal := e.Msg.(*core.Forget); removal && e.To == c.owners[1].id && !c.read(c.owners[1]).IsEmpty() {
			c.remove(c.owners[1])
			c.store(deletion, c.owners[1])
		}
		return false
	}
	c.run(removalTime)
	c.expect("when the key has changed at one owner", "-o-")
}

// A key that a member does not confirm is included in a later removal, and does not wait until the other keys
// of its batch are removed.
func TestUnconfirmedKeyIsIncludedAgain(t *testing.T) {
	c := newCluster(t)
	v, deletion := deleted()
	other := otherKey(c)
	for _, m := range c.owners {
		if _, why := m.replica.Apply(newKey(other), deletion, &m.out); why != 0 {
			t.Fatal(why)
		}
		c.collect(m)
	}
	c.store(deletion, c.owners[:2]...)
	c.store(v, c.owners[2])
	c.run(2 * interval)
	if p := c.owners[0].Progress(); p.Waiting != 1 {
		t.Fatalf("progress %+v; want only the other key to wait", p)
	}
	c.store(deletion, c.owners[2])
	c.run(removalTime)
	c.expect("a TTL after all owners got the tombstone", "---")
}

// Data for one key of a partition, for example a hint, does not stop the removal of other keys.
func TestOtherKeysDoNotBlock(t *testing.T) {
	c := newDeleted(t)
	v, deletion := deleted()
	c.run(2 * interval)
	for _, m := range c.members {
		if _, why := m.replica.Apply(newKey(otherKey(c)), v, &m.out); why != 0 {
			t.Fatal(why)
		}
		c.collect(m)
	}
	c.hint(c.other, otherKey(c), true)
	c.run(ttl)
	c.expect("after the round", "---")
	c.store(deletion, c.owners...)
	c.run(removalTime)
	c.expect("after another delete, while the other member has data for another key", "---")
}

// otherKey returns another key in the partition of c.key.
func otherKey(c *cluster) []byte {
	for i := byte(0); ; i++ {
		if k := []byte{'k', i}; c.layout.Partition(k) == c.layout.Partition(c.key) {
			return k
		}
	}
}

// A removal is retried while the holders keep their tracks, even if the interval between scans is longer than the TTL.
func TestPostponedRemovalIsRetriedInTime(t *testing.T) {
	c := newDeleted(t)
	c.run(2 * interval)
	c.owners[0].config.Interval = 100 * ttl
	c.Drop = func(e *core.Envelope) bool { return e.To == c.other.id }
	c.run(ttl)
	c.expect("while a member cannot be reached", "ooo")
	c.Drop = nil
	c.run(ttl / 2)
	c.expect("when it can be reached again", "---")
}
