package runtime_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/histogram"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// blockedEngine is an engine whose reads of the key "k" wait for release.
type blockedEngine struct {
	runtime.Engine
	reads   chan struct{} // has an element when a read has started
	release chan struct{} // closed to let the reads continue
}

func (h blockedEngine) Get(key []byte) ([]byte, error) {
	if key[0] == kvstore.NewKey("k").Data()[0] {
		select {
		case h.reads <- struct{}{}:
		default:
		}
		<-h.release
	}
	return h.Engine.Get(key)
}

// alone starts a node with this engine, and with these buckets for durations.
func (h blockedEngine) alone(t *testing.T, buckets []time.Duration) *cluster {
	t.Helper()
	c := newCluster(t, 0, nil)
	c.buckets = buckets
	c.add(0, func(e runtime.Engine) runtime.Engine {
		h.Engine = e
		return h
	})
	await(t, c.nodes[0], func(s telemetry.ClusterStatus) bool { return s.Serving })
	return c
}

// Counters does not wait for a loop that its disk blocks. It uses new numbers of the other
// loops, and the previous numbers of this one.
func TestCountersDoNotWaitForADisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := blockedEngine{reads: make(chan struct{}, 1), release: make(chan struct{})}
		c := h.alone(t, nil)
		n := c.nodes[0]
		n.Counters()
		go c.put(0, "k", "v")
		<-h.reads
		time.Sleep(10 * time.Second) // some rounds of gossip
		began := time.Now()
		rounds := n.Counters().Gossip.Rounds
		if took := time.Since(began); took > time.Second || rounds < 5 {
			t.Errorf("Counters took %v and shows %d rounds of gossip", took, rounds)
		}
		n.Counters() // does not queue a second request for the blocked loop
		close(h.release)
		synctest.Wait()
		if got := n.Counters().Requests[clientop.OpPut][contract.CodeOK]; got != 1 {
			t.Errorf("%d puts are counted at the end; want 1", got)
		}
	})
}

// Requests that the queues refuse are counted by operation and status, and for the limit.
func TestRefusedRequestsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := blockedEngine{reads: make(chan struct{}, 1), release: make(chan struct{})}
		c := h.alone(t, nil)
		n := c.nodes[0]
		limit := n.Queued().ClientsLimit
		go c.put(0, "k", "v")
		<-h.reads
		for range limit - 1 { // in addition to the one that has started
			go c.put(0, "k", "v")
		}
		synctest.Wait()
		if got := n.Queued(); got.Clients != limit || got.MostClients != limit || got.Peers != 0 {
			t.Errorf("queued: %+v; want %d requests in one loop", got, limit)
		}
		const more = 3
		for range more - 1 {
			if got := c.put(0, "k", "v"); got.Code != contract.CodeOverloaded {
				t.Errorf("a put above the limit: %v", got.Code)
			}
		}
		if n.Refuses(0, clientop.OpPut, kvstore.NewKey("k"), time.Second) != contract.CodeOverloaded {
			t.Error("a put above the limit would be accepted")
		}
		got := n.Counters()
		if got.Limits[telemetry.LimitClients] != more || got.Requests[clientop.OpPut][contract.CodeOverloaded] != more {
			t.Errorf("the limit was hit %d times, %d puts were overloaded; want %d",
				got.Limits[telemetry.LimitClients], got.Requests[clientop.OpPut][contract.CodeOverloaded], more)
		}
		st := n.Status()
		at := st.Layouts.Live[0].Partition([]byte("k"))
		for range n.Queued().PeersLimit + more {
			n.Deliver(&core.Envelope{
				From: "n9", To: "n1", Cluster: st.Cluster, Stamp: st.Layouts.Stamp(), Partition: at, Deadline: time.Hour,
				Msg: &core.Read{Key: kvstore.NewKey("k")},
			})
		}
		n.Process()
		if got := n.Queued(); got.Peers != got.PeersLimit || got.MostPeers != got.PeersLimit {
			t.Errorf("queued: %+v", got)
		}
		if got := n.Counters().Limits[telemetry.LimitPeers]; got != more {
			t.Errorf("the limit of peers was hit %d times; want %d", got, more)
		}
		close(h.release)
		synctest.Wait()
		if got := n.Queued(); got.Clients != 0 || got.Peers != 0 {
			t.Errorf("queued at the end: %+v", got)
		}
	})
}

// Durations are counted only if there are buckets for them. They begin when the request arrives,
// and so include its time in the queue.
func TestDurations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := blockedEngine{reads: make(chan struct{}, 1), release: make(chan struct{})}
		c := h.alone(t, []time.Duration{time.Millisecond, time.Second, time.Minute})
		n := c.nodes[0]
		go c.get(0, "k")
		<-h.reads
		go c.get(0, "k") // waits in the queue
		time.Sleep(1500 * time.Millisecond)
		close(h.release)
		synctest.Wait()
		counters := n.Counters()
		gets := &counters.Durations[clientop.OpGet]
		if gets.Count() != 2 || gets.UpTo(1) != 0 || gets.UpTo(2) != 2 || gets.Sum() != 3*time.Second {
			t.Errorf("%d gets took %v together; %d up to a second", gets.Count(), gets.Sum(), gets.UpTo(1))
		}
		if d := &counters.Drains; d.Count() == 0 || d.Sum() != 1500*time.Millisecond {
			t.Errorf("%d drains took %v together; want one to take 1.5 s", d.Count(), d.Sum())
		}
		without := h.alone(t, nil)
		without.get(0, "k")
		counters = without.nodes[0].Counters()
		for _, d := range []*histogram.Histogram{&counters.Durations[clientop.OpGet], &counters.Drains, &counters.Gossip.Durations} {
			if d.Count() != 0 {
				t.Errorf("without buckets there are %d durations", d.Count())
			}
		}
	})
}
