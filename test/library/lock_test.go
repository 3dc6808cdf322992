//go:build long || race || simbugs

package library

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/store"
)

const lockTTL = 3 * time.Second

// outsider returns a client that no cut between the nodes affects. It learns the topology from n1.
func (l *lab) outsider() *client.Client {
	cfg := client.DefaultConfig()
	cfg.Dial = l.net.Dialer("outside")
	return must(client.New(l.t.Context(), []string{"n1:7171"}, cfg))(l.t)
}

// Renewals do not wait for a node that has failed.
func TestVirtualLocksOutliveANode(t *testing.T) {
	long.Only(t)
	for name, fail := range map[string]func(*lab){
		"killed":  func(l *lab) { l.powerOff(0) },
		"paused":  func(l *lab) { l.net.Split(l.names(0), append(l.names(1, 2), "outside")) }, // its connections stay open
		"cut off": func(l *lab) { l.split(0) },
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, 3, 6, nil, func(t *testing.T, l *lab) {
				c := l.outsider()
				defer c.Close()
				var locks []*store.Lock
				for i := range 16 { // n1 is the first owner of some of them
					s := []store.GuardedStore{c, l.hosts[1].node}[i%2]
					locks = append(locks, must(s.Guarded(fmt.Sprint("lock-", i)).Lock(t.Context(), store.WithTTL(lockTTL)))(t))
				}
				l.pass(lockTTL)
				fail(l)
				var longest time.Duration
				for range 1500 { // until long after all know of the failure
					l.pass(10 * time.Millisecond)
					for _, lock := range locks {
						longest = max(longest, lockTTL*2/3-lock.Remaining())
					}
				}
				if t.Log("the longest renewal took", longest); longest > 200*time.Millisecond {
					t.Error("that is too long")
				}
				for _, lock := range locks {
					if err := lock.Unlock(); err != nil {
						t.Error(err)
					}
				}
				if l.net.Heal(); l.hosts[0].node == nil {
					<-l.hosts[0].ended
				}
			})
		})
	}
}

// A holder on the smaller side of a cut has time to stop before the larger side gives the lock to another one.
func TestVirtualLockIsLostInACut(t *testing.T) {
	inLab(t, 3, 7, nil, func(t *testing.T, l *lab) {
		lock := func(i int) *dynamo.Lock {
			return must(l.hosts[i].node.Guarded("lock").Lock(t.Context(), dynamo.WithTTL(lockTTL)))(t)
		}
		first, ended := lock(0), make(chan time.Time, 1)
		context.AfterFunc(first.Context(), func() { ended <- time.Now() })
		l.pass(2 * lockTTL)
		l.split(0)
		second := lock(1)
		if margin := time.Since(<-ended); margin < lockTTL/5 {
			t.Errorf("the first holder had %v to stop", margin)
		}
		wantGrowing(t, first.Token(), second.Token())
		l.net.Heal()
		l.awaitGuarded(l.hosts[0].node, "lock")
		wantError(t, first.Unlock(), dynamo.ErrLockLost)
		if err := second.Unlock(); err != nil {
			t.Error(err)
		}
	})
}

// The Go client gets past a first owner that is cut off from its peers, also when that owner reports them as dead.
func TestVirtualClientAvoidsIsolatedOwner(t *testing.T) {
	inLab(t, 3, 8, nil, func(t *testing.T, l *lab) {
		c := l.outsider()
		defer c.Close()
		l.awaitGuarded(l.hosts[0].node, "key")
		l.split(0)
		failures := 0
		for i := range 150 {
			if _, err := c.Guarded(fmt.Sprint("key-", i%8)).Put(t.Context(), nil); err != nil {
				failures++
			}
			l.pass(100 * time.Millisecond)
		}
		if failures > 1 { // the outcome of the first one may be unknown
			t.Errorf("%d writes have failed", failures)
		}
		l.net.Heal()
	})
}

func TestLockHasOneHolder(t *testing.T) {
	t.Parallel()
	onBothGuarded(t, func(t *testing.T, s store.GuardedStore, node *dynamo.Node) {
		var holders atomic.Int32
		var highest atomic.Uint64
		var all sync.WaitGroup
		for i := range 8 {
			waiter := []store.GuardedStore{s, node}[i%2] // those of one client would only meet in its queue
			all.Go(func() {
				lock, err := waiter.Guarded("lock", store.WithTTL(time.Hour), store.WithDatabase(2)).Lock(t.Context())
				if err != nil {
					t.Error(err)
					return
				}
				if holders.Add(1) != 1 || highest.Swap(lock.Token()) >= lock.Token() {
					t.Errorf("the lock with the token %d is not alone, or not the newest", lock.Token())
				}
				if _, err := s.Guarded("lock", store.WithDatabase(2)).Get(lock.Context()); err != nil {
					t.Error(err)
				}
				holders.Add(-1)
				if err := lock.Unlock(); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
	})
}
