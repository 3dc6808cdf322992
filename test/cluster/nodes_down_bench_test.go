//go:build long

package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
)

// BenchmarkTwoNodesDown measures the p99 of puts and gets in a cluster of five nodes with N=3 and
// R=W=2, first with all nodes and then after two nodes were stopped and detected as dead. Every
// request must succeed.
func BenchmarkTwoNodesDown(b *testing.B) {
	nodes := embedded(b, 5, nil)
	ctx := b.Context()
	const keys = 1000
	measure := func(among []*dynamo.Node) (puts, gets time.Duration) {
		var took [2][]time.Duration
		for i := range max(b.N, keys) {
			key := fmt.Sprint("key-", i%keys)
			began := time.Now()
			if _, err := among[i%len(among)].Put(ctx, key, []byte("value"), nil, dynamo.Overwrite()); err != nil {
				b.Fatalf("put %s: %v", key, err)
			}
			written := time.Now()
			if _, err := among[(i+1)%len(among)].Get(ctx, key); err != nil {
				b.Fatalf("get %s: %v", key, err)
			}
			took[0], took[1] = append(took[0], written.Sub(began)), append(took[1], time.Since(written))
		}
		return p99(took[0]), p99(took[1])
	}
	healthyPut, healthyGet := measure(nodes)
	for _, n := range nodes[3:] {
		if err := n.Stop(); err != nil {
			b.Fatal(err)
		}
	}
	for _, n := range nodes[:3] {
		awaitDead(b, n, 2)
	}
	downPut, downGet := measure(nodes[:3])
	b.ReportMetric(float64(healthyPut.Microseconds()), "p99-put-µs")
	b.ReportMetric(float64(downPut.Microseconds()), "p99-put-down-µs")
	b.ReportMetric(float64(healthyGet.Microseconds()), "p99-get-µs")
	b.ReportMetric(float64(downGet.Microseconds()), "p99-get-down-µs")
}

func p99(took []time.Duration) time.Duration {
	slices.Sort(took)
	return took[len(took)*99/100]
}

// awaitDead waits until a node considers at least that many members dead.
func awaitDead(b *testing.B, n *dynamo.Node, dead int) {
	b.Helper()
	changes, err := n.Subscribe(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	count := func() (found int) {
		for _, m := range n.Status().Members {
			if m.Status == "dead" {
				found++
			}
		}
		return found
	}
	if count() >= dead {
		return
	}
	for range changes {
		if count() >= dead {
			return
		}
	}
}
