package runtime

import (
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// oneKey is an engine with one key.
type oneKey struct {
	Engine
	value string
}

func (e *oneKey) Get([]byte) ([]byte, error) { return []byte(e.value), nil }

// TestPrefetchedRecords checks that a prefetched record is not used after the key was written.
func TestPrefetchedRecords(t *testing.T) {
	key := kvstore.NewKey("k")
	for name, test := range map[string]struct {
		before, written uint64 // batches that are durable at the prefetch, and that write the key
		want            string
	}{
		"not written":             {before: 3, want: "old"},
		"written before":          {before: 3, written: 3, want: "old"},
		"written, but not stored": {before: 3, written: 4, want: "new"},
	} {
		t.Run(name, func(t *testing.T) {
			engine := &oneKey{value: "old"}
			s := &shardStore{prefetcher: newPrefetcher(engine)}
			s.durable.Store(test.before)
			s.fetch(core.PrefetchKeys(key.Data()), true)
			engine.value = "new"
			s.committing(test.written, []kvstore.Write{{Key: key.Data()}})
			for _, want := range []string{test.want, "new"} { // each prefetched record is used once
				if got, err := s.Get(key.Data()); string(got) != want || err != nil {
					t.Errorf("the record is %q, %v; want %q", got, err, want)
				}
			}
			s.close()
		})
	}
}

// slowEngine needs a second for each read.
type slowEngine struct{ Engine }

func (slowEngine) Get([]byte) ([]byte, error) {
	time.Sleep(time.Second)
	return nil, kvstore.ErrNotFound
}

func TestBackgroundReadsYieldToClients(t *testing.T) {
	const keys = 3 * backgroundDepth
	for clients, seconds := range map[int]time.Duration{0: 3, backgroundDepth / 2: 6, 2 * backgroundDepth: keys} {
		synctest.Test(t, func(t *testing.T) {
			s := &shardStore{prefetcher: newPrefetcher(slowEngine{})}
			var all sync.WaitGroup
			for range clients {
				all.Go(func() { s.fetch(func(core.Reader) { time.Sleep(time.Hour) }, true) })
			}
			time.Sleep(time.Second)
			began := time.Now()
			s.fetch(core.PrefetchKeys(make([][]byte, keys)...), false)
			if took := time.Since(began); took != seconds*time.Second {
				t.Errorf("with %d client reads, %d background reads take %v; want %d s", clients, keys, took, seconds)
			}
			all.Wait()
		})
	}
}

func TestSlowDiskOutlastsCacheHits(t *testing.T) {
	for coldReads, want := range map[int]bool{1: false, 100: true} {
		var speed readSpeed
		for range coldReads {
			speed.observe(5 * time.Millisecond)
		}
		for range 200 {
			speed.observe(5 * time.Microsecond)
		}
		if speed.isSlow() != want {
			t.Errorf("after %d slow reads and 200 fast ones, slow is %v", coldReads, !want)
		}
	}
}

// twoKeys is an engine whose scans find the keys a and b.
type twoKeys struct {
	Engine
	value string
}

func (e *twoKeys) Scan(_, _ []byte, _ kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	if !f([]byte("a"), []byte(e.value)) {
		return []byte("b"), nil
	}
	f([]byte("b"), []byte(e.value))
	return nil, nil
}

func TestPrefetchedPages(t *testing.T) {
	const durable, middle = 3, 1 << 63
	from, to := kvstore.DataRange(middle, math.MaxUint64)
	limit := kvstore.Limit{Keys: 9, Bytes: 99}
	write := func(batch uint64, at ring.Position) func(*shardStore) {
		key, _ := kvstore.DataRange(at, at)
		return func(s *shardStore) { s.committing(batch, []kvstore.Write{{Key: append(key, 'k')}}) }
	}
	for name, test := range map[string]struct {
		meanwhile func(*shardStore)
		want      string
	}{
		"written before":       {write(durable, middle), "old"},
		"written elsewhere":    {write(durable+1, middle-1), "old"},
		"written at the start": {write(durable+1, middle), "new"},
		"written at the end":   {write(durable+1, math.MaxUint64), "new"},
		"damaged":              {func(s *shardStore) { s.pages.damages.Add(1) }, "new"},
		"pushed out":           {func(s *shardStore) { s.pages.put(&page{bytes: maxPageBytes}) }, "new"},
	} {
		engine := &twoKeys{value: "old"}
		s := &shardStore{prefetcher: newPrefetcher(engine)}
		s.durable.Store(durable)
		s.fetch(core.PrefetchScan(from, to, limit), false)
		engine.value = "new"
		test.meanwhile(s)
		for _, want := range []string{test.want, "new"} { // each page is used once
			var got string
			next, err := s.Scan(from, to, limit, func(_, value []byte) bool {
				got += string(value)
				return false
			})
			if got != want || string(next) != "b" || err != nil {
				t.Errorf("%s: the scan finds %q and continues at %q, %v; want %q and b", name, got, next, err, want)
			}
		}
	}
}
