package replica

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// With random writes, the cache returns the latest value of a key or none, and stays within its limit.
func TestPackedCacheIsNeverStale(t *testing.T) {
	for _, limit := range []int{0, 2 << 10, 64 << 10, 4 << 20} {
		rng := rand.New(rand.NewPCG(1, uint64(limit)))
		c := newPackedCache(limit)
		c.first = ^uint32(0) - 5 // the numbers of the segments wrap around
		newest, hits := make(map[string][]byte), 0
		for i := range 50_000 {
			key := fmt.Sprint("key-", rng.IntN(300))
			switch rng.IntN(8) {
			case 0:
				c.remove(key)
				delete(newest, key)
			case 1:
				newest[key] = bytes.Repeat([]byte{byte(i)}, 1+rng.IntN(1<<rng.IntN(15)))
				c.share(key, newest[key])
			case 2, 3:
				newest[key] = bytes.Repeat([]byte{byte(i)}, 1+rng.IntN(1<<rng.IntN(15)))
				c.put(key, newest[key])
			default:
				if got := c.get([]byte(key)); got != nil && !bytes.Equal(got, newest[key]) {
					t.Fatalf("limit %d, step %d: %s has an old value", limit, i, key)
				} else if got != nil {
					hits++
					if _, isShared := c.shared[xxhash.Sum64String(key)]; !isShared {
						clear(got) // it is a copy
					}
				}
			}
			if c.size() > limit {
				t.Fatalf("step %d: the cache has %d bytes; the limit is %d", i, c.size(), limit)
			}
		}
		if (hits > 0) != (limit > 0) {
			t.Errorf("with a limit of %d bytes there were %d hits", limit, hits)
		}
	}
}

func TestSharedRecordIsNotCopied(t *testing.T) {
	c, value := newPackedCache(1<<20), make([]byte, 100<<10)
	for i := range 20 {
		c.share(fmt.Sprint(i), value)
	}
	c.share("k", value)
	if got := c.get([]byte("k")); len(got) != len(value) || &got[0] != &value[0] {
		t.Error("the cache has not returned the record itself")
	}
	c.put("k", []byte("small"))
	for i := range 20 {
		c.remove(fmt.Sprint(i))
	}
	if c.sharedBytes != 0 || len(c.shared) != 0 {
		t.Errorf("%d replaced records keep %d bytes", len(c.shared), c.sharedBytes)
	}
}

// Small and large records fill most of the memory, and overwrites of equal size evict nothing.
func TestPackedCacheUsesItsMemory(t *testing.T) {
	const limit = 8 << 20
	for _, size := range []int{170, 70 << 10, 200 << 10} {
		c, keys := newPackedCache(limit), limit*3/4/size
		for round := range 3 {
			for i := range keys {
				c.put(fmt.Sprint(i), bytes.Repeat([]byte{byte(round)}, size))
			}
		}
		if len(c.index) != keys || c.first != 0 {
			t.Errorf("the cache has %d of %d records of %d bytes, and has dropped %d segments", len(c.index), keys, size, c.first)
		}
	}
}

// Keys that expire must not fill the cache, and must not evict the keys that stay.
func TestPackedCacheFreesRemovedRecords(t *testing.T) {
	const limit, live, lasting = 32 << 20, 5_000, 100
	value := bytes.Repeat([]byte{1}, 170)
	for _, order := range []string{"oldest first", "random"} {
		c, keys, rng := newPackedCache(limit), make([]string, live), rand.New(rand.NewPCG(1, 2))
		for i := range lasting {
			c.put(fmt.Sprint("lasting-", i), value)
		}
		for i := range 40 * live {
			at := i % live
			if order == "random" && i >= live {
				at = rng.IntN(live)
			}
			c.remove(keys[at])
			keys[at] = fmt.Sprint("key-", i)
			c.put(keys[at], value)
		}
		if most := 3 * live * (len(value) + indexBytes); c.size() > most {
			t.Errorf("%s: %d records take %d bytes, want at most %d", order, len(c.index), c.size(), most)
		}
		for i := range lasting {
			keys = append(keys, fmt.Sprint("lasting-", i))
		}
		for _, key := range keys {
			if !bytes.Equal(c.get([]byte(key)), value) {
				t.Fatalf("%s: the cache has lost %s", order, key)
			}
		}
	}
}

func TestPackedKeysWithOneHash(t *testing.T) {
	c := newPackedCache(1 << 20)
	c.put("a", []byte("value of a"))
	c.index[xxhash.Sum64String("b")] = c.index[xxhash.Sum64String("a")]
	if got := c.get([]byte("b")); got != nil {
		t.Errorf("b reads as %q", got)
	}
	c.put("b", []byte("value of b"))
	if a, b := c.get([]byte("a")), c.get([]byte("b")); a != nil || string(b) != "value of b" {
		t.Errorf("after b has taken the slot, a reads as %q and b as %q", a, b)
	}
}

// newPackingHarness returns a harness whose cache keeps a dozen records decoded, and all others packed.
func newPackingHarness(t *testing.T) *harness {
	h := newHarness(t)
	h.Replica = New(Config{Self: "a", Start: 1, Shards: 1, CacheBytes: 12 << 10, PackedBytes: 1 << 20}, h.store)
	l, err := ring.Form(8, 1, []ring.Member{{ID: "a", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	h.SetView(&core.View{Self: "a", Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseCopy}})
	return h
}

// evict writes other keys until "k" has no decoded record.
func (h *harness) evict() {
	for h.Replica.store.cache.find(newKey("k").Data()) != nil {
		h.put(fmt.Sprint("other-", h.epochs), "v", version.Clock{})
		h.commit()
	}
}

// An evicted record is read without the store, and follows later writes and removals.
func TestEvictedRecordsStayCached(t *testing.T) {
	h := newPackingHarness(t)
	var context version.Clock
	for _, value := range []string{"1", "2", "a value that needs a larger slot", string(make([]byte, 4<<10)), "3"} {
		context = h.put("k", value, context).Context
		h.commit()
		h.evict()
		if len(value) < 1<<10 { // larger ones are not cached
			h.store.Broken = errors.New("the store is read")
		}
		if got := h.read(); len(got.Versions) != 1 || string(got.Versions[0].Data) != value {
			t.Fatalf("the value of %d bytes reads as %v", len(value), got.Versions)
		}
		h.store.Broken = nil
	}
	if !h.Remove(newKey("k"), h.read(), &h.out) {
		t.Fatal("the key is not removed")
	}
	h.commit()
	if got := h.read(); !got.IsEmpty() {
		t.Errorf("the removed key reads as %v", got)
	}
}

// A set is not acknowledged as durable if the disk has lost it, and only its packed record is left.
func TestPackedCopyIsNotDurable(t *testing.T) {
	for _, d := range []core.Damage{{Keys: [][]byte{newKey("k").Data()}}, {More: true}} {
		h := newPackingHarness(t)
		set := h.put("k", "1", version.Clock{}).Set
		h.commit()
		h.evict()
		h.store.Damage(newKey("k").Data())
		h.Damaged(d, &h.out)
		if got := h.read(); !d.More && !got.Equal(set) {
			t.Errorf("the record was not written again from the cache: %v", got)
		}
		if batch, why := h.Apply(newKey("k"), set, &h.out); batch == 0 || why != 0 || h.out.Failed != nil {
			t.Errorf("%+v: a set that is not on the disk is reported as durable (refusal %v, error %v)", d, why, h.out.Failed)
		}
	}
}
