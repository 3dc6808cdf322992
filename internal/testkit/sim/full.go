package sim

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// diskBytes is the size of a disk. A node is full when a twentieth of it is left.
	diskBytes = 1 << 30

	// maxGrowth is the number of bytes by which a record may grow on a full node, for the actor that mints its versions. A record that
	// loses values may grow by tombstoneGrowth more, for the tombstone and its clock entry.
	maxGrowth       = 64
	tombstoneGrowth = 128
)

// SpaceStats counts events on full disks.
type SpaceStats struct {
	Refused    uint64 // sets and hints from other nodes
	NotWritten uint64 // client writes that were refused because no node had space
	Unknown    uint64 // the same, after some nodes had stored them
	Shrunk     uint64 // records from which full nodes have removed values
	Filled     uint64 // times that clients have filled small disks
}

// drawFull adds full disks to half of the runs with anti-entropy, which repairs what a full
// node could not store. It has random numbers of its own, so that the other runs do not change.
func (p *Plan) drawFull(rng *rand.Rand) {
	count := p.times(pick(rng, 0, 0, 8, 16))
	if p.HintsOnly || p.AntiEntropy == 0 || count == 0 {
		return
	}
	p.measuresSpace = true
	for range count {
		f := Fault{At: drawTime(rng, p.Length), For: drawDuration(rng), Kind: Full, Nodes: 1 << rng.IntN(p.Nodes)}
		switch rng.IntN(4) {
		case 0:
			f.Nodes = 1<<p.Nodes - 1
		case 1:
			f.Nodes = p.someNodes(rng)
		}
		if rng.IntN(3) == 0 {
			f.Share = pick(rng, 1e-5, 1e-4) // share of the disk that is left above the limit
		}
		f.For = min(f.For, p.Length-f.At)
		p.Faults = append(p.Faults, f)
		p.Bursts = append(p.Bursts, p.drawBurst(rng, f.At, time.Second+drawTime(rng, min(f.For, 6*time.Second)+3*time.Second)))
	}
}

// measureAfterWrites measures a disk again when its node has written a part of it, as the runtime does. Otherwise the node would count
// all that it has ever written against its first measurement.
func (w *world) measureAfterWrites(p *process, batch []kvstore.Write) {
	if !w.plan.measuresSpace {
		return
	}
	for i := range batch {
		p.unmeasured += len(batch[i].Value)
	}
	if p.unmeasured > diskBytes/measureShare {
		p.unmeasured = 0
		w.sendSpaceReport(p)
	}
}

// sendSpaceReport tells a process how much space its disk has.
func (w *world) sendSpaceReport(p *process) {
	if withPlans && p.up && w.plan.SmallDisks != nil {
		w.measureSmallDisk(p)
	}
	if !p.up || !w.plan.measuresSpace {
		return
	}
	r := kvstore.SpaceReport{Left: diskBytes, Total: diskBytes}
	for _, i := range w.activeFaults {
		f := &w.plan.Faults[i]
		if f.Kind == Full && p.isIn(f.Nodes) {
			r.Left = min(r.Left, diskBytes/20+uint64(f.Share*diskBytes))
		}
	}
	w.input(p, controlLoop, r)
}
