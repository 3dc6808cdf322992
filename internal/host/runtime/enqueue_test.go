package runtime_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// resultChannel receives results. It must have room for them.
type resultChannel chan clientop.Result

func (t resultChannel) Take(r *clientop.Reply) clientop.Flusher {
	t <- r.Result
	return nil
}

// TestEnqueue checks that each request gets exactly one result, even if the node stops before it
// is finished or has stopped before it starts.
func TestEnqueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		results := make(chan clientop.Result, 100)
		begin := func(op clientop.Op, i int) {
			c.nodes[0].Enqueue(&clientop.Request{
				Op: op, Key: kvstore.NewKey(fmt.Append(nil, i)), Value: fmt.Append(nil, i), Options: clientop.Options{Overwrite: op == clientop.OpPut},
			}, 2*time.Second, resultChannel(results))
			c.nodes[0].Process()
		}
		await := func(n int) (all []clientop.Result) {
			t.Helper()
			for range n {
				select {
				case r := <-results:
					all = append(all, r)
				case <-time.After(time.Minute):
					t.Fatalf("%d of %d results", len(all), n)
				}
			}
			return all
		}
		for i := range 10 {
			begin(clientop.OpPut, i)
		}
		for _, r := range await(10) {
			if r.Outcome != clientop.Written {
				t.Errorf("a put: %v", r.Code)
			}
		}
		for i := range 10 {
			begin(clientop.OpGet, i)
		}
		for _, r := range await(10) {
			if r.Code != contract.CodeOK || len(r.Set.Live()) != 1 {
				t.Errorf("a get: %v", r.Code)
			}
		}
		for i := range 10 {
			begin(clientop.OpPut, i)
		}
		if err := c.nodes[0].Stop(); err != nil {
			t.Fatal(err)
		}
		await(10)
		begin(clientop.OpPut, 0)
		if r := await(1)[0]; r.Code != contract.CodeStopped || r.Outcome != clientop.NotWritten {
			t.Errorf("after the stop: %v, %v", r.Code, r.Outcome)
		}
		synctest.Wait()
		if n := len(results); n > 0 {
			t.Errorf("%d unexpected results", n)
		}
	})
}

// BenchmarkRequest reads a node's own copy, with Do and with Enqueue.
func BenchmarkRequest(b *testing.B) {
	r := alone(b)
	key := []byte("k")
	b.Run("do", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			r.Do(context.Background(), &clientop.Request{Op: clientop.OpInspect, Key: kvstore.NewKey(key)}, time.Second)
		}
	})
	b.Run("enqueue", func(b *testing.B) {
		results := make(resultChannel, 1)
		b.ReportAllocs()
		for b.Loop() {
			r.Enqueue(&clientop.Request{Op: clientop.OpInspect, Key: kvstore.NewKey(key)}, time.Second, results)
			r.Process()
			<-results
		}
	})
}

// alone starts a cluster of one node.
func alone(b *testing.B) *runtime.Runtime {
	b.Helper()
	store, _, err := engines.Open(storage.Options{Engine: "memory", Node: name(0)})
	if err != nil {
		b.Fatal(err)
	}
	r, err := runtime.New(runtime.Options{
		Engine: store, Logger: slog.New(slog.DiscardHandler),
		Connect: func(h runtime.Handler, mono func() time.Duration) (runtime.Transport, error) {
			return newNetwork().Transport(string(name(0)), h, mono)
		},
		Node: node.Options{
			Self: name(0), Start: 1, Instance: 1, Addr: string(name(0)), Weight: 1, Shards: 1, Partitions: 1, N: 1,
			MaxHintBytes: 1 << 20, GossipInterval: time.Minute, LayoutAuto: true,
			TombstoneTTL: id.MinTombstoneTTL, TombstoneInterval: time.Minute,
			Coordinator: coordinator.Config{R: 1, W: 1, PeerTimeout: time.Second},
		},
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := errors.Join(r.Stop(), store.Close()); err != nil {
			b.Error(err)
		}
	})
	for changed := r.Changed(); !r.Status().Serving; changed = r.Changed() {
		<-changed
	}
	return r
}
