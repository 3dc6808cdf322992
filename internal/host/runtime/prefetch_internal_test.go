package runtime

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// oneKey is an engine with one key.
type oneKey struct {
	Engine
	value string
}

func (e *oneKey) Get([]byte) ([]byte, error) { return []byte(e.value), nil }

// TestPrefetchedRecords checks that a prefetched record is not used after the key was written.
func TestPrefetchedRecords(t *testing.T) {
	key := core.NewKey("k")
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
			s.committing(test.written, []core.Write{{Key: key.Data()}})
			for _, want := range []string{test.want, "new"} { // each prefetched record is used once
				if got, err := s.Get(key.Data()); string(got) != want || err != nil {
					t.Errorf("the record is %q, %v; want %q", got, err, want)
				}
			}
			s.close()
		})
	}
}
