package storagetest

import (
	"math/rand/v2"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// lostDeletes is an engine that ignores deletes of one key.
type lostDeletes struct{ storage.Engine }

func (f lostDeletes) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	var kept []kvstore.Write
	for _, w := range batch {
		if !w.Delete || string(w.Key) != "a" {
			kept = append(kept, w)
		}
	}
	f.Engine.Commit(kept, d, done)
}

// TestShorten checks that Metamorphic finds a broken engine, and reduces the list to
// one or two operations: those that write and delete the key.
func TestShorten(t *testing.T) {
	s := Subject{Name: "forgetful", Open: func(string, vfs.FS, *rand.Rand) (storage.Engine, error) {
		return lostDeletes{memory.New()}, nil
	}}
	list := drawActions(rand.New(rand.NewPCG(1, 1)), 300)
	fails := func(part []action) bool { return execute(t, s, part) != nil }
	if !fails(list) {
		t.Fatal("300 operations do not find the ignored deletes")
	}
	short := shorten(list, fails)
	if len(short) > 2 || !fails(short) {
		t.Errorf("the shortened list has %d operations, want one or two: %v", len(short), short)
	}
	s.Open = func(string, vfs.FS, *rand.Rand) (storage.Engine, error) { return memory.New(), nil }
	if err := execute(t, s, list); err != nil {
		t.Errorf("a correct engine: %v", err)
	}
}
