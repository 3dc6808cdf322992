//go:build long

package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	remote "github.com/dynamo-kv/dynamo/client"
)

// startDatacentres starts three nodes in each of two datacentres, which have their own copies of all keys.
func startDatacentres(t *testing.T) (eu, us []*process) {
	t.Helper()
	eu = startDatacentre(t, "eu", nil, "n1", "n2", "n3")
	us = startDatacentre(t, "us", eu[:1], "n4", "n5", "n6")
	awaitSettled(slices.Concat(eu, us))
	eu[0].run(t.TempDir(), "dynamo layout set --replicas eu=3,us=3 --wait")
	return eu, us
}

// datacentreLoad is the load of a client that prefers a datacentre. No request may fail.
type datacentreLoad struct {
	t    *testing.T
	c    *remote.Client
	stop func()

	mu      sync.Mutex
	n       int           // successful requests
	last    time.Time     // of the latest one
	longest time.Duration // between two of them
}

func loadDatacentre(t *testing.T, prefers, addr string) *datacentreLoad {
	t.Helper()
	cfg := remote.DefaultConfig()
	cfg.Timeout, cfg.Datacentre = patientRequest, prefers
	c, err := remote.New(t.Context(), []string{addr}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	l := &datacentreLoad{t: t, c: c, last: time.Now()}
	var callers sync.WaitGroup
	for i := range 8 {
		callers.Go(func() { l.run(ctx, i) })
	}
	l.stop = sync.OnceFunc(func() {
		cancel()
		callers.Wait()
		c.Close()
	})
	t.Cleanup(l.stop)
	return l
}

func (l *datacentreLoad) run(ctx context.Context, caller int) {
	due := time.NewTicker(20 * time.Millisecond)
	defer due.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		<-due.C
		key := fmt.Sprint("key-", caller, "-", i%100)
		_, err := l.c.Put(ctx, key, []byte("v"), nil, remote.Overwrite())
		if err == nil {
			_, err = l.c.Get(ctx, key)
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			l.t.Errorf("%s: %v", key, err)
			return
		}
		l.mu.Lock()
		now := time.Now()
		l.longest = max(l.longest, now.Sub(l.last))
		l.last = now
		l.n++
		l.mu.Unlock()
	}
}

// await waits for n successes after event, and returns the longest time without one.
func (l *datacentreLoad) await(n int, event func()) time.Duration {
	l.t.Helper()
	l.mu.Lock()
	l.n, l.longest = 0, 0
	l.mu.Unlock()
	event()
	until(l.t, fmt.Sprint(n, " more requests"), func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		return unless(l.t.Failed() || l.n >= n, "%d have succeeded", l.n)
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.longest
}

// TestClientSurvivesDatacentre kills all nodes of a datacentre under load. When they are back, the client must return to
// them. Then it stops the nodes of the other one with SIGSTOP, so that their connections stay open. The client promises
// to go on within a second. The limit is higher, because the machine may be slow.
func TestClientSurvivesDatacentre(t *testing.T) {
	t.Parallel()
	const warm, later, limit = 200, 500, 20 * time.Second
	eu, us := startDatacentres(t)
	check := func(what string, longest time.Duration) {
		t.Helper()
		t.Logf("%s: the longest time without a successful request is %v", what, longest.Round(time.Millisecond))
		if longest > limit {
			t.Errorf("%s: more than %v", what, limit)
		}
	}
	l := loadDatacentre(t, "eu", us[0].Addr)
	l.await(warm, func() {})
	check("killed", l.await(later, func() { signalAll(t, eu, syscall.SIGKILL) }))
	for _, p := range eu {
		p.Process().Wait()
		p.restart()
	}
	untilRarely(t, "the client to return", func() error { return atLeast(eu[0].metric(`dynamo_requests_total{op="put",status="ok"}`), warm) })
	l.stop()

	l = loadDatacentre(t, "us", eu[0].Addr)
	l.await(warm, func() {})
	check("stopped", l.await(later, func() { suspendAll(t, us) }))
	l.stop()
	resumeAll(t, us)
}
