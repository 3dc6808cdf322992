package replica

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// BenchmarkWrite measures a put at its coordinator, with a store that costs nothing.
// There are 10,000 keys in use, with the clock entries of three nodes, and eight writes
// in a batch.
func BenchmarkWrite(b *testing.B) {
	for _, size := range []int{100, 1 << 10} {
		b.Run(fmt.Sprintf("bytes=%d", size), func(b *testing.B) { benchmarkWrite(b, size, true) })
		b.Run(fmt.Sprintf("bytes=%d/ids=memory", size), func(b *testing.B) { benchmarkWrite(b, size, false) })
	}
}

func benchmarkWrite(b *testing.B, size int, storesIDs bool) {
	const keys, perBatch = 10_000, 8
	l, err := ring.Form(64, 1, []ring.Member{{ID: "a", Weight: 1}})
	if err != nil {
		b.Fatal(err)
	}
	r := New(Config{Self: "a", Start: 1, Shard: 0, Shards: 1, CacheBytes: 64 << 20}, coretest.NewStore())
	r.SetView(&core.View{Self: "a", Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseCopy}})
	r.replaced.log.writes = storesIDs
	var out core.Out
	var set version.Siblings
	for i := range 3 {
		set, _ = set.Put(set.Clock, peerActor(id.Node(fmt.Sprint("node-", i)), 1<<60), version.Write{Data: make([]byte, size)})
	}
	commit := func() {
		out.Reset()
		r.Durable(r.EndBatch())
	}
	names := make([][]byte, keys)
	for i := range names {
		names[i] = fmt.Appendf(nil, "key-%06d", i*7919%keys)
		if _, why := r.Apply(kvstore.NewKey(names[i]), set, &out); why != 0 {
			b.Fatal(why)
		}
		commit()
	}
	for r.BuildTrees(kvstore.Limit{Keys: 1000, Bytes: 1 << 20}, &out) > 0 {
	}
	value := make([]byte, size)
	b.ReportAllocs()
	for n := 0; b.Loop(); n++ {
		w := core.LocalWrite{Key: kvstore.NewKey(names[n%keys]), Overwrite: true, Write: version.Write{Data: value}}
		binary.BigEndian.PutUint64(w.Write.ID[:], uint64(n+1))
		if res := r.Write(w, &out); res.Code != contract.CodeOK {
			b.Fatal(res.Code)
		}
		if n%perBatch == 0 {
			r.ForgetReplaced(core.Now{}, &out)
			commit()
		}
	}
}
