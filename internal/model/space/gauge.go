package space

// State says how much space is left.
type State uint8

// The states, from the most free space to the least.
const (
	Plenty State = iota
	Low
	Full
)

const (
	// maxNeedShare limits how far the need of an engine can raise the full threshold:
	// to 1/4 of the storage. On a small disk the engine gets less than it asks for.
	maxNeedShare = 4

	// needReserveShare is the reserve for deletes that the full threshold has above the need of the engine: 1/2 of that need.
	// If the storage is too small for both, the reserve is minReserveShare: 1/5 of the threshold.
	needReserveShare, minReserveShare = 2, 5

	// recoverShare is how far the free space must rise above a threshold before its
	// state ends: 1/4 of the threshold. A node that has just stopped storing new data
	// still uses less than this.
	recoverShare = 4

	// minLowShare is the minimum distance of the low threshold from the full one: 1/2
	// of the full one, so that an operator has time to react.
	minLowShare = 2

	// maxUntouched limits the free space that Allowance leaves to the engine. It is half of
	// the default full threshold.
	maxUntouched = 1 << 30
)

// Threshold is an amount of free space: Bytes or a share of the total size, whichever
// is less.
type Threshold struct {
	Bytes uint64
	Share float64 // of the total size, from 0 to 1
}

// in returns the threshold in bytes for a storage of the given total size.
func (t Threshold) in(total uint64) uint64 { return min(t.Bytes, uint64(t.Share*float64(total))) }

// Thresholds are the limits of the states Low and Full.
type Thresholds struct{ Low, Full Threshold }

// DefaultThresholds returns thresholds for storages of any size. While an engine merges
// large tables, it may need 2 GiB, which a fast disk writes in some tens of seconds. 20
// GiB last for minutes. The shares are for storages that are not much larger than this.
func DefaultThresholds() Thresholds {
	return Thresholds{Low: Threshold{Bytes: 20 << 30, Share: 0.15}, Full: Threshold{Bytes: 2 << 30, Share: 0.05}}
}

// Measurement is the space of a storage at one moment, in bytes.
type Measurement struct {
	Left, Total uint64
	// Need is what the engine may need temporarily, in addition to the data that it
	// stores.
	Need uint64
	// Reusable is the free space in the engine's files. Gauge.Measure adds it to Left.
	Reusable uint64
	// FileBytes is the size of these files.
	FileBytes uint64
}

// Gauge derives the state from the measurements. Use NewGauge.
type Gauge struct {
	thresholds Thresholds
	last       Measurement
	state      State

	fileBytes uint64 // Measurement.FileBytes of the latest measurement; 0: there was none
	fragments uint64 // the part of Measurement.Reusable that has proved too small for the writes
}

// NewGauge returns a Gauge in the state Plenty, without a measurement.
func NewGauge(t Thresholds) *Gauge { return &Gauge{thresholds: t} }

// Measure adds a measurement and reports whether the state has changed.
func (g *Gauge) Measure(m Measurement) (changed bool) {
	g.last = m
	before := g.state
	low, full := g.Thresholds()
	m.Left += g.usableGaps(m, full)
	g.last = m
	switch {
	case m.Left <= full, before == Full && m.Left <= full+full/recoverShare:
		g.state = Full
	case m.Left <= low, before != Plenty && m.Left <= low+low/recoverShare:
		g.state = Low
	default:
		g.state = Plenty
	}
	return g.state != before
}

// usableGaps returns the part of Measurement.Reusable that counts as free space.
func (g *Gauge) usableGaps(m Measurement, full uint64) uint64 {
	// The free space of the file system cannot show this, because other programs write to it too.
	hasGrown := g.fileBytes != 0 && m.FileBytes > g.fileBytes
	g.fileBytes = m.FileBytes
	switch {
	case m.Left > full:
		g.fragments = 0
	case hasGrown && g.state != Full:
		// New data fits into none of the gaps, and takes the reserve instead. Only the gaps of later deletes count.
		g.fragments = m.Reusable
	}
	g.fragments = min(g.fragments, m.Reusable)
	return m.Reusable - g.fragments
}

// State returns the current state.
func (g *Gauge) State() State { return g.state }

// Last returns the latest measurement.
func (g *Gauge) Last() Measurement { return g.last }

// Thresholds returns the thresholds in bytes, for the total size and the need of the
// latest measurement.
func (g *Gauge) Thresholds() (low, full uint64) {
	total, need := g.last.Total, g.last.Need
	full = max(g.thresholds.Full.in(total), min(need+need/needReserveShare, total/maxNeedShare))
	low = max(g.thresholds.Low.in(total), full+full/minLowShare)
	return low, full
}

// Allowance returns how many bytes the node may still store. It leaves half of the full threshold free, or what the engine needs,
// because a node stops when its disk has no space at all. It does not end at the threshold, or the node would refuse writes without
// ever becoming Full.
func (g *Gauge) Allowance() uint64 { return g.last.Left - min(g.last.Left, g.untouched()) }

// ErasureAllowance returns the Allowance for records that are erased right after they were written. They free other space, so they may
// take half of what is kept for the engine.
func (g *Gauge) ErasureAllowance() uint64 { return g.last.Left - min(g.last.Left, g.untouched()/2) }

// Reserve returns the Allowance at the full threshold.
func (g *Gauge) Reserve() uint64 {
	_, full := g.Thresholds()
	return full - g.untouched()
}

// untouched returns the free space that only the engine may use.
func (g *Gauge) untouched() uint64 {
	_, full := g.Thresholds()
	return max(min(full/2, maxUntouched), min(g.last.Need, full-full/minReserveShare))
}
