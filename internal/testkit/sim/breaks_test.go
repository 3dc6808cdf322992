package sim

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// These scenarios belong to rowScenarios. The watcher follows A, and its connection breaks between some rows and the next cursor.

// keeps says which cursors a client keeps.
type keeps uint8

const (
	keepsAll     keeps = iota
	keepsCurrent       // only those of steps that are current
)

// breakAfterRows lets the watcher ask a node until it has got rows. It then has the cursor that such a client would have.
func (s *rowStage) breakAfterRows(node int, client keeps) {
	s.t.Helper()
	kept := s.watch.Cursor
	for {
		e := s.takeRows(node)
		switch {
		case e.Reset:
			kept = clientop.Cursor{}
		case len(e.Interim.Sources) > 0 && client == keepsAll:
			kept = e.Interim
		}
		if len(e.Items) > 0 {
			break
		}
		if e.Current {
			s.t.Fatal("the watcher has got no rows")
		}
		if s.watch.Cursor = e.Cursor; client != keepsCurrent {
			kept = e.Cursor
		}
	}
	s.watch.Cursor, s.watch.Resumes = kept, client == keepsCurrent
}

// isolateB cuts B off, until a watcher there follows B.
func (s *rowStage) isolateB() {
	s.cut(s.b, []int{s.a, s.c}, true)
	s.run(time.Minute)
}

// visitB lets the watcher get older states from B, and resume at A. It says how the watcher's rows then differ from some.
func (s *rowStage) visitB(client keeps, want string) string {
	s.t.Helper()
	s.isolateB()
	s.breakAfterRows(s.b, client)
	if s.has["2"] == strings.Contains(want, "2") {
		s.t.Fatal("row 2 has not gone back")
	}
	return s.withoutReset(s.catchUp(s.a, want))
}

// standby returns the cursor's entry for an owner.
func (s *rowStage) standby(node int) *clientop.Source {
	all := s.watch.Cursor.Sources
	return &all[slices.IndexFunc(all, func(o clientop.Source) bool { return o.Node == s.w.nodes[node].id })]
}

// dropStandbyC takes C out of the cursor, so that its differences do not count.
func (s *rowStage) dropStandbyC() {
	s.watch.Cursor.Sources = slices.DeleteFunc(s.watch.Cursor.Sources, func(o clientop.Source) bool { return o.Node == s.w.nodes[s.c].id })
}

// newMissedRowStage returns a stage whose watcher has the rows 1 and 2. B has missed row 2.
func newMissedRowStage(t *testing.T, client keeps) *rowStage {
	t.Helper()
	s := newStandbyStage(t)
	s.watch.OnlyCurrent = client == keepsCurrent
	s.write(s.a, clientop.OpPut, "2", s.b)
	s.follow(s.a, "1 2", true)
	return s
}

// watchBreaksAfterOlderState: B takes row 2 back. A has not changed that row since the watcher's last complete step.
func watchBreaksAfterOlderState(t *testing.T) string {
	t.Helper()
	return newMissedRowStage(t, keepsAll).visitB(keepsAll, "1 2")
}

// watchBreaksWithoutProgress: the same with a client that gets no cursor at all from B.
func watchBreaksWithoutProgress(t *testing.T) string {
	t.Helper()
	return newMissedRowStage(t, keepsCurrent).visitB(keepsCurrent, "1 2")
}

// watchBreaksAfterOlderChange: B has a change of row 2 that the cursor has not passed, but has missed the next one.
func watchBreaksAfterOlderChange(t *testing.T) string {
	t.Helper()
	s := newStandbyStage(t)
	s.watch.OnlyCurrent = true
	s.write(s.a, clientop.OpPut, "2")
	s.write(s.a, clientop.OpDelete, "2", s.b)
	s.follow(s.a, "1", true)
	return s.visitB(keepsCurrent, "1")
}

// watchBreaksAfterLatePut: B has missed the put and the delete of row 2 when it is compared. Then it gets the put from C.
func watchBreaksAfterLatePut(t *testing.T) string {
	t.Helper()
	s := newStandbyStage(t)
	s.watch.OnlyCurrent = true
	s.write(s.a, clientop.OpPut, "2", s.b)
	s.write(s.a, clientop.OpDelete, "2", s.b, s.c)
	s.follow(s.a, "1", true)
	s.dropStandbyC()
	s.cut(s.a, []int{s.b, s.c}, true)
	s.noRepairs = false
	s.await("the put at B", func() bool { return len(s.Key("k/2").Copies[s.b].Durable.Live()) > 0 })
	s.noRepairs = true
	s.cut(s.a, []int{s.c}, false)
	return s.visitB(keepsCurrent, "1")
}

// watchBreaksAtNewStandby: the comparison of B has not reached row 2 when the watcher gets its last cursor. It must not end while
// the watcher reads large rows, because B could then take over.
func watchBreaksAtNewStandby(t *testing.T) string {
	t.Helper()
	s := newMissedRowStage(t, keepsCurrent)
	s.dropStandbyC()
	b := s.standby(s.b)
	b.Partial, b.Compared, b.Differs, s.watch.Cursor.CompareAt = true, []byte("1"), nil, 0
	kept := s.watch.Cursor
	s.value = strings.Repeat("x", clientop.MaxListBytes)
	s.write(s.a, clientop.OpPut, "01")
	s.write(s.a, clientop.OpPut, "02")
	if s.step(s.a) {
		t.Fatal("one step has read all changes")
	}
	s.isolateB()
	if s.breakAfterRows(s.b, keepsCurrent); s.resets == 1 {
		s.watch.Cursor = kept
	}
	return s.catchUp(s.a, "01 02 1 2")
}

// watchBreaksAtLostSource: A shows a row that only it has, and is lost before the next cursor. B must take the row back.
func watchBreaksAtLostSource(t *testing.T) string {
	t.Helper()
	s := newStandbyStage(t)
	s.write(s.a, clientop.OpPut, "2", s.b, s.c)
	s.breakAfterRows(s.a, keepsAll)
	return s.withoutReset(s.leaveOnlyB("1"))
}

// watchBreaksAtEachCursor: a client leaves at the first cursor of each connection, while new rows arrive. It must get rows all the same.
func watchBreaksAtEachCursor(t *testing.T) string {
	t.Helper()
	s := newStandbyStage(t)
	for _, digit := range []string{"2", "3", "4", "5"} {
		s.write(s.a, clientop.OpPut, strings.Repeat(digit, 250))
		e := s.takeRows(s.a)
		if len(e.Interim.Sources) == 0 {
			return ""
		}
		s.watch.Cursor = e.Interim
	}
	return "each step begins with an interim cursor"
}

// TestResumingCursorIsNotDisturbed checks that random watchers resume with all their standbys. The differences of a standby name the
// rows that it may have sent in an older state.
func TestResumingCursorIsNotDisturbed(t *testing.T) {
	cursor := clientop.Cursor{Sources: []clientop.Source{{Node: "n1"}, {Node: "n2", Differs: []string{"row"}}}}
	w := &watcher{w: newWorld(manualPlan(1, 3), nil), rng: core.Stream(1, "test"), watch: clientop.Watch{OnlyCurrent: true, Resumes: true}}
	for range 20 {
		if got := w.disturbed(cursor); !reflect.DeepEqual(got, cursor) {
			t.Fatalf("the watcher resumes with %+v", got)
		}
	}
}
