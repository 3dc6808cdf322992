package replica

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

func attemptScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "retried-then-deleted", Bug: "retry-cuts-nothing", Run: retriedThenDeleted},
		{Name: "third-attempt", Bug: "adopt-any-attempt", Run: thirdAttempt},
		{Name: "cancelled-attempt", Bug: "execute-cancelled", Run: cancelledAttempt},
		{Name: "removed-before-retry", Bug: "retry-restores-member", Run: removedBeforeRetry},
		{Name: "retry-beside-addition", Bug: "retry-replaces-additions", Run: retryBesideAddition},
		{Name: "retry-as-sample", Bug: "sample-counts-as-replaced", Run: retryAsSample},
		{Name: "cancelled-reset", Bug: "cut-seen-amounts", Run: cancelledReset},
	}
}

func TestAttemptScenarios(t *testing.T) { coretest.RunScenarios(t, attemptScenarios()) }

// attemptAt returns an attempt at an overwrite of the key k. Equal numbers of writes give equal IDs.
func attemptAt(write uint64, attempt uint8, value string) core.LocalWrite {
	w := core.LocalWrite{Key: newKey("k"), Overwrite: true, Attempt: attempt, Wall: int64(write), Earlier: core.EarlierPossible}
	w.Write.Data, w.Write.Tombstone = []byte(value), value == ""
	binary.BigEndian.PutUint64(w.Write.ID[8:], write)
	return w
}

// changeAt is attemptAt for a change of some members of a set.
func changeAt(write uint64, attempt uint8, action types.Action, members ...string) core.LocalWrite {
	w := attemptAt(write, attempt, "")
	w.Write.Tombstone, w.Update = false, &types.Update{Type: types.Set}
	for _, m := range members {
		w.Update.Changes = append(w.Update.Changes, types.Change{Action: action, Field: []byte(m)})
	}
	return w
}

// execute executes a write, and returns the set that the other owners get.
func (h *harness) execute(w core.LocalWrite) version.Siblings {
	h.t.Helper()
	res := h.Write(w, &h.out)
	if res.Code != contract.CodeOK {
		h.t.Fatal(res.Code)
	}
	return res.Set
}

// differsFrom says what the key k shows, unless that is these values or members.
func (h *harness) differsFrom(want ...string) string {
	var got []string
	typ, fields := types.Read(h.read(), 1)
	for _, f := range fields {
		if typ == types.Value {
			f.Name = f.Value
		}
		got = append(got, string(f.Name))
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		return fmt.Sprintf("the key has %q; want %q", got, want)
	}
	return ""
}

// A executes a put, and B its retry. Another client deletes the key at B.
func retriedThenDeleted(t *testing.T) string {
	t.Helper()
	a, b := newHarness(t), newNamedHarness(t, "b")
	first := a.execute(attemptAt(1, 1, "x"))
	b.execute(attemptAt(1, 2, "x"))
	b.execute(attemptAt(2, 1, ""))
	b.apply(first)
	return b.differsFrom()
}

// A executes the first and the third attempt, and B the second one. Another client deletes the key at A.
func thirdAttempt(t *testing.T) string {
	t.Helper()
	a, b := newHarness(t), newNamedHarness(t, "b")
	a.execute(attemptAt(1, 1, "x"))
	second := b.execute(attemptAt(1, 2, "x"))
	a.execute(attemptAt(1, 3, "x"))
	a.execute(attemptAt(2, 1, ""))
	a.apply(second)
	return a.differsFrom()
}

func TestRetryAdoptsAttemptBeforeIt(t *testing.T) {
	h := newHarness(t)
	first := h.execute(attemptAt(1, 1, "x"))
	if second := h.execute(attemptAt(1, 2, "x")); !second.Equal(first) {
		t.Errorf("the retry has changed the clock from %v to %v", first.Clock, second.Clock)
	}
}

// A client overwrites a write that has failed. That write arrives afterwards, because a clock is wrong.
func cancelledAttempt(t *testing.T) string {
	t.Helper()
	a, b := newHarness(t), newNamedHarness(t, "b")
	late, next := attemptAt(1, 1, "x"), attemptAt(2, 1, "y")
	next.Context = version.CutClock(late.Write.ID, version.MaxAttempts, 2)
	a.apply(b.execute(next))
	a.Write(late, &a.out)
	b.apply(a.read())
	return b.differsFrom("y")
}

// A adds two members, and another client removes one there. B executes the retry of the addition.
func removedBeforeRetry(t *testing.T) string {
	t.Helper()
	a, b := newHarness(t), newNamedHarness(t, "b")
	a.execute(changeAt(1, 1, types.Put, "ann", "eve"))
	a.execute(changeAt(2, 1, types.Remove, "eve"))
	a.apply(b.execute(changeAt(1, 2, types.Put, "ann", "eve")))
	b.apply(a.read())
	return a.differsFrom("ann") + b.differsFrom("ann")
}

// Retries add the members of a large set. Each is a sample in the excerpt before a later change, and not in the one after it.
func retryAsSample(t *testing.T) string {
	t.Helper()
	a := newHarness(t)
	a.Replica = New(Config{Self: "a", Start: 1, Shards: 1, LargeVersions: 2, IndexBytes: 1 << 20, CacheBytes: 1 << 20}, a.store)
	var members []string
	for n := range uint64(16) {
		members = append(members, fmt.Sprintf("m%02d", n))
		w := changeAt(n+1, uint8(2-n%2), types.Put, members[n])
		w.Large, w.Earlier = true, core.EarlierUnknown
		a.execute(w)
		a.commit()
	}
	a.apply(a.read())
	return a.differsFrom(members...)
}

// A adds a member, and another client adds it again there. B gets only the second addition, and executes the retry of the first one.
func retryBesideAddition(t *testing.T) string {
	t.Helper()
	a, b := newHarness(t), newNamedHarness(t, "b")
	a.execute(changeAt(1, 1, types.Put, "eve"))
	b.apply(a.execute(changeAt(2, 1, types.Put, "eve")))
	a.apply(b.execute(changeAt(1, 2, types.Put, "eve")))
	return a.differsFrom("eve")
}

// C counts to 100, and A deletes the counter. A executes a put of 5, and B its retry. C has missed all this, and adds 1.
func cancelledReset(t *testing.T) string {
	t.Helper()
	a, b, c := newHarness(t), newNamedHarness(t, "b"), newNamedHarness(t, "c")
	a.apply(c.update(types.Value, addTo("", 100)))
	a.execute(attemptAt(1, 1, ""))
	a.execute(attemptAt(2, 1, "5"))
	a.apply(b.execute(attemptAt(2, 2, "5")), c.update(types.Value, addTo("", 1)))
	return a.differsFrom("6")
}

// No removal round runs while a node is dead. That node has the first attempt at one of the latest writes.
func TestRetriesLeaveBoundedClock(t *testing.T) {
	writes := uint64(4 * version.MaxCuts)
	if long.On {
		writes = 1_000_000
	}
	h, dead := newHarness(t), newNamedHarness(t, "b")
	dead.execute(attemptAt(writes-version.MaxCuts+1, 1, "old"))
	for n := uint64(1); n <= writes; n++ {
		w := attemptAt(n, 2, "new")
		w.Earlier = core.EarlierUnknown // this saves the search for replaced writes
		if set := h.execute(w); set.Size() > 5000 {
			t.Fatalf("the key has %d bytes after %d retries", set.Size(), n)
		}
		h.commit()
	}
	h.apply(dead.read())
	if set := h.read(); len(set.Versions) != 1 || len(set.Clock.Cuts()) != version.MaxCuts {
		t.Errorf("the key has %d versions and %d cuts; want 1 and %d", len(set.Versions), len(set.Clock.Cuts()), version.MaxCuts)
	}
}
