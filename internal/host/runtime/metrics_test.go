package runtime_test

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/host/metrics"
	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// watched is a cluster in virtual time whose metrics are read regularly, as Prometheus would do.
type watched struct {
	t       *testing.T
	network *testNetwork
	nodes   []*observed
	before  map[string]map[string]float64        // first value, by node and series
	moved   map[string]bool                      // series whose value has changed since, at any node
	loses   func(to string, m core.Message) bool // messages that are lost; guarded by mu
	mu      sync.Mutex
}

// observed is a node of the cluster.
type observed struct {
	*runtime.Runtime
	engine    *slowEngine
	transport *nodeTransport
	registry  *prometheus.Registry
	starts    uint64
	disks     uint64 // number of disks that the node has had
}

// filter is a transport that loses the messages for which lost returns true.
type filter struct {
	runtime.Transport
	lost func(to string, m core.Message) bool
}

func (f filter) Queue(addr string, e *core.Envelope) bool {
	return f.lost(addr, e.Msg) || f.Transport.Queue(addr, e)
}

// slowEngine is an engine whose commits can be blocked.
type slowEngine struct {
	*memory.Engine
	mu   sync.Mutex
	held chan struct{} // closed to continue; nil if commits are not blocked
}

func (e *slowEngine) hold() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.held = make(chan struct{})
}

func (e *slowEngine) release() {
	e.mu.Lock()
	defer e.mu.Unlock()
	close(e.held)
	e.held = nil
}

func (e *slowEngine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	e.mu.Lock()
	held := e.held
	e.mu.Unlock()
	if held != nil {
		<-held
	}
	e.Engine.Commit(batch, d, done)
}

func newWatched(t *testing.T, nodes int) *watched {
	t.Helper()
	w := &watched{
		t: t, network: newNetwork(), before: map[string]map[string]float64{}, moved: map[string]bool{},
	}
	for range nodes {
		w.add(string(name(0)))
		w.look()
	}
	for _, n := range w.nodes {
		await(t, n.Runtime, func(s telemetry.ClusterStatus) bool {
			return len(s.Members) == nodes && !s.UnderReplicated && s.Layouts.Phase == core.PhaseDone && allActive(s)
		})
	}
	w.look()
	return w
}

// add starts another node with this seed.
func (w *watched) add(seed string) {
	w.t.Helper()
	n := &observed{engine: &slowEngine{Engine: memory.New()}, disks: 1, registry: prometheus.NewRegistry()}
	n.registry.MustRegister(metrics.New(func() (*metrics.Reading, bool) {
		return &metrics.Reading{
			Status: n.Status(), Counters: n.Counters(), Queued: n.Queued(),
			Storage: n.engine.Stats(), Transport: n.transport.Stats(), Buckets: metrics.DefaultBuckets(),
		}, true
	}))
	w.nodes = append(w.nodes, n)
	w.start(len(w.nodes)-1, seed)
}

func (w *watched) start(i int, seed string) {
	w.t.Helper()
	n := w.nodes[i]
	n.starts++
	breakers := breaker.Default()
	breakers.Reset = 5 * time.Second // short, so that the test sees half-open breakers
	o := runtime.Options{
		Engine: n.engine,
		Logger: slog.New(slog.DiscardHandler),
		Connect: func(h runtime.Handler, mono func() time.Duration) (_ runtime.Transport, err error) {
			n.transport, err = w.network.Transport(string(name(i)), h, mono)
			return filter{n.transport, w.lost}, err
		},
		Node: node.Options{
			Admit: true, Admission: admission.DefaultLimits(), Breaker: breakers,
			Self: name(i), Start: n.starts<<8 + uint64(i+1), Instance: n.disks<<8 + uint64(i+1), Addr: string(name(i)), Weight: 1, Seed: n.starts,
			Shards: 2, Partitions: 32, N: 3, MaxHintBytes: 1 << 20, RecordCacheBytes: 1 << 20,
			GossipInterval: time.Second, LayoutDelay: time.Second, LayoutAuto: true, AntiEntropyInterval: compareEach,
			TombstoneTTL: id.MinTombstoneTTL, TombstoneInterval: time.Minute, Buckets: metrics.DefaultBuckets(),
			Coordinator: coordinator.Config{
				Retry: backoff.Default(), Select: true, ProbeShare: 1, ReadHedge: true, R: 2, W: 2, PeerTimeout: 300 * time.Millisecond,
				RepairBytes: 2, // one byte for each shard, so that only one read at a time can repair
			},
		},
	}
	if name(i) != id.Node(seed) {
		o.Node.Seeds = []string{seed}
	}
	r, err := runtime.New(o)
	if err != nil {
		w.t.Fatal(err)
	}
	n.Runtime = r
	w.t.Cleanup(func() {
		if err := r.Stop(); err != nil {
			w.t.Error(err)
		}
	})
}

// lost reports whether a message is lost.
func (w *watched) lost(to string, m core.Message) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.loses != nil && w.loses(to, m)
}

// lose drops the messages for which the function returns true, from now on; nil: none.
func (w *watched) lose(which func(to string, m core.Message) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loses = which
}

func (w *watched) stop(i int) {
	w.t.Helper()
	if err := w.nodes[i].Stop(); err != nil {
		w.t.Fatal(err)
	}
}

// series returns all series of a node by name and labels. The value of a histogram is its count.
func (w *watched) series(i int) map[string]float64 {
	w.t.Helper()
	families, err := w.nodes[i].registry.Gather()
	if err != nil {
		w.t.Fatal(err)
	}
	out := make(map[string]float64)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			out[seriesName(f.GetName(), m)] = valueOf(m)
		}
	}
	return out
}

func seriesName(family string, m *dto.Metric) string {
	var labels []string
	for _, l := range m.GetLabel() {
		labels = append(labels, l.GetName()+"="+l.GetValue())
	}
	return family + "{" + strings.Join(labels, ",") + "}"
}

func valueOf(m *dto.Metric) float64 {
	switch {
	case m.GetHistogram() != nil:
		return float64(m.GetHistogram().GetSampleCount())
	case m.GetCounter() != nil:
		return m.GetCounter().GetValue()
	}
	return m.GetGauge().GetValue()
}

// look records which series have changed.
func (w *watched) look() {
	w.t.Helper()
	for i := range w.nodes {
		key := fmt.Sprint(name(i), w.nodes[i].starts)
		now := w.series(i)
		if w.before[key] == nil {
			w.before[key] = now
		}
		for series, value := range now {
			counts := strings.Contains(series, "_total{") // a counter may have grown before the first look
			if value != w.before[key][series] || counts && value > 0 {
				w.moved[anyMember(series)] = true
			}
		}
	}
}

// anyMember replaces the name of a peer in a series, so that the series of all peers are one.
func anyMember(series string) string { return memberLabel.ReplaceAllString(series, "$1=n*") }

var memberLabel = regexp.MustCompile(`(peer|target)=n\d`)

// pass lets this time pass, and reads the metrics after each step.
func (w *watched) pass(d, step time.Duration) {
	w.t.Helper()
	for range d / step {
		time.Sleep(step)
		w.look()
	}
}

// sum returns the sum of a series over all nodes.
func (w *watched) sum(series string) (sum float64) {
	w.t.Helper()
	for i := range w.nodes {
		sum += w.series(i)[series]
	}
	return sum
}

// grows checks that do increases a series, summed over all nodes, by at least this number. Some
// metrics follow within a second.
func (w *watched) grows(by float64, series string, do func()) {
	w.t.Helper()
	before := w.sum(series)
	do()
	for range 20 {
		if w.sum(series) >= before+by {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	if got := w.sum(series) - before; got < by {
		w.t.Errorf("%s has grown by %v; want at least %v", series, got, by)
	}
	w.look()
}

// do sends a request through a node.
func (w *watched) do(n int, op clientop.Op, key string, o clientop.Options, timeout time.Duration) clientop.Result {
	q := &clientop.Request{Op: op, Key: kvstore.NewKey(key), Options: o}
	switch op { //nolint:exhaustive // the others have no value
	case clientop.OpPut:
		q.Value = []byte("v")
	case clientop.OpUpdate:
		u := types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: 1}}}
		q.Update = &u
	}
	return w.nodes[n].Do(w.t.Context(), q, timeout)
}

func (w *watched) want(code contract.Code, r clientop.Result) {
	w.t.Helper()
	if r.Code != code {
		w.t.Errorf("a request ended with %v; want %v", r.Code, code)
	}
}

// healed repairs the network and waits until all nodes are alive and no hints are left.
func (w *watched) healed() {
	w.t.Helper()
	w.network.Heal()
	for _, n := range w.nodes {
		await(w.t, n.Runtime, func(s telemetry.ClusterStatus) bool {
			return len(s.Hints.Pending) == 0 && !slices.ContainsFunc(s.Members, func(m telemetry.MemberStatus) bool { return m.Status != core.Alive })
		})
	}
	synctest.Wait()
	w.look()
}

const keys = 24

func key(i int) string { return fmt.Sprint("key-", i) }

const usual = 5 * time.Second // timeout of most requests

// healthy runs requests while all nodes work.
func (w *watched) healthy() {
	overwrite := clientop.Options{Overwrite: true}
	w.grows(keys, "dynamo_requests_total{op=put,status=ok}", func() {
		w.grows(keys, "dynamo_quorum_total{result=met,type=write}", func() {
			w.grows(1, "dynamo_forwards_executed_total{}", func() {
				for i := range keys {
					w.want(contract.CodeOK, w.do(i%4, clientop.OpPut, key(i), overwrite, usual))
				}
			})
		})
	})
	w.grows(keys, "dynamo_request_duration_seconds{op=get}", func() {
		w.grows(keys, "dynamo_quorum_total{result=met,type=read}", func() {
			for i := range keys {
				w.want(contract.CodeOK, w.do(i%4, clientop.OpGet, key(i), clientop.Options{}, usual))
			}
		})
	})
	w.grows(1, "dynamo_requests_total{op=update,status=ok}", func() {
		w.want(contract.CodeOK, w.do(0, clientop.OpUpdate, "counter", clientop.Options{}, usual))
	})
	w.grows(1, "dynamo_requests_total{op=get,status=not_found}", func() {
		w.want(contract.CodeNotFound, w.do(0, clientop.OpGet, "nothing", clientop.Options{}, usual))
	})
	w.grows(1, "dynamo_divergent_versions_total{}", func() {
		for range 2 {
			w.do(0, clientop.OpPut, "siblings", clientop.Options{}, usual)
		}
		w.want(contract.CodeOK, w.do(1, clientop.OpGet, "siblings", clientop.Options{}, usual))
	})
	w.grows(1, "dynamo_hedged_reads_total{}", func() {
		first := true // the first read gets no answer
		w.lose(func(_ string, m core.Message) bool {
			_, read := m.(*core.Read)
			lost := read && first
			first = first && !read
			return lost
		})
		w.want(contract.CodeOK, w.do(0, clientop.OpGet, key(0), clientop.Options{}, usual))
		w.lose(nil)
	})
	w.grows(1, "dynamo_antientropy_syncs_total{}", func() { w.pass(2*compareEach, time.Second) })
}

// unreachable isolates a node, and runs requests before the others notice it.
func (w *watched) unreachable() {
	strict := clientop.Options{Quorum: clientop.QuorumStrict, R: 3, W: 3, Overwrite: true}
	const short = 200 * time.Millisecond
	w.network.Isolate("n4")
	w.grows(1, "dynamo_quorum_total{result=expired,type=read}", func() {
		for i := range keys {
			w.do(0, clientop.OpGet, key(i), strict, short)
		}
	})
	w.grows(1, "dynamo_quorum_total{result=expired,type=write}", func() {
		w.grows(1, "dynamo_requests_total{op=put,status=timeout}", func() {
			blind := strict
			blind.Overwrite = false // an overwrite would fail in its read
			for i := range keys {
				w.do(0, clientop.OpPut, key(i), blind, short)
			}
		})
	})
	w.grows(1, "dynamo_quorum_total{result=lost,type=read}", func() { // n2's breaker is still closed
		w.want(contract.CodeQuorum, w.do(1, clientop.OpGet, w.ownedBy("n4"), strict, usual))
	})
	w.pass(30*time.Second, 500*time.Millisecond) // n4 becomes suspected, then dead
	if got := w.series(0)["dynamo_cluster_members{status=dead}"]; got != 1 {
		w.t.Errorf("n1 sees %v dead members; want 1", got)
	}
}

// dead runs requests while all nodes know that n4 is dead.
func (w *watched) dead() {
	w.grows(1, "dynamo_hints_stored_total{}", func() {
		w.grows(1, "dynamo_quorum_fallbacks_total{type=write}", func() {
			for i := range keys {
				w.want(contract.CodeOK, w.do(i%3, clientop.OpPut, key(i), clientop.Options{Overwrite: true, W: 3}, usual))
			}
		})
	})
	w.grows(1, "dynamo_quorum_fallbacks_total{type=read}", func() {
		for i := range keys {
			w.want(contract.CodeOK, w.do(i%3, clientop.OpGet, key(i), clientop.Options{R: 3}, usual))
		}
	})
	w.grows(1, "dynamo_quorum_total{result=lost,type=write}", func() {
		for i := range keys {
			w.do(0, clientop.OpPut, key(i), clientop.Options{Quorum: clientop.QuorumStrict, W: 3, Overwrite: true}, usual)
		}
	})
	w.look()
	if w.sum("dynamo_hints_pending{target=n4}") == 0 || w.sum("dynamo_hints_bytes{}") == 0 {
		w.t.Error("there are no hints for n4")
	}
	w.grows(1, "dynamo_hints_delivered_total{}", w.healed)
	if got := w.sum("dynamo_hints_pending{target=n4}") + w.sum("dynamo_hints_bytes{}"); got != 0 {
		w.t.Errorf("after the delivery the keys and bytes of hints add up to %v; want 0", got)
	}
}

// guarded writes and deletes guarded keys, and cuts a node off from their owners.
func (w *watched) guarded() {
	do := func(n int, op clientop.Op, key string, typ types.Type) clientop.Result {
		g := &clientop.Guarded{Database: 1, Write: clientop.GuardedWrite{Value: clientop.GuardedValue{Type: typ}}}
		return w.nodes[n].Do(w.t.Context(), &clientop.Request{Op: op, Key: kvstore.NewKey(key), Guarded: g}, usual)
	}
	w.grows(keys, "dynamo_request_duration_seconds{op=guarded_write}", func() {
		w.grows(keys, "dynamo_requests_total{op=guarded_get,status=ok}", func() {
			for i := range keys {
				w.want(contract.CodeOK, do(i%4, clientop.OpGuardedWrite, key(i), types.Value))
				w.want(contract.CodeOK, do(0, clientop.OpGuardedGet, key(i), types.None))
			}
		})
	})
	w.want(contract.CodeOK, do(0, clientop.OpGuardedWrite, key(0), types.None)) // its record is erased later
	w.grows(1, "dynamo_guarded_short_rounds_failed_total{}", func() {
		w.lose(func(_ string, m core.Message) bool {
			accept, ok := m.(*core.Accept)
			return ok && accept.First != 0
		})
		w.want(contract.CodeOK, do(0, clientop.OpGuardedWrite, key(1), types.Value))
		w.lose(nil)
	})
	w.grows(1, "dynamo_guarded_conflicts_total{}", func() {
		w.lose(func(_ string, m core.Message) bool { // so nodes ask further owners, and each owner leads its own rounds
			_, propose := m.(*core.Propose)
			return propose
		})
		var writers sync.WaitGroup
		for i := range 4 * keys {
			writers.Go(func() { do(i%4, clientop.OpGuardedWrite, key(1+i/4), types.Value) })
		}
		writers.Wait()
		w.lose(nil)
	})
	w.network.Isolate("n4")
	w.pass(30*time.Second, time.Second)
	if n1, n4 := w.series(0), w.series(3); n1["dynamo_guarded_partitions_unavailable{}"] != 0 || n4["dynamo_guarded_partitions_unavailable{}"] != 32 {
		w.t.Error("guarded keys must be unavailable at the node that is cut off, and only there")
	}
	w.grows(1, "dynamo_requests_total{op=guarded_write,status=no_majority}", func() {
		w.want(contract.CodeNoMajority, do(3, clientop.OpGuardedWrite, key(1), types.Value))
	})
	w.healed()
}

// stale reads from an owner that has missed writes.
func (w *watched) stale() {
	all := clientop.Options{Quorum: clientop.QuorumStrict, R: 3}
	miss := func() {
		w.network.Isolate("n4")
		w.pass(30*time.Second, time.Second)
		for i := range keys {
			w.want(contract.CodeOK, w.do(i%3, clientop.OpPut, key(i), clientop.Options{Quorum: clientop.QuorumStrict, Overwrite: true}, usual))
		}
		w.network.Heal()
	}
	w.grows(1, "dynamo_read_repairs_total{}", func() {
		w.grows(1, "dynamo_read_repairs_dropped_total{}", func() {
			w.grows(1, "dynamo_limits_hit_total{limit=repairs}", func() {
				miss()
				var reads sync.WaitGroup
				for i := range keys { // concurrently, so that there are too many repairs
					reads.Go(func() { w.do(i%3, clientop.OpGet, key(i), all, usual) })
				}
				reads.Wait()
			})
		})
	})
	w.healed()
	blocking := clientop.Options{R: 3, Repair: clientop.RepairBlocking}
	w.grows(1, "dynamo_blocking_reads_waited_total{}", func() {
		w.grows(1, "dynamo_quorum_total{result=met,type=repair}", func() {
			miss()
			for i := range keys {
				w.do(i%3, clientop.OpGet, key(i), blocking, usual)
			}
		})
	})
	w.healed()
	w.grows(2, "dynamo_read_repairs_failed_total{}", func() {
		w.lose(func(to string, m core.Message) bool {
			_, apply := m.(*core.Apply)
			return apply && to == "n4"
		})
		miss()
		key := w.ownedBy("n4")
		w.grows(1, "dynamo_quorum_total{result=expired,type=repair}", func() {
			w.want(contract.CodeTimeout, w.do(0, clientop.OpGet, key, blocking, 200*time.Millisecond))
		})
		w.grows(1, "dynamo_quorum_total{result=lost,type=repair}", func() {
			w.want(contract.CodeQuorum, w.do(0, clientop.OpGet, key, blocking, usual))
		})
		w.lose(nil)
	})
	w.healed()
}

// ownedBy returns a key that a node owns.
func (w *watched) ownedBy(n id.Node) string {
	l := w.nodes[0].Status().Layouts.Live[0]
	for i := range keys {
		if l.Owns(n, l.Partition([]byte(key(i)))) {
			return key(i)
		}
	}
	w.t.Fatalf("%s owns none of the keys", n)
	return ""
}

// refill replaces the disks of two nodes. They copy only a part of their partitions at first, and then wait for a source.
func (w *watched) refill() {
	var chunks atomic.Int64
	w.lose(func(_ string, m core.Message) bool {
		reply, ok := m.(*core.PullReply)
		return ok && len(reply.Items) > 0 && chunks.Add(1) > 4
	})
	for _, i := range []int{2, 3} {
		w.stop(i)
		w.nodes[i].engine = &slowEngine{Engine: memory.New()}
		w.nodes[i].disks++
	}
	w.start(2, "n1")
	w.start(3, "n1")
	w.look()
	w.pass(5*time.Second, 500*time.Millisecond)
	w.network.Isolate("n2")
	w.lose(nil)
	w.pass(time.Minute, time.Second)
	if w.sum("dynamo_refill_waiting{peer=n2}") != 2 {
		w.t.Error("both refills must wait for n2")
	}
	w.healed()
	w.pass(3*compareEach, 500*time.Millisecond)
	if left := w.sum("dynamo_refill_partitions_pending{}"); left != 0 {
		w.t.Errorf("%v partitions are not filled", left)
	}
}

// disks restarts a node after a clean shutdown, and lets comparisons fail.
func (w *watched) disks() {
	w.stop(2)
	w.start(2, "n1")
	w.look()
	w.healed()
	w.pass(2*compareEach, time.Second)
	if got := w.series(2)["dynamo_hash_trees_total{source=loaded}"]; got == 0 {
		w.t.Error("no hash tree was loaded after a clean shutdown")
	}
	w.grows(1, "dynamo_antientropy_syncs_failed_total{}", func() {
		w.lose(func(to string, m core.Message) bool {
			_, compare := m.(*core.TreeCompare)
			return compare && to == "n4"
		})
		w.pass(time.Minute, time.Second)
		w.lose(nil)
	})
	w.healed()
}

// join adds a node, which cannot copy all its partitions at first.
func (w *watched) join() {
	w.grows(1, "dynamo_layout_plans_total{result=made}", func() {
		w.lose(func(to string, m core.Message) bool {
			_, pull := m.(*core.Pull)
			_, scan := m.(*core.Scan) // of guarded keys
			return pull && to == "n4" || scan
		})
		w.add("n1")
		w.look()
		w.pass(4*time.Second, 100*time.Millisecond)
		w.lose(nil)
	})
	for _, n := range w.nodes {
		await(w.t, n.Runtime, func(s telemetry.ClusterStatus) bool {
			return len(s.Members) == len(w.nodes) && s.Layouts.Phase == core.PhaseDone && s.UnownedPartitions == 0
		})
	}
}

// removal deletes keys, writes a long clock, and cancels a removal round.
func (w *watched) removal() {
	expires := time.Now().Add(time.Minute).UnixNano()
	w.want(contract.CodeOK, w.do(0, clientop.OpPut, "ends", clientop.Options{Expires: expires, W: 3}, usual))
	w.grows(3*keys, "dynamo_tombstones_reaped_total{}", func() {
		w.grows(1, "dynamo_clock_entries_pruned_total{}", func() {
			w.grows(keys, "dynamo_requests_total{op=delete,status=ok}", w.deletes)
			w.grows(3, "dynamo_ended_values_dropped_total{}", func() { w.pass(3*time.Minute, 10*time.Second) })
			if w.sum("dynamo_forgetting_keys_waiting{}") == 0 {
				w.t.Error("no key waits to be forgotten")
			}
			w.grows(1, "dynamo_forgetting_rounds_cancelled_total{}", w.cancelRound)
			w.healed()
			w.pass(id.MinTombstoneTTL+3*time.Minute, 10*time.Second)
		})
	})
}

func (w *watched) deletes() {
	long := &clientop.Request{
		Op: clientop.OpPut, Key: kvstore.NewKey("long"), Value: []byte("v"), Context: clockOf(20), HasContext: true, Options: clientop.Options{W: 3},
	}
	w.want(contract.CodeOK, w.nodes[0].Do(w.t.Context(), long, usual))
	for i := range keys {
		w.want(contract.CodeOK, w.do(i%4, clientop.OpDelete, key(i), clientop.Options{Overwrite: true, W: 3}, usual))
	}
}

// cancelRound makes a removal round invalid: a member cannot be reached, and then
// restarts.
func (w *watched) cancelRound() {
	w.network.Isolate("n5")
	for i := range keys {
		w.want(contract.CodeOK, w.do(i%4, clientop.OpDelete, "late-"+key(i), clientop.Options{Overwrite: true}, usual))
	}
	w.pass(3*time.Minute, 10*time.Second)
	if w.sum("dynamo_forgetting_blocked{}") == 0 {
		w.t.Error("n5 cannot be reached, and no node shows that this blocks forgetting")
	}
	w.network.Heal()
	w.stop(4)
	w.start(4, "n1")
	w.pass(id.MinTombstoneTTL+time.Minute, 10*time.Second)
}

// clockOf returns a clock with this number of unknown actors.
func clockOf(n int) (c version.Clock) {
	for i := range n {
		c = c.With(version.Dot{Actor: version.Actor{Node: "x", Epoch: version.Epoch{Start: 1, Seq: uint64(i + 1)}}, Counter: 1})
	}
	return c
}

// limits sends requests that are refused because of a limit.
func (w *watched) limits() {
	w.grows(1, "dynamo_limits_hit_total{limit=siblings}", func() {
		w.grows(1, "dynamo_requests_total{op=put,status=too_many_siblings}", func() {
			for range id.MaxSiblings + 1 {
				w.do(0, clientop.OpPut, "many", clientop.Options{}, usual)
			}
		})
	})
	w.grows(1, "dynamo_limits_hit_total{limit=clock_entries}", func() {
		w.want(contract.CodeOK, w.owner("clock").Do(w.t.Context(), &clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey("clock")}, usual))
		q := &clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey("clock"), Context: clockOf(id.MaxClockEntries), HasContext: true} // its context does not cover the stored version
		w.want(contract.CodeClockTooLong, w.owner("clock").Do(w.t.Context(), q, usual))
	})
}

// owner returns an owner of a key.
func (w *watched) owner(key string) *observed {
	for i, n := range w.nodes {
		l := n.Status().Layouts.Live[0]
		if l.Owns(name(i), l.Partition([]byte(key))) {
			return n
		}
	}
	w.t.Fatalf("no node owns %s", key)
	return nil
}

// alarms causes errors that should never happen.
func (w *watched) alarms() {
	const key = "alarm"
	n := w.owner(key)
	put := func(o clientop.Options, context version.Clock) clientop.Result {
		return n.Do(w.t.Context(), &clientop.Request{
			Op: clientop.OpPut, Key: kvstore.NewKey(key), Value: []byte("v"), Context: context, HasContext: !context.IsEmpty(), Options: o,
		}, usual)
	}
	w.want(contract.CodeOK, put(clientop.Options{Overwrite: true}, version.Clock{}))
	held := n.Do(w.t.Context(), &clientop.Request{Op: clientop.OpInspect, Key: kvstore.NewKey(key)}, usual).Set
	dot := held.Versions[0].Dot
	w.grows(1, "dynamo_lost_data_total{}", func() {
		put(clientop.Options{}, version.DotClock(version.Dot{Actor: dot.Actor, Counter: dot.Counter + 5}))
	})
	w.grows(1, "dynamo_conflicts_total{}", func() {
		held = n.Do(w.t.Context(), &clientop.Request{Op: clientop.OpInspect, Key: kvstore.NewKey(key)}, usual).Set
		forged := version.Siblings{Clock: held.Clock, Versions: slices.Clone(held.Versions)}
		forged.Versions[0].Data = []byte("forged")
		w.deliver(n, "n1", &core.Apply{Key: kvstore.NewKey(key), Set: forged}, 0)
	})
}

// deliver passes a message to a node without the network. The message expires when the node has run
// for an hour, less late.
func (w *watched) deliver(n *observed, from id.Node, m core.Message, late time.Duration) {
	st := n.Status()
	e := &core.Envelope{From: from, To: st.Self, Cluster: st.Cluster, Stamp: st.Layouts.Stamp(), Msg: m}
	e.Deadline = time.Hour - late
	if a, ok := m.(*core.Apply); ok {
		e.Partition = st.Layouts.Live[0].Partition(a.Key.Bytes())
	}
	n.Deliver(e)
	n.Process()
	synctest.Wait()
}

// invalidGossip sends gossip that the node ignores.
func (w *watched) invalidGossip() {
	n := w.nodes[0]
	st := n.Status()
	record := st.Members[1].Member // n2's
	for reason, state := range map[string]core.GossipState{
		"invalid": {Cluster: st.Cluster},
		"foreign": {Cluster: st.Cluster + 1, Members: []core.Member{record}},
		"taken": {Cluster: st.Cluster, Format: core.FormatNewest, Members: []core.Member{record, func() core.Member {
			m := st.Members[2].Member
			m.Instance, m.Start, m.Addr, m.Incarnation = 77, 77, "elsewhere", m.Incarnation+1
			return m
		}()}},
	} {
		w.grows(1, "dynamo_gossip_dropped_total{reason="+reason+"}", func() {
			w.deliver(n, "n2", &core.Gossip{State: state}, 0)
		})
	}
	w.grows(1, "dynamo_gossip_dropped_total{reason=expired}", func() {
		w.deliver(n, "n2", &core.Gossip{State: core.GossipState{Cluster: st.Cluster, Members: []core.Member{record}}}, time.Hour)
	})
	w.grows(1, "dynamo_transport_dropped_total{reason=invalid}", func() {
		if err := w.network.Inject(w.t.Context(), "n1", []byte{0xff}); err != nil {
			w.t.Error(err)
		}
	})
}

// stall blocks a node for some minutes, like a disk or machine that stands still.
func (w *watched) stall() {
	w.grows(1, "dynamo_stalls_total{}", func() {
		w.nodes[0].engine.hold()
		time.Sleep(3 * time.Minute)
		w.nodes[0].engine.release()
	})
	w.healed()
}

// stops starts a node that cannot find its cluster, and stops another one.
func (w *watched) stops() {
	w.add("nowhere")
	w.look()
	last := len(w.nodes) - 1
	w.grows(1, "dynamo_requests_total{op=get,status=not_ready}", func() {
		w.want(contract.CodeNotReady, w.do(last, clientop.OpGet, "k", clientop.Options{}, usual))
	})
	if s := w.series(last); s["dynamo_serving{}"] != 0 || s["dynamo_layout_version{}"] != 0 {
		w.t.Errorf("a node that waits for its cluster shows serving %v, layout %v", s["dynamo_serving{}"], s["dynamo_layout_version{}"])
	}
	if got := w.series(0)["dynamo_serving{}"]; got != 1 {
		w.t.Errorf("a node that serves shows %v", got)
	}
	w.stop(3)
	w.grows(1, "dynamo_requests_total{op=get,status=stopped}", func() {
		w.want(contract.CodeStopped, w.do(3, clientop.OpGet, "k", clientop.Options{}, usual))
	})
	w.pass(2*time.Second, time.Second) // the others fail to connect to it
}

// excuses has the series that do not change in this test, with the reason or the test that
// changes them.
func excuses() map[string]string {
	all := map[string]string{
		"dynamo_build_info":                          "constant",
		"dynamo_datacentre_info":                     "constant",
		"dynamo_process_start_time_seconds":          "dynamo.TestMetricsOfTheProcess",
		"dynamo_process_memory_peak_bytes":           "dynamo.TestMetricsOfTheProcess",
		"dynamo_client_connections":                  "dynamo.TestMetricsOfConnections",
		"dynamo_client_connections_limit":            "dynamo.TestMetricsOfConnections",
		"dynamo_client_connections_closed_total":     "dynamo.TestMetricsOfConnections",
		"dynamo_log_dropped_total":                   "dynamo.TestMetricsOfConnections",
		"dynamo_last_plain_connection_time_seconds":  "dynamo.TestRenewedCertificates",
		"dynamo_certificate_end_time_seconds":        "dynamo.TestRenewedCertificates",
		"dynamo_certificate_files_unusable":          "dynamo.TestRenewedCertificates",
		"dynamo_client_certificate_end_time_seconds": "dynamo.TestExpiringClientCertificate",
		"dynamo_datacentre_leaving":                  "cluster.TestDrainDatacentre",
		"dynamo_forgetting_overdue_seconds":          "metrics.TestOverdue",
		"dynamo_forgetting_paused":                   "metrics.TestOverdue",
		"dynamo_users_file_unusable":                 "dynamo.TestUnusableFileOfUsers",
		"dynamo_wrong_secrets_total":                 "dynamo.TestMetricOfWrongSecrets",
		"dynamo_queue_limit":                         "constant",
		"dynamo_hints_limit_bytes":                   "constant",
		"dynamo_hash_trees_total{source=wrong}":      "only a bug or a broken disk changes it",
		"dynamo_layout_plans_total{result=failed}":   "only a bug changes it, because members are validated before",
		"dynamo_queue_depth":                         "TestRefusedRequestsAreCounted",
		"dynamo_queue_depth_max":                     "TestRefusedRequestsAreCounted",
		"dynamo_limits_hit_total{limit=outbox}":      "transporttest, as refused",
		"dynamo_limits_hit_total{limit=hint_bytes}":  "replica.TestHintsAreLimitedInBytesAndNeverEvicted",
		"dynamo_hints_refused_total":                 "replica.TestHintsAreLimitedInBytesAndNeverEvicted",
		"dynamo_hints_expired_total":                 "replica.TestMarkersExpireAndLeaveTheirPartitionDirty",
		"dynamo_hints_lost_total":                    "replica.TestLostHintIsRemoved",
		"dynamo_storage_":                            "pebble.TestStats, pebble.TestStallForMemory, lss.TestDamagedValue, lss.TestScrubFindsDamageEverywhere, dynamo.TestMetricsOfADisk",
		"dynamo_serving":                             "ends compares nodes",
		"dynamo_clock_offset_seconds":                "membership.TestClocks",
		"dynamo_clock_state":                         "membership.TestClocks",
		"dynamo_under_replicated":                    "dynamo.TestMetricsOfUnderReplication",
		"dynamo_leftover_partitions":                 "handoff.TestUnownedKeysArePushedUntilAcknowledged; here unowned keys disappear at once",
		"dynamo_background_throttled":                "node.TestSlowRequestsTakeSlotsAway",
		"dynamo_background_slots":                    "node.TestSlowRequestsTakeSlotsAway",
		"dynamo_background_slots_max":                "constant",
		"dynamo_background_bytes_per_second":         "node.TestSlowRequestsTakeSlotsAway",
		"dynamo_background_slowdowns_total":          "node.TestSlowRequestsTakeSlotsAway",
		"dynamo_background_slots_held":               "admission.TestSlotsAreTakenInTurns",
		"dynamo_background_slots_wanted":             "admission.TestSlotIsPaidFor",
		"dynamo_background_waits_total":              "admission.TestFewerSlotsAreGivenBack",
		"dynamo_foreground_threshold_seconds":        "constant",
		"dynamo_expired_total":                       "TestOutcomeOfAnAbandonedRequest, node.TestExpiredMessagesAreDropped",
		"dynamo_reduced_quorums_total":               "the tests of package coordinator",
		"dynamo_guarded_partitions_lost":             "nodestatus.TestGuardedKeys, and the script guarded of cmd/dynamo",
		"dynamo_guarded_copies_lacking":              "guarded.TestOwnerCatchesUp and nodestatus.TestGuardedNotes",
		"dynamo_salvage_needed":                      "needs damaged tables; TestLastCopyInKeptTables in test/library checks it",
		"dynamo_voters_lost":                         "TestLossOfAllVoters in test/cluster",
		"dynamo_refill_waiting{peer=}":               "always 0; refill checks the series with a peer",
		"dynamo_range_skipped_rows_total":            "library.TestRangeOverTombstones",
		"dynamo_hash_trees_building":                 "replica.TestTreesAreSavedAndLoaded; here trees are built at once",
	}
	for _, limit := range []string{"client_queue", "peer_queue", "requests", "stragglers", "forwards", "set_bytes", "members", "under_way", "storage"} {
		all["dynamo_limits_hit_total{limit="+limit+"}"] = "the tests of the package that has the limit"
	}
	for _, name := range []string{"watchers", "watchers_refused_total", "watch_resets_total", "watch_memory_bytes", "request_steps_total", "request_duration_seconds{op=range}"} {
		all["dynamo_"+name] = "library.TestMetricsOfRangesAndWatches, and the tests of rules.Waiter"
	}
	for _, name := range []string{"refused_total", "subscribers", "published_total", "subscribers_closed_total"} {
		all["dynamo_redis_"+name] = "redis.TestOperatorSeesRefusals and redis.TestSlowSubscriberIsClosed"
	}
	all["dynamo_redis_blocked_clients"] = "redis.TestBlockedClientsAreServedInOrder"
	all["dynamo_redis_abandoned_pops_total"] = "redis.TestPopIsUndoneIfItsClientHasGone"
	all["dynamo_redis_sentinel_switches_total"] = "redis.TestStoppingNodeAnnouncesTheSwitch"
	for _, reason := range []string{"refused", "expired", "unknown"} {
		all["dynamo_transport_dropped_total{reason="+reason+"}"] = "transporttest"
	}
	for _, op := range []string{"get", "put", "delete", "update", "guarded_get", "guarded_write", "range"} {
		for _, code := range []string{
			"ok", "not_found", "quorum", "timeout", "overloaded", "too_many_siblings", "set_too_large", "clock_too_long", "storage_full", "not_ready", "stopped",
			"wrong_clock", "unsupported", "stale", "wrong_type", "not_a_number", "condition_failed", "no_majority",
		} {
			all["dynamo_requests_total{op="+op+",status="+code+"}"] = "each operation and each status is counted, but not each pair"
		}
	}
	return all
}

// everythingMoved checks that all series have changed, except the excused ones.
func (w *watched) everythingMoved() {
	w.t.Helper()
	excused := excuses()
	known := w.series(0)
	for series := range known {
		family, _, _ := strings.Cut(series, "{")
		excuse := excused[series] + excused[family]
		if strings.HasPrefix(series, "dynamo_storage_") {
			excuse = excused["dynamo_storage_"]
		}
		if !w.moved[anyMember(series)] && excuse == "" {
			w.t.Errorf("%s has not changed", series)
		}
	}
	for _, op := range []string{"get", "put", "delete", "update"} {
		if !w.moved["dynamo_requests_total{op="+op+",status=ok}"] {
			w.t.Errorf("no %s was counted", op)
		}
	}
}

// TestEveryMetricMoves checks that each metric changes when its event happens. It takes a
// cluster through all kinds of events.
func TestEveryMetricMoves(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWatched(t, 4)
		for _, scenario := range []func(){
			w.healthy, w.unreachable, w.dead, w.stale, w.refill, w.disks, w.limits, w.alarms, w.invalidGossip, w.stall,
			w.guarded, w.join, w.removal, w.stops,
		} {
			scenario()
		}
		w.everythingMoved()
	})
}
