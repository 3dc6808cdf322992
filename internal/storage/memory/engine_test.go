package memory_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(testing.TB) storage.Engine { return memory.New() }

func TestEngine(t *testing.T) { storagetest.Run(t, open) }

func TestModel(t *testing.T) { storagetest.Model(t, open) }

func BenchmarkEngine(b *testing.B) { storagetest.Bench(b, open) }

// TestUsedBytes checks that MemoryBytes follows the stored data.
func TestUsedBytes(t *testing.T) {
	e := memory.New()
	write := func(w core.Write) int64 {
		e.Commit([]core.Write{w}, core.Sync, func(err error) {
			if err != nil {
				t.Error(err)
			}
		})
		return e.Stats().MemoryBytes
	}
	one := write(core.Write{Key: []byte("key"), Value: make([]byte, 100)})
	if one < 103 {
		t.Errorf("%d bytes for a pair of 103 bytes", one)
	}
	if grown := write(core.Write{Key: []byte("key"), Value: make([]byte, 150)}); grown != one+50 {
		t.Errorf("%d bytes after a value grew by 50, want %d", grown, one+50)
	}
	if two := write(core.Write{Key: []byte("yek"), Value: make([]byte, 150)}); two != 2*(one+50) {
		t.Errorf("%d bytes for two pairs, want %d", two, 2*(one+50))
	}
	write(core.Write{Key: []byte("absent"), Delete: true})
	write(core.Write{Key: []byte("yek"), Delete: true})
	if none := write(core.Write{Key: []byte("key"), Delete: true}); none != 0 {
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
