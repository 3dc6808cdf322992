package membership_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// TestNodesConvergeAfterFaults grows a cluster with lost, duplicated and reordered
// messages, broken connections, slow disks and crashes. The invariants of the world must
// hold all the time. After the faults, all nodes must use one stable layout with all
// members, within a limited time.
func TestNodesConvergeAfterFaults(t *testing.T) {
	long.Only(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(rapid.Uint64().Draw(t, "seed"))
		size := rapid.IntRange(2, 6).Draw(t, "nodes")
		loss := rapid.SampledFrom([]float64{0, 0.1, 0.3}).Draw(t, "loss")
		w.addFaults(loss)
		w.begin(t, 0)
		w.run(10 * time.Millisecond)
		for i := 1; i < size; i++ {
			w.add(config(nodeName(i)))
		}
		t.Repeat(map[string]func(*rapid.T){
			"":        func(t *rapid.T) { w.check(t) },
			"run":     func(t *rapid.T) { w.run(time.Duration(rapid.IntRange(1, 3000).Draw(t, "ms")) * time.Millisecond) },
			"start":   func(t *rapid.T) { w.begin(t, rapid.IntRange(0, size-1).Draw(t, "node")) },
			"crash":   func(t *rapid.T) { w.crash(rapid.IntRange(0, size-1).Draw(t, "node")) },
			"isolate": func(t *rapid.T) { w.isolate(rapid.IntRange(0, size-1).Draw(t, "node")) },
			"heal":    func(*rapid.T) { clear(w.cut) },
		})
		w.recover(t)
		w.checkConverged(t)
	})
}

func nodeName(i int) string { return fmt.Sprint("n", i+1) }

// addFaults makes the network and the disks unreliable and slow.
func (w *world) addFaults(loss float64) {
	upTo := func(d time.Duration) func() time.Duration {
		return func() time.Duration { return 1 + time.Duration(w.rng.Int64N(int64(d))) }
	}
	delay := upTo(300 * time.Millisecond)
	w.network = func() (time.Duration, int) {
		switch {
		case w.rng.Float64() < loss:
			return delay(), 0
		case w.rng.Float64() < loss:
			return delay(), 2
		}
		return delay(), 1
	}
	w.disk = upTo(100 * time.Millisecond)
	w.shards = upTo(50 * time.Millisecond)
	w.copying = upTo(2 * time.Second)
}

// begin starts a node that is down. The first node forms the cluster. Most others have
// seeds, and every third one joins at runtime.
func (w *world) begin(t *rapid.T, i int) {
	if i == len(w.nodes) {
		w.add(config(nodeName(i)))
	}
	n := w.nodes[i]
	if n.machine != nil {
		return
	}
	seeds := addresses([]string{nodeName(0), nodeName(max(0, i-1))})
	if i > 0 && i%3 != 0 {
		n.cfg.Seeds = seeds
	}
	if err := n.begin(); err != nil {
		t.Fatalf("%s does not start from its disk: %v", n.cfg.Self, err)
	}
	if i > 0 && i%3 == 0 {
		n.join(seeds)
	}
}

func (n *node) join(seeds []string) {
	n.step(func(now core.Now, out *core.Out) {
		n.machine.Join(now, &clientop.Request{Req: 1, Seeds: seeds, Deadline: now.Mono + 10*time.Minute}, out)
	})
}

func (w *world) crash(i int) {
	if n := w.nodes[i]; n.machine != nil {
		n.crash()
	}
}

func (w *world) isolate(i int) {
	for j := range w.nodes {
		w.setCut(w.nodes[i].cfg.Addr, w.nodes[j].cfg.Addr, true)
	}
}

func (w *world) check(t *rapid.T) {
	if len(w.faults) > 0 {
		t.Fatalf("violated invariants:\n%s", strings.Join(w.faults, "\n"))
	}
}

// convergence is the time limit from the end of the faults to one stable layout. It
// covers a join in the next round, the longest delay of a plan, a few rounds for each
// phase, and all of this again for members that the first plan did not have.
const convergence = 2 * time.Minute

// recover ends the faults, starts all nodes and waits until they agree.
func (w *world) recover(t *rapid.T) {
	clear(w.cut)
	for i := range w.nodes {
		w.begin(t, i)
	}
	for end := w.now + convergence; w.now < end && len(w.differences()) > 0; {
		w.run(time.Second)
	}
	w.check(t)
}

// checkConverged checks that the nodes agree, and still do after a while.
func (w *world) checkConverged(t *rapid.T) {
	for range 2 {
		if d := w.differences(); len(d) > 0 {
			t.Fatalf("at %v the nodes do not agree:\n%s", w.now, strings.Join(d, "\n"))
		}
		w.run(5 * time.Second)
		w.check(t)
	}
}

// differences lists what is missing until all nodes are in one cluster, use one stable
// layout with all members, and know all members.
func (w *world) differences() (found []string) {
	differ := func(format string, args ...any) { found = append(found, fmt.Sprintf(format, args...)) }
	var want []ring.Member
	for _, n := range w.nodes {
		want = append(want, ring.Member{ID: n.cfg.Self, Weight: 1})
	}
	first := w.nodes[0].machine.Status()
	for _, n := range w.nodes {
		s := n.machine.Status()
		if len(s.Layouts.Live) == 0 {
			differ("%s waits for %q", s.Self, s.WaitsFor)
			continue
		}
		if s.Cluster != first.Cluster || s.Layouts.Stamp() != first.Layouts.Stamp() {
			differ("%s uses %v of cluster %x, %s uses %v of %x", s.Self, s.Layouts.Stamp(), s.Cluster, first.Self, first.Layouts.Stamp(), first.Cluster)
			continue
		}
		newest := s.Layouts.Live[len(s.Layouts.Live)-1]
		if s.Layouts.Phase != core.PhaseDone || !slices.Equal(newest.Members(), want) {
			differ("%s uses a layout of %v, %v; want %v, stable", s.Self, newest.Members(), s.Layouts.Phase, want)
		}
		if !s.Serving || len(s.Members) != len(want) {
			differ("%s knows %d members, serving: %v, waits for %q", s.Self, len(s.Members), s.Serving, s.WaitsFor)
		}
	}
	return found
}

// TestSameSeedSameTrace runs the same simulation twice and compares the logs.
func TestSameSeedSameTrace(t *testing.T) {
	trace := func() (lines []string) {
		w := newWorld(5)
		w.addFaults(0.1)
		w.log = func(format string, args ...any) { lines = append(lines, w.line(format, args...)) }
		for i := range 4 {
			cfg := config(nodeName(i))
			if i > 0 {
				cfg.Seeds = addresses([]string{nodeName(0)})
			}
			if err := w.add(cfg).begin(); err != nil {
				t.Fatal(err)
			}
			w.run(400 * time.Millisecond)
		}
		w.run(10 * time.Second)
		for _, n := range w.nodes {
			lines = append(lines, w.line("%s sent %d", n.cfg.Self, n.sent))
		}
		return lines
	}
	first, second := trace(), trace()
	if !slices.Equal(first, second) {
		t.Errorf("two runs differ:\n%s\n\n%s", strings.Join(first, "\n"), strings.Join(second, "\n"))
	}
	if len(first) < 12 {
		t.Errorf("the trace has only %d lines", len(first))
	}
}
