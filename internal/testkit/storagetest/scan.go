package storagetest

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// fill commits the keys 000 to n-1, each with a value of ten bytes, and returns the
// pairs.
func fill(t *testing.T, e storage.Engine, n int) []pair {
	t.Helper()
	return putPairs(t, e, numbered(n, "%03d", "%010d"))
}

// keyAt returns the next key of a scan that has returned the first n of the pairs.
func keyAt(pairs []pair, n int) []byte {
	if n == len(pairs) {
		return nil
	}
	return []byte(pairs[n].key)
}

// pairBytes is the size of a pair of fill.
const pairBytes = 3 + 10

func testScanRanges(t *testing.T, e storage.Engine) {
	pairs := fill(t, e, 10)
	for _, test := range []struct {
		name     string
		from, to []byte
		want     []pair
	}{
		{"everything", nil, nil, pairs},
		{"everything, from the empty key", []byte{}, nil, pairs},
		{"to an existing key", nil, []byte("003"), pairs[:3]},
		{"from an existing key", []byte("003"), nil, pairs[3:]},
		{"between", []byte("003"), []byte("005"), pairs[3:5]},
		{"bounds that do not exist", []byte("0025"), []byte("0055"), pairs[3:6]},
		{"one key", []byte("003"), []byte("003\x00"), pairs[3:4]},
		{"empty", []byte("003"), []byte("003"), nil},
		{"backwards", []byte("005"), []byte("003"), nil},
		{"to the empty key", nil, []byte{}, nil},
		{"before all", []byte("!"), []byte("#"), nil},
		{"after all", []byte("1"), nil, nil},
		{"far beyond", nil, []byte{0xff}, pairs},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, next := scan(t, e, test.from, test.to, everything())
			check(t, "scan", errors.Join(equal(got, test.want), equalNext(next, nil)))
		})
	}
}

func testScanLimits(t *testing.T, e storage.Engine) {
	pairs := fill(t, e, 10)
	for _, test := range []struct {
		limit kvstore.Limit
		want  int // pairs from the first on
	}{
		{kvstore.Limit{Keys: 3, Bytes: math.MaxInt}, 3},
		{kvstore.Limit{Keys: 9, Bytes: math.MaxInt}, 9},
		{kvstore.Limit{Keys: 10, Bytes: math.MaxInt}, 10},
		{kvstore.Limit{Keys: 11, Bytes: math.MaxInt}, 10},
		{kvstore.Limit{Keys: math.MaxInt, Bytes: 1}, 1},
		{kvstore.Limit{Keys: math.MaxInt, Bytes: pairBytes}, 1},
		{kvstore.Limit{Keys: math.MaxInt, Bytes: pairBytes + 1}, 2},
		{kvstore.Limit{Keys: math.MaxInt, Bytes: 4 * pairBytes}, 4},
		{kvstore.Limit{Keys: 3, Bytes: 2 * pairBytes}, 2},
		{kvstore.Limit{Keys: 2, Bytes: 3 * pairBytes}, 2},
		{kvstore.Limit{}, 1},
	} {
		t.Run(fmt.Sprintf("%+v", test.limit), func(t *testing.T) {
			got, next := scan(t, e, nil, nil, test.limit)
			check(t, "scan", errors.Join(equal(got, pairs[:test.want]), equalNext(next, keyAt(pairs, test.want))))
		})
	}
	t.Run("at the end of the range", func(t *testing.T) {
		if _, next := scan(t, e, nil, []byte("003"), kvstore.Limit{Keys: 3, Bytes: math.MaxInt}); next != nil {
			t.Errorf("next is %q, want nil", next)
		}
	})
}

func testScanResumes(t *testing.T, e storage.Engine) {
	pairs := fill(t, e, 100)
	for _, limit := range []kvstore.Limit{
		{Keys: 1, Bytes: math.MaxInt},
		{Keys: 7, Bytes: math.MaxInt},
		{Keys: 100, Bytes: 5 * pairBytes},
		{},
	} {
		got, err := readPages(e, limit, len(pairs))
		check(t, fmt.Sprintf("%+v", limit), cmp.Or(err, equal(got, pairs)))
	}
}

func testScanStops(t *testing.T, e storage.Engine) {
	pairs := fill(t, e, 10)
	for _, n := range []int{1, 5, 10} {
		shown := 0
		next, err := e.Scan(nil, nil, everything(), func(_, _ []byte) bool {
			shown++
			return shown < n
		})
		if err != nil || shown != n {
			t.Errorf("stopped after %d pairs, the scan returned %d, %v", n, shown, err)
		}
		check(t, fmt.Sprintf("stopped after %d pairs", n), equalNext(next, keyAt(pairs, n)))
	}
}

// testScanCallsBack uses the engine during a scan.
func testScanCallsBack(t *testing.T, e storage.Engine) {
	pairs := fill(t, e, 10)
	_, err := e.Scan(nil, nil, everything(), func(k, v []byte) bool {
		if got, ok := get(t, e, string(k)); !ok || got != string(v) {
			t.Errorf("during a scan, %q reads %q, %v", k, got, ok)
		}
		put(t, e, set("copy of "+string(k), string(v)))
		part, _ := scan(t, e, k, nil, kvstore.Limit{})
		return len(part) == 1 && part[0].key == string(k)
	})
	must(t, "scan", err)
	if n := len(all(t, e)); n != 2*len(pairs) {
		t.Errorf("%d pairs after all %d were copied", n, len(pairs))
	}
}

// testScanIsConsistent changes pairs that a running scan has not returned yet.
func testScanIsConsistent(t *testing.T, e storage.Engine) {
	pairs := fill(t, e, 1000) // more than engines read at once
	var got []pair
	_, err := e.Scan(nil, nil, everything(), func(k, v []byte) bool {
		if len(got) == 0 {
			put(t, e, set("050", "changed"), remove("051"), set("0515", "new"), remove("099"))
		}
		got = append(got, pair{string(k), string(v)})
		return true
	})
	must(t, "scan", err)
	check(t, "a scan returns changes that were committed after it began", equal(got, pairs))
}

func testSlicesStayUnchanged(t *testing.T, e storage.Engine) {
	pairs := fill(t, e, 100)
	value, err := e.Get([]byte("007"))
	must(t, "get", err)
	var keys, values [][]byte
	_, err = e.Scan(nil, nil, everything(), func(k, v []byte) bool {
		keys, values = append(keys, k), append(values, v)
		return true
	})
	must(t, "scan", err)
	for i := range 100 {
		put(t, e, set(fmt.Sprintf("%03d", i), "changed"), remove(fmt.Sprintf("%03d", (i*7)%100)))
	}
	if string(value) != pairs[7].value {
		t.Errorf("the slice that Get returned has changed to %q", value)
	}
	var got []pair
	for i := range keys {
		got = append(got, pair{string(keys[i]), string(values[i])})
	}
	check(t, "the slices that Scan returned have changed", equal(got, pairs))
}

// testBatchIsNotKept reuses one slice of writes, as shards do.
func testBatchIsNotKept(t *testing.T, e storage.Engine) {
	batch := make([]kvstore.Write, 1)
	done := make(chan error, 100)
	want := numbered(cap(done), "%03d", "%d")
	for _, p := range want {
		batch[0] = set(p.key, p.value)
		e.Commit(batch, kvstore.Sync, func(err error) { done <- err })
		clear(batch)
	}
	for range cap(done) {
		must(t, "completion", <-done)
	}
	checkAll(t, e, want)
}
