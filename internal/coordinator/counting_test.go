package coordinator

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/types"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// typesView installs a view in which all members know counters, sets and maps.
func (b *bench) typesView(l *ring.Layout) {
	b.setView(&core.View{
		Self: b.shard.Self, Cluster: 1, Agreed: core.FormatTypes,
		Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone},
	})
}

// increment returns a request that adds to a counter.
func (b *bench) increment(owned bool, delta int64) core.Request {
	r := b.put(owned)
	r.Op, r.Value, r.Update = core.OpUpdate, nil, increment(delta)
	return r
}

func increment(delta int64) *types.Update {
	return &types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: delta}}}
}

// countAt returns a counter after a node has added to it.
func countAt(t *testing.T, set version.Siblings, n id.Node, delta int64) version.Siblings {
	t.Helper()
	r, code := increment(delta).Apply(set, types.Stamp{Actor: version.Actor{Node: n, Epoch: version.Epoch{Start: 1, Seq: 1}}, Wall: 1})
	if code != core.CodeOK {
		t.Fatal(code)
	}
	return r.Set
}

// valueOf returns the value of a counter that is the merge of several copies.
func valueOf(t *testing.T, copies ...version.Siblings) string {
	t.Helper()
	var all version.Siblings
	for _, c := range copies {
		merged, err := version.Merge(all, c)
		if err != nil {
			t.Fatal(err)
		}
		all = merged
	}
	_, fields := types.Read(all, 1)
	if len(fields) == 0 {
		return ""
	}
	return string(fields[0].Value)
}

func TestDeleteRemovesWhatItHasSeen(t *testing.T) {
	if bad := deleteWhileCounting(t); bad != "" {
		t.Error(bad)
	}
}

// deleteWhileCounting: B has counted to 100, and A has missed the latest 10 of that. A deletes the counter while B adds
// 1. Then 1 remains.
func deleteWhileCounting(t *testing.T) string {
	t.Helper()
	b := newBench(t, "a", 3)
	b.typesView(b.Coordinator.view.ReadLayout())
	ninety := countAt(t, version.Siblings{}, "b", 90)
	hundred := countAt(t, ninety, "b", 10)
	r := b.put(true)
	b.replica.Apply(r.Key, ninety, &b.out)
	b.commit()
	r.Op, r.Update, r.Options.Overwrite = core.OpDelete, nil, true
	b.submit(r)
	read := b.take(b.sent[0].To)
	b.answer(read, &core.ReadReply{Set: hundred})
	deleted := b.take(read.To).Msg.(*core.Apply).Set
	if got := valueOf(t, hundred, deleted); got != "" {
		return fmt.Sprintf("%q remains of a deleted counter", got)
	}
	if got := valueOf(t, countAt(t, hundred, "b", 1), deleted); got != "1" {
		return fmt.Sprintf("%q remains of a counter that was deleted at 100 while another node added 1", got)
	}
	return ""
}

func TestIncrementIsExecutedByOneOwner(t *testing.T) {
	if bad := countedTwice(t); bad != "" {
		t.Error(bad)
	}
}

// countedTwice: F forwards an increment to an owner, which does not answer in time. No other node may execute it, not
// even F when it becomes an owner, because the first one may have done so.
func countedTwice(t *testing.T) string {
	t.Helper()
	for name, members := range map[string][]ring.Member{
		"the same layout":      layout(t, 6).Members(),
		"a layout with F":      {{ID: "a", Weight: 1}, {ID: "b", Weight: 1}, {ID: "f", Weight: 1}},
		"a layout with others": {{ID: "a", Weight: 1}, {ID: "b", Weight: 1}, {ID: "g", Weight: 1}, {ID: "f", Weight: 1}},
	} {
		b := newBench(t, "f", 6)
		old := b.Coordinator.view.ReadLayout()
		b.typesView(old)
		b.submit(b.increment(false, 1))
		first := b.take(b.sent[0].To)
		if _, ok := first.Msg.(*core.Forward); !ok {
			t.Fatalf("sent %T", first.Msg)
		}
		next, err := old.Plan(2, members, 3)
		if err != nil {
			t.Fatal(err)
		}
		b.typesView(next)
		b.pass(3 * time.Second)
		if len(b.sent) > 0 || len(b.out.Writes) > 0 {
			return fmt.Sprintf("with %s, an increment that %s may have executed is executed again", name, first.To)
		}
		if got := b.result(); got.Outcome != core.Unknown {
			t.Errorf("with %s: %+v; want an unknown outcome", name, got)
		}
	}
	return ""
}
