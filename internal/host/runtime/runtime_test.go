package runtime_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// cluster has nodes on an in-memory network. It runs in virtual time, which advances as soon as
// all goroutines wait.
type cluster struct {
	t       *testing.T
	network *testNetwork
	nodes   []*runtime.Runtime
	buckets []time.Duration               // for the durations of new nodes
	tune    func(*node.Options)           // changes the options of each node; may be nil
	delay   func(to string) time.Duration // delay of a message; nil: none
	watches runtime.Watches               // of the first node
	machine *machineClocks                // clocks of the first node; nil: virtual time
}

func newCluster(t *testing.T, nodes int, engine func(runtime.Engine) runtime.Engine) *cluster {
	t.Helper()
	return tunedCluster(t, nodes, engine, nil)
}

// tunedCluster returns a cluster whose options tune has changed.
func tunedCluster(t *testing.T, nodes int, engine func(runtime.Engine) runtime.Engine, tune func(*node.Options)) *cluster {
	t.Helper()
	c := &cluster{t: t, network: newNetwork(), tune: tune}
	c.form(nodes, engine)
	return c
}

// form starts the nodes and waits until they are one cluster.
func (c *cluster) form(nodes int, engine func(runtime.Engine) runtime.Engine) {
	t := c.t
	t.Helper()
	for i := range nodes {
		c.add(i, engine)
	}
	for _, n := range c.nodes {
		await(t, n, func(s telemetry.ClusterStatus) bool {
			return len(s.Members) == nodes && !s.UnderReplicated && s.Layouts.Phase == core.PhaseDone && allActive(s)
		})
	}
}

func allActive(s telemetry.ClusterStatus) bool {
	for _, m := range s.Members {
		if m.State != core.Active {
			return false
		}
	}
	return true
}

func await(t *testing.T, n *runtime.Runtime, ok func(telemetry.ClusterStatus) bool) {
	t.Helper()
	limit := time.After(time.Minute)
	for {
		changed := n.Changed()
		if ok(n.Status()) {
			return
		}
		select {
		case <-changed:
		case <-limit:
			t.Fatalf("still waiting after a minute: %+v", n.Status())
		}
	}
}

func (c *cluster) add(i int, wrap func(runtime.Engine) runtime.Engine) {
	c.t.Helper()
	store, _, err := engines.Open(storage.Options{Engine: "memory", Node: name(i)})
	if err != nil {
		c.t.Fatal(err)
	}
	var engine runtime.Engine = store
	if wrap != nil {
		engine = wrap(store)
	}
	r, err := runtime.New(c.options(i, engine))
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes = append(c.nodes, r)
	c.t.Cleanup(func() {
		if err := errors.Join(r.Stop(), store.Close()); err != nil {
			c.t.Error(err)
		}
	})
}

// options returns the options of node i.
func (c *cluster) options(i int, engine runtime.Engine) runtime.Options {
	o := runtime.Options{
		Engine: engine,
		Logger: slog.New(slog.DiscardHandler),
		Connect: func(h runtime.Handler, mono func() time.Duration) (runtime.Transport, error) {
			inner, err := c.network.Transport(string(name(i)), h, mono)
			if c.delay == nil || err != nil {
				return inner, err
			}
			return delayed{inner, h, c.delay}, nil
		},
		Node: node.Options{
			Self: name(i), Start: uint64(i + 1), Instance: uint64(i + 1), Addr: string(name(i)), Weight: 1, Seed: uint64(i),
			Shards: 4, Partitions: 32, N: 3, MaxHintBytes: 1 << 20,
			GossipInterval: time.Second, LayoutDelay: time.Second, LayoutAuto: true,
			TombstoneTTL: id.MinTombstoneTTL, TombstoneInterval: time.Minute,
			Buckets: c.buckets,
			Admit:   true, Admission: admission.DefaultLimits(),
			Breaker: breaker.Default(),
			Coordinator: coordinator.Config{
				R: 2, W: 2, PeerTimeout: 300 * time.Millisecond, Retry: backoff.Default(), Select: true, ReadHedge: true,
			},
		},
	}
	if i == 0 {
		o.Watches = &c.watches
	}
	if c.tune != nil {
		c.tune(&o.Node)
	}
	if i > 0 {
		o.Node.Seeds = []string{string(name(0))}
	} else if c.machine != nil {
		o.Clocks = c.machine.clocks()
	}
	return o
}

func name(i int) id.Node { return id.Node(fmt.Sprintf("n%d", i+1)) }

func (c *cluster) put(n int, key, value string) clientop.Result {
	return c.nodes[n].Do(c.t.Context(), &clientop.Request{
		Op: clientop.OpPut, Key: kvstore.NewKey(key), Value: []byte(value), Options: clientop.Options{Overwrite: true},
	}, 2*time.Second)
}

func (c *cluster) get(n int, key string) clientop.Result {
	return c.nodes[n].Do(c.t.Context(), &clientop.Request{Op: clientop.OpGet, Key: kvstore.NewKey(key)}, 2*time.Second)
}

func TestClusterFormsGrowsAndServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5, nil)
		for i := range 100 {
			key := fmt.Sprint("key-", i)
			if r := c.put(i%5, key, key); r.Outcome != clientop.Written {
				t.Fatalf("put %s: %v", key, r.Code)
			}
			for n := range c.nodes {
				if r := c.get(n, key); r.Code != contract.CodeOK || string(r.Set.Live()[0].Data) != key {
					t.Fatalf("get %s at %s: %v", key, name(n), r.Code)
				}
			}
		}
		if r := c.get(0, "missing"); r.Code != contract.CodeNotFound {
			t.Errorf("a missing key: %v", r.Code)
		}
	})
}

// TestSilentPeerDelaysAReadByItsP95 tests hedging: one owner never answers, and nothing reports
// an error.
func TestSilentPeerDelaysAReadByItsP95(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		for i := range 50 {
			if r := c.put(0, fmt.Sprint(i), "v"); r.Outcome != clientop.Written {
				t.Fatal(r.Code)
			}
		}
		c.network.Isolate("n3")
		// No peer has a p95 above the default of 10 ms, because the network has
		// no delay. After that time the second owner is asked, and answers at once.
		const bound = 11 * time.Millisecond
		slowest := time.Duration(0)
		for i := range 50 {
			began := time.Now()
			if r := c.get(0, fmt.Sprint(i)); r.Code != contract.CodeOK {
				t.Fatalf("get %d: %v", i, r.Code)
			}
			slowest = max(slowest, time.Since(began))
		}
		t.Logf("slowest of 50 reads with one silent owner: %v of virtual time", slowest)
		if slowest > bound {
			t.Errorf("a read took %v, above %v", slowest, bound)
		}
		for i := range 20 {
			if r := c.put(0, fmt.Sprint(i), "w"); r.Outcome != clientop.Written {
				t.Fatalf("put with one silent owner: %v", r.Code)
			}
		}
	})
}

func TestNothingHangsPastItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.network.Isolate("n1")
		began := time.Now()
		if r := c.put(0, "k", "v"); r.Code == contract.CodeOK || r.Outcome != clientop.NotWritten || r.Required != 2 {
			t.Errorf("an isolated node's put: %+v", r)
		}
		if r := c.get(0, "k"); r.Code == contract.CodeOK {
			t.Errorf("an isolated node's get: %+v", r)
		}
		if took := time.Since(began); took > 2*2*time.Second {
			t.Errorf("two requests with 2 s each took %v", took)
		}
		c.network.Heal()
		if r := c.put(0, "k", "w"); r.Outcome != clientop.Written {
			t.Errorf("after the heal: %+v", r)
		}
	})
}

// TestDeadlineOfTheContextLimitsTheTimeout checks that a request gets the time that its context
// has left, if that is less than its timeout.
func TestDeadlineOfTheContextLimitsTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		const timeout, short = 2 * time.Second, 100 * time.Millisecond
		for _, within := range []time.Duration{short, time.Minute} {
			ctx, cancel := context.WithTimeout(t.Context(), within)
			defer cancel()
			q := &clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey("k"), Value: []byte("v"), Options: clientop.Options{Overwrite: true}}
			if r := c.nodes[0].Do(ctx, q, timeout); r.Outcome != clientop.Written {
				t.Fatalf("%v", r.Code)
			}
			if got, want := q.Deadline-q.Arrived, min(timeout, within); got != want {
				t.Errorf("with %v left in its context a request gets %v; want %v", within, got, want)
			}
		}
	})
}

func TestStopAnswersPendingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.network.Isolate("n1")
		results := make(chan clientop.Result)
		go func() { results <- c.put(0, "k", "v") }()
		synctest.Wait()
		if err := c.nodes[0].Stop(); err != nil {
			t.Fatal(err)
		}
		if r := <-results; r.Code != contract.CodeStopped || r.Outcome != clientop.Unknown {
			t.Errorf("the pending request: %+v", r)
		}
		if r := c.get(0, "k"); r.Code != contract.CodeStopped {
			t.Errorf("after Stop: %v", r.Code)
		}
	})
}

// failing is an engine whose commits fail as soon as the channel now is closed.
type failing struct {
	runtime.Engine
	now chan struct{}
}

var errDisk = errors.New("disk failed")

func (f failing) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	select {
	case <-f.now:
		done(errDisk)
	default:
		f.Engine.Commit(batch, d, done)
	}
}

func TestFailedCommitStopsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := make(chan struct{})
		first := true
		c := newCluster(t, 3, func(e runtime.Engine) runtime.Engine {
			if !first {
				return e
			}
			first = false
			return failing{Engine: e, now: now}
		})
		close(now)
		r := c.put(0, "k", "v")
		if r.Outcome == clientop.NotWritten {
			t.Errorf("peers may have stored it: %+v", r)
		}
		<-c.nodes[0].Done()
		if err := c.nodes[0].Err(); !errors.Is(err, errDisk) {
			t.Errorf("stopped by %v", err)
		}
		if r := c.put(1, "l", "v"); r.Outcome != clientop.Written {
			t.Errorf("a put through another node: %+v", r)
		}
	})
}

func TestIdempotencyKeyIsExecutedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		q := func() *clientop.Request {
			return &clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey("k"), Value: []byte("v"), Options: clientop.Options{WriteID: version.WriteID{7}}}
		}
		for range 3 {
			if r := c.nodes[0].Do(t.Context(), q(), time.Second); r.Outcome != clientop.Written {
				t.Fatal(r.Code)
			}
		}
		if r := c.get(1, "k"); len(r.Set.Versions) != 1 {
			t.Errorf("%d versions of one write ID", len(r.Set.Versions))
		}
	})
}

// TestWatchReportsDeadPeers isolates a node, lets it return, and stops another one. Watchers are
// notified within seconds, although the nodes know little about each other's heartbeats yet.
func TestWatchReportsDeadPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		watch := c.watches.Add(nil)
		next := func(within time.Duration) core.StatusChange {
			t.Helper()
			began := time.Now()
			change, missed, ok := watch.Next(t.Context())
			if took := time.Since(began); !ok || missed != 0 || took > within {
				t.Fatalf("%+v, %d missed, %v after %v; want one within %v", change, missed, ok, took, within)
			}
			return change.StatusChange
		}
		want := func(got, want core.StatusChange) {
			t.Helper()
			if got != want {
				t.Errorf("the change is %+v; want %+v", got, want)
			}
		}
		c.network.Isolate("n2")
		want(next(20*time.Second), core.StatusChange{Peer: "n2", From: core.Alive, To: core.Suspected})
		want(next(20*time.Second), core.StatusChange{Peer: "n2", From: core.Suspected, To: core.Dead})
		c.network.Heal()
		want(next(20*time.Second), core.StatusChange{Peer: "n2", From: core.Dead, To: core.Alive})
		if err := c.nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		want(next(20*time.Second), core.StatusChange{Peer: "n3", From: core.Alive, To: core.Suspected})
		want(next(20*time.Second), core.StatusChange{Peer: "n3", From: core.Suspected, To: core.Dead})
		await(t, c.nodes[0], func(s telemetry.ClusterStatus) bool {
			return s.Members[1].Status == core.Alive && s.Members[2].Status == core.Dead && s.Members[2].State == core.Active
		})
	})
}
