package sim_test

import (
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

// TestDiskContract tests that the simulated disk fulfils the contract of real storage engines.
func TestDiskContract(t *testing.T) {
	storagetest.Crash(t, func(testing.TB) storagetest.CrashDisk { return &modelDisk{disk: sim.NewDisk()} })
}

// modelDisk adapts a sim.Disk to the test suite, which needs locks and an engine with a
// goroutine.
type modelDisk struct {
	mu     sync.Mutex // guards disk and its engine's fields
	disk   *sim.Disk
	engine *modelEngine
}

func (m *modelDisk) Open(testing.TB) storage.Engine {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disk.Recover()
	m.engine = &modelEngine{on: m, wake: sync.NewCond(&m.mu), ended: make(chan struct{})}
	go m.engine.complete()
	return m.engine
}

func (m *modelDisk) Crash(_ testing.TB, seed uint64) {
	m.mu.Lock()
	m.disk.Crash(rand.New(rand.NewPCG(seed, 0)))
	e := m.engine
	if e != nil {
		e.gone = true
		e.wake.Broadcast()
	}
	m.mu.Unlock()
	if e != nil {
		<-e.ended
	}
}

// modelEngine is an engine on a modelDisk.
type modelEngine struct {
	on      *modelDisk
	wake    *sync.Cond
	waiting []waiting // in the order of the commits
	gone    bool
	ended   chan struct{}
}

// waiting is a batch whose callback was not called yet.
type waiting struct {
	number uint64
	sync   bool
	done   func(error)
}

func (e *modelEngine) Get(key []byte) ([]byte, error) {
	e.on.mu.Lock()
	defer e.on.mu.Unlock()
	if e.gone {
		return nil, storage.ErrClosed
	}
	return e.on.disk.Get(key)
}

func (e *modelEngine) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	e.on.mu.Lock()
	defer e.on.mu.Unlock()
	if e.gone {
		return nil, storage.ErrClosed
	}
	return e.on.disk.Scan(from, to, limit, f)
}

func (e *modelEngine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	e.on.mu.Lock()
	if e.gone {
		e.on.mu.Unlock()
		done(storage.ErrClosed)
		return
	}
	defer e.on.mu.Unlock()
	number, err := e.on.disk.Append(batch)
	if err != nil {
		panic(err) // a crash sets gone
	}
	e.waiting = append(e.waiting, waiting{number, d == kvstore.Sync, done})
	e.wake.Signal()
}

// complete is the engine's goroutine. It syncs the disk and calls the callbacks.
func (e *modelEngine) complete() {
	defer close(e.ended)
	for {
		e.on.mu.Lock()
		for len(e.waiting) == 0 && !e.gone {
			e.wake.Wait()
		}
		batches := e.waiting
		e.waiting = nil
		gone := e.gone
		last := uint64(0)
		for _, b := range batches {
			if b.sync {
				last = b.number
			}
		}
		if !gone {
			e.on.disk.Sync(last)
		}
		e.on.mu.Unlock()
		for _, b := range batches {
			if gone {
				b.done(storage.ErrClosed)
			} else {
				b.done(nil)
			}
		}
		if gone {
			return
		}
	}
}

func (e *modelEngine) Stats() storage.Stats { return storage.Stats{} }

func (e *modelEngine) Close() error {
	e.on.mu.Lock()
	if !e.gone {
		e.on.disk.Sync(e.on.disk.Last())
		e.gone = true
		e.wake.Broadcast()
	}
	e.on.mu.Unlock()
	<-e.ended
	return nil
}
