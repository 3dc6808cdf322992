//go:build long || race || simbugs

package library

import (
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// recordHits returns the hits and the size of a node's record cache.
func recordHits(t *testing.T, n *dynamo.Node) (hits, bytes float64) {
	t.Helper()
	for _, family := range gather(t, n) {
		switch family.GetName() {
		case "dynamo_record_cache_bytes":
			bytes = family.GetMetric()[0].GetGauge().GetValue()
		case "dynamo_record_cache_requests_total":
			for _, m := range family.GetMetric() {
				if m.GetLabel()[0].GetValue() == "hit" {
					hits = m.GetCounter().GetValue()
				}
			}
		}
	}
	return hits, bytes
}

// RecordCacheBytes turns the record cache on, and 0 turns it off.
func TestRecordCacheBytes(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		for _, bytes := range []int64{0, 1 << 20} {
			cfg := dynamo.DefaultConfig()
			cfg.N, cfg.R, cfg.W = 1, 1, 1
			cfg.StoragePath = t.TempDir()
			cfg.RecordCacheBytes = bytes
			n, err := testnode.New(t, "n1", testnode.AnyPort, cfg)
			if err != nil {
				t.Fatal(err)
			}
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
			if _, err := n.Put(t.Context(), "key", []byte("value"), nil, dynamo.Overwrite()); err != nil {
				t.Error(err)
			}
			for range 3 {
				if _, err := n.Get(t.Context(), "key"); err != nil {
					t.Error(err)
				}
			}
			hits, size := recordHits(t, n)
			if (hits >= 2) != (bytes > 0) || (size > 0) != (bytes > 0) {
				t.Errorf("with RecordCacheBytes %d there were %v hits, and the cache has %v bytes", bytes, hits, size)
			}
			if err := n.Stop(); err != nil {
				t.Error(err)
			}
		}
	})
}
