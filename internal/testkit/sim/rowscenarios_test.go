package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// In these scenarios A, B and C own the collection k, whose rows are 1, 2 and 3.
func rowScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "range-tombstones", Bug: "range-without-tombstones", Run: rangeTombstones},
		{Name: "collections-last-row", Bug: "collections-earlier-row", Run: collectionsLastRow},
		{Name: "collections-hints", Bug: "range-without-hints", Run: collectionsHints},
		{Name: "range-hints", Bug: "range-without-hints", Run: rangeHints},
		{Name: "range-lost-page", Bug: "discard-keeps-index", Run: rangeLostPage},
		{Name: "watch-lost-entry", Bug: "discard-keeps-index", Run: watchLostEntry},
		{Name: "watch-removed", Bug: "watch-below-floor", Run: watchRemoved},
		{Name: "watch-old-disk", Bug: "watch-any-run", Run: watchOldDisk},
		{Name: "watch-refilled", Bug: "watch-after-loss", Run: watchRefilled},
		{Name: "watch-lost-source", Bug: "keep-other-sources", Run: watchLostSource},
		{Name: "watch-dropped-elsewhere", Bug: "compare-without-ends", Run: watchDroppedElsewhere},
		{Name: "watch-standby-ahead", Bug: "standby-skips-change", Run: watchStandbyAhead},
		{Name: "watch-standby-unread", Bug: "standby-trusts-source", Run: watchStandbyUnread},
		{Name: "watch-standby-lags", Bug: "standby-not-ready", Run: watchStandbyLags},
		{Name: "watch-standby-old-disk", Bug: "standby-goes-back", Run: watchStandbyOldDisk},
		{Name: "watch-strict-list", Bug: "list-from-one-owner", Run: watchStrictList},
		{Name: "watch-busy-prefix", Bug: "prefix-log-overflows", Run: watchBusyPrefix},
		{Name: "watch-breaks-after-older-state", Bug: "no-interim-cursor", Run: watchBreaksAfterOlderState},
		{Name: "watch-breaks-at-lost-source", Bug: "no-interim-cursor", Run: watchBreaksAtLostSource},
		{Name: "watch-breaks-without-progress", Bug: "resume-trusts-cursor", Run: watchBreaksWithoutProgress},
		{Name: "watch-breaks-after-older-change", Bug: "change-means-newer", Run: watchBreaksAfterOlderChange},
		{Name: "watch-breaks-after-late-put", Bug: "deletes-look-alike", Run: watchBreaksAfterLatePut},
		{Name: "watch-breaks-at-new-standby", Bug: "unknown-standby", Run: watchBreaksAtNewStandby},
		{Name: "watch-breaks-at-each-cursor", Run: watchBreaksAtEachCursor},
		{Name: "watch-standby-catches-up", Run: watchStandbyCatchesUp},
		{Name: "watch-standby-in-pages", Run: watchStandbyInPages},
		{Name: "watch-crowd", Run: watchCrowd},
		{Name: "watch-rolling-restart", Run: watchRollingRestart},
		{Name: "range-deleted-beside-put", Run: rangeDeletedBesidePut},
		{Name: "watch-begins-at-source", Run: watchBeginsAtSource},
		{Name: "watch-behind-source", Run: watchBehindSource},
		{Name: "watch-late-row", Run: watchLateRow},
		{Name: "watch-moves", Run: watchMoves},
		{Name: "watch-lone-source", Run: watchLoneSource},
	}
}

func TestRowScenarios(t *testing.T) { coretest.RunScenarios(t, rowScenarios()) }

// rowStage is a cluster with rows and one watcher.
type rowStage struct {
	*fillStage
	watch  clientop.Watch
	has    map[string]bool // the sort keys of the watcher's rows
	resets int
	quorum clientop.Quorum // of the watch, and of lists
	value  string          // of puts
}

func newRowStage(t *testing.T, nodes int) *rowStage {
	t.Helper()
	plan := manualPlan(1, nodes).WithRows()
	return &rowStage{fillStage: newFillStage(t, plan), watch: clientop.Watch{Collection: kvstore.NewCollection(plan.Partitions, "k")}, value: "x", quorum: clientop.QuorumSloppy}
}

// write puts or deletes a row through a node that does not reach some others. It needs all other owners.
func (s *rowStage) write(node int, op clientop.Op, row string, missing ...int) {
	s.t.Helper()
	s.cut(node, missing, true)
	if code := s.do(Request{Node: node, Op: op, Key: "k/" + row, Value: s.value, Strict: true, Quorum: Replicas - len(missing)}); code != contract.CodeOK {
		s.t.Fatalf("the write ends with %v", code)
	}
	s.run(3 * time.Second)
	s.cut(node, missing, false)
	s.run(10 * time.Second)
}

// keptResult receives the result of a request.
type keptResult struct{ clientop.Result }

func (k *keptResult) Take(r *clientop.Reply) clientop.Flusher {
	k.Result = r.Result
	return nil
}

// ask sends a request that the checkers do not see. It must succeed.
func (s *rowStage) ask(node int, r *clientop.Request) clientop.Result {
	s.t.Helper()
	w, p, kept := s.w, s.w.nodes[node], new(keptResult)
	r.To, r.Arrived, r.Deadline = kept, w.mono(p), w.mono(p)+watchTimeout
	w.input(p, w.shardOf(p, r.Position()), r)
	if s.await("the answer", func() bool { return kept.Code != 0 }); kept.Code != contract.CodeOK {
		s.t.Fatalf("the %v ends with %v", r.Op, kept.Code)
	}
	return kept.Result
}

// read reads all rows in pages of two, and says how they differ from some.
func (s *rowStage) read(node int, want string) string {
	s.t.Helper()
	var got []string
	for rows := (kvstore.RowRange{Collection: s.watch.Collection}); ; {
		list := &clientop.ListOptions{Rows: new(rows), Data: true, Limit: kvstore.Limit{Keys: 2}}
		page := s.ask(node, &clientop.Request{Op: clientop.OpRange, List: list, Options: clientop.Options{Quorum: s.quorum}}).Page
		for _, it := range page.Items {
			if len(it.Set.Live()) > 0 {
				got = append(got, string(it.Key.SortKey()))
			}
		}
		if page.Done {
			return differ("the range", got, want)
		}
		rows = rows.Behind(page.Through.SortKey())
	}
}

func differ(who string, got []string, want string) string {
	if strings.Join(got, " ") == want {
		return ""
	}
	return fmt.Sprintf("%s has the rows %v; want [%s]", who, got, want)
}

// step lets the watcher ask a node once, and reports whether it is current.
func (s *rowStage) step(node int) bool {
	s.t.Helper()
	e := s.takeRows(node)
	s.watch.Cursor = e.Cursor
	return e.Current && !e.Comparing
}

// takeRows lets the watcher ask a node once, and take the rows of the answer but no cursor.
func (s *rowStage) takeRows(node int) *clientop.Events {
	s.t.Helper()
	e := s.ask(node, &clientop.Request{Op: clientop.OpWatch, Watch: new(s.watch), Options: clientop.Options{Quorum: s.quorum}}).Events
	s.watch.Resumes = false
	if e.Reset {
		s.has, s.resets = map[string]bool{}, s.resets+1
	}
	for _, it := range e.Items {
		row := string(it.Key.SortKey())
		if s.has[row] = true; !slices.ContainsFunc(it.Set.Live(), func(v version.Version) bool { return !v.Dropped }) {
			delete(s.has, row)
		}
	}
	return e
}

// catchUp lets the watcher ask a node until it is current, and says how its rows differ from some.
func (s *rowStage) catchUp(node int, want string) string {
	s.t.Helper()
	for current := false; !current; {
		current = s.step(node)
	}
	return differ("the watcher", slices.Sorted(maps.Keys(s.has)), want)
}

// follow is catchUp for the steps before the one that a scenario is about. If the watcher is idle, it then compares the owners.
func (s *rowStage) follow(node int, want string, idle bool) {
	s.t.Helper()
	bad := s.catchUp(node, want)
	if s.watch.Idle = idle; idle {
		bad += s.catchUp(node, want)
	}
	if s.watch.Idle = false; bad != "" {
		s.t.Fatal(bad)
	}
}

// loseIndex lets A discard the records of one kind in its index.
func (s *rowStage) loseIndex(kind kvstore.RowIndexKind) {
	a, p := s.w.nodes[s.a], s.Layout().At(s.watch.Collection.Position())
	s.cutPower(a)
	a.disk.Recover()
	s.w.loadDisk(a)
	s.w.faults.discard(a, kvstore.Lost{{From: kvstore.RowIndexKey(p, kind), To: kvstore.RowIndexKey(p, kind+1)}}, unreadable)
	s.w.start(a)
	s.run(time.Minute)
}

// rangeTombstones: B has missed that 1 and 2 are deleted. A range from A and B must not bring them back.
func rangeTombstones(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	for _, row := range []string{"1", "2", "3"} {
		s.write(s.a, clientop.OpPut, row)
	}
	s.write(s.a, clientop.OpDelete, "1", s.b)
	s.write(s.a, clientop.OpDelete, "2", s.b)
	s.cutPower(s.w.nodes[s.c])
	return s.read(s.a, "3")
}

// rangeHints: two fallbacks that reach no owner take a row. A range there must have it.
func rangeHints(t *testing.T) string {
	t.Helper()
	s := stageWithHintedRow(t)
	return s.read(s.f, "1")
}

func stageWithHintedRow(t *testing.T) *rowStage {
	t.Helper()
	s := newRowStage(t, 5)
	s.cut(s.f, s.list[:3], true)
	s.cut(s.list[4], s.list[:3], true)
	s.run(time.Minute)
	if code := s.do(Request{Node: s.f, Op: clientop.OpPut, Key: "k/1", Value: "x"}); code != contract.CodeOK {
		t.Fatalf("the put ends with %v", code)
	}
	s.quorum = clientop.QuorumSloppy // by default, fallbacks do not count for a list
	return s
}

// rangeLostPage: A loses the pages of its index. Its records are whole, so the others say that they have the same.
func rangeLostPage(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.write(s.a, clientop.OpPut, "1")
	s.loseIndex(kvstore.RowPage)
	return s.read(s.a, "1")
}

// watchLostEntry: A loses the entry of a change that the watcher has not read.
func watchLostEntry(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.follow(s.a, "", false)
	s.write(s.a, clientop.OpPut, "1")
	s.loseIndex(kvstore.RowArrival)
	return s.catchUp(s.a, "1")
}

// watchRemoved: a row is deleted, and its tombstone is removed, while the watcher is away.
func watchRemoved(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.write(s.a, clientop.OpPut, "1")
	s.follow(s.a, "1", false)
	s.write(s.a, clientop.OpDelete, "1")
	s.noRepairs = false
	if s.run(2 * s.w.plan.removalTime()); !s.Key("k/1").Copies[s.a].Replica.IsEmpty() {
		t.Fatal("the tombstone stays")
	}
	return s.catchUp(s.a, "")
}

// watchOldDisk: A goes back to a young copy of its disk, and gives row 2 the number that row 1 had.
func watchOldDisk(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	if err := s.Snapshot(s.a); err != nil {
		t.Fatal(err)
	}
	s.write(s.a, clientop.OpPut, "1", s.b, s.c)
	s.follow(s.a, "1", false)
	if err := s.Revert(s.a); err != nil {
		t.Fatal(err)
	}
	s.run(time.Minute)
	s.write(s.a, clientop.OpPut, "2")
	return s.catchUp(s.a, "2")
}

// watchRefilled: A gets an empty disk, and copies a row that the watcher has not seen. Copies have no numbers.
func watchRefilled(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.follow(s.a, "", false)
	s.write(s.a, clientop.OpPut, "1")
	s.replace(s.a)
	s.awaitFilled(s.a)
	return s.catchUp(s.a, "1")
}

// watchLostSource: A shows a row that only it has, and is lost. B must take the event back.
func watchLostSource(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.write(s.a, clientop.OpPut, "1")
	s.follow(s.a, "1", true)
	s.write(s.a, clientop.OpPut, "2", s.b, s.c)
	s.follow(s.a, "1 2", false)
	s.cutPower(s.w.nodes[s.a])
	s.run(time.Minute)
	return s.catchUp(s.b, "1")
}

// watchDroppedElsewhere: the clock of A is late, so B drops an expired row first. Their roots are equal. Then A dies.
func watchDroppedElsewhere(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.SetClock(s.a, -8*time.Second)
	s.run(time.Minute)
	k := s.w.load.addKey("k/1")
	o := &operation{client: s.w.clients[1], key: k, op: clientop.OpPut, timeout: s.w.plan.RequestTimeout, via: s.w.nodes[s.b], done: func(*clientop.Result) {}}
	s.w.load.addWrite(o, Request{Op: clientop.OpPut, Value: "x"})
	o.options.Expires = expiresOf(s.w.now + time.Minute)
	s.w.load.startOperation(o)
	s.run(10 * time.Second)
	s.follow(s.a, "1", false)
	s.await("the drop", func() bool { return s.Key("k/1").Copies[s.b].Durable.Versions[0].Dropped })
	s.follow(s.a, "1", true)
	s.cutPower(s.w.nodes[s.a])
	s.run(time.Minute)
	return s.catchUp(s.b, "")
}

// rangeDeletedBesidePut: A deletes all rows that it finds, while B adds one between them. That one stays.
func rangeDeletedBesidePut(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.write(s.a, clientop.OpPut, "1")
	s.write(s.a, clientop.OpPut, "3")
	s.write(s.b, clientop.OpPut, "2", s.a, s.c)
	s.write(s.a, clientop.OpDelete, "1", s.b)
	s.write(s.a, clientop.OpDelete, "3", s.b)
	s.noRepairs = false
	s.run(5 * time.Minute)
	return s.read(s.a, "2") + s.read(s.b, "2")
}

// watchBeginsAtSource: only A has a row when the watch begins there. A list from B and C would lack it, and A would never report it.
func watchBeginsAtSource(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.write(s.a, clientop.OpPut, "1", s.b, s.c)
	return s.catchUp(s.a, "1")
}

// watchBehindSource: A dies when the watcher has read only a part of its changes. B has the same rows as A, but the watcher does not.
func watchBehindSource(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.write(s.a, clientop.OpPut, "1")
	s.follow(s.a, "1", true)
	s.value = strings.Repeat("x", clientop.MaxListBytes)
	s.write(s.a, clientop.OpPut, "2")
	s.write(s.a, clientop.OpPut, "3")
	if s.watch.Idle = true; s.step(s.a) {
		t.Fatal("one step has read all changes")
	}
	s.cutPower(s.w.nodes[s.a])
	s.run(time.Minute)
	return s.catchUp(s.b, "1 2 3")
}

// watchLateRow: row 1 reaches A after row 2. A reader that asks for the rows after 2 would never see it.
func watchLateRow(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.write(s.b, clientop.OpPut, "1", s.a)
	s.write(s.a, clientop.OpPut, "2")
	s.follow(s.a, "2", false)
	s.noRepairs = false
	s.run(5 * time.Minute)
	if bad := s.catchUp(s.a, "1 2"); bad != "" || s.resets == 1 {
		return bad
	}
	return "the watcher was reset"
}

// watchMoves: after a comparison the watcher goes on at B without a reset, and gets what A has missed.
func watchMoves(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.write(s.a, clientop.OpPut, "1")
	s.follow(s.a, "1", true)
	s.cutPower(s.w.nodes[s.a])
	s.write(s.b, clientop.OpPut, "2", s.a)
	if bad := s.catchUp(s.c, "1 2"); bad != "" || s.resets == 1 {
		return bad
	}
	return "the watcher was reset"
}

// watchLoneSource: A reaches no other owner. A watcher at F, which reaches all, must leave it.
func watchLoneSource(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 4)
	s.noRepairs, s.w.plan.Breaker = false, breaker.Default() // F passes on the gossip, so only the breakers of A notice the cut
	s.cutPower(s.w.nodes[s.a])
	s.w.start(s.w.nodes[s.a])
	s.run(time.Minute)
	s.follow(s.a, "", false)
	s.cut(s.a, []int{s.b, s.c}, true)
	s.run(10 * time.Minute)
	if code := s.do(Request{Node: s.b, Op: clientop.OpPut, Key: "k/1", Value: "x", Strict: true}); code != contract.CodeOK {
		t.Fatalf("the put ends with %v", code)
	}
	return s.catchUp(s.f, "1")
}
