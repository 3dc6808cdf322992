package runtime_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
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
	first, delay := d.reads[string(key)] == 1, d.delay
	d.mu.Unlock()
	if first {
		time.Sleep(delay)
	}
	return d.Engine.Get(key)
}

// cool makes the next read of each record and each page of the index take some time.
func (d *coldDisk) cool(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.reads)
	d.delay = delay
}

// Reads from a slow disk delay neither each other nor reads from memory, as soon as the node has
// noticed that the disk is slow.
func TestSlowDiskDoesNotBlockALoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 0, nil)
		disk := addNodeWithSlowDisk(t, c)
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
		disk.mu.Lock()
		defer disk.mu.Unlock()
		again := 0
		for i := range reads {
			again += disk.reads[string(kvstore.NewKey(fmt.Sprint("key ", i)).Data())] - 1
		}
		if again > 0 {
			t.Errorf("%d of %d records were read again from the engine", again, reads)
		}
	})
}

// A node with a slow disk does not prefetch what it has in memory.
func TestCachedRecordsAreNotPrefetched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := tunedCluster(t, 0, nil, func(o *node.Options) { o.RecordCacheBytes = 1 << 20 })
		disk := addNodeWithSlowDisk(t, c)
		c.get(0, "one")
		c.get(0, "another one") // now the node has noticed that the disk is slow
		key := kvstore.NewKey("k")
		c.get(0, "k")
		if r := c.nodes[0].Do(t.Context(), &clientop.Request{Op: clientop.OpPut, Key: key}, time.Minute); r.Code != contract.CodeOK {
			t.Fatalf("the put ends with %v", r.Code)
		}
		c.get(0, "k")
		disk.mu.Lock()
		defer disk.mu.Unlock()
		if n := disk.reads[string(key.Data())]; n != 1 {
			t.Errorf("a get, a put and a get have read the key %d times from the engine; want once", n)
		}
	})
}

const testCollections, testRows = 100, 40

// coldRows starts a node with collections, whose disk then becomes slow. It has no caches.
func coldRows(t *testing.T, delay time.Duration) (c *cluster, collection func(int) kvstore.Collection) {
	c, disk := newCluster(t, 0, nil), &coldDisk{reads: map[string]int{}}
	c.add(0, func(e runtime.Engine) runtime.Engine {
		disk.Engine = e
		return disk
	})
	await(t, c.nodes[0], func(s telemetry.ClusterStatus) bool { return s.Serving })
	collection = func(i int) kvstore.Collection {
		return kvstore.NewCollection(c.nodes[0].Partitions(), fmt.Sprint("inbox/", i))
	}
	for i := range testCollections * testRows {
		c.putRow(collection(i / testRows).Row(fmt.Append(nil, i)))
	}
	disk.cool(delay)
	c.get(0, "in memory")
	c.get(0, "another one") // now the node has noticed if the disk is slow
	return c, collection
}

// Many ranges, new watchers and new rows delay a get by little, whether the node reads the disk on its loop or beside it.
func TestRowsDoNotBlockALoop(t *testing.T) {
	for _, delay := range []time.Duration{50 * time.Microsecond, 20 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c, collection := coldRows(t, delay)
			var all sync.WaitGroup
			for i := range testCollections {
				all.Go(func() {
					if i%3 == 0 {
						c.putRow(collection(i).Row([]byte("new")))
					} else if got := readRows(t, c.nodes[0], collection(i), i%3 == 1, time.Minute); got != testRows {
						t.Errorf("collection %d has %d rows", i, got)
					}
				})
			}
			var slowest time.Duration
			for range 20 {
				time.Sleep(delay)
				began := time.Now()
				c.get(0, "in memory")
				slowest = max(slowest, time.Since(began))
			}
			// A page can leave the cache during a prefetch. The loop then reads it.
			if all.Wait(); slowest > 2*delay+10*time.Millisecond {
				t.Errorf("with reads of %v, a get from memory took %v", delay, slowest)
			}
		})
	}
}

// A node that gets more ranges than its disk can read refuses some, and answers each one that it has read.
func TestOverloadByRanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, collection := coldRows(t, 20*time.Millisecond)
		var all sync.WaitGroup
		var answered atomic.Int64
		began := time.Now()
		for i := range testCollections {
			all.Go(func() { answered.Add(int64(readRows(t, c.nodes[0], collection(i), false, time.Second) / testRows)) })
		}
		if all.Wait(); answered.Load() < 10 || answered.Load() == testCollections || time.Since(began) > time.Second/2 {
			t.Errorf("%d ranges are answered, and the others are refused within %v", answered.Load(), time.Since(began))
		}
	})
}

// readRows returns how many rows a range or the first step of a watch has.
func readRows(t *testing.T, n *runtime.Runtime, c kvstore.Collection, watch bool, timeout time.Duration) int {
	q := &clientop.Request{Op: clientop.OpRange, List: &clientop.ListOptions{Rows: &kvstore.RowRange{Collection: c}, Data: true}}
	if watch {
		q = &clientop.Request{Op: clientop.OpWatch, Watch: &clientop.Watch{Collection: c}}
	}
	switch r := n.Do(t.Context(), q, timeout); {
	case r.Code != contract.CodeOK:
		return 0
	case watch:
		return len(r.Events.Items)
	default:
		return len(r.Page.Items)
	}
}

func (c *cluster) putRow(row kvstore.Key) {
	c.t.Helper()
	if r := c.nodes[0].Do(c.t.Context(), &clientop.Request{Op: clientop.OpPut, Key: row}, time.Minute); r.Code != contract.CodeOK {
		c.t.Fatalf("the put ends with %v", r.Code)
	}
}

// addNodeWithSlowDisk adds the first node of a cluster, and waits until it serves.
func addNodeWithSlowDisk(t *testing.T, c *cluster) *coldDisk {
	t.Helper()
	disk := &coldDisk{delay: 10 * time.Millisecond, reads: map[string]int{}}
	c.add(0, func(e runtime.Engine) runtime.Engine {
		disk.Engine = e
		return disk
	})
	await(t, c.nodes[0], func(s telemetry.ClusterStatus) bool { return s.Serving })
	synctest.Sleep(5500 * time.Millisecond) // after its start, each loop reads a record for each of its partitions
	return disk
}
