package redis

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

var cacheFor = flag.Duration("cache.for", 10*time.Minute, "for how long TestCacheInMemory writes")

// TestCacheInMemory writes new small keys as fast as it can. Each node has the memory that dynamo size advises.
func TestCacheInMemory(t *testing.T) {
	const limit, keyBytes, valueBytes, connections = 64 << 20, 16, 200, 48
	if !*cacheCheck {
		t.Skip("run make cache-check")
	}
	var estimate struct {
		Provide struct {
			Memory uint64 `json:"memory_bytes"`
		}
	}
	printed, err := exec.CommandContext(t.Context(), program, "size", "--json", "--engine", "memory",
		"--cache-limit", strconv.Itoa(limit), "--key", strconv.Itoa(keyBytes), "--value", strconv.Itoa(valueBytes)).Output()
	must(t, err)
	must(t, json.Unmarshal(printed, &estimate))
	t.Setenv("GOMEMLIMIT", fmt.Sprint(estimate.Provide.Memory))
	nodes := startOnSmallDisks(t, 0, "--engine", "memory", "--cache-limit", fmt.Sprint(cacheDatabase, "=", limit))
	awaitCaches(t, nodes)

	ctx, stop := context.WithTimeout(t.Context(), *cacheFor)
	defer stop()
	var clients sync.WaitGroup
	others := newOtherApplications(t, nodes[0])
	clients.Go(func() { others.work(ctx) })
	var written atomic.Int64
	for i := range connections {
		c := connectOnce(t, nodes[i%len(nodes)].Addr, cacheDatabase)
		clients.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				key := fmt.Sprintf("%0*d", keyBytes, written.Add(1))
				if err := c.Set(context.WithoutCancel(ctx), key, randomText(valueBytes), 0).Err(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	clients.Wait()

	t.Logf("%d keys; %d logins with locks, the slowest in %v; after its limit was reached, the cache had %d to %d MiB",
		written.Load(), others.logins, others.slowest, others.smallest>>20, others.largest>>20)
	if others.smallest < limit*8/10 {
		t.Error("the cache has not kept 80% of its limit")
	}
	for _, n := range nodes {
		peak := peakMemory(t, n)
		t.Logf("%s has used %d MiB; dynamo size states %d MiB", n.ID, peak>>20, estimate.Provide.Memory>>20)
		if peak > estimate.Provide.Memory {
			t.Errorf("%s has exceeded the estimate", n.ID)
		}
	}
	others.checkSessions()
}

// peakMemory returns the largest resident size of a node's process.
func peakMemory(t *testing.T, n *procs.Node) uint64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Process().PID()))
	must(t, err)
	kib, err := strconv.ParseUint(string(regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(status)[1]), 10, 64)
	must(t, err)
	return kib << 10
}
