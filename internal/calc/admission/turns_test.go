package admission

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const busy, quiet clientop.Connection = 1, 2

func (s *shard) putFrom(c clientop.Connection, timeout time.Duration) *clientop.Request {
	q := s.put(timeout)
	q.Connection = c
	return q
}

// cluster is a model of what executes the requests of a shard. Each waits for one CPU, and then for a disk without a queue.
type cluster struct {
	*shard
	cpu, disk time.Duration // for each request
	freeAt    time.Duration // of the CPU
	executing []execution   // in the order of their ends

	answered, refused int           // requests of the busy connection
	slowest           time.Duration // of the quiet connection, after the first burst
}

type execution struct {
	*clientop.Request
	began, ends time.Duration
}

func (c *cluster) submit(from clientop.Connection) {
	q := c.putFrom(from, 2*time.Second)
	if c.MayBegin(c.now, from) {
		c.begin(q, contract.CodeOK)
	} else if c.Add(c.now, q) != contract.CodeOK {
		c.refused++
	}
}

func (c *cluster) begin(q *clientop.Request, code contract.Code) {
	if code != contract.CodeOK {
		c.refused++
		return
	}
	c.Began(c.now, q.Connection)
	c.freeAt = max(c.freeAt, c.now) + c.cpu
	c.executing = append(c.executing, execution{q, c.now, c.freeAt + c.disk})
}

// run runs a pipeline of 500 requests for five seconds, beside a quiet connection with 10 requests a second.
func (c *cluster) run() {
	for range 500 {
		c.submit(busy)
	}
	afterBurst := c.now + 2*burstTime // its requests must end too
	for end := c.now + 5*time.Second; c.now < end; c.now += ms / 10 {
		if c.now%(100*ms) == 0 {
			c.submit(quiet)
		}
		for len(c.executing) > 0 && c.executing[0].ends <= c.now {
			e := c.executing[0]
			c.executing = c.executing[1:]
			c.Finished(c.now, e.Connection, c.now-e.began, target)
			if e.Connection == busy {
				c.answered++
				c.submit(busy)
			} else if e.Arrived >= afterBurst {
				c.slowest = max(c.slowest, c.now-e.Arrived)
			}
		}
		for q, code, ok := c.Next(c.now); ok; q, code, ok = c.Next(c.now) {
			c.begin(q, code)
		}
	}
}

func TestQuietConnectionIsServedBesideAPipeline(t *testing.T) {
	for _, disk := range []time.Duration{ms / 2, 5 * ms, 40 * ms} {
		without := &cluster{shard: newShard(IdleRunning), cpu: ms / 5, disk: disk}
		without.run()
		with := &cluster{shard: newShard(IdleRunning), cpu: ms / 5, disk: disk}
		with.UseWindows(true)
		with.run()

		if alone := with.cpu + disk; with.slowest > 3*alone {
			t.Errorf("disk %v: a quiet request takes up to %v; it takes %v alone, and %v without windows", disk, with.slowest, alone, without.slowest)
		}
		if with.answered < without.answered*3/4 || with.refused > 0 {
			t.Errorf("disk %v: the pipeline gets %d answers and %d refusals; without windows it gets %d answers", disk, with.answered, with.refused, without.answered)
		}
	}
}

func TestOnlyLastingLoadHasWindows(t *testing.T) {
	for _, tt := range []struct {
		name        string
		runs, pause time.Duration // of each batch
		want        int           // running requests of the last one
	}{
		{"rare bursts", burstTime / 2, 3 * burstTime, IdleRunning},
		{"rare long pipelines", time.Second, 2 * time.Second, IdleRunning},
		{"a pipeline that pauses between its batches", 5 * ms, 10 * ms, minWindow},
		{"frequent bursts", burstTime / 2, burstTime, minWindow},
	} {
		s, running := newShard(IdleRunning), 0
		s.maxRunning = IdleRunning
		s.UseWindows(true)
		for batch := range 200 {
			from := busy + clientop.Connection(10*batch) // a new connection must not get a new exemption
			for running = 0; s.MayBegin(s.now, from); running++ {
				s.Began(s.now, from)
			}
			s.Add(s.now, s.putFrom(from, time.Minute))
			s.now += tt.runs
			for range running {
				s.Finished(s.now, from, tt.runs, time.Minute)
			}
			s.Next(s.now)
			s.now += tt.pause
		}
		if running != tt.want {
			t.Errorf("%s: %d requests run at once; want %d", tt.name, running, tt.want)
		}
	}
}

func TestConnectionsTakeTurns(t *testing.T) {
	s := newShard(IdleRunning)
	var sent []*clientop.Request
	for _, from := range []clientop.Connection{1, 1, 1, 2, 3, 3} {
		sent = append(sent, s.putFrom(from, time.Second))
		s.Add(s.now, sent[len(sent)-1])
	}
	for turn, want := range []int{0, 3, 4, 1, 5, 2} {
		if got, _, _ := s.Next(s.now); got != sent[want] {
			t.Fatalf("turn %d does not go to request %d", turn, want)
		}
	}
}

func TestFullWindowWidens(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{time.Minute: stalledAfter, 40 * ms: 10 * ms} {
		s := newShard(IdleRunning)
		s.UseWindows(true)
		s.crowding = crowding{at: s.now, crowded: maxCrowded}
		for s.MayBegin(s.now, busy) {
			s.Began(s.now, busy)
		}
		s.Add(s.now, s.putFrom(busy, timeout))
		if _, _, ok := s.Next(s.now + want - 1); ok || s.Due() != s.now+want {
			t.Fatalf("timeout %v: the request begins early (%t), or is due after %v instead of %v", timeout, ok, s.Due()-s.now, want)
		}
		if _, code, ok := s.Next(s.Due()); !ok || code != contract.CodeOK {
			t.Errorf("timeout %v: the request does not begin, and gets %v", timeout, code)
		}
	}
}

func TestBusiestConnectionIsRefusedFirst(t *testing.T) {
	for waiting, timeout := range map[int]time.Duration{2000: time.Second, MaxWaiting - reservedPlaces: time.Minute} {
		s := newShard(MinRunning)
		for range waiting {
			s.Add(s.now, s.putFrom(busy, time.Minute))
		}
		for range 10 {
			s.nextInterval(100, 0, MinRunning)
		}
		for from, want := range map[clientop.Connection]contract.Code{busy: contract.CodeOverloaded, quiet: contract.CodeOK} {
			accepts := s.Backlog(s.now).Accepts(from, 0, timeout)
			if got := s.Add(s.now, s.putFrom(from, timeout)); got != want || accepts != (want == contract.CodeOK) {
				t.Errorf("%d wait: connection %d gets %v, and the backlog accepts it: %t; want %v", waiting, from, got, accepts, want)
			}
		}
	}
}

// Otherwise the first requests of each batch would look like another client, for whom the pipeline must slow down.
func TestConnectionStaysBusyBetweenItsBatches(t *testing.T) {
	s := newShard(IdleRunning)
	batch := func(n int) (last core.Traffic) {
		for range n {
			last = s.Began(s.now, busy)
		}
		for range n {
			s.Finished(s.now, busy, ms, target)
		}
		s.now += remembered / 2
		return last
	}
	got := [...]core.Traffic{batch(1), batch(minWindow), batch(minWindow + 1), batch(1), batch(1)}
	if want := [...]core.Traffic{core.TrafficBusy, core.TrafficQuiet, core.TrafficBusy, core.TrafficBusy, core.TrafficQuiet}; got != want {
		t.Errorf("the batches count as %v; want %v", got, want)
	}
	s.measure(s.now + remembered)
	if len(s.turns.lines) > 0 {
		t.Error("the shard remembers an idle connection")
	}
}
