package pebble

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/block/blockkind"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// maxDamagedBlocks is the number of damaged blocks at which a whole table is given up. A disk may need seconds for each.
const maxDamagedBlocks = 32

// usedKeys returns the ranges of keys that the store reads from each table, by its file name. After an excise, these are only
// parts of the file.
func usedKeys(db *pebble.DB) map[string]kvstore.Lost {
	used := map[string]kvstore.Lost{}
	levels, _ := db.SSTables() // it fails only if a table is missing, which noteWrongSizes handles
	for _, level := range levels {
		for i := range level {
			t := &level[i]
			name := t.BackingSSTNum.String() + tableSuffix
			used[name] = used[name].With(bytes.Clone(t.Smallest.UserKey), keyAfter(t.Largest.UserKey))
		}
	}
	return used
}

// allKeys returns a range that has every key of a node.
func allKeys() kvstore.Lost { return kvstore.Lost{{To: []byte{0xff, 0xff}}} }

func keyAfter(key []byte) []byte { return append(slices.Clip(key), 0) }

// newTableReader returns a reader that closes the file. After an error the file is closed.
func newTableReader(ctx context.Context, f vfs.File) (*sstable.Reader, error) {
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(ctx, readable, pebble.DefaultOptions().MakeReaderOptions())
	if err != nil {
		return nil, errors.Join(err, readable.Close())
	}
	return r, nil
}

// verifyTable verifies the blocks of a table that the used keys need, and closes it. It returns the keys whose reads may fail,
// and the first error. If ctx ends, the result means nothing.
func verifyTable(ctx context.Context, f vfs.File, used kvstore.Lost) (lost kvstore.Lost, cause error) {
	r, err := newTableReader(ctx, f)
	if err != nil {
		return used, err
	}
	defer func() { _ = r.Close() }() // it was only read
	blocks, err := dataBlocks(ctx, r)
	if err = cmp.Or(err, verifyOtherBlocks(ctx, r)); err != nil {
		return used, err
	}
	damaged := 0
	for i := 0; i < len(blocks) && ctx.Err() == nil; i++ {
		from, to := reach(blocks, i)
		if !used.Overlaps(from, to) {
			continue
		}
		err := readBlock(ctx, r, blocks[i].handle, nil)
		if err == nil {
			continue
		}
		cause = cmp.Or(cause, err)
		if damaged++; damaged == maxDamagedBlocks {
			return used, cause
		}
		lost = lost.Join(used.Within(from, to))
	}
	return lost, cause
}

// dataBlock is an entry of a table's index.
type dataBlock struct {
	handle block.Handle
	limit  []byte // at least its last key, and at most the first one of the next block
}

// reach returns the range of keys whose reads may need block i. It includes both neighbours, because an iterator loads
// the next block to learn that it has passed its bound.
func reach(blocks []dataBlock, i int) (from, to []byte) {
	if i >= 2 {
		from = blocks[i-2].limit
	}
	return from, keyAfter(blocks[min(i+1, len(blocks)-1)].limit)
}

// verifyOtherBlocks verifies the blocks of a table that have neither its keys nor its index.
func verifyOtherBlocks(ctx context.Context, r *sstable.Reader) error {
	l, err := r.Layout()
	if err != nil {
		return err
	}
	others := append([]block.Handle{l.RangeDel, l.RangeKey}, l.ValueBlock...)
	for _, filter := range l.Filter {
		others = append(others, filter.Handle)
	}
	for _, h := range others {
		if err := readBlock(ctx, r, h, nil); err != nil {
			return err
		}
	}
	return nil
}

// dataBlocks verifies the index of a table, and returns its entries.
func dataBlocks(ctx context.Context, r *sstable.Reader) (blocks []dataBlock, err error) {
	l, err := r.Layout()
	if err != nil {
		return nil, err
	}
	for _, h := range l.Index {
		err := readBlock(ctx, r, h, func(index []byte) error {
			var iter colblk.IndexIter // all tables of this engine's format have columns
			if err := iter.Init(r.Comparer, index, sstable.NoTransforms); err != nil {
				return err
			}
			for ok := iter.First(); ok; ok = iter.Next() {
				blocks = append(blocks, dataBlock{l.Data[len(blocks)].Handle, bytes.Clone(iter.Separator())})
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return blocks, nil
}

// readBlock verifies a block, if the table has it. use, if not nil, gets its content.
func readBlock(ctx context.Context, r *sstable.Reader, h block.Handle, use func([]byte) error) error {
	if h.Length == 0 {
		return nil
	}
	b, err := r.BlockReader().Read(ctx, block.NoReadEnv, nil, h, blockkind.Metadata, func(*block.Metadata, []byte) error { return nil })
	if err != nil {
		return err
	}
	defer b.Release()
	if use == nil {
		return nil
	}
	return use(b.BlockData())
}
