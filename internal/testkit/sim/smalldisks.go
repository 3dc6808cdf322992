package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// In other plans, a fault says that a disk is full. In these plans, disks fill by the bytes that they store, as the memory engine
// counts them. The only clients are those of filler.go.

const (
	smallDiskBytes = 512 << 10
	// engineNeed is kvstore.SpaceReport.Need of the smallest engine with a disk.
	engineNeed = 16 << 20

	// As in the runtime, a node measures its disk after measureInterval, or after it has written 1/measureShare of the disk.
	measureInterval = 250 * time.Millisecond
	measureShare    = 256
	// idleMeasurements is how many measurements a shard needs before it has forgotten its latest writes. Later ones change nothing.
	idleMeasurements = 3

	fillerCache = 2 // the database with a limit
)

// SmallDiskPlan describes disks that fill by their bytes.
type SmallDiskPlan struct {
	KeepsHeadroom bool   // as the memory engine does
	CacheLimit    uint64 // of the database fillerCache
}

// smallDisk is the state of a node's space meter.
type smallDisk struct {
	added    int // bytes by which the operator has enlarged the disk
	written  int // bytes since the latest measurement
	measured int // the bytes that the disk stored then
	idle     int // measurements since the latest write
	gen      uint32
}

func (d *smallDisk) size() int { return smallDiskBytes + d.added }

// WithSmallDisks replaces the clients of a plan by some that fill the disks and empty them again. It keeps the faults that lose no disk.
// No other feature may follow.
func (p *Plan) WithSmallDisks() *Plan {
	rng := core.Stream(p.Seed, "sim/small-disks")
	*p = *newPlan(p.Seed, p.Length, false)
	p.SmallDisks = &SmallDiskPlan{KeepsHeadroom: rng.IntN(2) == 0, CacheLimit: pick[uint64](rng, 20<<10, smallDiskBytes)}
	p.N, p.R, p.W, p.MinR, p.MinW, p.Partitions = 3, 2, 2, 0, 0, defaultPartition
	p.HintsOnly, p.AntiEntropy, p.measuresSpace, p.Swaps = false, time.Minute, false, false
	p.Bursts = nil
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.Kind > Away && f.Kind != Pause })
	p.sortFaults()
	return p
}

// adjust changes the options of a node.
func (s *SmallDiskPlan) adjust(o *node.Options) {
	o.CacheLimits[fillerCache] = s.CacheLimit
	o.SmallTreeKeys = 0 // the deep trees of other plans would be larger than the disk
	if s.KeepsHeadroom {
		o.JournalBytes = 0 // as with the memory engine
	}
}

// describe returns the bytes of a table for each prefix of its keys.
func (t table) describe() string {
	var parts []string
	for len(t) > 0 {
		end, _ := t.find([]byte{t[0].key[0] + 1})
		bytes, _ := t[:end].usage()
		parts = append(parts, fmt.Sprintf("%c: %d in %d pairs", t[0].key[0], bytes, end))
		t = t[end:]
	}
	return strings.Join(parts, ", ")
}

// usage returns the bytes that a table needs, and the headroom of its rows.
func (t table) usage() (bytes, headroom int) {
	for i := range t {
		bytes += len(t[i].key) + len(t[i].value) + kvstore.PairBytes
		headroom += t[i].headroom
	}
	return bytes, headroom
}

// noteSmallDiskWrites checks that a committed batch has fitted on its disk, and measures the disk when that is due.
func (w *world) noteSmallDiskWrites(p *process, batch []kvstore.Write) {
	d := &p.smallDisk
	for i := range batch {
		d.written += len(batch[i].Key) + len(batch[i].Value) + kvstore.PairBytes
	}
	if d.measured+d.written > d.size() {
		if bytes, _ := p.disk.data.usage(); bytes > d.size() {
			w.fail("space", "%v stops, because it needs %d bytes of a disk with %d (%s)", p.id, bytes, d.size(), p.disk.data.describe())
			w.aborted = true
		}
	}
	if d.written > smallDiskBytes/measureShare {
		w.measureSmallDisk(p)
	}
	wasIdle := d.idle >= idleMeasurements || d.gen != p.gen
	d.idle, d.gen = 0, p.gen
	if wasIdle {
		w.measureSoon(p)
	}
}

func (w *world) measureSoon(p *process) {
	w.inProcess(p, w.now+measureInterval, func() {
		w.measureSmallDisk(p)
		if p.smallDisk.idle++; p.smallDisk.idle < idleMeasurements {
			w.measureSoon(p)
		}
	})
}

// measureSmallDisk tells a process how much space is left.
func (w *world) measureSmallDisk(p *process) {
	bytes, headroom := p.disk.data.usage()
	p.smallDisk.measured, p.smallDisk.written = bytes, 0
	size := p.smallDisk.size()
	report := kvstore.SpaceReport{Left: uint64(max(0, size-bytes-headroom)), Total: uint64(size), KeepsHeadroom: w.plan.SmallDisks.KeepsHeadroom}
	if !report.KeepsHeadroom {
		report.Need = engineNeed
	}
	w.input(p, controlLoop, report)
}

// enlargeStuckDisks enlarges the full disks for which the runbook says that nothing else helps. A full node gains no partition, and no
// tombstone is removed until it has.
func (w *world) enlargeStuckDisks() {
	for _, p := range w.nodes {
		if spaceOf(p) == core.SpaceFull && movesKeys(p.view) {
			w.trace.printf(w.now, "the operator enlarges the disk of %v", p.id)
			p.smallDisk.added += smallDiskBytes
			w.measureSmallDisk(p)
		}
	}
}

// movesKeys reports whether ordinary or guarded keys are moving to new owners. Guarded keys move when the layout is stable again.
func movesKeys(v *core.View) bool {
	return v.Stamp().Phase != core.PhaseDone || v.Guard.IsChanging()
}

// spaceOf returns the state of a node's space. A node that is off has plenty.
func spaceOf(p *process) core.SpaceState {
	if !p.up || p.view == nil || p.view.Space == nil {
		return core.SpacePlenty
	}
	return p.view.Space.State
}
