package admission

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// node has the limiters of all shards of a node.
type node []*RequestLimiter[*clientop.Request]

func newNode(shards int, windows bool) node {
	n, totals := make(node, shards), share.NewTotals(shards, share.NewSerialCounter)
	for i := range n {
		n[i] = NewRequestLimiter[*clientop.Request](MinRunning, 10_000, totals.Ordinary)
		n[i].UseWindows(windows)
		n[i].crowding.crowded = maxCrowded // the load has lasted
	}
	return n
}

// fill begins requests of the busy connection in all shards in turn, and returns how many of them run in the end.
func (n node) fill(now time.Duration) (running int) {
	for before := -1; running > before; {
		before, running = running, 0
		for _, l := range n {
			if l.MayBegin(now, busy) {
				l.Began(now, busy)
			}
			running += l.Running()
		}
	}
	return running
}

func (n node) finish(now time.Duration) {
	for _, l := range n {
		for l.Running() > 0 {
			l.Finished(now, busy, ms, target)
		}
	}
}

// A connection that uses all shards gets the limit of the node. If it then uses only a hot key, it gets the whole limit of that shard.
func TestLimitsHoldForTheNode(t *testing.T) {
	for _, c := range []struct {
		shards      int
		windows     bool
		spread, hot int
	}{
		{2, true, 8, 4},
		{4, true, 8, 4},
		{8, true, 8, 4},
		{64, true, 64, 4},
		{2, false, 256, 128},
		{4, false, 512, 128},
		{64, false, 512, 128},
	} {
		n := newNode(c.shards, c.windows)
		spread := n.fill(0)
		n.finish(0)
		if hot := n[:1].fill(0); spread != c.spread || hot != c.hot {
			t.Errorf("%+v: %d requests run in all shards, and %d in a single one", c, spread, hot)
		}
	}
}

func TestLimitOfManyShardsGrowsWhileRequestsAreFast(t *testing.T) {
	n, running := newNode(32, false), 0
	for now := time.Duration(0); now < time.Second; now += interval / 2 {
		n.finish(now)
		running = n.fill(now)
	}
	if running < 2000 {
		t.Errorf("%d requests run after a second; want at least 2000", running)
	}
}

// Otherwise a short pipeline would count as a quiet connection, and slow itself down.
func TestConnectionWithOneRequestInManyShardsIsBusy(t *testing.T) {
	n := newNode(64, false)
	last := n[len(n)-1]
	last.Began(0, busy)
	if got := last.Finished(0, busy, ms, target); got != core.TrafficQuiet {
		t.Errorf("a single request is %v", got)
	}
	for _, l := range n {
		l.Began(0, busy)
	}
	if got := last.Finished(0, busy, ms, target); got != core.TrafficBusy {
		t.Errorf("one of 64 requests is %v", got)
	}
}

// The shards share one CPU, so a quiet request waits for all running requests of a pipeline.
func TestWindowsOfManyShardsStaySmall(t *testing.T) {
	type running struct {
		in    *RequestLimiter[*clientop.Request]
		began time.Duration
	}
	const cpu, steps = ms / 2, 10_000
	for shards, most := range map[int]int{2: 12, 8: 12, 32: 48, 64: 80} {
		n, sum := newNode(shards, true), 0
		var queue []running
		for step := range steps {
			now := time.Duration(step) * cpu
			for _, l := range n {
				for l.Waiting() < 2 {
					l.Add(now, &clientop.Request{Op: clientop.OpPut, Connection: busy, Arrived: now, Deadline: now + time.Minute})
				}
				if _, _, ok := l.Next(now); ok {
					l.Began(now, busy)
					queue = append(queue, running{l, now})
				}
			}
			sum += len(queue)
			queue[0].in.Finished(now+cpu, busy, now+cpu-queue[0].began, target)
			queue = queue[1:]
		}
		if mean := sum / steps; mean > most {
			t.Errorf("%d shards run %d requests of the pipeline on average; want at most %d", shards, mean, most)
		}
	}
}
