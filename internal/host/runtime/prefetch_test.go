package runtime_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/bubble"
)

// coldDisk is an engine whose first read of each key is slow.
type coldDisk struct {
	runtime.Engine
	delay time.Duration

	mu    sync.Mutex
	reads map[string]int // of each key
}

func (d *coldDisk) Get(key []byte) ([]byte, error) {
	d.mu.Lock()
	d.reads[string(key)]++
	first := d.reads[string(key)] == 1
	d.mu.Unlock()
	if first {
		<-time.After(d.delay)
	}
	return d.Engine.Get(key)
}

// Reads from a slow disk delay neither each other nor reads from memory, as soon as the node has
// noticed that the disk is slow.
func TestSlowDiskDoesNotBlockALoop(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 0, nil)
		disk := &coldDisk{delay: 10 * time.Millisecond, reads: map[string]int{}}
		c.add(0, func(e runtime.Engine) runtime.Engine {
			disk.Engine = e
			return disk
		})
		await(t, c.nodes[0], func(s core.ClusterStatus) bool { return s.Serving })
		c.get(0, "in memory")
		c.get(0, "another one") // now the node has noticed that the disk is slow
		const reads = 60
		began := time.Now()
		var all sync.WaitGroup
		for i := range reads {
			all.Go(func() { c.get(0, fmt.Sprint("key ", i)) })
		}
		if c.get(0, "in memory"); time.Since(began) > time.Millisecond {
			t.Errorf("a read from memory took %v during reads from the disk", time.Since(began))
		}
		all.Wait()
		if took := time.Since(began); took > 20*time.Millisecond {
			t.Errorf("%d reads of 10 ms took %v together", reads, took)
		}
		again := 0
		for i := range reads {
			again += disk.reads[string(core.NewKey(fmt.Sprint("key ", i)).Data())] - 1
		}
		if again > reads/10 { // a few prefetched records replace each other
			t.Errorf("%d of %d records were read again from the engine", again, reads)
		}
	})
}
