package membership_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// TestReadGapRetire plays the scenario read-gap-retire. Writes may leave the old layout
// only after N−R+1 of its owners refuse reads by it. Otherwise a reader with the old
// layout misses a write with the new one.
func TestReadGapRetire(t *testing.T) {
	if bad := readGapRetire(t); bad != "" {
		t.Error(bad)
	}
}

// readGapRetire returns how the rule was violated, or "".
func readGapRetire(t *testing.T) string {
	t.Helper()
	w, n := formCluster(t)
	old := layout(t, n.machine.Status().Layouts.Live[0].Partitions(), "n1", "n2", "n3")
	next, err := old.Plan(2, append(old.Members(), ring.Member{ID: "n4", Weight: 1}), 3)
	if err != nil {
		t.Fatal(err)
	}
	moved := core.LayoutState{Live: []*ring.Layout{old, next}, Phase: core.PhaseMoved}
	refuses := func(name string, phase core.Phase) *core.Envelope {
		rec := record(name)
		rec.State, rec.Synced, rec.Changed, rec.Heartbeat = core.Active, next.Name(), uint64(10*phase), uint64(10*phase)
		rec.Stamp = core.Stamp{Layout: next.Name(), Phase: phase}
		return n.gossip(rec, moved)
	}
	phase := func(after string) core.Phase {
		t.Log(after)
		w.run(200 * time.Millisecond)
		if rec := n.machine.Status().Members[0]; rec.ID != "n1" || rec.Stamp.Layout != next.Name() {
			t.Fatalf("own record %+v; want one that refuses reads under %v", rec, old.Name())
		}
		return n.machine.Status().Layouts.Phase
	}
	for _, name := range []id.Node{"n2", "n3", "n4"} {
		n.deliver(refuses(string(name), core.PhaseCopy))
	}
	if got := phase("only n1 refuses reads"); got != core.PhaseMoved {
		return fmt.Sprintf("phase %v; want %v", got, core.PhaseMoved)
	}
	n.deliver(refuses("n4", core.PhaseMoved))
	if got := phase("n4 also refuses, but was no owner"); got != core.PhaseMoved {
		return fmt.Sprintf("phase %v; want %v", got, core.PhaseMoved)
	}
	n.deliver(refuses("n3", core.PhaseMoved))
	if got := phase("two of three old owners refuse, and R is 2"); got != core.PhaseDone {
		return fmt.Sprintf("phase %v; want %v", got, core.PhaseDone)
	}
	return ""
}

// TestTwoLayoutsSix plays the scenario two-layouts-six. Two layouts have the same number.
// A copy for the one that lost does not count for the other.
func TestTwoLayoutsSix(t *testing.T) {
	if bad := twoLayoutsSix(t); bad != "" {
		t.Error(bad)
	}
}

func twoLayoutsSix(t *testing.T) string {
	t.Helper()
	w, n := formCluster(t)
	old := layout(t, n.machine.Status().Layouts.Live[0].Partitions(), "n1", "n2", "n3")
	plan := func(joiner id.Node) *ring.Layout {
		next, err := old.Plan(2, append(old.Members(), ring.Member{ID: joiner, Weight: 1}), 3)
		if err != nil {
			t.Fatal(err)
		}
		return next
	}
	winner, loser := plan("n4"), plan("n5")
	if winner.Name().Number != loser.Name().Number || winner.Name() == loser.Name() {
		t.Fatalf("layouts %v and %v; want two of one number", winner.Name(), loser.Name())
	}
	copying := core.LayoutState{Live: []*ring.Layout{old, winner}, Phase: core.PhaseCopy}
	for i, name := range []string{"n2", "n3", "n4"} {
		rec := record(name)
		rec.State, rec.Synced, rec.Changed, rec.Heartbeat = core.Active, loser.Name(), uint64(10+i), uint64(10+i)
		rec.Stamp = core.Stamp{Layout: winner.Name(), Phase: core.PhaseCopy}
		n.deliver(n.gossip(rec, copying))
	}
	w.run(200 * time.Millisecond)
	if s := n.machine.Status().Layouts; s.Phase != core.PhaseCopy || s.Live[1].Name() != winner.Name() {
		return fmt.Sprintf("phase %v: reads use owners that have copied no data for %v", s.Phase, winner.Name())
	}
	return ""
}
