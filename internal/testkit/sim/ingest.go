package sim

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const ingestCrashesPerHour = 8

// SlicePlan says how nodes pull partitions. With the zero value, one chunk has all keys of a partition, and goes to a batch.
type SlicePlan struct {
	SliceBytes int // not 0: the engines ingest
	ChunkKeys  int
}

// IngestStats counts ingests.
type IngestStats struct {
	Begun, Records uint64
	Awaited        uint64 // a shard needed their range before they ended
	Lost           uint64 // by crashes
}

// drawSlices gives half of the runs engines that ingest, and crashes that wait for that. A slice has between one key and all.
func (p *Plan) drawSlices(rng *rand.Rand) {
	if rng.IntN(2) == 0 {
		return
	}
	p.SlicePlan = SlicePlan{SliceBytes: pick(rng, 1<<10, 2<<10, 4<<10), ChunkKeys: pick(rng, 1, 2, 0)}
	if p.HintsOnly {
		return
	}
	for range p.times(ingestCrashesPerHour) {
		f := Fault{At: drawTime(rng, p.Length), For: drawTime(rng, 5*time.Second), Kind: Crash, Nodes: 1 << rng.IntN(p.Nodes), On: onIngest}
		f.For = min(f.For, p.Length-f.At)
		p.Faults = append(p.Faults, f)
	}
}

// ingest is a core.Out.Ingest that is not on the disk yet. A crash loses it, whatever later batches survive.
type ingest struct {
	records []kvstore.Write
	after   uint64 // the disk's batch that becomes durable before it
}

// ingested is the input that tells a shard that its ingest is durable.
type ingested struct{}

// shardStore is the disk as a shard reads it.
type shardStore struct {
	w *world
	p *process
	l *loop
}

// Get implements kvstore.Store.
func (s shardStore) Get(key []byte) ([]byte, error) {
	s.awaitKey(key)
	return s.p.disk.Get(key)
}

// Scan implements kvstore.Store.
func (s shardStore) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	s.await(from, func(first []byte) bool { return to == nil || bytes.Compare(first, to) < 0 })
	return s.p.disk.Scan(from, to, limit, f)
}

func (s shardStore) awaitKey(key []byte) {
	s.await(key, func(first []byte) bool { return bytes.Compare(first, key) <= 0 })
}

// await ends the shard's ingest at once if a range of keys overlaps it. A real engine lets the shard wait for that.
func (s shardStore) await(from []byte, reaches func(first []byte) bool) {
	if g := s.l.ingest; g != nil && bytes.Compare(from, g.records[len(g.records)-1].Key) <= 0 && reaches(g.records[0].Key) {
		s.w.report.Stats.Ingests.Awaited++
		s.w.endIngest(s.p, s.l)
	}
}

// beginIngest begins the ingest of a drain, after its batch. Some take so long that requests and faults meet them.
func (w *world) beginIngest(p *process, l *loop) {
	if l.ingest != nil {
		w.fail("ingest", "%v begins an ingest beside another one", p.id)
	}
	g := &ingest{records: slices.Clone(l.out.Ingest), after: p.disk.Last()}
	l.ingest = g
	w.report.Stats.Ingests.Begun++
	w.report.Stats.Ingests.Records += uint64(len(g.records))
	takes := 3*w.fsyncTime(p) + drawTime(w.rng, pick(w.rng, 10*time.Millisecond, 500*time.Millisecond))
	w.trace.printf(w.now, "  %v ingests %d records, which takes %v", p.id, len(g.records), takes)
	w.inProcess(p, w.now+takes, func() {
		if l.ingest == g {
			w.endIngest(p, l)
		}
	})
	w.faults.fireTrigger(onIngest, p, takes)
}

// endIngest makes the ingest of a shard durable, if it has one.
func (w *world) endIngest(p *process, l *loop) {
	g := l.ingest
	if g == nil {
		return
	}
	l.ingest = nil
	w.syncUpTo(p, g.after)
	later := p.unsynced
	p.unsynced = nil
	for _, r := range g.records {
		if undo := p.disk.data.apply(r); !undo.Delete {
			w.fail("ingest", "%v replaces its record of %q by an ingest", p.id, kvstore.ClientKey(r.Key))
		}
		if w.hasHistory() {
			w.history.recordWritten(p, l, r.Key, r.Value)
		}
	}
	for i := range p.unsynced {
		p.unsynced[i].batch = 0
	}
	p.unsynced = slices.Concat(p.unsynced, later)
	w.noteSynced(p)
	w.input(p, l.index, ingested{})
}

// endIngests ends all ingests of a process, as an engine does when it is closed.
func (w *world) endIngests(p *process) {
	for _, l := range p.shards {
		w.endIngest(p, l)
	}
}
