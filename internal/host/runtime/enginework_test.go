package runtime_test

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// engineWork starts a cluster of one node whose engine has background work.
func engineWork(t *testing.T, w *runtime.EngineWork, admit bool) *runtime.Runtime {
	t.Helper()
	store, _, err := engines.Open(storage.Options{Engine: "memory", Node: "n1", Background: w})
	if err != nil {
		t.Fatal(err)
	}
	network := newNetwork()
	r, err := runtime.New(runtime.Options{
		Engine: store, EngineWork: w, Logger: slog.New(slog.DiscardHandler),
		Connect: func(h runtime.Handler, mono func() time.Duration) (runtime.Transport, error) {
			return network.Transport("n1", h, mono)
		},
		Node: node.Options{
			Self: "n1", Start: 1, Instance: 1, Addr: "n1", Weight: 1,
			Shards: 4, Partitions: 32, N: 1, MaxHintBytes: 1 << 20,
			GossipInterval: time.Second, LayoutDelay: time.Second, LayoutAuto: true,
			TombstoneTTL: id.MinTombstoneTTL, TombstoneInterval: time.Minute,
			Admit: admit, Admission: admission.SlotLimits{
				Target: 100 * time.Millisecond, MinSlots: 1, MaxSlots: 8, Window: 100, BytesPerSecond: 8 << 20,
			},
			Breaker:     breaker.Default(),
			Coordinator: coordinator.Config{R: 1, W: 1, PeerTimeout: time.Second, Retry: backoff.Default()},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(r.Stop(), store.Close()); err != nil {
			t.Error(err)
		}
	})
	return r
}

func engineHolds(n int) func(telemetry.ClusterStatus) bool {
	return func(s telemetry.ClusterStatus) bool { return s.Background.Held == n }
}

// TestEngineWorkIsPaced checks that the engine's work waits for the node, takes a background
// slot, and gets half of the node's rate.
func TestEngineWorkIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runtime.NewEngineWork()
		quit := make(chan struct{})
		var steps atomic.Int64
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for w.Step(1<<20, quit) {
				steps.Add(1)
			}
			w.Done()
		}()
		time.Sleep(time.Minute)
		if n := steps.Load(); n != 0 {
			t.Errorf("the engine does %d steps before the node runs", n)
		}
		n := engineWork(t, w, true)
		await(t, n, engineHolds(1))
		if s := n.Status().Background; s.Wanted != 1 {
			t.Errorf("%d slots are wanted, want 1", s.Wanted)
		}
		before := steps.Load()
		time.Sleep(time.Minute)
		if n := steps.Load() - before; n < 4*60-1 || n > 4*60+1 {
			t.Errorf("%d MiB are moved in a minute, want 240", n)
		}
		close(quit)
		<-ended
		await(t, n, engineHolds(0))
	})
}

// TestEngineWorkWithoutAdmission checks that the engine's work is not limited if admission is
// off.
func TestEngineWorkWithoutAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runtime.NewEngineWork()
		engineWork(t, w, false)
		began := time.Now()
		for range 1000 {
			if !w.Step(1<<30, nil) {
				t.Fatal("a step is refused")
			}
		}
		w.Done()
		quit := make(chan struct{})
		close(quit)
		if w.Step(0, quit) {
			t.Error("Step returns true after quit was closed")
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("a thousand steps take %v", took)
		}
	})
}
