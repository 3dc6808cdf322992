package node_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// newServingControl returns the Control of a node that serves, and its first view.
func newServingControl(t *testing.T, change func(*node.Options)) (*node.Control, *core.View) {
	t.Helper()
	o := controlOptions("a:1")
	change(&o)
	d := coretest.NewStore()
	c, err := node.NewControl(o, d)
	if err != nil {
		t.Fatal(err)
	}
	drain(c, d, c.Begin)
	v := c.View()
	if v == nil {
		t.Fatal("no view")
	}
	return c, v
}

// reportLatency sends Control a load report with some requests of equal latency.
func reportLatency(c *node.Control, at, latency time.Duration, requests int) {
	c.Load(core.Now{Mono: at}, core.LoadReport{Latencies: slices.Repeat([]time.Duration{latency}, requests)})
}

func TestSlowRequestsTakeSlotsAway(t *testing.T) {
	const slot = 32 << 20 / 10 // bytes per second
	const top = admission.TopRate
	c, v := newServingControl(t, func(*node.Options) {})
	if want := (core.Budget{Shards: 2, Slots: 10, BytesPerSlot: top / 10, RemoteBytes: slot, EngineBytes: top / 2}); *v.Budget != want {
		t.Fatalf("budget %+v; want %+v", *v.Budget, want)
	}
	reportLatency(c, time.Second, 200*time.Millisecond, 50)
	fewer := c.View()
	if fewer == nil || fewer.Revision != v.Revision || c.View() != nil {
		t.Fatalf("view %+v after slow requests; want the same revision with another budget", fewer)
	}
	if want := (core.Budget{Shards: 2, Slots: 5, BytesPerSlot: slot, RemoteBytes: slot, EngineBytes: 5 * slot / 2}); *fewer.Budget != want {
		t.Errorf("budget %+v after slow requests; want %+v", *fewer.Budget, want)
	}
	b := c.Status().Background
	if !b.Throttled() || b.Slots != 5 || b.BytesPerSecond != 5*slot || b.P99 < 200*time.Millisecond || b.Shrunk != 1 {
		t.Errorf("background %+v; want 5 slots, and that it is throttled", b)
	}
}

// With any number of shards and slots, each shard has at least one slot. Together the shards and the
// storage engine get the whole rate.
func TestShardsShareTheRate(t *testing.T) {
	for _, shards := range []int{1, 2, 3, 4, 7, 16, 64} {
		c, v := newServingControl(t, func(o *node.Options) {
			o.Shards = shards
			o.Admission.BytesPerSecond = 32 << 20
		})
		for _, engineSlots := range []int{0, 1, 0} {
			c.Load(core.Now{}, core.LoadReport{Shard: shards, Held: engineSlots, Wanted: engineSlots})
			for i := range 6 {
				if next := c.View(); next != nil {
					v = next
				}
				status := c.Status().Background
				slots := 0
				for shard := range shards {
					if v.Budget.SlotsOf(shard) < 1 {
						t.Errorf("shard %d of %d has no slot", shard, shards)
					}
					slots += v.Budget.SlotsOf(shard)
				}
				if slots != max(shards, status.Slots) {
					t.Errorf("%d shards have %d slots; want %d", shards, slots, max(shards, status.Slots))
				}
				rate := int64(slots)*v.Budget.BytesPerSlot + int64(engineSlots)*v.Budget.EngineBytes
				if rate > status.BytesPerSecond || rate < status.BytesPerSecond*999/1000 {
					t.Errorf("%d shards, engine %d: %d bytes per second; want %d", shards, engineSlots, rate, status.BytesPerSecond)
				}
				reportLatency(c, time.Duration(i+1)*time.Second, time.Minute, 50)
			}
		}
	}
}

// Held never exceeds the number of slots, even if shards with a slot each share one slot of the node.
func TestHeldSlots(t *testing.T) {
	c, _ := newServingControl(t, func(o *node.Options) { o.Admission.MaxSlots = 1 })
	for shard := range 2 {
		c.Load(core.Now{}, core.LoadReport{Shard: shard, Held: 1, Wanted: 2, Waits: 3})
	}
	if b := c.Status().Background; b.Held != 1 || b.Wanted != 4 || b.Waits != 6 {
		t.Errorf("background %+v; want 1 slot held, 4 wanted, 6 waits", b)
	}
}

func TestAdmissionLimits(t *testing.T) {
	slots := func(c *node.Control, at, latency time.Duration, requests int) int {
		reportLatency(c, at, latency, requests)
		return c.Status().Background.Slots
	}
	c, _ := newServingControl(t, func(o *node.Options) { o.Admission.Target = time.Second })
	if got := slots(c, time.Second, 200*time.Millisecond, 50); got != 10 {
		t.Errorf("%d slots with latencies below the target; want 10", got)
	}
	_, v := newServingControl(t, func(o *node.Options) { o.Admission.MaxSlots = 4 })
	if v.Budget.Slots != 4 || v.Budget.BytesPerSlot != admission.TopRate/4 {
		t.Errorf("budget %+v; want 4 slots that share the whole rate", *v.Budget)
	}
	c, _ = newServingControl(t, func(o *node.Options) { o.Admission.MinSlots = 3 })
	for i := range 5 {
		reportLatency(c, time.Duration(i+1)*time.Second, time.Minute, 50)
	}
	if got := c.Status().Background.Slots; got != 3 {
		t.Errorf("%d slots after many slow requests; want MinSlots, 3", got)
	}
	_, v = newServingControl(t, func(o *node.Options) { o.Admission.BytesPerSecond = 1 << 20 })
	if v.Budget.BytesPerSlot != 1<<20/10 {
		t.Errorf("%d bytes per slot; want %d", v.Budget.BytesPerSlot, 1<<20/10)
	}
	// One slow request is above the p99 of 20 requests, but not of 1000.
	for window, want := range map[int]int{1000: 10, 20: 5} {
		c, _ = newServingControl(t, func(o *node.Options) { o.Admission.Window = window })
		reportLatency(c, time.Second, time.Millisecond, 999)
		if got := slots(c, time.Second, time.Minute, 1); got != want {
			t.Errorf("%d slots with a window of %d; want %d", got, window, want)
		}
	}
}

func TestWithoutAdmission(t *testing.T) {
	c, v := newServingControl(t, func(o *node.Options) { o.Admit = false })
	reportLatency(c, time.Second, time.Minute, 50)
	b := c.Status().Background
	if v.Budget != nil || c.View() != nil || b.Limited || b.Throttled() || b.P99 < time.Minute {
		t.Errorf("budget %+v, background %+v; want no limit, but the p99", v.Budget, b)
	}
}

// buildTrees lets a shard build the hash trees of some keys for up to a minute. It returns the time that
// this took, the highest number of slots that the shard has reported, and whether all trees were built.
func buildTrees(t *testing.T, budget *core.Budget) (took time.Duration, held int, built bool) {
	t.Helper()
	s := newTestShard(controlOptions("a:1"), newLayout(t, "n1", "n2", "n3"))
	const keys = 400
	for i := range keys {
		key := fmt.Append(nil, i)
		s.deliver("n2", key, &core.Apply{Key: newKey(key), Set: versionOf("n2", make([]byte, 100))})
		s.commit()
	}
	s.Shard = node.NewShard(s.options, 0, s.store) // there are no saved trees
	v := stableView(s.options.Self, s.layout)
	v.Budget = budget
	s.out.Reset()
	s.SetView(s.now, v, &s.out)
	began := s.now.Mono
	for s.now.Mono < began+time.Minute {
		for _, r := range s.out.Loads {
			held = max(held, r.Held)
		}
		s.commit()
		built = true
		for p := range s.layout.Partitions() {
			_, ok := s.Root(ring.Partition(p))
			built = built && ok
		}
		at, ok := s.Next()
		if built || !ok {
			break
		}
		s.now.Mono = max(s.now.Mono+time.Microsecond, at)
		s.Tick(s.now, &s.out)
	}
	return s.now.Mono - began, held, built
}

func TestShardKeepsItsBudget(t *testing.T) {
	unlimited, _, built := buildTrees(t, nil)
	if !built {
		t.Fatal("the trees are not built without a budget")
	}
	limited, held, built := buildTrees(t, &core.Budget{Shards: 1, Slots: 1, BytesPerSlot: 64 << 10})
	if !built || held != 1 || limited < unlimited+time.Second {
		t.Errorf("with one slot of 64 KiB/s: built %t with %d slots in %v; without a budget in %v", built, held, limited, unlimited)
	}
}

// After slow requests, Control gives the slots back in time, without load reports or gossip.
func TestSlotsAreRestoredWithoutReports(t *testing.T) {
	const adjustInterval = 250 * time.Millisecond
	c, _ := newServingControl(t, func(o *node.Options) { o.GossipInterval = time.Minute })
	reportLatency(c, time.Second, time.Minute, 50)
	if at, ok := c.Next(); !ok || at > time.Second+adjustInterval {
		t.Errorf("after slow requests Tick is due at %v; want it within %v", at, adjustInterval)
	}
}

func TestExpiredMessagesAreDropped(t *testing.T) {
	s := newFallback(t, 1<<20)
	e := s.request("a", []byte("k"), &core.Read{Key: newKey("k")})
	e.Deadline = s.now.Mono
	s.Deliver(s.now, e, &s.out)
	var c telemetry.Counters
	s.Count(&c)
	if len(s.out.Sends) > 0 || c.ExpiredMessages != 1 {
		t.Errorf("%d answers, and %d expired messages are counted; want 0 and 1", len(s.out.Sends), c.ExpiredMessages)
	}
}

// A request that has waited for too long is refused at once, and not executed.
func TestExpiredRequestsAreRefused(t *testing.T) {
	s := newTestShard(controlOptions("a:1"), newLayout(t, "n1", "n2", "n3"))
	s.now.Mono = 10 * time.Second
	out := &s.out
	for i, arrived := range []time.Duration{4 * time.Second, time.Second, 9 * time.Second} {
		deadline := []time.Duration{11 * time.Second, 10900 * time.Millisecond, 10 * time.Second}[i]
		out.Reset()
		s.Submit(s.now, &clientop.Request{
			Op: clientop.OpPut, Key: newKey("k"), Value: []byte("v"), Arrived: arrived, Deadline: deadline,
		}, out)
		late := i > 0
		if late != (len(out.Writes) == 0) || late != (len(out.Replies) == 1) {
			t.Fatalf("request %d: %d writes, answers %+v", i, len(out.Writes), out.Replies)
		}
		if late && (out.Replies[0].Result.Code != contract.CodeOverloaded || out.Replies[0].Result.Outcome != clientop.NotWritten) {
			t.Errorf("request %d: %+v", i, out.Replies[0].Result)
		}
	}
	var c telemetry.Counters
	if s.Count(&c); c.ExpiredRequests != 2 {
		t.Errorf("%d expired requests are counted; want 2", c.ExpiredRequests)
	}
}

// A shard tells the background work of its peers the rate of its slots. The requests of clients get none.
func TestAnswersNameTheRate(t *testing.T) {
	const rate = 1 << 20
	l, key := newLayout(t, "n1", "n2", "n3"), []byte("k")
	for from, want := range map[core.Machine]int64{core.MachineCoordinator: 0, core.MachineHandoff: rate, core.MachineAntiEntropy: rate} {
		for _, m := range []core.Message{&core.Apply{Key: newKey(key), Set: versionOf("n2", []byte("v"))}, &core.Read{Key: newKey(key)}} {
			b, v := newTestShard(controlOptions("a:1"), l), stableView("n1", l)
			v.Budget = &core.Budget{Shards: 2, Slots: 4, BytesPerSlot: rate}
			b.SetView(b.now, v, &b.out)
			e := b.request("n2", key, m)
			e.Req = core.NewReqID(0, from, 0, 1)
			var out core.Out
			b.Deliver(b.now, e, &out)
			if got := core.RateOf(slices.Concat(out.Sends, out.SendsHeld)[0].Msg); got != want {
				t.Errorf("%T of machine %v gets the rate %d; want %d", m, from, got, want)
			}
		}
	}
}

func TestBudgetFollowsTheClients(t *testing.T) {
	for name, tt := range map[string]struct {
		served  core.Served
		every   time.Duration
		share   float64
		windows bool
	}{
		"quiet connections": {core.Served{Any: true, Quiet: true}, 100 * time.Millisecond, 0.3, true},
		"only a pipeline":   {core.Served{Any: true}, 100 * time.Millisecond, 0.3, false},
		"a health check":    {core.Served{Any: true, Quiet: true}, time.Second, 0, false},
	} {
		c, v := newServingControl(t, func(o *node.Options) { o.Admission.TimeShare = 0.3 })
		var now core.Now
		for range 20 {
			now.Mono += tt.every
			c.Load(now, core.LoadReport{Served: tt.served})
		}
		v = cmp.Or(c.View(), v)
		if v.Budget.TimeShare != tt.share || v.Budget.Windows != tt.windows {
			t.Errorf("%s: the budget is %+v", name, *v.Budget)
		}

		now.Mono += 2 * time.Second
		c.Tick(now, new(core.Out))
		if b := cmp.Or(c.View(), v).Budget; b.TimeShare != 0 || b.Windows {
			t.Errorf("%s: after the clients have left, the budget is %+v", name, *b)
		}
	}
}

func TestMoreShardsMakePeersWriteNoFaster(t *testing.T) {
	_, v := newServingControl(t, func(o *node.Options) { o.Shards = 64 })
	if rate := v.Budget.RemoteBytes * int64(v.Budget.Slots); rate > admission.UsualRate || rate < admission.UsualRate*9/10 {
		t.Errorf("all slots may send %d bytes a second; want %d", rate, admission.UsualRate)
	}
}
