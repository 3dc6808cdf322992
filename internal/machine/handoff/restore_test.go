package handoff

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// restoreBench returns node a as one of the three owners of a single partition, and a slice of keys with the value x.
func restoreBench(t *testing.T) (*bench, *ring.Layout, []clientop.Item) {
	t.Helper()
	b, l := newBench(t, "a"), onePartition(t, 3, "a", "b", "c")
	b.view(core.PhaseDone, l)
	var items []clientop.Item
	for i := range 5 {
		items = append(items, clientop.Item{Key: newKey(fmt.Sprint("k", i)), Set: setOf("b", "x")})
	}
	slices.SortFunc(items, func(a, b clientop.Item) int { return a.Key.Compare(b.Key) })
	return b, l, items
}

// receive delivers a slice that expires in ten seconds.
func (b *bench) receive(items []clientop.Item) {
	b.Receive(b.now, &core.Envelope{From: "b", Stamp: b.Handoff.view.Stamp(), Deadline: b.now.Mono + 10*time.Second, Msg: &core.Slice{Items: items}}, &b.out)
	b.collect()
}

// refusalOfSlice returns why the latest slice was refused, or 0.
func (b *bench) refusalOfSlice() core.Refusal {
	for _, e := range slices.Backward(b.sent) {
		if m, ok := e.Msg.(*core.Refused); ok {
			return m.Why
		}
	}
	return 0
}

// A slice leaves what a client has written as a sibling, and is acknowledged when its ingest is durable.
func TestSliceOfARestore(t *testing.T) {
	b, _, items := restoreBench(t)
	b.config.SliceBytes = 1
	b.replica.Apply(items[2].Key, setOf("c", "y"), &b.out)
	b.receive(items)
	if b.tick(0); len(b.ingest) != len(items)-1 || len(b.sent) > 0 {
		t.Fatalf("%d records are ingested, and the answers are %v", len(b.ingest), b.sent)
	}
	b.endIngest()
	b.collect()
	both, _ := b.replica.Read(items[2].Key, &b.out)
	if _, ok := b.sent[0].Msg.(*core.Applied); !ok || b.countKeys() != len(items) || len(both.Versions) != 2 {
		t.Errorf("the answer is %v; a has %d keys, and %v", b.sent[0].Msg, b.countKeys(), both)
	}
}

func TestRefusedSlices(t *testing.T) {
	for want, send := range map[core.Refusal]func(*bench, []clientop.Item){
		core.RefusedInvalid: func(b *bench, items []clientop.Item) { b.receive(append(items, items[0])) },
		core.RefusedExpired: func(b *bench, items []clientop.Item) {
			b.receive(items)
			b.tick(time.Minute)
		},
		core.RefusedOverloaded: func(b *bench, items []clientop.Item) {
			for range maxWaitingSlices + 1 {
				b.receive(items)
			}
		},
	} {
		b, _, items := restoreBench(t)
		if send(b, items); b.refusalOfSlice() != want || b.countKeys() > 0 {
			t.Errorf("the refusal is %v, and a has %d keys; want %v", b.refusalOfSlice(), b.countKeys(), want)
		}
	}
}

// sliceBeforeLayout: a adopts a new layout while a slice waits, so the new owner d may have copied the partition without it.
func sliceBeforeLayout(t *testing.T) string {
	t.Helper()
	b, old, items := restoreBench(t)
	next, err := old.Replace(2, "c", members("d")[0])
	if err != nil {
		t.Fatal(err)
	}
	b.receive(items)
	b.view(core.PhaseCopy, old, next)
	b.tick(0)
	return unless(b.refusalOfSlice() == core.RefusedStale, "a acknowledges a slice that d has not copied")
}
