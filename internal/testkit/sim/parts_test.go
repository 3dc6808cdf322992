package sim

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

func TestQueueOrdersEvents(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := eventQueue{seed: rapid.Uint64().Draw(t, "seed")}
		times := rapid.SliceOf(rapid.IntRange(0, 20)).Draw(t, "times")
		taken := 0
		for i, at := range times {
			q.push(time.Duration(at), nil)
			if i%5 == 4 { // pops must not change the order of the others
				q.pop()
				taken++
			}
		}
		var last scheduled
		for n := 0; !q.empty(); n++ {
			e := q.pop()
			taken++
			if n > 0 && !last.before(&e) {
				t.Fatalf("event %x at %v came before event %x at %v", last.tie, last.at, e.tie, e.at)
			}
			last = e
		}
		if taken != len(times) {
			t.Fatalf("%d of %d events were popped", taken, len(times))
		}
	})
}

// TestTiesDependOnTheSeed checks that two events at the same time come in either order,
// depending on the seed.
func TestTiesDependOnTheSeed(t *testing.T) {
	first := make(map[int64]int)
	for seed := range uint64(64) {
		q := eventQueue{seed: seed}
		q.push(0, func() { first[1]++ })
		q.push(0, func() { first[2]++ })
		q.pop().do()
	}
	if first[1] < 10 || first[2] < 10 {
		t.Errorf("of two events at the same time, the first one came first %d times, the second one %d times", first[1], first[2])
	}
}

// TestTornBatchIsRemoved checks that recovery removes a torn batch completely, whatever part of
// it was written.
func TestTornBatchIsRemoved(t *testing.T) {
	torn := uint64(0)
	for seed := range uint64(200) {
		d := NewDisk()
		rng := rand.New(rand.NewPCG(seed, 0))
		for n := range 5 {
			batch := []kvstore.Write{{Key: []byte("a"), Value: []byte{byte(n)}}, {Key: []byte("b"), Value: []byte{byte(n)}}, {Key: []byte{byte('c' + n)}, Value: []byte{1}}}
			if n == 3 {
				batch[2] = kvstore.Write{Key: []byte("c"), Delete: true}
			}
			if _, err := d.Append(batch); err != nil {
				t.Fatal(err)
			}
			if n == 1 {
				d.Sync(d.Last())
			}
		}
		d.Crash(rng)
		if _, err := d.Get([]byte("a")); err == nil {
			t.Fatal("a disk can be read between a crash and its recovery")
		}
		d.Recover()
		a, errA := d.Get([]byte("a"))
		b, errB := d.Get([]byte("b"))
		if errA != nil || errB != nil || a[0] != b[0] || a[0] < 1 {
			t.Fatalf("seed %d: %v and %v of one batch, after batch 1 was synced; errors %v, %v", seed, a, b, errA, errB)
		}
		if _, err := d.Get([]byte("c")); (err == nil) != (a[0] < 3) {
			t.Errorf("seed %d: batches up to %d survived, and what batch 3 deletes is there: %v", seed, a[0], err == nil)
		}
		torn += d.Stats().Torn
	}
	if torn == 0 {
		t.Error("no crash has left a torn batch")
	}
}

func TestShrinkKeepsTheNecessaryFaults(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		plan := &Plan{}
		for i := range rapid.IntRange(1, 60).Draw(t, "faults") {
			plan.Faults = append(plan.Faults, Fault{Number: i})
		}
		necessary := rapid.SliceOfNDistinct(rapid.IntRange(0, len(plan.Faults)-1), 0, min(3, len(plan.Faults)), rapid.ID[int]).Draw(t, "necessary")
		runs := 0
		small := Shrink(plan, 400, func(p *Plan) bool {
			runs++
			for _, n := range necessary {
				if !slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Number == n }) {
					return false
				}
			}
			return true
		})
		if len(small.Faults) != len(necessary) || runs > 400 {
			t.Fatalf("%d faults are necessary, but %d are left after %d runs", len(necessary), len(small.Faults), runs)
		}
	})
}

func TestPlansAreBusyAndRepeatable(t *testing.T) {
	for seed := range uint64(200) {
		p, q := NewPlan(seed, time.Hour), NewPlan(seed, time.Hour)
		if p.String() != q.String() || !slices.Equal(p.Faults, q.Faults) || !slices.Equal(p.Bursts, q.Bursts) {
			t.Fatalf("seed %d gives different plans", seed)
		}
		if len(p.Faults) < 20 || p.Keys > maxKeys || p.Clients < 4 || p.Nodes > maxNodes || p.Initial < 3 || p.R < 1 || p.W < 1 || p.R > p.N || p.W > p.N {
			t.Errorf("%v", p)
		}
		grow := 0
		for i, f := range p.Faults {
			grow += f.Count
			if i > 0 && f.At < p.Faults[i-1].At || f.Number != i || f.At < 0 || f.At > p.Length {
				t.Errorf("seed %d: fault %v is out of order", seed, f)
			}
		}
		first := p.Initial
		if p.NoWarmup {
			first = 1
		}
		if p.HintsOnly && p.kinds&^hintsOnlyKinds != 0 {
			t.Errorf("seed %d has the kinds %b in a run with hints only", seed, p.kinds)
		}
		if first+grow != p.Nodes {
			t.Errorf("seed %d grows from %d by %d to %d nodes", seed, first, grow, p.Nodes)
		}
	}
}
