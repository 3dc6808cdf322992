package runtime_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// slowDisk is how long the slow disk takes for a batch. This is longer than the timeout of any
// peer.
const slowDisk = 3 * time.Second

// delayedEngine is an engine whose batches become durable late, in order, after slowDown was
// called.
type delayedEngine struct {
	runtime.Engine
	mu   sync.Mutex // guards the fields below
	slow bool
}

func (e *delayedEngine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	e.mu.Lock()
	slow := e.slow
	e.mu.Unlock()
	if !slow {
		e.Engine.Commit(batch, d, done)
		return
	}
	e.Engine.Commit(batch, d, func(err error) { time.AfterFunc(slowDisk, func() { done(err) }) })
}

func (e *delayedEngine) slowDown() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.slow = true
}

// TestSlowDiskDelaysNoQuorumWithoutIt gives one of three nodes a disk that takes seconds.
// Requests that need only two nodes stay fast, through each of the three nodes.
func TestSlowDiskDelaysNoQuorumWithoutIt(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		var disks []*delayedEngine
		c := newCluster(t, 3, func(e runtime.Engine) runtime.Engine {
			disks = append(disks, &delayedEngine{Engine: e})
			return disks[len(disks)-1]
		})
		const keys = 1000
		slowest := func(first, last int) (d time.Duration) {
			for i := range keys {
				began := time.Now()
				n := first + i%(last-first+1)
				if r := c.put(n, fmt.Sprint(i), "v"); r.Outcome != clientop.Written {
					t.Fatalf("put %d through %s: %v", i, name(n), r.Code)
				}
				d, began = max(d, time.Since(began)), time.Now()
				if r := c.get(n, fmt.Sprint(i)); r.Code != contract.CodeOK {
					t.Fatalf("get %d through %s: %v", i, name(n), r.Code)
				}
				d = max(d, time.Since(began))
			}
			return d
		}
		before := slowest(0, 2)
		disks[2].slowDown()
		after := slowest(0, 1)
		through := slowest(2, 2)
		t.Logf("the slowest of %d took %v before, %v through the others, %v through the slow node", keys, before, after, through)
		// No peer has a p95 above the default of 10 ms. If a read asks the slow node
		// first, it asks the next one after that time.
		if most := before + 15*time.Millisecond; after > most || through > most {
			t.Errorf("requests take %v and %v with a slow disk; before %v", after, through, before)
		}
		if r := c.write(0, "needs all", "v", clientop.Options{W: 3, Overwrite: true}); r.Code == contract.CodeOK {
			t.Error("a write that needs the slow disk succeeds within its timeout")
		}
	})
}
