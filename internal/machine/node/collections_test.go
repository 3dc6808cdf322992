package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// collectionsLostPage: a node finds a page of its index damaged. It must refuse the list, and not answer that it has no collections.
func collectionsLostPage(t *testing.T) string {
	t.Helper()
	s := newTestShard(node.Options{
		Self: "b", Start: 1, N: 3, AntiEntropyInterval: time.Minute, TombstoneTTL: time.Hour, TombstoneInterval: time.Minute,
		Coordinator: coordinator.Config{R: 2, W: 2, PeerTimeout: time.Second},
	}, newLayout(t, "a", "b", "c"))
	name := []byte("k")
	s.deliver("a", name, &core.Apply{Key: kvstore.NewCollection(s.layout.Partitions(), name).Row([]byte("1")), Set: someSet("v")})
	s.commit()
	s.store.Commit([]kvstore.Write{{Key: kvstore.RowIndexKey(s.layout.Partition(name), kvstore.RowPage, 0), Value: []byte("damaged")}})
	s.start()
	for range 2 { // the first list finds the damage
		sent, held := s.ask("k", &core.List{ListOptions: clientop.ListOptions{Collections: true}.Bounded()})
		answer := append(sent, held...)[0].Msg
		if _, refused := answer.(*core.Refused); !refused {
			return fmt.Sprintf("the node answers %+v", answer)
		}
	}
	return ""
}

func TestCollectionsNeedTheIndex(t *testing.T) {
	if bad := collectionsLostPage(t); bad != "" {
		t.Error(bad)
	}
}
