package dump

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// TestChanged compares the result with that of maps.
func TestChanged(t *testing.T) {
	keys := make([]kvstore.Key, 20)
	for i := range keys {
		keys[i] = kvstore.NewKey(fmt.Sprint(i))
	}
	slices.SortFunc(keys, kvstore.Key.Compare)
	rapid.Check(t, func(t *rapid.T) {
		draw := func(what string) map[int]uint64 {
			return rapid.MapOfN(rapid.IntRange(0, len(keys)-1), rapid.Uint64Range(1, 2), 0, len(keys)).Draw(t, what)
		}
		before, now := draw("known"), draw("stored")
		after, through := rapid.IntRange(-1, 19).Draw(t, "after"), rapid.IntRange(0, 20).Draw(t, "through")
		var known []backup.Record
		for _, i := range slices.Sorted(maps.Keys(before)) {
			known = append(known, backup.Record{Key: keys[i], Digest: backup.Digest(writtenTimes(before[i]), 0)})
		}
		var items []clientop.Item
		for _, i := range slices.Sorted(maps.Keys(now)) {
			if i > after {
				items = append(items, clientop.Item{Key: keys[i], Set: writtenTimes(now[i])})
			}
		}
		want, got := []string{}, []string{}
		for i := after + 1; i < min(len(keys), through+1); i++ {
			if before[i] != now[i] {
				want = append(want, fmt.Sprint(keys[i], now[i] == 0))
			}
		}
		var first, last kvstore.Key
		if after >= 0 {
			first = keys[after]
		}
		if through < len(keys) {
			last = keys[through]
		}
		for _, r := range backup.Changed(known, digests(items, 0), backup.Name{Key: first}, backup.Name{Key: last}) {
			got = append(got, fmt.Sprint(r.Key, r.Digest == 0))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatal(diff)
		}
	})
}

// writtenTimes returns the set after n writes.
func writtenTimes(n uint64) (set version.Siblings) {
	for range n {
		set, _ = set.Put(set.Clock, version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}, version.Write{Data: []byte("v")})
	}
	return set
}
