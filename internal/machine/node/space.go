package node

import (
	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/space"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// ampleSpace is the allowance from which each of two shards may store without a limit. No node stores as much
// between two measurements.
const ampleSpace = 1 << 30

// gauge tracks the free space of the storage, and divides it among the shards.
type gauge struct {
	space        *space.Gauge
	shards       uint64
	current      *core.Space // for the shards; nil: not measured yet
	measurements uint64
	changed      bool // current has changed since the latest view

	keepsHeadroom bool // of the latest measurement
	onlyRefill    bool // the shards act as if the node were full, which leaves all of its space to its refill
}

func newGauge(o *Options) gauge {
	thresholds := o.Space
	if thresholds == (space.Thresholds{}) {
		thresholds = space.DefaultThresholds()
	}
	return gauge{space: space.NewGauge(thresholds), shards: uint64(o.Shards)}
}

// measure handles a new measurement.
func (g *gauge) measure(m kvstore.SpaceReport) {
	g.space.Measure(space.Measurement{Left: m.Left, Total: m.Total, Need: m.Need, Reusable: m.Reusable, FileBytes: m.FileBytes})
	g.keepsHeadroom = m.KeepsHeadroom
	g.publish()
}

// setOnlyRefill sets whether the shards must leave all space to the refill.
func (g *gauge) setOnlyRefill(only bool) {
	if g.current != nil && only != g.onlyRefill {
		g.onlyRefill = only
		g.publish()
	}
}

// publish gives the shards their share of the latest measurement, unless their space stays unlimited.
func (g *gauge) publish() {
	next := core.Space{State: stateOf(g.space.State()), Allowance: g.space.Allowance() / g.shards, KeepsHeadroom: g.keepsHeadroom}
	next.ForDeletes = g.space.Reserve() / 2 / g.shards
	next.ForErasures = g.space.ErasureAllowance() / g.shards
	_, full := g.space.Thresholds()
	next.NearlyFull = next.State == core.SpaceFull || next.State == core.SpaceLow && g.space.Last().Left/2 <= full
	if next.Allowance > uint64(share.Of(ampleSpace, int(g.shards))) {
		next.Allowance = core.UnlimitedSpace
	}
	if g.onlyRefill {
		next.State = core.SpaceFull
	}
	sameState := g.current != nil && next.State == g.current.State && next.NearlyFull == g.current.NearlyFull
	if sameState && next.Allowance == core.UnlimitedSpace && g.current.Allowance == core.UnlimitedSpace {
		return
	}
	g.measurements++
	next.Measurement = g.measurements
	g.current, g.changed = &next, true
}

func stateOf(s space.State) core.SpaceState {
	switch s {
	case space.Low:
		return core.SpaceLow
	case space.Full:
		return core.SpaceFull
	case space.Plenty:
	}
	return core.SpacePlenty
}

// status returns the state for people and metrics.
func (g *gauge) status() telemetry.SpaceStatus {
	if g.current == nil {
		return telemetry.SpaceStatus{}
	}
	low, full := g.space.Thresholds()
	last := g.space.Last()
	return telemetry.SpaceStatus{
		Measured: true, State: stateOf(g.space.State()), Left: last.Left, Total: last.Total, Low: low, Full: full,
	}
}
