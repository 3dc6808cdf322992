package space

import (
	"testing"

	"pgregory.net/rapid"

	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

const (
	mib = 1 << 20
	gib = 1 << 30
	tib = 1 << 40
)

// TestThresholdsForAllSizes checks the default thresholds for storages from a small
// memory to a large disk.
func TestThresholdsForAllSizes(t *testing.T) {
	for _, c := range []struct {
		name      string
		m         Measurement
		low, full uint64
	}{
		{"a memory of 64 MiB", Measurement{Total: 64 * mib}, 10066329, 3355443},
		{"a disk of 64 MiB, smaller than the need of the engine", Measurement{Total: 64 * mib, Need: 70 * mib}, 24 * mib, 16 * mib},
		{"a disk of 1 GiB", Measurement{Total: gib, Need: 70 * mib}, 165150720, 105 * mib},
		{"a disk of 100 GiB", Measurement{Total: 100 * gib, Need: 70 * mib}, 15 * gib, 2 * gib},
		{"a disk of 10 TiB", Measurement{Total: 10 * tib, Need: 70 * mib}, 20 * gib, 2 * gib},
		{"a storage without any space", Measurement{}, 0, 0},
	} {
		g := NewGauge(DefaultThresholds())
		g.Measure(c.m)
		if low, full := g.Thresholds(); low != c.low || full != c.full {
			t.Errorf("%s: thresholds %d and %d, want %d and %d", c.name, low, full, c.low, c.full)
		}
	}
}

// TestStateRecovers lets the free space shrink and grow again.
func TestStateRecovers(t *testing.T) {
	g := NewGauge(Thresholds{Low: Threshold{Bytes: 200, Share: 0.5}, Full: Threshold{Bytes: 100, Share: 0.5}})
	for i, step := range []struct {
		left      uint64
		state     State
		allowance uint64
	}{
		{1000, Plenty, 950},
		{201, Plenty, 151},
		{200, Low, 150},
		{250, Low, 200}, // not far enough above the threshold
		{251, Plenty, 201},
		{100, Full, 50},
		{125, Full, 75}, // the same
		{126, Low, 76},
		{99, Full, 49},
		{0, Full, 0},
		{251, Plenty, 201}, // from full to plenty in one step
	} {
		before := g.State()
		if changed := g.Measure(Measurement{Left: step.left, Total: 1000}); changed != (before != step.state) {
			t.Errorf("step %d: changed is %v, from %d to %d", i, changed, before, step.state)
		}
		if g.State() != step.state || g.Allowance() != step.allowance {
			t.Errorf("step %d: %d left: state %d with %d available, want %d with %d", i, step.left, g.State(), g.Allowance(), step.state, step.allowance)
		}
	}
}

// TestGaugeProperties checks the state, the thresholds and the available space with
// random storages and thresholds.
func TestGaugeProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		full := Threshold{rapid.Uint64Range(0, 4*gib).Draw(t, "full"), rapid.Float64Range(0, 0.4).Draw(t, "full share")}
		low := Threshold{full.Bytes + rapid.Uint64Range(0, gib).Draw(t, "difference"), min(0.9, full.Share*2)}
		g := NewGauge(Thresholds{Low: low, Full: full})
		total := rapid.Uint64Range(0, 100*tib).Draw(t, "total")
		need := rapid.Uint64Range(0, gib).Draw(t, "need")
		for range rapid.IntRange(1, 10).Draw(t, "steps") {
			m := Measurement{Left: rapid.Uint64Range(0, total).Draw(t, "left"), Total: total, Need: need}
			g.Measure(m)
			low, full := g.Thresholds()
			switch {
			case low < full:
				t.Fatalf("the low threshold %d is below the full threshold %d", low, full)
			case m.Left <= full && g.State() != Full, m.Left <= low && g.State() == Plenty:
				t.Fatalf("state %d with %d left, thresholds %d and %d", g.State(), m.Left, low, full)
			case g.Allowance() > m.Left-min(m.Left, full/2, maxUntouched):
				t.Fatalf("%d of %d bytes are available, full at %d", g.Allowance(), m.Left, full)
			}
			empty := Measurement{Left: total, Total: total, Need: need}
			again := *g
			again.Measure(empty)
			if full < total/2 && again.State() == Full {
				t.Fatalf("the state is full with all %d bytes free, full at %d", total, full)
			}
		}
	})
}

func TestReusableSpaceCountsUnlessTheFileGrowsAnyway(t *testing.T) {
	g := NewGauge(Thresholds{Low: Threshold{Bytes: 200, Share: 0.5}, Full: Threshold{Bytes: 100, Share: 0.5}})
	if g.Measure(Measurement{Left: 50, Reusable: 500, FileBytes: 950, Total: 1000}); g.State() != Plenty || g.Last().Left != 550 {
		t.Errorf("the state is %v, with %d bytes", g.State(), g.Last().Left)
	}
	if g.Measure(Measurement{Left: 25, Reusable: 500, FileBytes: 975, Total: 1000}); g.State() != Full || g.Allowance() != 0 {
		t.Errorf("with a full file system the state is %v, and the allowance %d", g.State(), g.Allowance())
	}
	if g.Measure(Measurement{Left: 24, Reusable: 900, FileBytes: 976, Total: 1000}); g.State() != Plenty || g.Last().Left != 424 {
		t.Errorf("after deletes the state is %v, with %d bytes", g.State(), g.Last().Left)
	}
}

func TestReusableSpaceCountsAfterAnotherProgramHasWritten(t *testing.T) {
	g := NewGauge(Thresholds{Low: Threshold{Bytes: 200, Share: 0.5}, Full: Threshold{Bytes: 100, Share: 0.5}})
	for _, left := range []uint64{50, 49, 10} {
		if g.Measure(Measurement{Left: left, Reusable: 900, FileBytes: 950, Total: 1000}); g.State() != Plenty || g.Last().Left != 900+left {
			t.Errorf("with %d bytes in the file system the state is %v, with %d bytes", left, g.State(), g.Last().Left)
		}
	}
}

func TestAllowanceLeavesTheNeedOfTheEngine(t *testing.T) {
	for _, c := range []struct{ total, need, untouched uint64 }{
		{gib, 70 * mib, 70 * mib},
		{80 * mib, 70 * mib, 16 * mib}, // the threshold is 20 MiB, and deletes get a fifth of it
		{100 * gib, 70 * mib, gib},
	} {
		g := NewGauge(DefaultThresholds())
		g.Measure(Measurement{Left: c.total, Total: c.total, Need: c.need})
		if got := c.total - g.Allowance(); got != c.untouched {
			t.Errorf("of %d bytes, %d are left to the engine; want %d", c.total, got, c.untouched)
		}
	}
}
