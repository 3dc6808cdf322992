package expiry

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// lifeExpires is the time of all expiry versions that genSiblings writes.
const lifeExpires = 2

func put(set version.Siblings, node id.Node, w version.Write) version.Siblings {
	set, _ = set.Put(version.Clock{}, version.Actor{Node: node, Epoch: version.Epoch{Start: 1}}, w)
	return set
}

// genSiblings returns a random set that does not hide.
func genSiblings(t *rapid.T) (set version.Siblings) {
	writes := []version.Write{
		{},
		{Tombstone: true},
		{Kind: version.Part},
		{Kind: version.Part, Life: 7},
		{Kind: version.Expiry, Life: 7, Tombstone: true, Expires: lifeExpires},
	}
	for _, w := range rapid.SliceOf(rapid.SampledFrom(writes)).Draw(t, "writes") {
		if !w.Tombstone {
			w.Data, w.Expires = []byte("x"), rapid.Int64Range(0, 6).Draw(t, "expires")
		}
		set = put(set, "a", w)
	}
	return Drop(set, rapid.Int64Range(0, 6).Draw(t, "dropped until"))
}

// TestCart plays the example of the package documentation.
func TestCart(t *testing.T) {
	const first, second = 5, 7
	until := func(at int64) version.Write {
		return version.Write{Kind: version.Expiry, Tombstone: true, Life: first, Expires: at}
	}
	check := func(set version.Siblings, at int64, visible int, due Due) {
		t.Helper()
		if got := len(ReadAt(set, at).Live()); got != visible || DueOf(set) != due {
			t.Errorf("at %d, %d members are visible and the key is due %+v; want %d and %+v", at, got, DueOf(set), visible, due)
		}
	}
	cart := put(version.Siblings{}, "eu", version.Write{Kind: version.Part, Life: first, Born: 1100, Data: []byte("milk")})
	cart = Drop(put(cart, "eu", until(1200)), 1200)
	check(cart, 1200, 0, Due{Drop: Never, Expired: 1200, Deleted: Never, Hidden: Never})

	cart = put(cart, "us", version.Write{Kind: version.Part, Life: second, Born: 1210, Data: []byte("tea")})
	check(cart, 1210, 1, Due{Drop: Never, Expired: Never, Deleted: Never, Hidden: 1200})
	isNeeded := func(*version.Version) bool { return false }
	if versions := Removable([]version.Siblings{cart}, cart, Bounds{ExpiredBy: 1210}, isNeeded); !versions.Equal(version.DotsOf(cart.Versions[:2])) {
		t.Errorf("%v may be removed; want the milk and its expiry version", versions)
	}

	cart = put(cart, "eu", until(1300))
	check(cart, 1259, 2, Due{Drop: Never, Expired: 1300, Deleted: Never, Hidden: Never})
	if n := testing.AllocsPerRun(10, func() { _, _ = DueOf(cart), Exists(cart, 1259) }); n != 0 {
		t.Errorf("the answers take %v allocations; want none", n)
	}
}

// TestExpiry compares the functions for values that expire with their definitions for each version.
func TestExpiry(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, at := genSiblings(t), int64(rapid.IntRange(0, 6).Draw(t, "at"))
		read, dropped := ReadAt(s, at), Drop(s, at)
		gone, live := len(s.Versions) > 0, 0
		for i, v := range s.Versions {
			expires := v.Expires
			if slices.ContainsFunc(s.Versions, func(o version.Version) bool { return o.Kind == version.Expiry && o.Life == v.Life }) {
				expires = lifeExpires
			}
			expired := v.Dropped || !v.Tombstone && expires != 0 && expires <= at
			if got := read.Versions[i]; got.Dot != v.Dot || got.Tombstone != (v.Tombstone || expired) || got.IsLive() == (v.Tombstone || expired) {
				t.Fatalf("at %d %v reads as %v", at, v, got)
			}
			if got := dropped.Versions[i]; got.Dropped != expired || got.Dropped && got.Data != nil {
				t.Fatalf("at %d %v is dropped as %v", at, v, got)
			}
			gone = gone && (v.Tombstone || expires != 0 && expires <= at)
			if !expired {
				live++
			}
		}
		if IsGone(s, at) != gone {
			t.Fatalf("at %d %v is gone: %v", at, s, !gone)
		}
		if CountUnexpired(s, at) != live {
			t.Fatalf("at %d %v does not have %d versions left", at, s, live)
		}
		if err := dropped.Validate(); err != nil {
			t.Fatal(err)
		}
		if !s.Covers(dropped) || !s.Stores(dropped) || dropped.Stores(s) != dropped.Equal(s) {
			t.Fatalf("%v does not have all of %v", s, dropped)
		}
		if m, err := version.Merge(dropped, s); err != nil || !m.Equal(s) {
			t.Fatalf("merging %v with %v gives %v", dropped, s, m)
		}
	})
}
