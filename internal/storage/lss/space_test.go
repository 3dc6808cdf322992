package lss_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// A fifth of the data is deleted, which is too little for a merge until the disk runs low on space.
func TestLowSpaceMergesEarlier(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		const keys, size = 1000, 32 << 10
		var low atomic.Bool
		o := options(faultfs.NewDisk().FS(), true)
		o.LowOnSpace = low.Load
		o.SegmentBytes = 2 << 20 // much larger than one step of a merge, as in production
		e := mustOpen(t, o)
		defer func() { _ = e.Close() }()
		write := func(n int, w kvstore.Write) {
			w.Key = kvstore.NewKey(fmt.Sprint(n)).Data()
			e.Commit([]kvstore.Write{w}, kvstore.NoSync, func(err error) {
				if err != nil {
					t.Error(err)
				}
			})
		}
		diskBytes := func() int64 {
			time.Sleep(2 * storage.SpaceCheckInterval)
			lss.Settle(e)
			return e.Stats().DiskBytes
		}
		for n := range keys {
			write(n, kvstore.Write{Value: make([]byte, size)})
		}
		for n := 0; n < keys; n += 5 {
			write(n, kvstore.Write{Value: []byte("tombstone")})
		}
		before := diskBytes()
		low.Store(true)
		if freed := before - diskBytes(); freed < keys*size/10 {
			t.Errorf("%d of %d bytes were freed", freed, before)
		}
	})
}
