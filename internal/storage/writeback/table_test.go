package writeback

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

func sameWrite(a, b kvstore.Write) bool {
	return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && a.Delete == b.Delete
}

// genKey returns keys that differ in their stripes or near the ends of entry.high and entry.low, some of them only by trailing zeros.
func genKey(t *rapid.T) string {
	prefix := strings.Repeat("k", rapid.SampledFrom([]int{0, 1, 3, 7, 15}).Draw(t, "prefix"))
	return prefix + string(rapid.SliceOfN(rapid.SampledFrom([]byte{0, 0xff}), 0, 2).Draw(t, "suffix"))
}

// genTable returns a table with a value or a delete for some keys. It adds these writes to latest.
func genTable(t *rapid.T, value string, latest map[string]kvstore.Write) table {
	generated := newTable()
	for range rapid.IntRange(0, 20).Draw(t, "writes") {
		key := genKey(t)
		w := rapid.SampledFrom([]kvstore.Write{put(key, value), remove(key)}).Draw(t, "write")
		generated.add(&w)
		latest[key] = w
	}
	return generated
}

func TestMergeRangeAgreesWithMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		latest := map[string]kvstore.Write{}
		older := genTable(t, "older", latest)
		newer := genTable(t, "newer", latest)
		from := []byte(genKey(t))
		to := rapid.SampledFrom([][]byte{nil, []byte(genKey(t))}).Draw(t, "to")
		limit := kvstore.Limit{Keys: rapid.IntRange(1, 20).Draw(t, "limit"), Bytes: math.MaxInt32}

		var want []kvstore.Write
		for _, key := range slices.Sorted(maps.Keys(latest)) {
			inRange := key >= string(from) && (to == nil || key < string(to))
			values := len(pairs{}.with(want...))
			if inRange && values <= limit.Keys {
				want = append(want, latest[key])
			}
		}
		if got := mergeRange(newer, older, from, to, limit); !slices.EqualFunc(got, want, sameWrite) {
			t.Errorf("mergeRange returns %+v, want %+v", got, want)
		}
		if got := newer.overlaps(from, to) || older.overlaps(from, to); got != (len(want) > 0) {
			t.Errorf("overlaps returns %v for a range with %d writes", got, len(want))
		}
	})
}
