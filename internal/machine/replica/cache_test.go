package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// encodedRecord returns a stored record with a value of the given size.
func encodedRecord(size int) []byte {
	b, _ := record{set: setOf("n1", string(make([]byte, size)))}.encode()
	return b
}

// TestCachedReads checks that durable records are read from the cache, and that later
// writes update it.
func TestCachedReads(t *testing.T) {
	h := newHarness(t)
	h.Replica = New(Config{Self: "a", Start: 1, Shard: 0, Shards: 4, CacheBytes: 1 << 20}, h.store)
	first := h.put("k", "1", version.Clock{})
	h.commit()
	h.store.Broken = errors.New("the store is read")
	if got := h.read(); len(got.Versions) != 1 || string(got.Versions[0].Data) != "1" {
		t.Errorf("the durable record reads as %v", got.Versions)
	}
	h.put("k", "2", first.Context)
	for _, when := range []string{"pending", "durable"} {
		if got := h.read(); len(got.Versions) != 1 || string(got.Versions[0].Data) != "2" {
			t.Errorf("the second write, which is %s, reads as %v", when, got.Versions)
		}
		h.commit()
	}
	set, _ := h.Read(newKey("k"), &h.out)
	if !h.Remove(newKey("k"), set, &h.out) {
		t.Error("the key is not removed")
	}
	h.commit()
	h.store.Broken = nil
	if got := h.read(); !got.Clock.IsEmpty() {
		t.Errorf("the removed key reads as %v", got)
	}
	if c := h.Cache(); c.Bytes != 0 || c.Hits == 0 || c.Misses == 0 {
		t.Errorf("after the removal the cache has %+v", c)
	}
}

// TestReadsFillTheCache checks that records read from the store are cached, unless the
// limit is 0.
func TestReadsFillTheCache(t *testing.T) {
	h := newHarness(t)
	h.put("k", "1", version.Clock{})
	h.commit() // this replica has no cache
	for _, c := range []struct {
		bytes int
		hits  uint64
	}{{1 << 20, 2}, {0, 0}} {
		r := New(Config{Self: "a", Start: 2, Shard: 0, Shards: 4, CacheBytes: c.bytes}, h.store)
		for range 3 {
			if set, _ := r.Read(newKey("k"), &h.out); len(set.Versions) != 1 {
				t.Fatalf("read %v", set)
			}
		}
		if got := r.Cache(); got.Hits != c.hits || (got.Bytes > 0) != (c.hits > 0) {
			t.Errorf("cache of %d bytes after three reads: %+v, want %d hits", c.bytes, got, c.hits)
		}
	}
}

// addDurable adds a record that is durable at once.
func addDurable(c *cache, key string, value []byte) {
	c.markDurable(c.setPending([]byte(key), cacheEntry{value: value, batch: 1}))
}

// has reports whether the key is in the cache, and counts as a read.
func has(c *cache, key string) bool { return c.get([]byte(key)) != nil }

// TestCacheKeepsItsLimit checks with random writes that the durable records stay within
// the limit, that their size is exact, and that pending records are kept.
func TestCacheKeepsItsLimit(t *testing.T) {
	long.Only(t)
	rng := rand.New(rand.NewPCG(1, 2))
	c := newCache(64<<10, 0, 1)
	newest := make(map[string]string)
	pending := make(map[string]int)
	for i := range 20_000 {
		key := fmt.Sprint("key-", rng.IntN(300))
		at, isPending := pending[key]
		switch rng.IntN(5) {
		case 0:
			pending[key] = c.setPending([]byte(key), cacheEntry{deleted: true, batch: 1})
			newest[key] = ""
		case 1:
			if has(&c, key) && !isPending && newest[key] == "" {
				t.Fatalf("step %d: found a removed key", i)
			}
		case 2, 3:
			if isPending {
				c.markDurable(at)
				delete(pending, key)
			}
		default:
			value := encodedRecord(rng.IntN(12 << 10))
			pending[key] = c.setPending([]byte(key), cacheEntry{value: value, batch: 1})
			newest[key] = string(value)
		}
		size := 0
		for key, at := range c.index {
			e := &c.entries[at]
			if e.key != key || string(e.value) != newest[key] {
				t.Fatalf("step %d: wrong entry for %s", i, key)
			}
			if e.batch == 0 {
				size += costOf(e.key, e.value)
			}
		}
		if size != c.size || size > c.limit || len(c.index)+len(c.free) != len(c.entries) {
			t.Fatalf("step %d: size is %d, want %d, limit %d; %d records, %d free, %d entries",
				i, c.size, size, c.limit, len(c.index), len(c.free), len(c.entries))
		}
		for key, at := range pending {
			if e := &c.entries[at]; e.key != key || e.batch != 1 {
				t.Fatalf("step %d: the pending record of %s was evicted", i, key)
			}
		}
	}
}

// TestCacheKeepsFrequentReads checks that keys that are written once do not evict one
// that is read often, and that a very large record is not cached.
func TestCacheKeepsFrequentReads(t *testing.T) {
	c := newCache(64<<10, 0, 1)
	addDurable(&c, "hot", encodedRecord(1<<10))
	for i := range 1000 {
		if !has(&c, "hot") {
			t.Fatalf("the hot key was evicted after %d cold ones", i)
		}
		addDurable(&c, fmt.Sprint("cold-", i), encodedRecord(1<<10))
	}
	before := len(c.index)
	addDurable(&c, "huge", encodedRecord(16<<10))
	c.addDurable([]byte("huge too"), encodedRecord(16<<10), record{})
	if len(c.index) != before || has(&c, "huge") || has(&c, "huge too") {
		t.Errorf("a very large record is cached, or has evicted others: %d records, want %d", len(c.index), before)
	}
}

// TestCacheRemovesLargeRecords checks that a record that becomes too large for the
// cache does not leave its old state there.
func TestCacheRemovesLargeRecords(t *testing.T) {
	c := newCache(64<<10, 0, 1)
	addDurable(&c, "k", encodedRecord(10))
	addDurable(&c, "k", encodedRecord(32<<10))
	if has(&c, "k") || c.size != 0 {
		t.Errorf("the old record is still cached, or still counted: %d bytes", c.size)
	}
}

// BenchmarkReadCached compares reads from the cache with reads from a store in memory,
// which include the decoding.
func BenchmarkReadCached(b *testing.B) {
	for _, bytes := range []int{0, 1 << 20} {
		b.Run(fmt.Sprintf("cache=%d", bytes), func(b *testing.B) {
			store := coretest.NewStore()
			store.Commit([]kvstore.Write{{Key: newKey("k").Data(), Value: encodedRecord(1 << 10)}})
			r := New(Config{Self: "a", Start: 2, Shard: 0, Shards: 4, CacheBytes: bytes}, store)
			var out core.Out
			b.ReportAllocs()
			for b.Loop() {
				if set, _ := r.Read(newKey("k"), &out); len(set.Versions) != 1 {
					b.Fatal("the key is missing")
				}
			}
		})
	}
}
