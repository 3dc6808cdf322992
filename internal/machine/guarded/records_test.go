package guarded

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// emptyStore has no keys, so each value comes from memory.
type emptyStore struct{ kvstore.Store }

func (emptyStore) Get([]byte) ([]byte, error) { return nil, kvstore.ErrNotFound }

func TestRecentWritesAreLimited(t *testing.T) {
	s, out := newRecords(emptyStore{}, mapCache(nil), 1), new(core.Out)
	const keys = 8
	value := make([]byte, recentBytes/4)
	for i := range keys {
		s.put(fmt.Append(nil, i), value, out)
	}
	s.batch++
	s.put([]byte("0"), []byte("later"), out)
	expect := func(key string, want []byte, wantBatch uint64) {
		t.Helper()
		if got, batch, _ := s.get([]byte(key), out); !bytes.Equal(got, want) || batch != wantBatch {
			t.Errorf("key %s has %d bytes and waits for batch %d; want %d and %d", key, len(got), batch, len(want), wantBatch)
		}
	}
	s.evict(0)
	expect("1", value, 1) // it is not durable
	s.durable(core.Now{}, 1)
	expect("1", nil, 0)
	expect("7", value, 0)
	s.evict(0)
	expect("7", nil, 0)
	expect("0", []byte("later"), 2)
}
