package node_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/space"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const mib = 1 << 20

// setThresholds sets the thresholds to 20 and 10 MiB.
func setThresholds(o *node.Options) {
	o.Space = space.Thresholds{Low: space.Threshold{Bytes: 20 * mib, Share: 0.5}, Full: space.Threshold{Bytes: 10 * mib, Share: 0.5}}
}

// measure reports the free space of a disk with 100 MiB, and returns the new view, if there is one.
func measure(c *node.Control, bytes uint64) *core.View {
	c.MeasuredSpace(core.Now{}, kvstore.SpaceReport{Left: bytes, Total: 100 * mib})
	return c.View()
}

func TestSpaceIsDividedAmongShards(t *testing.T) {
	c, v := newServingControl(t, setThresholds)
	if v.Space != nil || c.Status().Space.Measured {
		t.Errorf("space %+v before the first measurement", v.Space)
	}
	revision := v.Revision
	for _, step := range []struct {
		left      uint64
		state     core.SpaceState
		allowance uint64
	}{
		{60 * mib, core.SpacePlenty, 55 * mib / 2}, // there are two shards, and the engine keeps 5 MiB
		{15 * mib, core.SpaceLow, 5 * mib},
		{10*mib + 2, core.SpaceLow, 5*mib/2 + 1}, // writes must be able to cross the threshold, or the status would never say full
		{9 * mib, core.SpaceFull, 2 * mib},
		{11 * mib, core.SpaceFull, 3 * mib}, // the state ends at 12.5 MiB
		{90 * mib, core.SpacePlenty, 85 * mib / 2},
	} {
		if got := measure(c, step.left); got != nil {
			v = got
		}
		if v.Space.State != step.state || v.Space.Allowance != step.allowance || v.Revision != revision {
			t.Errorf("%d bytes left: %+v in revision %d; want %v and %d in revision %d", step.left, v.Space, v.Revision, step.state, step.allowance, revision)
		}
		s := c.Status().Space
		if !s.Measured || s.State != step.state || s.Left != step.left || s.Total != 100*mib || s.Low != 20*mib || s.Full != 10*mib {
			t.Errorf("%d bytes left: status %+v", step.left, s)
		}
	}
}

// A full node leaves half of its threshold to the engine, and its shards learn how much of the other half is left.
func TestReserveFollowsTheMeasurements(t *testing.T) {
	c, _ := newServingControl(t, setThresholds)
	for _, step := range []struct{ left, reserve uint64 }{{9 * mib, 2 * mib}, {7 * mib, mib}, {4 * mib, 0}, {7 * mib, mib}} {
		if v := measure(c, step.left); v == nil || v.Space.Allowance != step.reserve {
			t.Errorf("%d bytes left: the shards get no view with a reserve of %d", step.left, step.reserve)
		}
	}
}

// With more free space than the shards can use, new measurements cause no new views.
func TestAmpleSpaceCausesNoViews(t *testing.T) {
	c, _ := newServingControl(t, func(*node.Options) {})
	ample := kvstore.SpaceReport{Left: 1 << 40, Total: 1 << 41}
	c.MeasuredSpace(core.Now{}, ample)
	if v := c.View(); v == nil || v.Space.Allowance != core.UnlimitedSpace || v.Space.State != core.SpacePlenty {
		t.Fatalf("view %+v; want one with unlimited space", v)
	}
	ample.Left--
	c.MeasuredSpace(core.Now{}, ample)
	if v := c.View(); v != nil {
		t.Errorf("there is another view: %+v", v.Space)
	}
	if got := c.Status().Space.Left; got != ample.Left {
		t.Errorf("status shows %d bytes left; want %d", got, ample.Left)
	}
}

// A full node refuses new data from its peers, and answers their reads.
func TestFullNode(t *testing.T) {
	s := newFallback(t, 1<<20)
	ask := func(m core.Message) core.Message {
		t.Helper()
		sent, held := s.ask("k", m)
		answer := append(sent, held...)[0].Msg
		s.commit()
		return answer
	}
	setSpace := func(measurement uint64, r core.Space) {
		r.Measurement = measurement
		v := stableView("f", s.layout)
		v.Space = &r
		s.SetView(s.now, v, &s.out)
	}
	key := []byte("k")
	if m, ok := ask(&core.Hint{Key: newKey(key), Set: someSet("v"), Owner: "b"}).(*core.Hinted); !ok {
		t.Fatalf("a hint is answered with %+v, though there is space", m)
	}
	setSpace(1, core.Space{State: core.SpaceFull})
	for _, m := range []core.Message{
		&core.Apply{Key: newKey(key), Set: someSet("v")},
		&core.Hint{Key: newKey(key), Set: someSet("v"), Owner: "c"},
	} {
		if r, ok := ask(m).(*core.Refused); !ok || r.Why != core.RefusedStorageFull {
			t.Errorf("%T is answered with %+v; want RefusedStorageFull", m, r)
		}
	}
	if m, ok := ask(&core.Read{Key: newKey(key), Hints: true}).(*core.ReadReply); !ok || len(m.Set.Versions) != 1 {
		t.Errorf("a read is answered with %+v", m)
	}
	var counted telemetry.Counters
	s.Count(&counted)
	if got := counted.Limits[telemetry.LimitStorage]; got != 2 {
		t.Errorf("%d refusals are counted; want 2", got)
	}
	if s.Stop(&core.Out{}) {
		t.Error("Stop saves hash trees on a full disk")
	}
	setSpace(2, core.Space{Allowance: core.UnlimitedSpace})
	if m, ok := ask(&core.Apply{Key: newKey(key), Set: someSet("v")}).(*core.Applied); !ok {
		t.Errorf("Apply is answered with %+v, though there is space again", m)
	}
}

// Otherwise each measurement would send a view to each shard.
func TestAmpleSpaceDoesNotDependOnShards(t *testing.T) {
	for _, shards := range []int{2, 64} {
		c, _ := newServingControl(t, func(o *node.Options) {
			setThresholds(o)
			o.Shards = shards
		})
		c.MeasuredSpace(core.Now{}, kvstore.SpaceReport{Left: 3 << 30, Total: 4 << 30})
		if got := c.View().Space.Allowance; got != core.UnlimitedSpace {
			t.Errorf("each of %d shards may store only %d bytes", shards, got)
		}
	}
}
