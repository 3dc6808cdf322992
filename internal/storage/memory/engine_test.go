package memory_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func open(testing.TB) storage.Engine { return memory.New() }

func TestEngine(t *testing.T) { storagetest.Run(t, open) }

func TestModel(t *testing.T) { storagetest.Model(t, open) }

func BenchmarkEngine(b *testing.B) { storagetest.Bench(b, open) }

// TestUsedBytes checks that MemoryBytes follows the stored data.
func TestUsedBytes(t *testing.T) {
	e := memory.New()
	write := func(w kvstore.Write) int64 {
		e.Commit([]kvstore.Write{w}, kvstore.Sync, func(err error) {
			if err != nil {
				t.Error(err)
			}
		})
		return e.Stats().MemoryBytes
	}
	one := write(kvstore.Write{Key: []byte("key"), Value: make([]byte, 100)})
	if one < 103 {
		t.Errorf("%d bytes for a pair of 103 bytes", one)
	}
	if grown := write(kvstore.Write{Key: []byte("key"), Value: make([]byte, 150)}); grown != one+50 {
		t.Errorf("%d bytes after a value grew by 50, want %d", grown, one+50)
	}
	if two := write(kvstore.Write{Key: []byte("yek"), Value: make([]byte, 150)}); two != 2*(one+50) {
		t.Errorf("%d bytes for two pairs, want %d", two, 2*(one+50))
	}
	write(kvstore.Write{Key: []byte("absent"), Delete: true})
	write(kvstore.Write{Key: []byte("yek"), Delete: true})
	if none := write(kvstore.Write{Key: []byte("key"), Delete: true}); none != 0 {
		t.Errorf("%d bytes after all keys were deleted, want 0", none)
	}
}

func TestFull(t *testing.T) {
	const limit = 100_000
	storagetest.Full(t, limit, func(testing.TB) storage.Engine { return memory.NewLimited(limit) })
}

// TestUnreachedLimit runs the engine tests with a limit that is never reached.
func TestUnreachedLimit(t *testing.T) {
	storagetest.Run(t, func(testing.TB) storage.Engine { return memory.NewLimited(1 << 40) })
}

// A scan that is too long to be collected at once does not see the overwrites that are committed meanwhile.
func TestLongScanSeesOneMoment(t *testing.T) {
	e := memory.New()
	writeAll := func(value string) {
		batch := make([]kvstore.Write, 1000)
		for i := range batch {
			batch[i] = kvstore.Write{Key: fmt.Append(nil, i), Value: []byte(value)}
		}
		if err := storage.Commit(e, kvstore.Sync, batch...); err != nil {
			t.Fatal(err)
		}
	}
	writeAll("old")
	for _, want := range []string{"old", "new"} {
		n := 0
		_, err := e.Scan(nil, nil, kvstore.Limit{Keys: 2000, Bytes: 1 << 20}, func(_, value []byte) bool {
			if n == 0 {
				writeAll("new")
			}
			if string(value) == want {
				n++
			}
			return true
		})
		if n != 1000 || err != nil {
			t.Errorf("%d of 1000 values are %q, error %v", n, want, err)
		}
	}
}

// Only the last write of a key in a batch counts for the limit.
func TestLimitCountsTheLastWriteOfAKey(t *testing.T) {
	e := memory.NewLimited(1000)
	small, large := kvstore.Write{Key: []byte("k"), Value: make([]byte, 600)}, kvstore.Write{Key: []byte("k"), Value: make([]byte, 2000)}
	if err := storage.Commit(e, kvstore.Sync, large, small, small); err != nil {
		t.Errorf("a batch that ends with a small value: %v", err)
	}
	if err := storage.Commit(e, kvstore.Sync, small, large); !errors.Is(err, storage.ErrFull) {
		t.Errorf("a batch that ends with a large value: %v", err)
	}
}
