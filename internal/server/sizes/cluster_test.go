package sizes

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// cluster answers lists from memory, and knows the true sizes.
type cluster struct {
	rules.Backend
	status            telemetry.ClusterStatus
	ordinary, guarded []clientop.Item  // sorted
	truth             map[string]Usage // by prefix
	delay             time.Duration    // of each request; only in a bubble
	fails             func(*clientop.Request) bool
	listed            atomic.Int64 // records in all answers
}

func newCluster(t *testing.T, partitions int) *cluster {
	t.Helper()
	layout, err := ring.Form(partitions, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{truth: map[string]Usage{}, fails: func(*clientop.Request) bool { return false }}
	c.status.Layouts.Live = []*ring.Layout{layout}
	return c
}

// add adds keys whose values have a size. The prefix of rows is their collection.
func (c *cluster) add(kind, prefix string, keys, size int) {
	set, _ := version.Siblings{}.Put(version.Clock{}, version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}, version.Write{Data: make([]byte, size)})
	items := &c.ordinary
	if kind == Guarded {
		items = &c.guarded
		c.status.Guard = new(decision.Guard)
	} else {
		size = set.Size()
	}
	truth := Usage{Keys: uint64(keys)}
	for i := range keys {
		key := kvstore.NewKey(fmt.Sprint(prefix, i))
		if kind == Rows {
			key = kvstore.NewCollection(c.status.Layouts.Reading().Partitions(), prefix).Row(fmt.Append(nil, i))
		}
		*items = append(*items, clientop.Item{Key: key, Set: set})
		truth.Bytes += uint64(key.Len() + size)
	}
	c.truth[prefix] = truth
	slices.SortFunc(*items, func(a, b clientop.Item) int { return a.Key.Compare(b.Key) })
}

func (c *cluster) Status() telemetry.ClusterStatus { return c.status }

func (c *cluster) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	time.Sleep(c.delay)
	if c.fails(q) {
		return clientop.Result{Code: contract.CodeNoMajority}
	}
	if q.Op == clientop.OpList {
		return clientop.Result{Code: contract.CodeOK, Page: c.list(c.ordinary, q, q.Range.After)}
	}
	var after kvstore.Key
	if !q.Guarded.After.IsZero() {
		after = kvstore.NewKey(q.Guarded.After.Bytes())
	}
	page := c.list(c.guarded, q, after)
	out := &clientop.GuardedPage{Done: page.Done}
	for _, item := range page.Items {
		out.Through = kvstore.NewGuardedKey(2, item.Key)
		out.Items = append(out.Items, clientop.GuardedItem{Key: out.Through, Value: clientop.GuardedValue{Type: types.Value, Data: item.Set.Versions[0].Data}})
	}
	return clientop.Result{Code: contract.CodeOK, GuardedPage: out}
}

func (c *cluster) list(items []clientop.Item, q *clientop.Request, after kvstore.Key) *clientop.Page {
	first := sort.Search(len(items), func(i int) bool { return items[i].Key.Position() >= q.Range.First && items[i].Key.Compare(after) > 0 })
	page := &clientop.Page{}
	size := 0
	for _, item := range items[first:] {
		if item.Key.Position() > q.Range.Last {
			break
		}
		if len(page.Items) == q.List.Limit.Keys || size >= q.List.Limit.Bytes {
			return page
		}
		page.Items = append(page.Items, item)
		page.Through = item.Key
		size += len(item.Set.Versions[0].Data)
		c.listed.Add(1)
	}
	page.Done = true
	return page
}
