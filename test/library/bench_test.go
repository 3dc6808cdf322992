//go:build long || race || simbugs

package library

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/osutil/self"
	"github.com/dynamo-kv/dynamo/internal/testkit/documents"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// benchCluster starts three nodes in this process, with real connections. So the CPU time of the
// process is that of all three.
func benchCluster(b *testing.B, engine string) []*dynamo.Node {
	b.Helper()
	return tunedBenchCluster(b, engine, func(*dynamo.Config) {})
}

// tunedBenchCluster is benchCluster with changes to the configuration.
func tunedBenchCluster(b *testing.B, engine string, tune func(*dynamo.Config)) []*dynamo.Node {
	b.Helper()
	var nodes []*dynamo.Node
	for i := range 3 {
		cfg := dynamo.DefaultConfig()
		cfg.StorageEngine = engine
		cfg.StoragePath = b.TempDir()
		tune(cfg)
		n, err := testnode.New(b, fmt.Sprintf("n%d", i+1), testnode.AnyPort, cfg)
		if err != nil {
			b.Fatal(err)
		}
		if err := n.Start(); err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = n.Stop() })
		nodes = append(nodes, n)
		if i > 0 {
			if err := n.Join([]string{nodes[0].Addr()}); err != nil {
				b.Fatal(err)
			}
		}
	}
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	for _, n := range nodes {
		if err := n.Ready(ctx); err != nil {
			b.Fatal(err)
		}
	}
	return nodes
}

// traffic counts the messages and commits of some nodes.
type traffic struct{ envelopes, messages, commits, syncs uint64 }

func trafficOf(nodes []*dynamo.Node) traffic {
	var t traffic
	for _, n := range nodes {
		p := testaccess.Service(n).Parts()
		sent, store := p.Peers.Stats().Sent, p.Engine.Stats()
		t.envelopes += sent.Envelopes
		t.messages += sent.Messages
		t.commits += store.Commits
		t.syncs += store.Fsyncs
	}
	return t
}

// benchmarkOps runs op from several callers, which are spread over the nodes. It reports the CPU
// time of an operation, for all nodes and callers together, the envelopes for each message, and the
// commits for each fsync.
func benchmarkOps(b *testing.B, nodes []*dynamo.Node, callers int, op func(n *dynamo.Node, i int64) error) {
	b.Helper()
	b.ReportAllocs()
	var next atomic.Int64
	before, busy := trafficOf(nodes), self.CPU()
	b.ResetTimer()
	errs := make(chan error, callers)
	for caller := range callers {
		go func() {
			for {
				i := next.Add(1)
				if i > int64(b.N) {
					errs <- nil
					return
				}
				if err := op(nodes[caller%len(nodes)], i); err != nil {
					errs <- err
					return
				}
			}
		}()
	}
	for range callers {
		if err := <-errs; err != nil {
			b.Fatal(err)
		}
	}
	b.StopTimer()
	used, after := self.CPU()-busy, trafficOf(nodes)
	b.ReportMetric(float64(used.Microseconds())/float64(b.N), "cpu-µs/op")
	if m := after.messages - before.messages; m > 0 {
		b.ReportMetric(float64(after.envelopes-before.envelopes)/float64(m), "envelopes/message")
	}
	if s := after.syncs - before.syncs; s > 0 {
		b.ReportMetric(float64(after.commits-before.commits)/float64(s), "commits/fsync")
	}
}

const benchKeys = 10_000

// benchValue is the value that the benchmarks store.
var benchValue = make([]byte, 100)

func benchKey(i int64) string { return fmt.Sprint("key-", i%benchKeys) }

// benchmarkCluster runs op for each engine and number of callers, on three nodes over loopback
// with N=3 and R=W=2. All keys exist.
func benchmarkCluster(b *testing.B, op func(b *testing.B, n *dynamo.Node, i int64) error) {
	b.Helper()
	for _, engine := range []string{"memory", "pebble"} {
		nodes := benchCluster(b, engine)
		var load errgroup.Group
		load.SetLimit(64)
		for i := range int64(benchKeys) {
			load.Go(func() error { return benchPut(b, nodes[0], i) })
		}
		if err := load.Wait(); err != nil {
			b.Fatal(err)
		}
		for _, callers := range []int{1, 8, 64} {
			b.Run(fmt.Sprintf("%s/callers=%d", engine, callers), func(b *testing.B) {
				benchmarkOps(b, nodes, callers, func(n *dynamo.Node, i int64) error { return op(b, n, i) })
			})
		}
	}
}

// BenchmarkFanout measures gets that ask R owners, all owners, and R owners with a probe for each
// get.
func BenchmarkFanout(b *testing.B) {
	testnode.UseSockets(b, "it measures real time")
	const keys = 10_000
	for _, c := range []struct {
		name string
		tune func(*dynamo.Config)
	}{
		{"quorum", func(*dynamo.Config) {}},
		{"all", func(c *dynamo.Config) { c.Read.Fanout = dynamo.FanoutAll }},
		{"quorum, 1 probe in 1", func(c *dynamo.Config) { c.CoordinatorSelection.ProbeShare = 1 }},
	} {
		nodes := tunedBenchCluster(b, "memory", c.tune)
		for i := range keys {
			if _, err := nodes[0].Put(b.Context(), fmt.Sprint("key-", i), make([]byte, 100), nil, dynamo.Overwrite()); err != nil {
				b.Fatal(err)
			}
		}
		b.Run(c.name, func(b *testing.B) {
			benchmarkOps(b, nodes, 64, func(n *dynamo.Node, i int64) error {
				_, err := n.Get(b.Context(), fmt.Sprint("key-", i%keys))
				return err
			})
		})
	}
}

func benchPut(b *testing.B, n *dynamo.Node, i int64) error {
	_, err := n.Put(b.Context(), benchKey(i), benchValue, nil, dynamo.Overwrite())
	return err
}

func BenchmarkPut(b *testing.B) { benchmarkCluster(b, benchPut) }

func BenchmarkGet(b *testing.B) {
	testnode.UseSockets(b, "it measures real time")
	benchmarkCluster(b, func(b *testing.B, n *dynamo.Node, i int64) error {
		_, err := n.Get(b.Context(), benchKey(i))
		return err
	})
}

// BenchmarkValues puts JSON documents and random values of 1 KiB, and reports the bytes that nodes send to each other.
func BenchmarkValues(b *testing.B) {
	testnode.UseSockets(b, "it measures real time")
	d := documents.New(1)
	values := map[string][][]byte{"documents": make([][]byte, 1000), "random": make([][]byte, 1000)}
	for i := range 1000 {
		values["documents"][i] = d.Next()
		for range 1 << 10 {
			values["random"][i] = append(values["random"][i], byte(d.Uint32()))
		}
	}
	nodes := benchCluster(b, "pebble")
	sent := func() (bytes uint64) {
		for _, n := range nodes {
			bytes += testaccess.Service(n).Parts().Peers.Stats().Sent.Bytes
		}
		return bytes
	}
	for _, kind := range []string{"documents", "random"} {
		b.Run(kind, func(b *testing.B) {
			before := sent()
			benchmarkOps(b, nodes, 64, func(n *dynamo.Node, i int64) error {
				_, err := n.Put(b.Context(), benchKey(i), values[kind][i%1000], nil, dynamo.Overwrite())
				return err
			})
			b.ReportMetric(float64(sent()-before)/float64(b.N), "sent-B/op")
		})
	}
}
