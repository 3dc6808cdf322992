package runtime_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// diskFault says how long the calls of an engine block their callers.
type diskFault struct {
	get, scan, commit, stats time.Duration
	compacts                 bool // the engine completes fsyncs meanwhile
}

// faultyEngine is an engine with a diskFault, which ends when repaired is closed.
type faultyEngine struct {
	runtime.Engine
	fault    atomic.Pointer[diskFault]
	repaired chan struct{}
}

func (e *faultyEngine) block(d time.Duration) {
	select {
	case <-time.After(d):
	case <-e.repaired:
	}
}

func (e *faultyEngine) Get(key []byte) ([]byte, error) {
	e.block(e.fault.Load().get)
	return e.Engine.Get(key)
}

func (e *faultyEngine) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	e.block(e.fault.Load().scan)
	return e.Engine.Scan(from, to, limit, f)
}

func (e *faultyEngine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	e.block(e.fault.Load().commit)
	e.Engine.Commit(batch, d, done)
}

func (e *faultyEngine) Stats() (s storage.Stats) {
	e.block(e.fault.Load().stats)
	if e.fault.Load().compacts {
		s.Fsyncs = uint64(time.Now().Unix() / 10)
	}
	return s
}

// A node whose disk blocks its loops does not serve, and counts as dead, until the disk answers. Slow and busy disks do
// not hang.
func TestDiskHangs(t *testing.T) {
	const slow, forever = 10 * time.Second, time.Hour
	for name, test := range map[string]struct {
		fault       diskFault
		idle, hangs bool
	}{
		"gets":                    {fault: diskFault{get: forever}, hangs: true},
		"gets beside compactions": {fault: diskFault{get: forever, compacts: true}, hangs: true},
		"scans":                   {fault: diskFault{scan: forever}, hangs: true},
		"commits and stats":       {fault: diskFault{commit: forever, stats: forever}, hangs: true},
		"only commits of Control": {fault: diskFault{commit: forever}, idle: true, hangs: true},
		"slow":                    {fault: diskFault{get: slow, scan: slow, commit: slow}},
		"busy":                    {fault: diskFault{commit: forever, compacts: true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var disk *faultyEngine // of the last node
				c := newCluster(t, 3, func(e runtime.Engine) runtime.Engine {
					disk = &faultyEngine{Engine: e, repaired: make(chan struct{})}
					disk.fault.Store(new(diskFault))
					return disk
				})
				n := c.nodes[2]
				disk.fault.Store(&test.fault)
				if !test.idle {
					go c.put(2, "k", "v")
					n.StoredKeys() // scans
				}
				alarmed := false
				for range 90 {
					time.Sleep(time.Second)
					alarmed = alarmed || n.Status().DiskHangs
				}
				own, peer := n.Status(), c.nodes[0].Status()
				if alarmed != test.hangs || own.Serving == test.hangs {
					t.Errorf("the node has reported a hung disk: %t, and serves: %t", alarmed, own.Serving)
				}
				if status := peer.Member("n3").Status; test.hangs && status != core.Dead {
					t.Errorf("its peer counts it as %v", status)
				}
				began := time.Now()
				n.StorageStats()
				if took := time.Since(began); took > time.Second {
					t.Errorf("metrics wait for the disk for %v", took)
				}
				close(disk.repaired)
				await(t, n, func(s telemetry.ClusterStatus) bool { return s.Serving })
				await(t, c.nodes[0], func(s telemetry.ClusterStatus) bool { return s.Member("n3").Status == core.Alive })
			})
		})
	}
}
