package antientropy

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/osutil/self"
)

// million makes TestRepairTraffic use a million keys.
var million = flag.Bool("antientropy.million", false, "run TestRepairTraffic with 1,000,000 keys, which takes a minute and 2 GiB")

const (
	measuredPartitions = 1024 // the default
	measuredShards     = 4    // the default of small machines
	measuredValueBytes = 100
	maxTrafficBytes    = 50_000 // if at most one key differs
)

// traffic counts the messages between two nodes and their encoded size. Each envelope counts as one
// message, which is the upper limit.
type traffic struct {
	encoder                        wire.Encoder
	messages, bytes                int
	rootBytes, treeBytes, setBytes int // parts of bytes
}

func (f *traffic) add(now time.Duration, e *core.Envelope) {
	n := 0
	f.encoder.Encode(now, []core.Envelope{*e}, func(size int) []byte { n = size; return make([]byte, size) })
	f.messages++
	f.bytes += n
	switch m := e.Msg.(type) {
	case *core.TreeCompare:
		if m.Level == 0 {
			f.rootBytes += n
			return
		}
		f.treeBytes += n
	case *core.TreeDiffer:
		f.treeBytes += n
	case *core.CellsAsk, *core.CellsReply, *core.BucketAsk, *core.BucketReply:
		f.treeBytes += n
	default:
		f.setBytes += n
	}
}

// measurement has two nodes with equal replicas.
type measurement struct {
	*cluster
	keys int
}

func newMeasurement(t *testing.T, keys int) *measurement {
	c := newCluster(t, measuredPartitions, 2, measuredShards, measuredShards)
	c.run(2 * time.Second) // until the empty trees are built
	set, _ := version.Siblings{}.Put(version.Clock{}, actor("node-1"), version.Write{ID: version.WriteID{1}, Data: make([]byte, measuredValueBytes)})
	f := &measurement{cluster: c, keys: keys}
	for i := range keys {
		for n := range c.nodes {
			c.apply(n, keyOf(i), set)
		}
	}
	return f
}

func keyOf(i int) string { return fmt.Sprintf("user/%08d/profile", i) }

// differ changes k keys: a third of them at the first node, a third at the second, and a third at
// both.
func (f *measurement) differ(k, round int) {
	for j := range k {
		key := keyOf(j * (f.keys / k))
		for n := range f.nodes {
			if j%3 != n && j%3 != 2 {
				continue
			}
			w := version.Write{ID: version.WriteID{2, byte(round)}, Data: make([]byte, measuredValueBytes)}
			s := f.shardOf(f.nodes[n], []byte(key))
			s.replica.Write(core.LocalWrite{Key: newKey(key), Overwrite: true, Write: w}, &s.out)
			f.commit(f.nodes[n], s)
		}
	}
}

// round runs until all partitions have been compared once more. It returns the traffic, the virtual
// time and the CPU time.
func (f *measurement) round() (sent *traffic, virtual, took time.Duration) {
	sent = new(traffic)
	since := time.Hour + f.Now
	for _, h := range f.nodes {
		for _, s := range h.shards {
			for _, p := range s.peers {
				p.due = f.Now
			}
			s.schedule()
		}
	}
	last := f.Now
	f.onSend = func(e *core.Envelope) {
		sent.add(f.Now, e)
		last = f.Now
	}
	from, began := f.Now, self.CPU()
	for f.counts().Since < since {
		f.run(time.Second)
	}
	f.onSend = nil
	return sent, last - from, self.CPU() - began
}

// TestRepairTraffic prints what repairs cost, and checks the traffic if at most one key differs.
func TestRepairTraffic(t *testing.T) {
	keys, differ := 10_000, []int{0, 1, 100}
	if *million {
		keys, differ = 1_000_000, []int{0, 1, 100, 10_000}
	}
	f := newMeasurement(t, keys)
	var table strings.Builder
	fmt.Fprintf(&table, "%d keys, %d partitions, %d bytes a value\n", keys, measuredPartitions, measuredValueBytes)
	fmt.Fprintf(&table, "| keys that differ | messages | bytes | bytes for roots | for trees and lists | for keys and sets | time | CPU time of both nodes |\n")
	for i, k := range differ {
		f.differ(k, i)
		before := f.counts().Repaired
		sent, virtual, took := f.round()
		fmt.Fprintf(&table, "| %d | %d | %d | %d | %d | %d | %v | %v |\n", k, sent.messages, sent.bytes, sent.rootBytes, sent.treeBytes, sent.setBytes,
			virtual.Round(time.Millisecond), took.Round(time.Millisecond))
		if got := f.counts().Repaired - before; got != uint64(k) {
			t.Errorf("%d keys were repaired; want %d", got, k)
		}
		if k <= 1 && sent.bytes > maxTrafficBytes {
			t.Errorf("%d bytes are sent to repair %d keys; want at most %d", sent.bytes, k, maxTrafficBytes)
		}
	}
	f.requireEqual(keys)
	f.rebuild(&table)
	t.Logf("\n%s", &table)
}

// rebuild restarts the first node without its saved trees, and builds all of them without pauses.
func (f *measurement) rebuild(table *strings.Builder) {
	h := f.nodes[0]
	roots := f.roots(h)
	f.start(h, measuredShards)
	began, steps := self.CPU(), 0
	for _, s := range h.shards {
		for s.replica.BuildTrees(kvstore.Limit{Keys: buildKeys, Bytes: buildBytes}, &s.out) > 0 {
			steps++
		}
	}
	took := self.CPU() - began
	if !slices.Equal(roots, f.roots(h)) {
		f.tb.Error("the rebuilt trees differ from those that were updated with each write")
	}
	virtual := time.Duration(steps/measuredShards) * buildBytes * time.Second / slotRate
	fmt.Fprintf(table, "building all trees: %v of CPU time, %v at the rate of a slot, with %d shards\n",
		took.Round(time.Millisecond), virtual.Round(time.Millisecond), measuredShards)
}

func (f *measurement) roots(h *host) (roots []core.TreeHash) {
	for p := range ring.Partition(measuredPartitions) {
		if tree := h.shards[int(p)%measuredShards].replica.Tree(p); tree != nil {
			roots = append(roots, core.TreeHash(tree.Root()))
		}
	}
	return roots
}
