package coordinator

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// increment returns a request that adds 1 to a counter that this node owns.
func (b *bench) increment() clientop.Request {
	r := b.put(true)
	r.Op, r.Value, r.Update = clientop.OpUpdate, nil, increment(1)
	return r
}

func increment(delta int64) *types.Update {
	return &types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: delta}}}
}

// countAt returns a counter after a node has added to it.
func countAt(t *testing.T, set version.Siblings, n id.Node, delta int64) version.Siblings {
	t.Helper()
	r, code := increment(delta).Apply(set, types.Stamp{Actor: version.Actor{Node: n, Epoch: version.Epoch{Start: 1, Seq: 1}}, Wall: 1})
	if code != contract.CodeOK {
		t.Fatal(code)
	}
	return r.Set
}
