package runtime_test

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// countingEngine counts the reads of each key.
type countingEngine struct {
	storage.Engine
	mu   sync.Mutex // guards the fields below
	keys map[string]int
}

func (a *countingEngine) Get(key []byte) ([]byte, error) {
	a.mu.Lock()
	a.keys[string(key)]++
	a.mu.Unlock()
	return a.Engine.Get(key)
}

func (a *countingEngine) reads(key string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.keys[string(kvstore.NewKey(key).Data())]
}

// TestDamageReachesItsShard checks that a lost record is reported only to the shard that owns
// its key. A record that is found before the node has a layout is reported as soon as it has
// one. If too many are lost, all hash trees are built again.
func TestDamageReachesItsShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, _, err := engines.Open(storage.Options{Engine: "memory", Node: "n1"})
		if err != nil {
			t.Fatal(err)
		}
		engine := &countingEngine{Engine: store, keys: make(map[string]int)}
		damage := runtime.NewDamage(4)
		damage.Found(kvstore.NewKey("before").Data())
		r, err := runtime.New(runtime.Options{
			Engine: engine, Damage: damage, Logger: slog.New(slog.DiscardHandler),
			Connect: func(h runtime.Handler, mono func() time.Duration) (runtime.Transport, error) {
				return newNetwork().Transport("n1", h, mono)
			},
			Node: node.Options{
				Self: "n1", Start: 1, Instance: 1, Addr: "n1", Weight: 1,
				Shards: 4, Partitions: 32, N: 1, MaxHintBytes: 1 << 20,
				GossipInterval: time.Second, LayoutDelay: time.Second, LayoutAuto: true,
				TombstoneTTL: id.MinTombstoneTTL, TombstoneInterval: time.Minute,
				Coordinator: coordinator.Config{R: 1, W: 1, PeerTimeout: time.Second},
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if n := engine.reads("before"); n != 1 {
			t.Errorf("%d shards have checked the record that was found before the layout; want 1", n)
		}
		damage.Found(kvstore.NewKey("after").Data())
		synctest.Wait()
		if n := engine.reads("after"); n != 1 {
			t.Errorf("%d shards have checked the record that was found after the layout; want 1", n)
		}
		built := r.Status().Trees.Built
		for i := range 100_000 {
			damage.Found(kvstore.NewKey(fmt.Append(nil, i)).Data())
		}
		time.Sleep(5 * time.Second)
		if n := r.Status().Trees.Built - built; n < 32 {
			t.Errorf("%d of 32 hash trees are built after too many lost records", n)
		}
		if err := errors.Join(r.Stop(), store.Close()); err != nil {
			t.Error(err)
		}
	})
}
