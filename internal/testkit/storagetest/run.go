package storagetest

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// Open returns an empty engine. The suites close it.
type Open func(t testing.TB) storage.Engine

// Run tests that an engine satisfies storage.Engine.
func Run(t *testing.T, open Open) {
	tests := []struct {
		name string
		test func(*testing.T, storage.Engine)
	}{
		{"Empty", testEmpty},
		{"VisibleAtReturn", testVisibleAtReturn},
		{"OverwriteAndDelete", testOverwriteAndDelete},
		{"GetEach", testGetEach},
		{"OrderWithinBatch", testOrderWithinBatch},
		{"EmptyKeysAndValues", testEmptyKeysAndValues},
		{"EmptyKeyAlone", testEmptyKeyAlone},
		{"AnyBytes", testAnyBytes},
		{"LargeValues", testLargeValues},
		{"LargeBatch", testLargeBatch},
		{"ScanRanges", testScanRanges},
		{"ScanLimits", testScanLimits},
		{"ScanResumes", testScanResumes},
		{"ScanStops", testScanStops},
		{"ScanCallsBack", testScanCallsBack},
		{"ScanIsOneMoment", testScanIsConsistent},
		{"SlicesStay", testSlicesStayUnchanged},
		{"BatchIsNotKept", testBatchIsNotKept},
		{"CompletionOrder", testCompletionOrder},
		{"CompletionOnce", testCompletionOnce},
		{"EmptyBatch", testEmptyBatch},
		{"Concurrent", testConcurrent},
		{"Atomic", testAtomic},
		{"Stats", testStats},
		{"Close", testClose},
		{"CloseWaitsForScan", testCloseWaitsForScan},
		{"CloseRaces", testCloseRaces},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			e := open(t)
			t.Cleanup(func() { mustClose(t, e) })
			test.test(t, e)
		})
	}
}

func testEmpty(t *testing.T, e storage.Engine) {
	if v, ok := get(t, e, "absent"); ok {
		t.Errorf("a key that was never written has the value %q", v)
	}
	if found := all(t, e); len(found) != 0 {
		t.Errorf("a new engine has the pairs %v", found)
	}
}

func testVisibleAtReturn(t *testing.T, e storage.Engine) {
	for _, d := range []kvstore.Durability{kvstore.Sync, kvstore.NoSync} {
		for i := range 50 {
			key, value := fmt.Sprintf("key %d/%d", d, i), fmt.Sprint(i)
			done := make(chan error, 1)
			e.Commit([]kvstore.Write{set(key, value)}, d, func(err error) { done <- err })
			if got, ok := get(t, e, key); !ok || got != value {
				t.Fatalf("directly after its commit, %q reads %q, %v", key, got, ok)
			}
			if got, _ := scan(t, e, []byte(key), nil, kvstore.Limit{}); equal(got, []pair{{key, value}}) != nil {
				t.Fatalf("directly after its commit, a scan from %q returns %v", key, got)
			}
			must(t, "completion", <-done)
		}
	}
}

func testOverwriteAndDelete(t *testing.T, e storage.Engine) {
	put(t, e, set("a", "1"), set("b", "1"))
	put(t, e, set("a", "2"))
	put(t, e, remove("b"))
	put(t, e, remove("never written"))
	checkAll(t, e, []pair{{"a", "2"}})
	if _, ok := get(t, e, "b"); ok {
		t.Error("b exists after it was deleted")
	}
	put(t, e, set("b", "3"))
	checkAll(t, e, []pair{{"a", "2"}, {"b", "3"}})
}

func testGetEach(t *testing.T, e storage.Engine) {
	long := strings.Repeat("compressible", 100)
	put(t, e, set("", "0"), set("a", ""), set("b", "2"), set("c", long), set("d", "4"))
	put(t, e, remove("b"))
	keys := bytes.Split([]byte("c,,a,aa,b,c,d"), []byte(","))
	var found []pair
	kvstore.GetEach(e, keys, func(i int, value []byte, err error) bool {
		if !errors.Is(err, kvstore.ErrNotFound) {
			check(t, "GetEach", err)
			found = append(found, pair{string(keys[i]), string(value)})
		}
		return i < len(keys)-2
	})
	check(t, "all keys but the last", equal(found, []pair{{"c", long}, {"", "0"}, {"a", ""}, {"c", long}}))
	mustClose(t, e)
	var closed error
	kvstore.GetEach(e, keys, func(_ int, _ []byte, err error) bool {
		closed = err
		return true
	})
	isClosed(t, "GetEach", closed)
}

func testOrderWithinBatch(t *testing.T, e storage.Engine) {
	put(t, e,
		set("a", "1"), set("a", "2"),
		set("b", "1"), remove("b"),
		remove("c"), set("c", "1"))
	checkAll(t, e, []pair{{"a", "2"}, {"c", "1"}})
}

func testEmptyKeysAndValues(t *testing.T, e storage.Engine) {
	put(t, e,
		kvstore.Write{Key: []byte("empty"), Value: []byte{}},
		kvstore.Write{Key: []byte("nil")},
		kvstore.Write{Key: nil, Value: []byte("of the empty key")})
	for _, key := range []string{"empty", "nil"} {
		v, err := e.Get([]byte(key))
		if err != nil || v == nil || len(v) != 0 {
			t.Errorf("the empty value of %q reads %v, %v; want an empty slice, not nil", key, v, err)
		}
	}
	if v, err := e.Get(nil); err != nil || string(v) != "of the empty key" {
		t.Errorf("the nil key reads %q, %v", v, err)
	}
	want := []pair{{"", "of the empty key"}, {"empty", ""}, {"nil", ""}}
	checkAll(t, e, want)
	put(t, e, kvstore.Write{Key: []byte{}, Delete: true})
	checkAll(t, e, want[1:])
}

// testEmptyKeyAlone writes only the empty key many times, so that engines create files
// with no other key. Then it writes the next keys.
func testEmptyKeyAlone(t *testing.T, e storage.Engine) {
	value := strings.Repeat("v", 2000)
	for range 60 {
		put(t, e, set("", value))
	}
	checkAll(t, e, []pair{{"", value}})
	put(t, e, set("\x00\x00", "2"), set("\x00", "1"), set("\x00\x01", "3"))
	checkAll(t, e, []pair{{"", value}, {"\x00", "1"}, {"\x00\x00", "2"}, {"\x00\x01", "3"}})
	got, next := scan(t, e, []byte{0}, []byte{0, 0}, kvstore.Limit{})
	if err := equal(got, []pair{{"\x00", "1"}}); err != nil || next != nil {
		t.Errorf("scan from one zero byte to two: %v, next is %q", err, next)
	}
	put(t, e, remove(""))
	if _, next := scan(t, e, nil, nil, kvstore.Limit{}); string(next) != "\x00\x00" {
		t.Errorf("after the first pair next is %q", next)
	}
}

func testAnyBytes(t *testing.T, e storage.Engine) {
	var want []pair
	for first := range 256 {
		key := string([]byte{byte(first), 0, 0xff})
		want = append(want, pair{key, key + key})
	}
	long := strings.Repeat("\xff", id.MaxKeyBytes+16)
	checkAll(t, e, putPairs(t, e, append(want, pair{long, "long"})))
}

// testLargeValues writes the largest value that can be configured, and the largest
// sibling set that a merge can create.
func testLargeValues(t *testing.T, e storage.Engine) {
	long.Only(t)
	race.Skip(t)
	for i, size := range []int{id.MaxValueBytes, 2 * id.MaxSetBytes} {
		key, small := fmt.Sprintf("large %d", i), fmt.Sprintf("small %d", i)
		large := bytes.Repeat([]byte("large"), size/5+1)
		put(t, e, kvstore.Write{Key: []byte(key), Value: large}, set(small, "s"))
		if v, err := e.Get([]byte(key)); err != nil || !bytes.Equal(v, large) {
			t.Errorf("the large value has %d bytes, %v; want %d", len(v), err, len(large))
		}
		if v, ok := get(t, e, small); !ok || v != "s" {
			t.Errorf("the small value reads %q, %v", v, ok)
		}
	}
}

// testLargeBatch writes a batch that is larger than those of a shard.
func testLargeBatch(t *testing.T, e storage.Engine) {
	checkAll(t, e, putPairs(t, e, numbered(1500, "%05d", "%d")))
}

func testStats(t *testing.T, e storage.Engine) {
	before := e.Stats()
	for i := range 10 {
		put(t, e, set(fmt.Sprint(i), "value"))
	}
	after := e.Stats()
	if n := after.Commits - before.Commits; n != 10 {
		t.Errorf("%d commits counted, want 10", n)
	}
	if after.Keys != -1 && after.Keys != 10 {
		t.Errorf("%d keys counted, want 10", after.Keys)
	}
	if after.MemoryBytes <= 0 {
		t.Errorf("%d bytes of memory", after.MemoryBytes)
	}
}
