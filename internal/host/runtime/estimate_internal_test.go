package runtime

import (
	"fmt"
	"math"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// storeEngine is an engine with a fixed content.
type storeEngine struct{ *coretest.Store }

func (storeEngine) Commit([]kvstore.Write, kvstore.Durability, func(error)) {}

func (storeEngine) Stats() storage.Stats { return storage.Stats{} }

// The estimate is exact for a few keys, and close for many, whichever share of them the node owns.
func TestKeysAreEstimated(t *testing.T) {
	var members []ring.Member
	for i := range 6 {
		members = append(members, ring.Member{ID: id.Node(fmt.Sprint("n", i+1)), Weight: 1})
	}
	for nodes, most := range map[int]int{1: 200, 3: 200, 2: 20_000, 6: 40_000} {
		l, err := ring.Form(64, 3, members[:nodes])
		if err != nil {
			t.Fatal(err)
		}
		store := coretest.NewStore()
		r := replica.New(replica.Config{Self: "n1", Start: 1, Shards: 1}, store)
		var out core.Out
		want := 0
		for i := range most {
			key := kvstore.NewKey(fmt.Sprint("key-", i))
			if !l.Owns("n1", l.At(key.Position())) {
				continue
			}
			write := core.LocalWrite{Key: key, Write: version.Write{Data: []byte("value"), Tombstone: i%10 == 0}}
			if r.Write(write, &out); i%10 != 0 {
				want++
			}
		}
		store.Commit(out.Writes)
		node := &Runtime{self: "n1", engine: newWatchedEngine(storeEngine{store})}
		node.view.Store(&core.View{Self: "n1", Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}})
		keys, err := node.estimateKeys(kvstore.DataRange)
		got := keys[0].Keys
		if off := math.Abs(float64(got)/float64(want) - 1); err != nil || off > 0.2 || most < sampleKeys && got != uint64(want) {
			t.Errorf("%d nodes: %d keys are estimated, %v; there are %d", nodes, got, err, want)
		}
	}
}
