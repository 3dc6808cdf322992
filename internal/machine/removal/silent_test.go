package removal

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// silentScenarios are the counterexamples about members that are down.
func silentScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "keys-after-death", Bug: "wait-for-silent", Run: keysAfterDeath},
		{Name: "life-sent-to-silent", Bug: "ignore-sends", Run: lifeSentToSilent},
		{Name: "life-from-silent", Bug: "ignore-receipts", Run: lifeFromSilent},
		{Name: "birth-by-fast-clock", Bug: "trust-births", Run: birthByFastClock},
		{Name: "silent-slow-clock", Bug: "trust-silent-clock", Run: silentSlowClock},
		{Name: "key-before-death", Bug: "ignore-fence", Run: keyBeforeDeath},
		{Name: "key-sent-to-silent", Bug: "keep-broken-fence", Run: keySentToSilent},
		{Name: "new-value-in-hint", Bug: "discard-any-hint", Run: newValueInHint},
		{Name: "marker-of-new-value", Bug: "discard-newer-marker", Run: markerOfNewValue},
		{Name: "hint-of-missed-delete", Bug: "discard-unconfirmed", Run: hintOfMissedDelete},
	}
}

func TestSilentScenarios(t *testing.T) { coretest.RunScenarios(t, silentScenarios()) }

// write executes a write at the first owner that is running, and gives the result to the other ones.
func (c *cluster) write(w core.LocalWrite) version.Siblings {
	c.t.Helper()
	running := slices.DeleteFunc(slices.Clone(c.owners), func(m *member) bool { return m.down })
	m := running[0]
	w.Key, w.Wall, w.ReplaceExpired = newKey(c.key), int64(c.at(m).Wall), true
	r := m.replica.Write(w, &m.out)
	if r.Code != contract.CodeOK {
		c.t.Fatalf("a write gets %v", r.Code)
	}
	c.collect(m)
	c.store(r.Set, running[1:]...)
	return r.Set
}

func (c *cluster) put() version.Siblings {
	return c.write(core.LocalWrite{Overwrite: true, Write: version.Write{Data: []byte("v")}})
}

func (c *cluster) delete() version.Siblings {
	return c.write(core.LocalWrite{Overwrite: true, Write: version.Write{Tombstone: true}})
}

// kill stops a member, and runs until the others have set their fences.
func (c *cluster) kill(m *member) {
	m.down = true
	c.view()
	c.run(2 * interval)
}

// newWithDeadOwner returns a cluster whose last owner has been down for a while.
func newWithDeadOwner(t *testing.T) (c *cluster, dead *member) {
	t.Helper()
	c = newSettled(t)
	c.kill(c.owners[2])
	return c, c.owners[2]
}

// tell lets the fallback send a message to a member, which does not answer.
func (c *cluster) tell(m *member) {
	c.other.NoteSends(c.at(c.other), &core.Out{Sends: []core.Envelope{{To: m.id, Req: core.NewReqID(0, core.MachineHandoff, 0, 0)}}})
}

// Keys and lives that were written after the death of any one member are removed, together with the hints for it.
func keysAfterDeath(t *testing.T) string {
	for i := range 4 {
		c := newSettled(t)
		dead := append(c.owners[:3:3], c.other)[i]
		c.kill(dead)
		if old := c.put(); dead != c.other {
			c.hintFor(dead, old)
		}
		c.delete()
		c.run(removalTime + interval)
		c.require(fmt.Sprintf("while %s is dead", dead.id), "---")
		if c.other.replica.Hints().Records != 0 {
			return "the hint with the deleted value stays"
		}
	}
	c, _ := newWithDeadOwner(t)
	if most := c.countInWindows(50, time.Second); most > 20 {
		return fmt.Sprintf("the key has had %d lives", most)
	}
	return c.failure
}

// hideLifeAt lets a life begin and expire while an owner is down. tell is called at its birth.
func hideLifeAt(t *testing.T, tell func(c *cluster, dead *member)) string {
	t.Helper()
	c, dead := newWithDeadOwner(t)
	tell(c, dead)
	c.hideLife()
	c.run(removalTime)
	return c.wantLives(2)
}

// The network works in one direction, and only for the fallback.
func lifeSentToSilent(t *testing.T) string { return hideLifeAt(t, (*cluster).tell) }

func lifeFromSilent(t *testing.T) string {
	return hideLifeAt(t, func(c *cluster, dead *member) {
		c.other.NoteReceived(c.at(c.other), &core.Envelope{From: dead.id, Req: core.NewReqID(0, core.MachineHandoff, 0, 0)})
	})
}

// The birth of a life is later than the message that has carried it, because its writer's clock is ahead.
func birthByFastClock(t *testing.T) string {
	return hideLifeAt(t, func(c *cluster, dead *member) {
		c.tell(dead)
		c.run(5 * time.Second)
	})
}

// A life has just expired. By the clock of the dead owner, which may return at any moment, it has not.
func silentSlowClock(t *testing.T) string {
	c, _ := newWithDeadOwner(t)
	c.hideLife()
	c.crowd()
	before := c.wantLives(2)
	c.run(core.MaxClockError)
	c.crowd()
	return before + c.wantLives(1)
}

// The dead owner has a value, which is deleted after its death.
func keyBeforeDeath(t *testing.T) string {
	c := newSettled(t)
	c.put()
	c.kill(c.owners[2])
	c.delete()
	c.run(2 * removalTime)
	c.require("while an owner is dead", "ooo")
	return c.failure
}

// An owner that looks dead gets a new value, before or during the round for its tombstone.
func keySentToSilent(t *testing.T) string {
	for _, delay := range []time.Duration{0, roundGap / 2} {
		c, dead := newWithDeadOwner(t)
		old := c.put()
		c.delete()
		c.run(delay)
		c.tell(dead)
		c.store(old, dead)
		c.run(2 * removalTime)
		if c.require("after the owner has got the value", "ooo"); c.failure != "" {
			return c.failure
		}
	}
	return ""
}

// The hint for the dead owner has a value that the other owners lack.
func newValueInHint(t *testing.T) string {
	c, dead := newWithDeadOwner(t)
	c.hintFor(dead, value(c.delete(), 1))
	c.run(removalTime)
	if c.other.replica.Hints().Records != 1 {
		return "the only copy of a value is gone"
	}
	return ""
}

// Only the leader and the hint for the dead owner have a tombstone.
func hintOfMissedDelete(t *testing.T) string {
	c, dead := newWithDeadOwner(t)
	c.put()
	c.owners[1].down = true
	c.hintFor(dead, c.delete())
	c.owners[1].down = false
	c.run(removalTime)
	if c.other.replica.Hints().Records != 1 {
		return "only one node has the delete"
	}
	return ""
}

// The second owner has confirmed a tombstone. Before it is told to discard its hints, it stores a value that the leader misses.
func markerOfNewValue(t *testing.T) string {
	c, _ := newWithDeadOwner(t)
	leader, second := c.owners[0], c.owners[1]
	c.put()
	deleted, written := c.delete(), false
	c.failSend = func(e *core.Envelope) bool {
		if m, ok := e.Msg.(*core.Confirm); ok && m.DiscardHints && e.To == second.id && !written {
			written = true
			second.replica.Mark(c.at(second), newKey(c.key), []id.Node{leader.id}, &second.out)
			c.store(value(deleted, 1), second)
		}
		return false
	}
	c.run(removalTime)
	if !written {
		t.Fatal("no round has discarded hints")
	}
	if held, _ := second.replica.HoldsHint(newKey(c.key), &second.out); !held {
		return "the marker is gone, and the leader lacks the value"
	}
	return ""
}
