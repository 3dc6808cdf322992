package pebble_test

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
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
func openReclaiming(t *testing.T, minGarbage int64, lowOnSpace bool) (*pebble.Engine, *admitted) {
	t.Helper()
	background := new(admitted)
	o := options(faultfs.NewDisk().FS(), true)
	o.Background, o.MinGarbage = background, minGarbage
	o.LowOnSpace = func() bool { return lowOnSpace }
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
	t.Run("ordinary", func(t *testing.T) { testSpaceOfReplacedValues(t, kvstore.DataRange) })
	t.Run("guarded", func(t *testing.T) { testSpaceOfReplacedValues(t, kvstore.GuardedRange) })
}

func testSpaceOfReplacedValues(t *testing.T, rangeOf func(first, last ring.Position) (from, to []byte)) {
	const keys, size = 4096, 1 << 10
	e, background := openReclaiming(t, keys*size/4, false)
	random := rand.NewChaCha8([32]byte{})
	value := make([]byte, size)
	write := func(n int, w kvstore.Write) {
		w.Key, _ = rangeOf(ring.Position(n)*(^ring.Position(0)/keys), 0)
		e.Commit([]kvstore.Write{w}, kvstore.NoSync, func(err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	for n := range keys {
		_, _ = random.Read(value)
		write(n, kvstore.Write{Value: value})
	}
	before := e.Stats().DiskBytes
	for n := range keys - 1 {
		write(n, kvstore.Write{Value: []byte("small"), Frees: size})
	}
	eventually.True(t, "the disk space to be freed", func() bool { return e.Stats().DiskBytes <= before/2 })
	if admitted := background.bytes.Load(); admitted < keys*size/8 {
		t.Errorf("only %d bytes of the work were admitted", admitted)
	}
}

// A node that gives an eighth of its partitions away gets their space back, although it writes nothing else, and does
// not rewrite the others.
func TestSpaceOfRemovedPartitions(t *testing.T) {
	t.Run("ordinary", func(t *testing.T) { testSpaceOfRemovedPartitions(t, kvstore.DataRange) })
	t.Run("guarded", func(t *testing.T) {
		long.Only(t)
		testSpaceOfRemovedPartitions(t, kvstore.GuardedRange)
	})
}

func testSpaceOfRemovedPartitions(t *testing.T, rangeOf func(first, last ring.Position) (from, to []byte)) {
	e, background := openReclaiming(t, ringBytes/32, false)
	writes := fillRing(t, e, rangeOf)
	before, removed := e.Stats().DiskBytes, []kvstore.Write{}
	for _, w := range writes[ringKeys/8 : ringKeys/4] {
		removed = append(removed, kvstore.Write{Key: w.Key, Delete: true, Frees: len(w.Value)})
	}
	commitAndWait(t, e, removed, kvstore.Sync)
	eventually.True(t, "the disk space to be freed", func() bool { return e.Stats().DiskBytes <= before-ringBytes/10 })
	if admitted := background.bytes.Load(); admitted > ringBytes/3 {
		t.Errorf("%d bytes were compacted, to remove %d", admitted, ringBytes/8)
	}
}

// A tenth of the values is deleted, which is below both usual thresholds.
func TestLowSpaceReclaimsEarlier(t *testing.T) {
	long.Only(t)
	e, _ := openReclaiming(t, ringBytes/4, true)
	writes := fillRing(t, e, kvstore.DataRange)
	before, deletes := e.Stats().DiskBytes, []kvstore.Write{}
	for n := 0; n < ringKeys; n += 10 {
		deletes = append(deletes, kvstore.Write{Key: writes[n].Key, Value: []byte("tombstone"), Frees: len(writes[n].Value)})
	}
	commitAndWait(t, e, deletes, kvstore.Sync)
	eventually.True(t, "the disk space to be freed", func() bool { return e.Stats().DiskBytes <= before-ringBytes/20 })
}

// The data that fillRing writes.
const ringKeys, ringBytes = 16 << 10, 16 << 20

// fillRing spreads random values evenly over the ring, and returns their writes in order.
func fillRing(t *testing.T, e *pebble.Engine, rangeOf func(first, last ring.Position) (from, to []byte)) []kvstore.Write {
	t.Helper()
	random, writes := rand.NewChaCha8([32]byte{}), make([]kvstore.Write, ringKeys)
	for n := range writes {
		position, _ := rangeOf(ring.Position(n)*(^ring.Position(0)/ringKeys+1), 0)
		writes[n].Key = slices.Concat(position, []byte("\x02key"))
		writes[n].Value = make([]byte, ringBytes/ringKeys)
		_, _ = random.Read(writes[n].Value)
	}
	for table := range slices.Chunk(writes, ringKeys/32) {
		commitAndWait(t, e, table, kvstore.Bulk)
	}
	return writes
}

func commitAndWait(t *testing.T, e *pebble.Engine, batch []kvstore.Write, d kvstore.Durability) {
	t.Helper()
	done := make(chan error, 1)
	e.Commit(batch, d, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}
