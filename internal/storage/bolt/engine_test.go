package bolt_test

import (
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/bolt"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func options(dir string, create bool) bolt.Options {
	return bolt.Options{Logger: slog.New(slog.DiscardHandler), Folder: dir, Create: create}
}

func mustOpen(t testing.TB, o bolt.Options) storage.Engine {
	t.Helper()
	e, err := bolt.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func open(t testing.TB) storage.Engine {
	return mustOpen(t, options(filepath.Join(t.TempDir(), "bolt"), true))
}

func TestEngine(t *testing.T) { storagetest.Run(t, open) }

func TestModel(t *testing.T) { storagetest.Model(t, open) }

func BenchmarkEngine(b *testing.B) { storagetest.Bench(b, open) }

func TestDeletedDataIsReusable(t *testing.T) {
	const valueBytes = 1 << 20
	e := open(t)
	// The pages that a transaction frees become reusable with the next one.
	for _, w := range []kvstore.Write{{Key: []byte("a"), Value: make([]byte, valueBytes)}, {Key: []byte("a"), Delete: true}, {Key: []byte("b")}} {
		done := make(chan error, 1)
		e.Commit([]kvstore.Write{w}, kvstore.Sync, func(err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	if got := e.Stats().ReusableBytes; got < valueBytes*9/10 {
		t.Errorf("%d bytes are reusable", got)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}
