package removal

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// counterScenarios are the scenarios about the clock entries of a map with counters.
func counterScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "clock-entry-late-share", Bug: "prune-beside-lost-share", Run: clockEntryLateShare},
		{Name: "clock-entry-unheard-removal", Bug: "prune-beside-removal", Run: clockEntryUnheardRemoval},
		{Name: "clock-entry-late-removal", Bug: "prune-beside-removal", Run: clockEntryLateRemoval},
	}
}

// countedMap is a map with a long clock. Its first owner has counted the field f to 100 in an earlier start, and has put another field in
// the next one. In its present start it has added 1, which all owners have.
type countedMap struct {
	*writer
	second version.Actor    // of that next start
	early  version.Siblings // at its end
}

func newCountedMap(t *testing.T) *countedMap {
	t.Helper()
	m := &countedMap{writer: &writer{cluster: newCluster(t)}}
	ended := func(start uint64) version.Actor {
		return version.Actor{Node: m.owners[0].id, Epoch: version.Epoch{Start: 1<<40 + start, Seq: 1}}
	}
	for i := range 2 * id.ShortenClockEntries {
		m.early = m.changed(m.early, actor(i), types.Put, "name", 0)
	}
	m.second = ended(2)
	m.early = m.changed(m.early, ended(1), types.Add, "f", 100)
	m.early = m.changed(m.early, m.second, types.Put, "name", 0)
	m.store(m.changed(m.early, runningActor(m.owners[0]), types.Add, "f", 1), m.owners...)
	return m
}

func runningActor(m *member) version.Actor {
	return version.Actor{Node: m.id, Epoch: version.Epoch{Start: m.config.Start, Seq: 1 << 20}}
}

func (m *countedMap) changed(set version.Siblings, by version.Actor, action types.Action, field string, n int64) version.Siblings {
	m.t.Helper()
	u := types.Update{Type: types.Map, Changes: []types.Change{{Action: action, Field: []byte(field), Number: n}}}
	r, code := u.Apply(set, types.Stamp{Actor: by, Wall: 1})
	if code != contract.CodeOK {
		m.t.Fatal(code)
	}
	return r.Set
}

// mustCount lets the first owner add 1 after a round, before it gets what the second one has. It returns a failure unless f has this
// value then. The clock must get short afterwards.
func (m *countedMap) mustCount(want string) string {
	m.t.Helper()
	m.run(2 * removalTime)
	m.store(m.changed(m.read(m.owners[0]), runningActor(m.owners[0]), types.Add, "f", 1), m.owners...)
	m.store(m.read(m.owners[1]), m.owners...)
	m.run(2 * removalTime)
	if n := m.longestClock(); n > 3 {
		m.t.Errorf("%d clock entries are left when the owners are equal; want at most 3", n)
	}
	if _, fields := types.ReadOnly(m.read(m.owners[0]), 1, types.None, [][]byte{[]byte("f")}); len(fields) != 1 || string(fields[0].Value) != want {
		return fmt.Sprintf("the map has %q, want f=%s", fields, want)
	}
	return ""
}

// clockEntryLateShare: the first owner has lost an increment of its second start, which reaches another owner after the comparison.
func clockEntryLateShare(t *testing.T) string {
	t.Helper()
	m := newCountedMap(t)
	m.run(2 * interval)
	m.store(m.changed(m.early, m.second, types.Add, "f", 5), m.owners[1])
	return m.mustCount("107")
}

// clockEntryUnheardRemoval: the second owner has removed the 100, which the first owner does not hear.
func clockEntryUnheardRemoval(t *testing.T) string {
	t.Helper()
	m := newCountedMap(t)
	m.store(m.changed(m.early, runningActor(m.owners[1]), types.Remove, "f", 0), m.owners[1])
	return m.mustCount("2")
}

// clockEntryLateRemoval: a fallback has removed the 100, which reaches the second owner after the comparison.
func clockEntryLateRemoval(t *testing.T) string {
	t.Helper()
	m := newCountedMap(t)
	m.run(2 * interval)
	m.store(m.changed(m.early, runningActor(m.other), types.Remove, "f", 0), m.owners[1])
	return m.mustCount("2")
}

// Increments and removals of old fields do not keep a round from removing clock entries.
func TestClockOfAMapInUseIsShortened(t *testing.T) {
	m := newCountedMap(t)
	const steps = 40
	set := m.read(m.owners[0])
	for i := range steps {
		set = m.changed(set, actor(1000), types.Add, fmt.Sprint(i), 1)
	}
	set = m.changed(set, actor(1000), types.Put, "stays", 0)
	m.store(set, m.owners...)
	for i := range steps {
		action := []types.Action{types.Add, types.Remove}[i%2]
		m.store(m.changed(m.read(m.owners[0]), runningActor(m.owners[0]), action, fmt.Sprint(i), 1), m.owners...)
		m.run(removalTime / (steps / 2))
	}
	if n := m.longestClock(); n > 3 {
		t.Errorf("%d clock entries are left; want at most 3", n)
	}
}
