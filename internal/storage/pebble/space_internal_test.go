package pebble

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// diskOfSize is a file system that reports a fixed size, all of it free. With 0 it cannot tell its size.
type diskOfSize struct {
	vfs.FS
	bytes uint64
}

func (d diskOfSize) GetDiskUsage(string) (pebblevfs.DiskUsage, error) {
	if d.bytes == 0 {
		return pebblevfs.DiskUsage{}, errors.ErrUnsupported
	}
	return pebblevfs.DiskUsage{TotalBytes: d.bytes, AvailBytes: d.bytes}, nil
}

func TestCompressionFollowsTheFreeSpace(t *testing.T) {
	for free, want := range map[uint64]*sstable.CompressionProfile{
		1 << 40: sstable.FastestCompression,
		1 << 10: sstable.BalancedCompression,
	} {
		t.Run(fmt.Sprint(free), func(t *testing.T) {
			e, err := Open(Options{
				FS: diskOfSize{vfs.OS(), free}, MayLog: func() bool { return true },
				Folder: t.TempDir(), Create: true,
			})
			if err != nil {
				t.Fatal(err)
			}
			for range 2 { // tables that overlap, so that the compaction rewrites them
				e.Commit([]kvstore.Write{{Key: []byte("k"), Value: []byte(strings.Repeat("v", 1000))}}, kvstore.NoSync, func(error) {})
				err = errors.Join(err, e.log.Settle(nil, nil))
			}
			err = errors.Join(err, e.db.Compact(t.Context(), []byte("a"), []byte("z"), false))
			levels, listErr := e.db.SSTables(pebble.WithProperties())
			if err := errors.Join(err, listErr, e.Close()); err != nil {
				t.Fatal(err)
			}
			if got := levels[len(levels)-1][0].Properties.CompressionName; got != want.Name {
				t.Errorf("the last level uses %s, want %s", got, want.Name)
			}
		})
	}
}

func TestSpaceForLargeKeysFitsTheDisk(t *testing.T) {
	for _, c := range []struct {
		disk   uint64
		wanted int64
		want   int
	}{
		{1 << 40, 64 << 20, 64 << 20},
		{1 << 40, 1 << 30, maxContinuedBytes},
		{16 << 30, 64 << 20, 32 << 20},
		{1 << 30, 64 << 20, 0},
		{0, 64 << 20, 0},
	} {
		o := Options{FS: diskOfSize{bytes: c.disk}, CacheBytes: 1 << 30, ContinuedBytes: c.wanted}
		if got := o.continuedBytes(); got != c.want {
			t.Errorf("%+v: got %d bytes", c, got)
		}
	}
}
