package sim

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	watchers = 3
	// watchTimeout is the timeout of one step. It leaves the time to give up two sources.
	watchTimeout = 10 * time.Second
	// breakOneIn says after how many steps with rows, on average, a connection breaks within the rows.
	breakOneIn = 8
)

// watcher watches a collection as the servers do for their clients. It moves from node to node, loses its connection after any
// event, and is sometimes away for so long that tombstones are removed. Each time that it is current, it must have the rows of its source.
type watcher struct {
	w     *world
	rng   *rand.Rand
	watch clientop.Watch
	keys  []*keyHistory      // that it watches
	has   []version.Siblings // by index of the key

	// kept is the latest cursor that the client has got. With OnlyCurrent, its node is further.
	kept clientop.Cursor
	// unrecorded says, by index of the key, which rows a client with OnlyCurrent has got after kept. ahead says which of them it
	// had when a connection broke. No cursor knows of these, so it may have a newer state than its source.
	unrecorded, ahead []bool

	node    *process // that it asks; nil: any
	turn    int      // grows with each step, so that earlier timers and answers do nothing
	waiting bool     // for a notice or clientop.WatchInterval
	noticed bool     // since the latest request
	before  []stamp  // of each node when that request began
	checked bool     // it was compared with its source since then
}

// stamp stays the same while the replicas of a node do.
type stamp struct {
	gen     uint32
	records uint64
}

func stampOf(p *process) stamp { return stamp{p.gen, p.records} }

func (w *workload) startWatchers() {
	for i := range watchers {
		t := &watcher{w: w.world, rng: core.Stream(w.plan.Seed, "sim/watcher/"+strconv.Itoa(i)), has: make([]version.Siblings, len(w.history.keys))}
		if t.watch.Collection = w.plan.collection(i % 2); i == watchers-1 {
			t.watch.Prefix = []byte("k0")
		}
		t.watch.OnlyCurrent = t.rng.IntN(3) == 0
		t.unrecorded, t.ahead = make([]bool, len(t.has)), make([]bool, len(t.has))
		t.keys = w.rowsOf(kvstore.RowRange{Collection: t.watch.Collection}.WithPrefix(t.watch.Prefix))
		w.watchers = append(w.watchers, t)
		t.after(w.plan.Warmup+time.Second, false)
	}
}

// after plans the next step in place of all others.
func (t *watcher) after(d time.Duration, idle bool) {
	t.turn++
	t.waiting = idle
	turn := t.turn
	t.w.queue.push(t.w.now+d, func() {
		if t.turn == turn {
			t.step(idle)
		}
	})
}

// step sends the next request. Some are those of a client that waits for a key.
func (t *watcher) step(idle bool) {
	w := t.w
	if t.node == nil || t.rng.IntN(50) == 0 {
		t.disconnect()
		t.node = w.load.chooseNode(&client{rng: t.rng})
	}
	p := t.node
	if !p.up || w.now < p.pausedUntil {
		t.node = nil
		t.after(time.Second, false)
		return
	}
	t.after(watchTimeout+answerGrace, false)
	t.noticed, t.before = false, t.before[:0]
	for _, q := range w.nodes {
		t.before = append(t.before, stampOf(q))
	}
	watch := t.watch
	watch.Idle = idle
	if t.rng.IntN(20) == 0 {
		watch.Cursor = t.disturbed(watch.Cursor)
	}
	r := &clientop.Request{Op: clientop.OpWatch, Watch: &watch, To: watchStep{t, t.turn}, Arrived: w.mono(p), Deadline: w.mono(p) + watchTimeout}
	w.input(p, w.shardOf(p, r.Position()), r)
	if t.rng.IntN(10) == 0 {
		lease := &clientop.Request{Op: clientop.OpLease, Key: pick(t.rng, w.history.keys...).stored(), To: watchStep{t, -1}}
		w.input(p, w.shardOf(p, lease.Position()), lease)
	}
}

// disconnect lets the watcher resume with the latest cursor that it has got.
func (t *watcher) disconnect() {
	t.node, t.watch.Cursor, t.watch.Resumes = nil, t.kept, t.watch.OnlyCurrent
	for i, unrecorded := range t.unrecorded {
		t.ahead[i] = t.ahead[i] || unrecorded
	}
}

// disturbed returns a cursor that is as valid as c, and leads to a rare step: a move to a standby, the comparison of a new
// standby, or more differences than the few short keys of a plan can cause.
func (t *watcher) disturbed(c clientop.Cursor) clientop.Cursor {
	if len(c.Sources) < 2 || len(c.Sources[0].Differs) > 0 {
		return c
	}
	if t.watch.Resumes {
		// The standbys of this cursor say which rows the watcher may have got since in an older state. Without them it is not valid.
		return c
	}
	c.Sources = slices.Clone(c.Sources)
	i := 1 + t.rng.IntN(len(c.Sources)-1)
	switch s, kind := &c.Sources[i], t.rng.IntN(4); {
	case kind == 0:
		c.Sources = slices.Delete(c.Sources, i, i+1)
	case kind == 1 && !s.Lags:
		s.Lags, s.Since = true, c.Sources[0].Arrival
		t.w.report.Stats.Rows.Lagging++
	case s.IsReady():
		t.w.report.Stats.Rows.Resent += uint64(min(1, len(s.Differs)))
		c.Sources[0], *s = *s, c.Sources[0]
		c.Sources = slices.DeleteFunc(c.Sources, func(s clientop.Source) bool { return s.Lags })
	}
	return c
}

// watchStep gets the answer to one request of a watcher.
type watchStep struct {
	*watcher
	of int // its turn
}

// Take implements clientop.ResultReceiver.
func (t watchStep) Take(r *clientop.Reply) clientop.Flusher {
	w, e := t.w, r.Result.Events
	switch {
	case t.of != t.turn:
	case e == nil, !w.healing && t.rng.IntN(100) == 0: // the connection fails
		t.node = nil
		t.after(drawTime(t.rng, 2*time.Second), false)
	case !w.healing && len(e.Items) > 0 && t.rng.IntN(breakOneIn) == 0: // it fails before the cursor that follows the rows
		w.report.Stats.Rows.Broken++
		t.applyRows(e, t.rng.IntN(len(e.Items)+1))
		t.node = nil
		t.after(drawTime(t.rng, 2*time.Second), false)
	default:
		t.applyRows(e, len(e.Items))
		t.applyCursor(e)
		t.planNext(e)
	}
	return nil
}

func (t *watcher) planNext(e *clientop.Events) {
	w := t.w
	switch {
	case !w.healing && t.rng.IntN(100) == 0:
		t.after(drawTime(t.rng, pick(t.rng, time.Minute, 2*w.plan.removalTime())), false)
	case !e.Current || e.Comparing || t.noticed:
		t.after(drawTime(t.rng, 2*w.plan.Latency), false)
	default:
		t.after(clientop.WatchInterval, true)
	}
}

// applyRows applies the events up to the first n rows.
func (t *watcher) applyRows(e *clientop.Events, n int) {
	w, s, source := t.w, &t.w.report.Stats.Rows, e.Cursor.Sources[0]
	switch old := t.watch.Cursor.Sources; {
	case len(old) == 0:
	case e.Reset:
		s.Resets++
	case old[0].Node != source.Node:
		s.Moves++
	case old[0].Run != source.Run:
		s.Restarted++
	}
	if e.Reset {
		t.kept = clientop.Cursor{}
		clear(t.has)
		clear(t.unrecorded)
		clear(t.ahead)
	}
	if len(e.Interim.Sources) > 0 && !t.watch.OnlyCurrent {
		t.kept = e.Interim
	}
	for _, it := range e.Items[:n] {
		k := w.history.byKey[it.Key.String()]
		if !slices.Contains(t.keys, k) {
			w.fail("watch", "a watcher gets %s, which it does not watch", it.Key.Describe())
			return
		}
		w.emit(watched{t.node, k, it.Set})
		if it.Set.Hides() { // the watcher is not shown hidden content
			it.Set = expiry.ReadAt(it.Set, int64(epoch+w.now))
		} else {
			it.Set = resolved(it.Set)
		}
		t.unrecorded[k.index], t.ahead[k.index] = t.watch.OnlyCurrent, false
		if t.has[k.index] = it.Set; !e.Listing {
			s.Events++
		}
	}
	w.trace.printf(w.now, "  a watcher of %s gets %d of %d rows from %v; reset %v, current %v", t.watch.Collection.Name(), n, len(e.Items), e.Cursor.Sources, e.Reset, e.Current)
}

// resolved returns a set in which each version has the expiry that holds for it.
func resolved(set version.Siblings) version.Siblings {
	key, versions := expiry.Of(set), slices.Clone(set.Versions)
	for i := range versions {
		versions[i].Expires = key.ExpiryOf(&versions[i])
	}
	return version.Siblings{Clock: set.Clock, Versions: versions}
}

// applyCursor takes the cursor that follows the rows.
func (t *watcher) applyCursor(e *clientop.Events) {
	t.watch.Cursor, t.watch.Resumes = e.Cursor, false
	if e.Current || !t.watch.OnlyCurrent {
		t.kept = e.Cursor
		clear(t.unrecorded)
	}
	if p := t.w.nodes[peerIndex(e.Cursor.Sources[0].Node)]; e.Current && p.up && stampOf(p) == t.before[p.index] {
		t.compare(p)
	}
}

// compare checks that the watcher has the rows of its source. It may know of an expiry earlier than that.
func (t *watcher) compare(source *process) {
	w := t.w
	t.checked = true
	w.report.Stats.Rows.Checked++
	for _, k := range t.keys {
		if t.ahead[k.index] && isAhead(t.has[k.index], source.latest[k.index]) {
			continue
		}
		w.verify(func() { t.compareRow(source, k) })
	}
}

func (t *watcher) compareRow(source *process, k *keyHistory) {
	w := t.w
	has, stored := t.has[k.index].Live(), resolved(source.latest[k.index]).Live()
	lacks := func(list []version.Version, v version.Version) bool {
		if slices.ContainsFunc(list, func(o version.Version) bool { return o.Dot == v.Dot && o.Expires == v.Expires }) {
			return false
		}
		// One of the watcher's sources may have dropped the value by a wrong clock.
		return !w.excusedIf(k.misled && v.Expires != 0 && v.Expires <= int64(epoch+k.wrongWall), mostClocksWrong)
	}
	if i := slices.IndexFunc(has, func(v version.Version) bool { return lacks(stored, v) }); i >= 0 {
		w.fail("watch", "a watcher is current and has %v of %s, which its source %v does not have", has[i].Dot, k.row.Describe(), source.id)
	}
	if i := slices.IndexFunc(stored, func(v version.Version) bool {
		return (v.Expires == 0 || v.Expires > int64(epoch+w.now)) && lacks(has, v)
	}); i >= 0 {
		w.fail("watch", "a watcher is current and lacks %v of %s, which its source %v has", stored[i].Dot, k.row.Describe(), source.id)
	}
}

// isAhead reports whether a watcher's state of a row has seen all versions of its source. The source reports the row when it gets that state.
func isAhead(has, stored version.Siblings) bool {
	return !slices.ContainsFunc(stored.Versions, func(v version.Version) bool { return !has.Clock.Covers(v.Dot) })
}

// wakeWatchers gives notices to the watchers at a node.
func (w *workload) wakeWatchers(p *process, topics []ring.Position) {
	for _, t := range w.watchers {
		c := t.watch.Collection
		if t.node != p || !slices.Contains(topics, c.Position()) && !slices.Contains(topics, c.PrefixTopic(t.watch.Prefix)) {
			continue
		}
		if t.noticed = true; t.waiting {
			w.report.Stats.Rows.Notices++
			t.after(time.Microsecond, false)
		}
	}
}

// checkWatchers checks that each watcher becomes current at an owner. The owners must be equal by now, so it then has the
// rows of the collection.
func (w *workload) checkWatchers() {
	if !withRows || len(w.watchers) == 0 {
		return
	}
	for _, t := range w.watchers {
		t.checked = false
		t.after(time.Microsecond, false)
	}
	behind := func(t *watcher) bool { return !t.checked }
	for end := w.now + time.Minute; w.now < end && !w.aborted && slices.ContainsFunc(w.watchers, behind); {
		w.runUntil(w.now + time.Second)
	}
	if slices.ContainsFunc(w.watchers, behind) {
		w.fail("watch", "a watcher does not become current after all faults have ended")
	}
}
