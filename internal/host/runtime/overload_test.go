package runtime_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// step is how long a loop with a busyEngine is busy with each written key, in virtual time. A
// put costs each of its three owners one step.
const step = 250 * time.Microsecond

// busyEngine is an engine that blocks the loop for a time proportional to the size of the batch.
// So virtual time has loads that a node cannot handle.
type busyEngine struct{ runtime.Engine }

func (l busyEngine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	keys := 0
	for _, w := range batch {
		if kvstore.IsDataKey(w.Key) {
			keys++
		}
	}
	time.Sleep(time.Duration(keys) * step)
	l.Engine.Commit(batch, d, done)
}

// offered has the results of puts that are sent at a fixed rate.
type offered struct{ sent, ok, overloaded, other, most int }

// counted is the length of the measurement in offer. It spans several cycles in which the limit of running requests falls and grows.
const counted = time.Second

// offer sends puts at a rate, for a warm-up and then for the measurement.
func (c *cluster) offer(rate int, warm time.Duration, options clientop.Options) (o offered) {
	const tick = time.Millisecond
	const timeout = 500 * time.Millisecond
	results := make(chan clientop.Result)
	began, sent := time.Now(), 0
	counts := func(at time.Duration) bool { return at >= warm }
	for at := time.Duration(0); at < warm+counted; at += tick {
		time.Sleep(time.Until(began.Add(at)))
		for ; sent < int(at.Seconds()*float64(rate)); sent++ {
			i := sent
			ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
			go func() {
				defer cancel()
				r := c.nodes[i%len(c.nodes)].Do(ctx, &clientop.Request{
					Op: clientop.OpPut, Key: kvstore.NewKey(fmt.Appendf(nil, "key-%d", i%5000)), Value: []byte("v"),
					Options: options,
				}, timeout)
				if !counts(at) {
					r = clientop.Result{}
				}
				results <- r
			}()
		}
		for more := true; more; {
			select {
			case r := <-results:
				o.count(r)
				o.sent++
			default:
				more = false
			}
		}
		for _, n := range c.nodes {
			q := n.Queued()
			o.most = max(o.most, q.Clients+q.Peers)
		}
	}
	for ; o.sent < sent; o.sent++ {
		o.count(<-results)
	}
	return o
}

func (o *offered) count(r clientop.Result) {
	switch r.Code {
	case 0: // during the warm-up
	case contract.CodeOK:
		o.ok++
	case contract.CodeOverloaded:
		o.overloaded++
	default:
		o.other++
	}
}

// loops and owners are the numbers in these clusters. capacity is the number of puts
// per second that they can handle.
const (
	loops, owners = 12, 3
	capacity      = int(loops * time.Second / (owners * step))
)

// TestGoodputUnderOverload sends several times as many puts as a cluster can serve. It keeps most of its throughput,
// refuses the rest, and lets few requests wait.
func TestGoodputUnderOverload(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	t.Run("put", func(t *testing.T) { checkGoodput(t, clientop.Options{}, 80) })
	// An overwrite reads first, and its read waits for shards that are busy with other writes.
	t.Run("overwrite", func(t *testing.T) { checkGoodput(t, clientop.Options{Overwrite: true}, 60) })
}

// checkGoodput checks that an overloaded cluster keeps at least a percentage of its peak throughput.
func checkGoodput(t *testing.T, options clientop.Options, leastPercent int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(e runtime.Engine) runtime.Engine { return busyEngine{e} })
		const mostWaiting = 8192
		perSecond := func(n int) int { return int(time.Duration(n) * time.Second / counted) }
		peak := 0
		for _, load := range []struct {
			percent int
			warm    time.Duration // until the limiter has found its limit
		}{{100, 100 * time.Millisecond}, {300, 600 * time.Millisecond}, {500, 600 * time.Millisecond}} {
			o := c.offer(capacity*load.percent/100, load.warm, options)
			t.Logf("%3d %% of %d/s: %d/s ok, %d/s overloaded, %d other, %d requests waited at most at a node",
				load.percent, capacity, perSecond(o.ok), perSecond(o.overloaded), o.other, o.most)
			peak = max(peak, o.ok)
			if load.percent > 100 && (100*o.ok < leastPercent*peak || o.overloaded == 0) {
				t.Errorf("%d/s ok of a peak of %d/s, %d/s overloaded", perSecond(o.ok), perSecond(peak), perSecond(o.overloaded))
			}
			if o.most > mostWaiting {
				t.Errorf("%d requests wait at a node; want at most %d", o.most, mostWaiting)
			}
		}
	})
}

// TestCallersThatWaitAreServed runs more callers than a cluster serves at once, each with one
// request at a time. All are served, with delays. Such callers gather at the slowest shard. Even if all of them
// did, they would wait for 750 ms, and a request may always wait for half of its timeout.
func TestCallersThatWaitAreServed(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		const callers, each = 3000, 10
		const timeout = 2 * time.Second
		c := newCluster(t, 3, func(e runtime.Engine) runtime.Engine { return busyEngine{e} })
		results := make(chan clientop.Result)
		began := time.Now()
		for caller := range callers {
			go func() {
				n := caller % len(c.nodes) // each has its own keys, because overwrites that meet leave siblings
				for i := range each {
					results <- c.nodes[n].Do(t.Context(), &clientop.Request{
						Op: clientop.OpPut, Key: kvstore.NewKey(fmt.Appendf(nil, "key-%d-%d", n, (caller*each+i*7)%5000)), Value: []byte("v"),
						Options: clientop.Options{Overwrite: true},
					}, timeout)
				}
			}()
		}
		var o offered
		for range callers * each {
			o.count(<-results)
		}
		took := time.Since(began)
		t.Logf("%d callers: %.0f/s ok of %d/s, %d overloaded, %d other", callers, float64(o.ok)/took.Seconds(), capacity, o.overloaded, o.other)
		if o.overloaded > 0 || o.other > 0 {
			t.Errorf("%d requests were refused and %d failed of %d", o.overloaded, o.other, callers*each)
		}
	})
}
