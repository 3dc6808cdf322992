package runtime_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// delayed is a transport that delays each message.
type delayed struct {
	runtime.Transport
	handler runtime.Handler
	delay   func(to string) time.Duration
}

func (d delayed) Queue(addr string, e *core.Envelope) bool {
	later := *e
	time.AfterFunc(d.delay(addr), func() {
		if !d.Transport.Queue(addr, &later) {
			d.handler.SendFailed(&later)
			return
		}
		d.Flush(addr)
	})
	return true
}

// network returns the delays of the measured network: 0.1 ms plus 0.1 ms on average, and up to 5
// ms more for one message in a thousand. extra adds a delay for messages to a node.
func network(extra func(to string) time.Duration) func(to string) time.Duration {
	var mu sync.Mutex
	rng := rand.New(rand.NewPCG(1, 2))
	return func(to string) time.Duration {
		mu.Lock()
		defer mu.Unlock()
		d := 100*time.Microsecond + time.Duration(rng.ExpFloat64()*float64(100*time.Microsecond))
		if rng.IntN(1000) == 0 {
			d += time.Duration(rng.Float64() * float64(5*time.Millisecond))
		}
		return d + extra(to)
	}
}

// figures has percentiles of the duration of requests.
type figures struct{ p50, p99, p999 time.Duration }

// measure runs requests from several callers and returns the percentiles of their durations.
// Each caller pauses between its requests.
func measure(t *testing.T, requests int, one func(i int)) figures {
	t.Helper()
	const callers = 8
	var mu sync.Mutex
	var all []time.Duration
	var wg sync.WaitGroup
	for caller := range callers {
		wg.Go(func() {
			var took []time.Duration
			for i := caller; i < requests; i += callers {
				began := time.Now()
				one(i)
				took = append(took, time.Since(began))
				time.Sleep(5 * time.Millisecond)
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, took...)
		})
	}
	wg.Wait()
	slices.Sort(all)
	at := func(p float64) time.Duration { return all[int(p*float64(len(all)))] }
	return figures{at(0.5), at(0.99), at(0.999)}
}

// strategy is a way to choose which owners to ask, with the expected result.
type strategy struct {
	name string
	tune func(*node.Options)
	// least and most are the limits of the p99.9; 0: no limit.
	least, most time.Duration
}

// figureRequests is the number of measured requests. warmRequests run before them, so that the
// latencies of the peers are known.
const figureRequests, warmRequests = 2000, 1000

func (c *strategy) check(t *testing.T, what string, f figures) {
	t.Helper()
	round := func(d time.Duration) time.Duration { return d.Round(10 * time.Microsecond) }
	t.Logf("| %s | %s | %v | %v | %v |", what, c.name, round(f.p50), round(f.p99), round(f.p999))
	if f.p999 < c.least || c.most > 0 && f.p999 > c.most {
		t.Errorf("%s, %s: the p99.9 is %v; want %v to %v", what, c.name, f.p999, c.least, c.most)
	}
}

// inCluster runs f in a cluster of three nodes with the delays of network.
func (c *strategy) inCluster(t *testing.T, extra func(to string) time.Duration, f func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		cl := &cluster{t: t, network: newNetwork(), tune: c.tune, delay: network(extra)}
		cl.form(3, nil)
		f(cl)
	})
}

// gets measures gets that are sent through the first nodes; through is their number.
func (c *strategy) gets(t *testing.T, what string, through int, extra func(to string) time.Duration) {
	c.inCluster(t, extra, func(cl *cluster) {
		const keys = 200
		for i := range keys {
			if r := cl.put(0, fmt.Sprint(i), "v"); r.Outcome != clientop.Written {
				t.Fatalf("put: %+v", r)
			}
		}
		get := func(i int) {
			if r := cl.get(i%through, fmt.Sprint(i%keys)); r.Code != contract.CodeOK {
				t.Errorf("get: %+v", r)
			}
		}
		measure(t, warmRequests, get)
		time.Sleep(2 * time.Second)
		c.check(t, what, measure(t, figureRequests, get))
	})
}

// TestFiguresOfSlowNode delays all messages to one of three nodes by 50 ms. It measures gets
// through the other two nodes with N=3 and R=2, and puts that are forwarded to an owner with N=2
// and W=1, in virtual time. With -v it prints the figures.
func TestFiguresOfSlowNode(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	late := func(to string) time.Duration {
		if to == "n3" {
			return 50 * time.Millisecond
		}
		return 0
	}
	const ms = time.Millisecond
	for _, c := range []strategy{
		{"in the order of the preference list", func(o *node.Options) { o.Coordinator.Select, o.Coordinator.ReadHedge = false, false }, 50 * ms, 0},
		{"the same, hedged", func(o *node.Options) { o.Coordinator.Select = false }, 8 * ms, 0},
		{"all owners at once", func(o *node.Options) {
			o.Coordinator.Select, o.Coordinator.ReadHedge, o.Coordinator.ReadAll = false, false, true
		}, 0, 8 * ms},
		{"the fastest first", func(o *node.Options) { o.Coordinator.ReadHedge, o.Coordinator.ProbeShare = false, 0.01 }, 0, 8 * ms},
		{"the fastest first, hedged", func(o *node.Options) { o.Coordinator.ProbeShare = 0.01 }, 0, 8 * ms},
	} {
		c.gets(t, "get, one node 50 ms away", 2, late)
	}
	for _, c := range []strategy{
		{"in the order of the preference list", func(o *node.Options) { o.Coordinator.Select = false }, 50 * ms, 0},
		{"the fastest first", func(o *node.Options) { o.Coordinator.ProbeShare = 0.01 }, 0, 12 * ms},
	} {
		tune := c.tune
		c.tune = func(o *node.Options) {
			tune(o)
			o.N, o.Coordinator.R, o.Coordinator.W = 2, 1, 1
		}
		c.inCluster(t, late, func(cl *cluster) {
			put := func(i int) {
				r := cl.nodes[0].Do(cl.t.Context(), &clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey(cl.foreign(i)), Value: []byte("v")}, 2*time.Second)
				if r.Outcome != clientop.Written {
					t.Errorf("put: %+v", r)
				}
			}
			measure(t, warmRequests, put)
			time.Sleep(2 * time.Second)
			c.check(t, "put through a node that owns no copy", measure(t, figureRequests, put))
		})
	}
}

// foreign returns key number i of the keys that the first node does not own.
func (c *cluster) foreign(i int) []byte {
	l := c.nodes[0].Status().Layouts.Live[0]
	for n := 0; ; n++ {
		key := fmt.Appendf(nil, "%d-%d", i, n)
		if !l.Owns("n1", l.Partition(key)) {
			return key
		}
	}
}

// TestFiguresOfPauses pauses two of three nodes for 20 ms in each second, at different times, so
// that neither is faster on average. It measures gets through the third node with N=3 and R=2.
func TestFiguresOfPauses(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	const each, pause = time.Second, 20 * time.Millisecond
	extra := func(to string) time.Duration {
		offset := map[string]time.Duration{"n1": -1, "n2": 0, "n3": each / 2}[to]
		if offset < 0 {
			return 0
		}
		return max(0, pause-(time.Duration(time.Now().UnixNano())+offset)%each)
	}
	const ms = time.Millisecond
	for _, c := range []strategy{
		{"the fastest first", func(o *node.Options) { o.Coordinator.ReadHedge = false }, 15 * ms, 0},
		{"the fastest first, hedged", func(*node.Options) {}, 0, 10 * ms},
		{"all owners at once", func(o *node.Options) { o.Coordinator.ReadAll = true }, 0, 5 * ms},
	} {
		c.gets(t, "get, two nodes pause", 1, extra)
	}
}
