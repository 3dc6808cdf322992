package redis

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

var cacheCheck = flag.Bool("cache.check", false, "run the tests of --cache-limit and of full nodes, which mount small disks and need a mount namespace of their own")

const (
	cacheDatabase  = 2
	smallDiskBytes = 320 << 20
)

// startCacheCluster starts three nodes with a cache limit. Each has a small disk.
func startCacheCluster(t *testing.T, limit int, settings ...string) procs.Cluster {
	t.Helper()
	nodes := startOnSmallDisks(t, smallDiskBytes, append(settings, "--cache-limit", fmt.Sprintf("%d=%d", cacheDatabase, limit))...)
	awaitCaches(t, nodes)
	return nodes
}

// startOnSmallDisks starts three nodes, and waits until they serve guarded keys. With 0 bytes it mounts no disks.
func startOnSmallDisks(t *testing.T, diskBytes int, settings ...string) procs.Cluster {
	t.Helper()
	if !*cacheCheck {
		t.Skip("run make cache-check or make full-check")
	}
	run := func(program string, args ...string) {
		if said, err := exec.CommandContext(context.WithoutCancel(t.Context()), program, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", program, err, said)
		}
	}
	dir := t.TempDir()
	nodes := procs.NewCluster(program, dir, 3, settings...)
	for _, n := range nodes {
		if diskBytes == 0 {
			break
		}
		disk := filepath.Join(dir, n.ID)
		must(t, os.Mkdir(disk, 0o700))
		run("mount", "-t", "tmpfs", "-o", fmt.Sprint("mode=700,size=", diskBytes), "none", disk)
		t.Cleanup(func() { run("umount", disk) })
	}
	must(t, nodes.Start(t.Context(), procs.AnyPort))
	t.Cleanup(nodes.Close)
	must(t, nodes.Ready(t.Context()))
	first := connectOnce(t, nodes[0].Addr, 1)
	await(t, "the first guarded write", func() error { return first.Set(t.Context(), "first", "", 0).Err() })
	return nodes
}

// connectOnce returns a client that hides no error behind a retry.
func connectOnce(t *testing.T, addr string, db int) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: addr, DB: db, ReadTimeout: time.Minute, MaxRetries: -1})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// awaitCaches waits until all nodes keep their limits, and returns the cache of the last one.
func awaitCaches(t *testing.T, nodes procs.Cluster) (cache nodestatus.Cache) {
	t.Helper()
	for _, n := range nodes {
		await(t, n.ID+" keeps its limit", func() error {
			st, err := n.Status(t.Context())
			if err != nil {
				return err
			}
			if cache = st.Caches[0]; cache.State != "active" || cache.Bytes > cache.AllowedBytes || st.Guarded == nil || st.Guarded.Changing {
				return fmt.Errorf("its cache is %+v", cache)
			}
			return nil
		})
	}
	return cache
}

// repeatInParallel calls step with the numbers below count, from several connections to each address.
func repeatInParallel(t *testing.T, addrs []string, count int, step func(c *redis.Client, i int) error) {
	const connections = 6
	var next atomic.Int64
	var clients sync.WaitGroup
	for i := range connections {
		c := connectOnce(t, addrs[i%len(addrs)], cacheDatabase)
		clients.Go(func() {
			for i := int(next.Add(1) - 1); i < count && !t.Failed(); i = int(next.Add(1) - 1) {
				if err := step(c, i); err != nil {
					t.Errorf("request %d of the cache: %v", i, err)
				}
			}
		})
	}
	clients.Wait()
}

// TestCacheOnSmallDisks writes more than a disk can hold, without TTLs. No request of the cache, of sessions or of locks may fail.
func TestCacheOnSmallDisks(t *testing.T) {
	const written, valueBytes = smallDiskBytes, 64 << 10
	for _, c := range []struct {
		name           string
		limit, running int
		settings       []string
	}{
		{"all-nodes", written / 10, 3, nil},
		{"one-node-down", written / 10, 2, nil},
		// The engine raises the full threshold of so small a disk to 25%. The low one must keep its usual distance.
		{"limit-above-disk", 2 * smallDiskBytes, 3, []string{"--room-low-share", "0.6"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			nodes := startCacheCluster(t, c.limit, c.settings...)
			running := nodes[:c.running]
			for _, n := range nodes[c.running:] {
				must(t, n.Kill())
			}
			others := newOtherApplications(t, running[0])
			ctx, stop := context.WithCancel(t.Context())
			var working sync.WaitGroup
			working.Go(func() { others.work(ctx) })
			began := time.Now()
			repeatInParallel(t, running.Addrs(), written/valueBytes, func(c *redis.Client, i int) error {
				page := make([]byte, valueBytes)
				_, _ = cryptorand.Read(page) // so that it cannot be compressed
				return c.Set(t.Context(), fmt.Sprint("page", i), page, 0).Err()
			})
			stop()
			working.Wait()
			t.Logf("%d MiB in %.0f s; %d logins with locks, the slowest in %v; largest size %d MiB; least free space %d MiB; %+v",
				written>>20, time.Since(began).Seconds(), others.logins, others.slowest, others.largest>>20, others.leastFree>>20, awaitCaches(t, running))
			for _, n := range nodes[c.running:] {
				restart(t, n)
			}
			cache := awaitCaches(t, nodes)
			if c.limit < smallDiskBytes && cache.Bytes < cache.LimitBytes*9/10 {
				t.Errorf("too much was evicted: %+v", cache)
			}
			others.checkSessions()
		})
	}
}

// otherApplications use sessions and locks at a node, and watch its status.
type otherApplications struct {
	t        *testing.T
	node     *procs.Node
	sessions []*redis.Client
	locks    *redis.Client

	logins             int
	slowest            time.Duration
	largest, leastFree uint64
	smallest           uint64 // size of the cache after its first eviction
}

func newOtherApplications(t *testing.T, n *procs.Node) *otherApplications {
	locks := connectOnce(t, n.Addr, 1)
	sessions := []*redis.Client{connectOnce(t, n.Addr, 0), locks, connectOnce(t, n.Addr, ordinaryDatabase)}
	return &otherApplications{t: t, node: n, sessions: sessions, locks: locks, leastFree: smallDiskBytes}
}

func (a *otherApplications) work(ctx context.Context) {
	pace := time.NewTicker(50 * time.Millisecond)
	defer pace.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-pace.C:
		}
		if err := a.logIn(context.WithoutCancel(ctx)); err != nil {
			a.t.Errorf("login %d: %v", a.logins, err)
			return
		}
		a.logins++
		if st, err := a.node.Status(ctx); err == nil {
			a.largest = max(a.largest, st.Caches[0].Bytes)
			a.leastFree = min(a.leastFree, st.Room.Free)
			if c := &st.Caches[0]; c.Evictions > 0 {
				a.smallest = min(cmp.Or(a.smallest, c.Bytes), max(1, c.Bytes))
			}
		}
	}
}

// logIn writes a session while it holds a lock.
func (a *otherApplications) logIn(ctx context.Context) error {
	began := time.Now()
	locked, lockErr := a.locks.SetNX(ctx, "lock", "", time.Minute).Result()
	writeErr := a.sessions[a.logins%len(a.sessions)].Set(ctx, fmt.Sprint("session", a.logins), "anna", time.Hour).Err()
	released, releaseErr := a.locks.Del(ctx, "lock").Result()
	a.slowest = max(a.slowest, time.Since(began))
	if err := errors.Join(lockErr, writeErr, releaseErr); err != nil || locked && released == 1 {
		return err
	}
	return errors.New("the lock was not free, or has disappeared")
}

func (a *otherApplications) checkSessions() {
	for i := range a.logins {
		must(a.t, a.sessions[i%len(a.sessions)].Get(a.t.Context(), fmt.Sprint("session", i)).Err())
	}
}

// TestCacheHitRate sends the same Zipfian reads to Redis with allkeys-lru, and to a cluster with space for as many keys.
func TestCacheHitRate(t *testing.T) {
	if !*cacheCheck {
		t.Skip("run make cache-check")
	}
	server := startLoadRedis(t)
	admin := connectOnce(t, server.addrs[0], cacheDatabase)
	send(t, admin, "CONFIG SET maxmemory 3mb maxmemory-policy allkeys-lru")
	want := measureHitRate(t, server.addrs)
	keys, err := admin.DBSize(t.Context()).Result()
	must(t, err)

	nodes := startCacheCluster(t, int(keys)*(len(zipfKey(0))+zipfValueBytes))
	got := measureHitRate(t, nodes.Addrs())
	t.Logf("Redis: %.1f%% hits with %d keys; cluster: %.1f%% with %d keys", want, keys, got, awaitCaches(t, nodes).Keys)
	if got < want-5 {
		t.Error("the hit rate is more than five points below that of Redis")
	}
}

const zipfValueBytes = 1000

func zipfKey(rank uint64) string { return fmt.Sprintf("page%06d", rank) }

// measureHitRate reads keys and writes the missing ones. It returns the percentage of hits after the cache has filled.
func measureHitRate(t *testing.T, addrs []string) float64 {
	const keys, warmUp, reads, readsPerSecond = 30_000, 12_000, 20_000, 1000
	zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.001, 1, keys-1)
	ranks := make([]uint64, warmUp+reads)
	for i := range ranks {
		ranks[i] = zipf.Uint64()
	}
	var hits atomic.Int64
	began := time.Now()
	repeatInParallel(t, addrs, len(ranks), func(c *redis.Client, i int) error {
		due := began.Add(time.Duration(i) * time.Second / readsPerSecond)
		time.Sleep(time.Until(due)) // real time: the LRU clock of Redis counts whole seconds, so full speed would be unfair to it
		err := c.Get(t.Context(), zipfKey(ranks[i])).Err()
		if errors.Is(err, redis.Nil) {
			return c.Set(t.Context(), zipfKey(ranks[i]), make([]byte, zipfValueBytes), 0).Err()
		}
		if i >= warmUp {
			hits.Add(1)
		}
		return err
	})
	return 100 * float64(hits.Load()) / reads
}
