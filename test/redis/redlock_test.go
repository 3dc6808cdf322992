package redis

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
)

// TestRedlock takes locks with redsync, a client for Redlock. The whole cluster is its only instance.
func TestRedlock(t *testing.T) { compareWithRedis(t, nil, useRedsync) }

func useRedsync(t *testing.T, addrs []string) {
	nodes := connectAll(t, addrs)
	var holders atomic.Int32
	var callers sync.WaitGroup
	for i := range 16 {
		locks := redsync.New(goredis.NewPool(nodes[i%len(nodes)]))
		callers.Go(func() {
			lock := locks.NewMutex("job", redsync.WithExpiry(10*time.Minute), redsync.WithTries(10_000), redsync.WithRetryDelay(5*time.Millisecond))
			if err := lock.LockContext(t.Context()); err != nil {
				t.Error(err)
				return
			}
			if n := holders.Add(1); n != 1 {
				t.Errorf("the lock has %d holders", n)
			}
			if ok, err := lock.ExtendContext(t.Context()); !ok {
				t.Errorf("the lock was not extended: %v", err)
			}
			holders.Add(-1)
			if ok, err := lock.UnlockContext(t.Context()); !ok {
				t.Errorf("the lock was not released: %v", err)
			}
		})
	}
	callers.Wait()
}
