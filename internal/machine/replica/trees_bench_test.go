package replica

import (
	"bytes"
	"fmt"
	"slices"
	"sort"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// uniformStore is a store with many sorted keys, which all have the same record.
type uniformStore struct {
	keys   [][]byte
	record []byte
}

func (a *uniformStore) Get(key []byte) ([]byte, error) {
	if _, ok := slices.BinarySearchFunc(a.keys, key, bytes.Compare); ok {
		return a.record, nil
	}
	return nil, kvstore.ErrNotFound
}

func (a *uniformStore) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	i := sort.Search(len(a.keys), func(i int) bool { return bytes.Compare(a.keys[i], from) >= 0 })
	size := 0
	for n := 0; i < len(a.keys) && (to == nil || bytes.Compare(a.keys[i], to) < 0); i, n = i+1, n+1 {
		if n > 0 && (n >= limit.Keys || size >= limit.Bytes) {
			return a.keys[i], nil
		}
		size += len(a.keys[i]) + len(a.record)
		if !f(a.keys[i], a.record) {
			break
		}
	}
	return nil, nil
}

// newUniformStore returns a store with n keys of the harness's shard, each with a value
// of 100 bytes.
func newUniformStore(b *testing.B, h *treeHarness, n int) *uniformStore {
	b.Helper()
	key := h.keys()[0]
	w := core.LocalWrite{Key: kvstore.NewKey(key), Write: version.Write{Data: make([]byte, 100)}}
	if r := h.Write(w, &h.out); r.Code != contract.CodeOK {
		b.Fatal(r.Code)
	}
	h.commit(true)
	a := &uniformStore{record: h.log.pairs[string(kvstore.NewKey(key).Data())]}
	if len(a.record) == 0 {
		b.Fatal("the record is missing")
	}
	for i := 0; len(a.keys) < n; i++ {
		if k := fmt.Append(nil, "user", i); int(h.layout.Partition(k))%h.shards == h.shard {
			a.keys = append(a.keys, kvstore.NewKey(k).Data())
		}
	}
	slices.SortFunc(a.keys, bytes.Compare)
	return a
}

// BenchmarkMerkleTreeBuild builds the hash trees as a node does after a crash. It scans
// all keys, decodes their sets, and adds up their hashes. The engine's own reads are
// not included.
func BenchmarkMerkleTreeBuild(b *testing.B) {
	for _, n := range []int{1_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprintf("keys=%d", n), func(b *testing.B) {
			h := newTreeHarness(b)
			store := newUniformStore(b, h, n)
			b.ReportAllocs()
			for b.Loop() {
				h.starts++
				h.out.Reset()
				h.Replica = New(Config{Self: "a", Start: h.starts, Shard: h.shard, Shards: h.shards}, store)
				h.setLayouts(h.layout)
				for h.BuildTrees(kvstore.Limit{Keys: 256, Bytes: 64 << 10}, &h.out) > 0 { // the limit of a shard
				}
			}
			if r := h.Trees(); r.Building != 0 || r.Built != 4 {
				b.Fatalf("%+v", r)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/key")
		})
	}
}
