package transporttest

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
)

// benchNode is one end of a benchmark. It answers requests, and passes replies to the
// waiting caller.
type benchNode struct {
	t      *Served
	peer   string // address of the other node
	mono   func() time.Duration
	failed atomic.Int64
	wait   []chan struct{}
}

func (n *benchNode) Deliver(e *core.Envelope) {
	if e.Reply {
		n.wait[e.Req] <- struct{}{}
		return
	}
	reply := core.Envelope{
		From: e.To, To: e.From, Cluster: e.Cluster, Req: e.Req, Reply: true, Partition: e.Partition,
		Deadline: n.mono() + patience, Msg: &core.Applied{},
	}
	if !n.t.Queue(n.peer, &reply) {
		n.failed.Add(1)
	}
}

func (n *benchNode) Process() { n.t.Flush(n.peer) }

func (n *benchNode) SendFailed(*core.Envelope) { n.failed.Add(1) }

func newBenchNode(b *testing.B, p Protocol, callers int) (*benchNode, string) {
	b.Helper()
	began := time.Now()
	n := &benchNode{mono: func() time.Duration { return time.Since(began) }}
	for range callers {
		n.wait = append(n.wait, make(chan struct{}, 1))
	}
	n.t = p.Start(b, Listen(b, ""), transport.Options{Handler: n, Mono: n.mono})
	return n, n.t.Addr
}

// RoundTrip measures an Apply to another node and its reply. Both nodes are in this process.
func RoundTrip(b *testing.B, p Protocol) {
	for _, size := range []int{100, 1024} {
		for _, callers := range []int{1, 8, 64} {
			b.Run(fmt.Sprintf("value=%d/callers=%d", size, callers), func(b *testing.B) { roundTrips(b, p, size, callers) })
		}
	}
}

func roundTrips(b *testing.B, p Protocol, size, callers int) {
	near, nearAddr := newBenchNode(b, p, callers)
	far, farAddr := newBenchNode(b, p, callers)
	near.peer, far.peer = farAddr, nearAddr
	actor := version.Actor{Node: "node-1", Epoch: version.Epoch{Start: 1 << 60, Seq: 12}}
	set, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{
		ID: version.WriteID{1}, Timestamp: 1 << 60, Data: make([]byte, size),
	})
	apply := &core.Apply{Key: kvstore.NewKey("a key of usual length"), Set: set}

	call := func(caller int) {
		e := core.Envelope{
			From: "n1", To: "n2", Cluster: 1 << 60, Req: core.ReqID(caller),
			Deadline: near.mono() + patience, Msg: apply,
		}
		if near.t.Queue(farAddr, &e) {
			near.t.Flush(farAddr)
			<-near.wait[caller]
		} else {
			near.failed.Add(1)
		}
	}
	call(0) // connects
	before := near.t.Stats().Sent
	b.ReportAllocs()
	b.ResetTimer()
	var left atomic.Int64
	left.Store(int64(b.N))
	var wg sync.WaitGroup
	for caller := range callers {
		wg.Go(func() {
			for left.Add(-1) >= 0 {
				call(caller)
			}
		})
	}
	wg.Wait()
	b.StopTimer()
	after := near.t.Stats().Sent
	b.ReportMetric(float64(after.Envelopes-before.Envelopes)/float64(after.Messages-before.Messages), "envelopes/message")
	if n := near.failed.Load() + far.failed.Load(); n > 0 {
		b.Errorf("%d envelopes were not sent", n)
	}
}
