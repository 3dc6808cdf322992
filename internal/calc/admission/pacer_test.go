package admission

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const (
	mib = 1 << 20
	ms  = time.Millisecond

	// The capacity of a model node, if it does nothing else.
	peakRequests = 2000      // a second
	peakWork     = 100 * mib // bytes a second
)

// modelNode has a limiter, background work, and clients whose latency follows from that work.
type modelNode struct {
	*SlotLimiter
	now      time.Duration
	work     int64                           // bytes a second that the work would move without a limit
	requests int                             // a second, a multiple of 10
	latency  func(moved int64) time.Duration // of one request, while the work moves these bytes a second
}

func newModelNode() *modelNode { return &modelNode{SlotLimiter: NewSlotLimiter(DefaultLimits())} }

// outcome is what the work and the clients of a model node got in some time.
type outcome struct {
	mibPerSecond float64
	mean, p99    time.Duration
}

// run lets some time pass. Like Control, it calls Adjust after each report, and when Next says so.
func (n *modelNode) run(d time.Duration) (o outcome) {
	const reports = 10 // a second
	var all []time.Duration
	for end := n.now + d; n.now < end; {
		n.now += time.Second / reports
		moved := min(n.work, n.BytesPerSecond())
		o.mibPerSecond += float64(moved) / mib / reports / d.Seconds()
		before := len(all)
		for range n.requests / reports {
			all = append(all, n.latency(moved))
		}
		n.Add(n.now, all[before:], Work{Cost: moved / reports, Paused: moved < n.work})
		if n.requests > 0 || n.work > 0 || n.Next() <= n.now {
			n.Adjust(n.now)
		}
	}
	if len(all) > 0 {
		for _, latency := range all {
			o.mean += latency / time.Duration(len(all))
		}
		slices.Sort(all)
		o.p99 = all[len(all)*99/100]
	}
	return o
}

// serve gives the node clients that use a share of its capacity. Their latency has two parts. A queue grows as
// clients and work together approach the capacity. And a request that arrives during a step of the work waits for it.
func (n *modelNode) serve(share float64) {
	const service, step = ms, 8 * ms
	random := rand.New(rand.NewPCG(1, 2))
	n.requests = int(share * peakRequests)
	n.latency = func(moved int64) time.Duration {
		working := float64(moved) / peakWork
		latency := float64(service) * (1 + random.ExpFloat64()) / 2 / max(1-share-working, 0.01)
		if random.Float64() < working {
			latency += float64(step) * random.ExpFloat64()
		}
		return time.Duration(latency)
	}
}

// serveLinear gives the node many clients, whose latency is twice that at rest while the work moves doubledAt.
func (n *modelNode) serveLinear(rest time.Duration, doubledAt int64) {
	n.requests = peakRequests
	n.latency = func(moved int64) time.Duration {
		return rest + time.Duration(float64(rest)*float64(moved)/float64(doubledAt))
	}
}

// delay makes every nth request take d.
func (n *modelNode) delay(nth int, d time.Duration) {
	usual, count := n.latency, 0
	n.latency = func(moved int64) time.Duration {
		if count++; count%nth == 0 {
			return d
		}
		return usual(moved)
	}
}

func TestRateGrowsWithoutClientsAndReturns(t *testing.T) {
	n := newModelNode()
	n.work = topRate
	if n.run(3 * time.Second); n.BytesPerSecond() < 1000*mib {
		t.Errorf("after 3 s the rate is %d MiB/s", n.BytesPerSecond()/mib)
	}
	n.work = 0
	if n.run(5 * time.Second); n.BytesPerSecond() != 32*mib || n.Next() != never {
		t.Errorf("without work the rate is %d, and the next check is at %v", n.BytesPerSecond(), n.Next())
	}
}

func TestRateOfTheOperatorIsALimit(t *testing.T) {
	for _, limit := range []int64{mib, 100 * mib} {
		limits := DefaultLimits()
		limits.BytesPerSecond = limit
		n := modelNode{SlotLimiter: NewSlotLimiter(limits), work: topRate}
		if n.run(time.Minute); n.BytesPerSecond() != limit {
			t.Errorf("the rate is %d; want %d", n.BytesPerSecond(), limit)
		}
	}
}

func TestWorkIsFastRightAfterABurst(t *testing.T) {
	for name, share := range map[string]float64{"no clients": 0, "few clients": 0.05} {
		n := newModelNode()
		n.work = peakWork
		n.serveLinear(150*ms, peakWork)
		if n.run(10 * time.Second); n.Slots() != 1 {
			t.Fatalf("%d slots during the burst; want 1", n.Slots())
		}
		n.serve(share)
		if o := n.run(5 * time.Second); o.mibPerSecond < 50 {
			t.Errorf("%s after the burst: %+v; want half of the peak", name, o)
		}
	}
}

// A new node has never been at rest, because it copies its partitions from the start.
func TestWorkIsFastBesideALightLoad(t *testing.T) {
	for _, share := range []float64{0.01, 0.1} {
		for name, atRest := range map[string]time.Duration{"new": 0, "old": time.Minute} {
			n := newModelNode()
			n.serve(share)
			n.run(atRest)
			n.work = peakWork
			for _, d := range []time.Duration{5 * time.Second, time.Minute} {
				if o := n.run(d); o.mibPerSecond < 50 || o.p99 > 100*ms {
					t.Errorf("%s node at %v of its capacity, for %v: %+v; want half of the peak, within the target", name, share, d, o)
				}
			}
		}
	}
}

// The latency of this node is high for another reason than the work, for example a slow disk.
func TestNewNodeLearnsItsLatencyQuickly(t *testing.T) {
	n := newModelNode()
	n.serveLinear(30*ms, 10*peakWork)
	n.requests, n.work = 170, peakWork
	if o := n.run(5 * time.Second); o.mibPerSecond < 50 {
		t.Errorf("%+v; want half of the peak", o)
	}
}

func TestFewSlowRequestsHardlyCutTheRate(t *testing.T) {
	for nth, d := range map[int]time.Duration{50: 40 * ms, 200: 2 * time.Second} {
		n := newModelNode()
		n.serveLinear(2*ms, 10*peakWork)
		n.requests = 200
		n.run(time.Minute)
		n.work = peakWork
		n.delay(nth, d)
		if o := n.run(time.Minute); o.mibPerSecond < 90 {
			t.Errorf("one request in %d takes %v: %+v; want nearly the peak", nth, d, o)
		}
	}
}

func TestWorkYieldsNearTheCapacity(t *testing.T) {
	for _, share := range []float64{0.7, 0.9} {
		n := newModelNode()
		n.serve(share)
		n.work = startRate / 10
		atFloor := n.run(time.Minute)
		n.serve(0.1)
		n.work = peakWork
		n.run(time.Minute)
		n.serve(share)
		n.run(3 * time.Second)
		if o := n.run(time.Minute); o.mean > atFloor.mean*7/4 || o.p99 > 100*ms || o.mibPerSecond < 3 {
			t.Errorf("at %v of the capacity: %+v, and at the floor %+v; want about 1.5 times that mean", share, o, atFloor)
		}
	}
}

// The mean hardly shows these requests, but the p99 does.
func TestWorkYieldsToASlowTail(t *testing.T) {
	n := newModelNode()
	count, slow := 0, 0
	n.requests, n.work = 200, peakWork
	n.latency = func(moved int64) time.Duration {
		if count++; count%40 == 0 && moved > peakWork/2 {
			slow++
			return 150 * ms
		}
		return 2 * ms
	}
	if o := n.run(5 * time.Minute); slow > count/90 || o.mibPerSecond < 20 {
		t.Errorf("%d of %d requests are slow, and the work moves %.0f MiB/s; want about one in a hundred", slow, count, o.mibPerSecond)
	}
}

func TestRateFollowsTheLatency(t *testing.T) {
	for _, rest := range []time.Duration{4 * ms, 30 * ms} {
		for _, doubledAt := range []int64{40 * mib, 800 * mib} {
			n := newModelNode()
			n.serveLinear(rest, doubledAt)
			n.run(10 * time.Second)
			n.work = topRate
			if o := n.run(time.Minute); o.mibPerSecond < float64(doubledAt/mib/4) || o.p99 > 2*rest {
				t.Errorf("%v at rest, doubled at %d MiB/s: %+v", rest, doubledAt/mib, o)
			}
		}
	}
}

// A copy takes hours, in which clients come and go.
func TestLatencyAtRestIsLearntAgain(t *testing.T) {
	n := newModelNode()
	n.work = topRate
	for _, rest := range []time.Duration{5 * ms, 40 * ms, 5 * ms} {
		n.serveLinear(rest, 200*mib)
		n.run(time.Minute)
		if o := n.run(time.Minute); o.mibPerSecond < 30 || o.p99 > 2*rest {
			t.Errorf("%v at rest: %+v", rest, o)
		}
	}
}

// A disk stalls now and then, whatever the rate is.
func TestStallsAtRestDoNotHoldTheWorkBack(t *testing.T) {
	n := newModelNode()
	n.serveLinear(5*ms, 50*mib)
	usual := n.latency
	n.latency = func(moved int64) time.Duration {
		if n.now%(1700*ms) == 0 {
			return 60 * ms
		}
		return usual(moved)
	}
	rest := n.run(time.Minute)
	n.work = topRate
	if o := n.run(5 * time.Minute); o.mibPerSecond < 20 || o.mean > 2*rest.mean {
		t.Errorf("%+v, and at rest %+v", o, rest)
	}
}

func TestWorkKeepsItsFloor(t *testing.T) {
	n := newModelNode()
	n.serveLinear(ms, mib/100)
	n.run(time.Minute)
	n.work = topRate
	if o := n.run(time.Minute); o.mibPerSecond < 3 || o.mibPerSecond > 5 {
		t.Errorf("%+v; want a tenth of 32 MiB a second", o)
	}
}

func TestSourceAsksForPauses(t *testing.T) {
	var p SlotPool
	if pause := p.Serve(0, mib); pause != 0 {
		t.Errorf("without a limit the pause is %v", pause)
	}
	p.Limit(0, 2, 5*mib)
	for i, want := range []time.Duration{100 * time.Millisecond, 200 * time.Millisecond} {
		if pause := p.Serve(0, mib); pause != want {
			t.Errorf("pause %d is %v; want %v", i, pause, want)
		}
	}
	if pause := p.Serve(0, 100*mib); pause != MaxPause {
		t.Errorf("the pause is %v; want at most %v", pause, MaxPause)
	}
	if w := p.TakeWork(); w.Cost != 102*mib || !w.Paused || p.TakeWork() != (Work{}) {
		t.Errorf("the pool reports %+v", w)
	}
}

// The rate of a node grows only while a peer waits for it.
func TestKeysOfPeersShowWhetherTheRateLimitsThem(t *testing.T) {
	for keysAtOnce, want := range map[int]bool{1: false, 5: true} {
		var p SlotPool
		p.Limit(0, 2, 1000*MessageCost) // a key takes a millisecond
		for i := range 100 {
			if rate := p.ServeKey(time.Duration(i/keysAtOnce)*maxDebt, MessageCost); rate != 1000*MessageCost {
				t.Fatalf("the peer gets the rate %d; want that of one slot", rate)
			}
		}
		if w := p.TakeWork(); w.Cost != 100*MessageCost || w.Paused != want {
			t.Errorf("with %d keys at once the pool reports %+v", keysAtOnce, w)
		}
	}
}
