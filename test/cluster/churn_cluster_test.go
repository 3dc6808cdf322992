//go:build churn

package cluster

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	remote "github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

var (
	churnProgram = flag.String("churn.program", "", "absolute path of the program; empty builds that of the working tree")
	churnEngine  = flag.String("churn.engine", "pebble", "storage engine")
	churnMemory  = flag.Int64("churn.memory", 4<<30, "--max-memory-bytes of each node with the engine memory; 0 means no limit")
	churnArgs    = flag.String("churn.args", "", "further flags of dynamo serve, separated by spaces")
	churnCallers = flag.Int("churn.callers", 128, "limit of concurrent puts")
	churnTTL     = flag.Duration("churn.ttl", time.Minute, "TTL of the keys")
	churnLine    = flag.Duration("churn.line", time.Minute, "time between two printed lines")
)

const (
	churnNodes      = 3 // each stores all keys
	churnValueBytes = 100
	samplesPerLine  = 6 // so that a mean does not depend on where the lines fall within a removal round
	churnRetryPause = 100 * time.Millisecond
)

// churn is a cluster with default settings that gets new keys with a TTL.
type churn struct {
	bench.DB // nil, because the load only calls Put

	t      *testing.T
	nodes  []*process
	client *remote.Client

	begun, written, failed atomic.Int64 // keys, keys and attempts
}

func startChurn(t *testing.T) *churn {
	c := &churn{t: t}
	for i := range churnNodes {
		args := []string{"--engine", *churnEngine}
		if *churnEngine == "memory" {
			args = append(args, "--max-memory-bytes", fmt.Sprint(*churnMemory))
		}
		if i > 0 {
			args = append(args, "--join", c.nodes[0].Addr)
		}
		p := newProcess(t, fmt.Sprint("n", i+1), t.TempDir(), append(args, strings.Fields(*churnArgs)...)...)
		p.Program = *churnProgram
		p.start(ownHost() + ":0")
		c.nodes = append(c.nodes, p)
	}
	awaitSettled(c.nodes)
	c.client = newClient(t, c.nodes...)
	return c
}

// Put writes a new key instead of the given one. It repeats a failed put, which may have been stored, so that the number of
// stored keys is known.
func (c *churn) Put(ctx context.Context, _ string, value []byte) error {
	key := fmt.Sprintf("churn-%010d", c.begun.Add(1))
	_, err := c.client.Put(ctx, key, value, nil, remote.WithTTL(*churnTTL))
	for err != nil {
		if c.failed.Add(1) == 1 {
			c.t.Logf("the first error: %v", err)
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(churnRetryPause):
		}
		_, err = c.client.Put(ctx, key, value, nil, remote.WithTTL(*churnTTL), remote.Overwrite())
	}
	c.written.Add(1)
	return nil
}

// load returns a load of puts. keys is the number that its Fill writes.
func (c *churn) load(keys uint64) *bench.Load {
	puts, err := bench.ParseOp("put")
	if err != nil {
		c.t.Fatal(err)
	}
	return bench.New(c, bench.Options{
		Workload: puts, Distribution: puts.Distribution, Keys: keys, ValueBytes: churnValueBytes, Callers: *churnCallers, Timeout: patientRequest,
	})
}

// churnSample has the figures of a cluster at one time.
type churnSample struct {
	at              time.Time
	written, failed float64
	cpu             float64 // seconds of all nodes together

	// The others are means of the nodes.
	removed      float64
	records      float64 // written and not removed
	engineKeys   float64 // including indexes; −1 if the engine does not count them
	memory, disk float64 // bytes
	cached       float64 // bytes in the cache of records, which are a part of memory
}

func (c *churn) sample() churnSample {
	s := churnSample{at: time.Now(), written: float64(c.written.Load()), failed: float64(c.failed.Load())}
	var pages [][]byte
	for _, p := range c.nodes {
		pages = append(pages, p.metrics())
	}
	sum := func(series string) (all float64) {
		for i, p := range c.nodes {
			all += p.metricIn(pages[i], series)
		}
		return all
	}
	s.cpu = sum("process_cpu_seconds_total")
	s.removed = sum("dynamo_tombstones_reaped_total") / churnNodes
	s.records = s.written - s.removed
	s.engineKeys = sum("dynamo_storage_keys") / churnNodes
	s.memory = sum("process_resident_memory_bytes") / churnNodes
	s.cached = sum("dynamo_record_cache_bytes") / churnNodes
	s.disk = sum("dynamo_storage_disk_bytes") / churnNodes
	return s
}

// watch takes samples and prints lines, for a time or until done returns true. done may be nil.
func (c *churn) watch(limit time.Duration, done func(churnSample) bool) []churnSample {
	samples := []churnSample{c.sample()}
	ticker := time.NewTicker(*churnLine / samplesPerLine)
	defer ticker.Stop()
	first, printed := samples[0], samples[0]
	for {
		<-ticker.C
		s := c.sample()
		samples = append(samples, s)
		over := s.at.Sub(first.at) >= limit || done != nil && done(s)
		if over || len(samples)%samplesPerLine == 1 {
			c.t.Logf("%6v: %s", s.at.Sub(first.at).Round(time.Second), s.lineSince(printed))
			printed = s
		}
		if over {
			return samples
		}
	}
}

func (s churnSample) lineSince(before churnSample) string {
	seconds := s.at.Sub(before.at).Seconds()
	line := fmt.Sprintf("%6.0f puts/s, %.0f errors, %.2f cores; each node: %8.0f records, %8.0f removed (%5.0f/s), memory %4.0f MB (%4.0f cached), disk %4.0f MB",
		(s.written-before.written)/seconds, s.failed-before.failed, (s.cpu-before.cpu)/seconds,
		s.records, s.removed, (s.removed-before.removed)/seconds, s.memory/1e6, s.cached/1e6, s.disk/1e6)
	if s.engineKeys >= 0 {
		line += fmt.Sprintf(", %.0f keys in the engine", s.engineKeys)
	}
	return line
}
