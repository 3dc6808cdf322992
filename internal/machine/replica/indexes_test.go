package replica

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func TestShardBorrowsMemoryForIndexes(t *testing.T) {
	const shards, part = 4, 2 // keys
	total := share.NewSerialCounter()
	use := func(shard, keys int) *Replica {
		r := New(Config{Self: "a", Start: 1, Shard: shard, Shards: shards, IndexBytes: part * entryOverhead, IndexTotal: total}, coretest.NewStore())
		for key := range byte(keys) {
			r.store.large.used(r.store.large.add([]byte{key}))
		}
		return r
	}
	borrower := use(0, 20)
	if n := len(borrower.store.large.keys()); n != shards*part {
		t.Errorf("the only shard with large keys keeps %d of them; want %d", n, shards*part)
	}
	if n := len(use(1, 20).store.large.keys()); n != part {
		t.Errorf("the next shard keeps %d keys; want its own part of %d", n, part)
	}
	borrower.EndBatch()
	if n := total.Add(0) / entryOverhead; n != shards*part {
		t.Errorf("after the borrower's next batch the node keeps %d keys; want %d", n, shards*part)
	}
}
