package node_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

const cluster = 77

// newLayout returns a layout with eight partitions. Each has three owners, or all members if there are
// fewer.
func newLayout(t *testing.T, nodes ...id.Node) *ring.Layout {
	t.Helper()
	var members []ring.Member
	for _, n := range nodes {
		members = append(members, ring.Member{ID: n, Weight: 1})
	}
	l, err := ring.Form(8, 3, members)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// stableView returns a node's view of one layout, with all members alive.
func stableView(self id.Node, l *ring.Layout) *core.View {
	v := &core.View{Self: self, Cluster: cluster, Agreed: core.FormatNewest, Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}}
	for _, m := range l.Members() {
		if m.ID != self {
			v.Peers = append(v.Peers, core.Peer{ID: m.ID, Start: 1, Status: core.Alive})
		}
	}
	return v
}

// testShard is the only shard of a node. The test takes the part of its peers and its disk.
type testShard struct {
	*node.Shard
	options    node.Options
	store      *coretest.Store
	layout     *ring.Layout
	now        core.Now
	out        core.Out
	lastReport core.ShardReport // the latest report to Control, before the latest batch
}

func newTestShard(o node.Options, l *ring.Layout) *testShard {
	o.Shards = 1
	b := &testShard{options: o, store: coretest.NewStore(), layout: l, now: core.Now{Mono: time.Second}}
	b.start()
	return b
}

// start restarts the shard with the data in its store.
func (b *testShard) start() {
	b.Shard = node.NewShard(b.options, 0, b.store)
	b.SetView(b.now, stableView(b.options.Self, b.layout), &b.out)
	b.commit()
}

// batch executes the effects so far and makes them durable.
func (b *testShard) commit() {
	for _, r := range b.out.Shards {
		b.lastReport = r
	}
	n := b.EndBatch()
	b.store.Commit(b.out.Writes)
	b.out.Reset()
	b.Durable(b.now, n, &b.out)
}

// request returns a peer's request by the current layout.
func (b *testShard) request(from id.Node, key []byte, m core.Message) *core.Envelope {
	return &core.Envelope{
		From: from, To: b.options.Self, Cluster: cluster, Req: 7, Partition: b.layout.Partition(key),
		Stamp: core.Stamp{Layout: b.layout.Name(), Phase: core.PhaseDone}, Deadline: b.now.Mono + time.Second, Msg: m,
	}
}

// deliver delivers a peer's request.
func (b *testShard) deliver(from id.Node, key []byte, m core.Message) {
	b.Deliver(b.now, b.request(from, key, m), &b.out)
}

// versionOf returns a set with one version that node n has minted.
func versionOf(n id.Node, data []byte) version.Siblings {
	a := version.Actor{Node: n, Epoch: version.Epoch{Start: 3, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, a, version.Write{ID: version.WriteID{9}, Data: data})
	return set
}
