//go:build long

package cluster

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	remote "github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// TestManyValuesExpire is short by default. `make expiry` runs it with more keys.
var (
	expiryKeys = flag.Int("expiry.keys", 1000, "number of keys of 1 KiB that end together")
	expiryOver = flag.Duration("expiry.over", time.Second, "time within which they end")
	expiryRate = flag.Int("expiry.rate", 20, "requests a second beside them")
	expiryFill = flag.Int("expiry.fill", 1000, "keys a second that can be written for certain")
)

// TestManyValuesExpire lets many values expire within a short time, beside a steady load. No request fails, all values
// read as deleted, and the nodes drop their data. It prints the latencies, and when the space is free again.
func TestManyValuesExpire(t *testing.T) {
	t.Parallel()
	nodes, _ := startMembers(t, 3)
	c := newClient(t, nodes[0])
	sum := func(metric string) (all float64) {
		for _, p := range nodes {
			all += p.metric(metric)
		}
		return all
	}

	values := make([]byte, 1<<20) // random, so that the engines cannot compress them
	_, _ = rand.NewChaCha8([32]byte{}).Read(values)
	first := time.Now().Add(time.Second * time.Duration(*expiryKeys / *expiryFill + 2))
	began := time.Now()
	eachBy(t, 128, *expiryKeys, func(i int) error {
		expires := first.Add(*expiryOver * time.Duration(i) / time.Duration(*expiryKeys))
		start := i * 1021 % (len(values) - 1024)
		for {
			_, err := c.Put(t.Context(), fmt.Sprint("ends-", i), values[start:start+1024], nil, remote.WithExpires(expires))
			switch {
			case errors.Is(err, remote.ErrOverloaded): // the nodes have the same machine, and get more than they can write
				time.Sleep(100 * time.Millisecond) // real time: a client backs off
			case errors.Is(err, remote.ErrInvalidRequest) && time.Now().After(expires): // the machine is slow
				expires = time.Now().Add(time.Second)
			default:
				return err
			}
		}
	})
	full := sum("dynamo_storage_disk_bytes")
	t.Logf("%d keys are written after %v, and take %.0f MB; the first one ends in %v", *expiryKeys, time.Since(began).Round(time.Second), full/1e6, time.Until(first).Round(time.Second))
	load := startSteady(t, *expiryRate, &balanced{nodes: nodes})
	defer load.end()
	load.awaitRequests(*expiryRate)
	load.p99()
	time.Sleep(time.Until(first)) // real time: the TTL of the first value
	quiet := load.p99()
	copies := 3 * float64(*expiryKeys)
	eventually.SucceedsWithin(t, time.Hour, time.Second/2, "all nodes to drop all values", func() error { return atLeast(sum("dynamo_ended_values_dropped_total"), copies) })
	took, busy := time.Since(first), load.p99()
	t.Logf("all data was dropped %v after the first end: p99 %v, %.2f times the %v before", took.Round(time.Second),
		busy.Round(100*time.Microsecond), float64(busy)/float64(quiet), quiet.Round(100*time.Microsecond))
	for i := 0; i < *expiryKeys; i += max(1, *expiryKeys/1000) {
		r, err := c.Get(t.Context(), fmt.Sprint("ends-", i))
		if !errors.Is(err, remote.ErrKeyNotFound) || r.Context.Token() == "" {
			t.Fatalf("after its end key %d reads %v, %v", i, r, err)
		}
	}
	if *expiryKeys < 100_000 {
		return
	}
	eventually.SucceedsWithin(t, 10*time.Minute, 15*time.Second, "the space of the values", func() error {
		now := sum("dynamo_storage_disk_bytes")
		t.Logf("%v after the first end the engines take %.0f MB, %.0f %%; p99 %v", time.Since(first).Round(time.Second), now/1e6, 100*now/full, load.p99().Round(100*time.Microsecond))
		return unless(now < full/4, "%.0f MB of %.0f MB are still used", now/1e6, full/1e6)
	})
}
