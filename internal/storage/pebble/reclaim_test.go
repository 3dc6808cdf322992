package pebble_test

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// admitted is a storage.Background that admits everything.
type admitted struct{ bytes atomic.Int64 }

func (a *admitted) Step(bytes int, _ <-chan struct{}) bool {
	a.bytes.Add(int64(bytes))
	return true
}

func (*admitted) Done() {}

// openReclaiming opens an engine that reclaims space from minGarbage bytes on, until the test ends.
func openReclaiming(t *testing.T, minGarbage int64) (*pebble.Engine, *admitted) {
	t.Helper()
	background := new(admitted)
	o := options(faultfs.NewDisk().FS(), true)
	o.Background, o.MinGarbage = background, minGarbage
	e := mustOpen(t, o)
	t.Cleanup(func() {
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	return e, background
}

// TestSpaceOfReplacedValues checks that the engine gives back the space of large values after small
// ones have replaced them, although hardly anything is written.
func TestSpaceOfReplacedValues(t *testing.T) {
	long.Only(t)
	t.Run("ordinary", func(t *testing.T) { testSpaceOfReplacedValues(t, core.DataRange) })
	t.Run("guarded", func(t *testing.T) { testSpaceOfReplacedValues(t, core.GuardedRange) })
}

func testSpaceOfReplacedValues(t *testing.T, rangeOf func(first, last ring.Position) (from, to []byte)) {
	const keys, size = 4096, 1 << 10
	e, background := openReclaiming(t, keys*size/4)
	random := rand.NewChaCha8([32]byte{})
	value := make([]byte, size)
	write := func(n int, w core.Write) {
		w.Key, _ = rangeOf(ring.Position(n)*(^ring.Position(0)/keys), 0)
		e.Commit([]core.Write{w}, core.NoSync, func(err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	for n := range keys {
		_, _ = random.Read(value)
		write(n, core.Write{Value: value})
	}
	before := e.Stats().DiskBytes
	for n := range keys - 1 {
		write(n, core.Write{Value: []byte("small"), Frees: size})
	}
	eventually.True(t, "the disk space to be freed", func() bool { return e.Stats().DiskBytes <= before/2 })
	if admitted := background.bytes.Load(); admitted < keys*size/8 {
		t.Errorf("only %d bytes of the work were admitted", admitted)
	}
}

// A node that gives an eighth of its partitions away gets their space back, although it writes nothing else, and does
// not rewrite the others.
func TestSpaceOfRemovedPartitions(t *testing.T) {
	const keys, size = 16 << 10, 1 << 10
	e, background := openReclaiming(t, keys*size/32)
	random, writes := rand.NewChaCha8([32]byte{}), make([]core.Write, keys)
	for n := range writes {
		writes[n].Key, _ = core.DataRange(ring.Position(n)*(^ring.Position(0)/keys+1), 0)
		writes[n].Value = make([]byte, size)
		_, _ = random.Read(writes[n].Value)
	}
	commit := func(batch []core.Write, d core.Durability) {
		done := make(chan error, 1)
		e.Commit(batch, d, func(err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	for table := range slices.Chunk(writes, keys/32) {
		commit(table, core.Bulk)
	}
	before, removed := e.Stats().DiskBytes, []core.Write{}
	for _, w := range writes[keys/8 : keys/4] {
		removed = append(removed, core.Write{Key: w.Key, Delete: true, Frees: size})
	}
	commit(removed, core.Sync)
	eventually.True(t, "the disk space to be freed", func() bool { return e.Stats().DiskBytes <= before-keys*size/10 })
	if admitted := background.bytes.Load(); admitted > keys*size/3 {
		t.Errorf("%d bytes were compacted, to remove %d", admitted, keys*size/8)
	}
}
