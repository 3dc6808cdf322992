package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// These scenarios belong to rowScenarios. The watcher follows A, and B and C are its standbys.

// newStandbyStage returns a stage whose watcher has row 1, and can continue at each owner.
func newStandbyStage(t *testing.T) *rowStage {
	t.Helper()
	s := newRowStage(t, 3)
	s.write(s.a, clientop.OpPut, "1")
	s.follow(s.a, "1", false)
	return s
}

// leaveOnlyB stops A and C, and says how the watcher's rows at B differ from some.
func (s *rowStage) leaveOnlyB(want string) string {
	s.t.Helper()
	s.cutPower(s.w.nodes[s.a])
	s.cutPower(s.w.nodes[s.c])
	s.run(time.Minute)
	return s.catchUp(s.b, want)
}

// withoutReset returns bad, and complains too if the watcher was reset after its first list.
func (s *rowStage) withoutReset(bad string) string {
	if s.resets > 1 {
		return "the watcher was reset " + bad
	}
	return bad
}

// putLongRows puts two rows whose sort keys do not fit into a cursor together, and returns these.
func (s *rowStage) putLongRows(missing ...int) string {
	s.t.Helper()
	rows := []string{strings.Repeat("2", 400), strings.Repeat("3", 400)}
	for _, row := range rows {
		s.write(s.a, clientop.OpPut, row, missing...)
	}
	return strings.Join(rows, " ")
}

// watchStandbyAhead: B has a row that A has missed. A comparison must leave that change for the watcher.
func watchStandbyAhead(t *testing.T) string {
	t.Helper()
	s := newStandbyStage(t)
	s.write(s.b, clientop.OpPut, "2", s.a)
	s.run(time.Minute)
	s.follow(s.a, "1", true)
	return s.withoutReset(s.leaveOnlyB("1 2"))
}

// watchStandbyUnread: A and B have the same row 3, which the watcher has not read when they are compared.
func watchStandbyUnread(t *testing.T) string {
	t.Helper()
	s := newStandbyStage(t)
	s.value = strings.Repeat("x", clientop.MaxListBytes)
	s.write(s.a, clientop.OpPut, "2", s.b)
	s.write(s.a, clientop.OpPut, "3")
	if s.watch.Idle = true; s.step(s.a) {
		t.Fatal("one step has read all changes")
	}
	return s.withoutReset(s.leaveOnlyB("1 3"))
}

// watchStandbyLags: only A has more rows than a cursor can name. B cannot take them back, so it must reset the watcher.
func watchStandbyLags(t *testing.T) string {
	t.Helper()
	s := newStandbyStage(t)
	s.follow(s.a, "1 "+s.putLongRows(s.b, s.c), false)
	return s.leaveOnlyB("1")
}

// watchStandbyCatchesUp: B misses these rows too, but is repaired. A later row keeps the roots different.
func watchStandbyCatchesUp(t *testing.T) string {
	t.Helper()
	s := newStandbyStage(t)
	rows := "1 " + s.putLongRows(s.b)
	s.follow(s.a, rows, false)
	s.putLongRows()
	s.write(s.a, clientop.OpPut, "4", s.b)
	s.follow(s.a, rows+" 4", false)
	return s.withoutReset(s.leaveOnlyB(rows))
}

// watchStandbyInPages: A and B differ when the watch begins, and their pages end at different rows.
func watchStandbyInPages(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.value = strings.Repeat("x", clientop.MaxListBytes)
	s.write(s.a, clientop.OpPut, "1", s.b)
	s.write(s.a, clientop.OpPut, "2")
	s.write(s.b, clientop.OpPut, "3", s.a)
	s.write(s.a, clientop.OpPut, "4")
	s.follow(s.a, "1 2 4", false)
	return s.withoutReset(s.leaveOnlyB("2 3 4"))
}

// watchStandbyOldDisk: a comparison finds row 3 at B, behind a change that A has missed. Then B goes back to a copy of its
// disk, which fits its place in the cursor but lacks row 3.
func watchStandbyOldDisk(t *testing.T) string {
	t.Helper()
	s := newStandbyStage(t)
	if err := s.Snapshot(s.b); err != nil {
		t.Fatal(err)
	}
	s.write(s.b, clientop.OpPut, "2", s.a, s.c)
	s.write(s.a, clientop.OpPut, "3", s.c)
	s.follow(s.a, "1 3", true)
	if err := s.Revert(s.b); err != nil {
		t.Fatal(err)
	}
	s.run(time.Minute)
	return s.leaveOnlyB("1")
}

// watchStrictList: A has missed deletes and a put, on several pages. The watcher's cursor is of no use, so a list follows.
func watchStrictList(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.value = strings.Repeat("x", clientop.MaxListBytes)
	for _, row := range []string{"1", "3", "4"} {
		s.write(s.a, clientop.OpPut, row)
	}
	s.write(s.b, clientop.OpDelete, "1", s.a)
	s.write(s.b, clientop.OpPut, "2", s.a)
	s.write(s.b, clientop.OpDelete, "4", s.a)
	s.quorum = clientop.QuorumStrict
	s.watch.Cursor = clientop.Cursor{Sources: []clientop.Source{{Node: "gone"}}, Listed: []byte("3")}
	return s.catchUp(s.a, "2 3")
}

// watchBusyPrefix: more rows with the watcher's prefix change than the log of that prefix holds.
func watchBusyPrefix(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.watch.Prefix = []byte("1")
	s.follow(s.a, "", false)
	for row := range strings.FieldsSeq("10 2 11 11 11 11 11 11 11 11") {
		if code := s.do(Request{Node: s.a, Op: clientop.OpPut, Key: "k/" + row, Value: "x"}); code != contract.CodeOK {
			t.Fatalf("the put ends with %v", code)
		}
	}
	return s.catchUp(s.a, "10 11")
}

// watchRollingRestart: each owner fails right after an event, and the watcher is never idle.
func watchRollingRestart(t *testing.T) string {
	t.Helper()
	s, rows := newStandbyStage(t), "1"
	for i, node := range s.list[:3] {
		s.write(node, clientop.OpPut, fmt.Sprint(i+2))
		rows += fmt.Sprint(" ", i+2)
		s.follow(node, rows, false)
		s.cutPower(s.w.nodes[node])
		s.follow(s.list[(i+1)%3], rows, false)
		s.w.start(s.w.nodes[node])
		s.run(time.Minute)
	}
	return s.withoutReset("")
}

// watchCrowd: many watchers at B wait for A, which does not answer. They must not delay a put, and all must move.
func watchCrowd(t *testing.T) string {
	t.Helper()
	s := newStandbyStage(t)
	s.cut(s.b, []int{s.a}, true)
	w, p, results := s.w, s.w.nodes[s.b], make([]keptResult, 200)
	for i := range results {
		r := &clientop.Request{Op: clientop.OpWatch, Watch: new(s.watch), To: &results[i], Arrived: w.mono(p), Deadline: w.mono(p) + watchTimeout}
		w.input(p, w.shardOf(p, r.Position()), r)
	}
	s.run(200 * time.Millisecond)
	if code := s.do(Request{Node: s.b, Op: clientop.OpPut, Key: "k/2", Value: "x"}); code != contract.CodeOK || results[0].Code != 0 {
		return fmt.Sprintf("the put ends with %v, when the first watcher has the code %v", code, results[0].Code)
	}
	s.run(watchTimeout)
	for i := range results {
		if r := &results[i]; r.Code != contract.CodeOK || r.Events.Reset {
			return fmt.Sprintf("a watcher gets %v, %+v", r.Code, r.Events)
		}
	}
	return ""
}
