package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// keptRecords has the readable records that a node has discarded. Their versions do not count as lost.
type keptRecords struct {
	lost   kvstore.Lost
	tables []table               // one for each discard, the latest first
	clocks map[int]version.Clock // of the replicas and hints, by index of the key; never iterated
}

func (k *keptRecords) exist() bool { return len(k.lost) > 0 }

// discarded returns the records as an engine shows them.
func (k *keptRecords) discarded() kvstore.Discarded {
	return kvstore.Discarded{Lost: k.lost, Each: func(from, to []byte, f func(key, value []byte) error) error {
		for _, t := range k.tables {
			for _, r := range t.between(from, to) {
				if err := f(r.key, r.value); err != nil {
					return err
				}
			}
		}
		return nil
	}}
}

// keep adds the readable records of some ranges to those that a node keeps.
func (w *injector) keep(p *process, lost kvstore.Lost, readable table) {
	kept := &p.lostDisk.kept
	*kept = keptRecords{kept.lost.Join(lost), slices.Insert(kept.tables, 0, readable), map[int]version.Clock{}}
	w.eachKeptSet(kept, func(k *keyHistory, set version.Siblings) { kept.clocks[k.index] = kept.clocks[k.index].Join(set.Clock) })
}

// eachKeptSet calls f with each kept replica and hint.
func (w *facts) eachKeptSet(kept *keptRecords, f func(*keyHistory, version.Siblings)) {
	for _, r := range slices.Concat(kept.tables...) {
		if !kvstore.IsDataKey(r.key) && !kvstore.IsHintKey(r.key) {
			continue
		}
		if set, err := replica.StoredSet(r.value); err == nil {
			f(w.history.byKey[string(kvstore.ClientKey(r.key))], set)
		}
	}
}

// compareKeptSoon lets a process compare its kept records with its durable ones each second, as a real node does.
func (w *world) compareKeptSoon(p *process) {
	if !p.lostDisk.kept.exist() {
		return
	}
	p.lostDisk.lastKept, p.lostDisk.keptAt = p.lostDisk.kept.lost, w.now
	w.inProcess(p, w.now+time.Second, func() {
		w.compareKeptSoon(p)
		if st := p.ctl.control.Status(); p.lostDisk.kept.exist() && w.now >= p.stalledUntil && node.MayCompareKept(&st) {
			w.compareKept(p, &st)
		}
	})
}

// compareKept compares once. If the status asks for a salvage, an operator does it after some time.
func (w *world) compareKept(p *process, st *telemetry.ClusterStatus) {
	if st.Member(p.id).Fill.Kept == core.KeptNeeded && (w.healing || !w.manual && w.rng.IntN(20) == 0) {
		w.salvage(p)
		return
	}
	result, err := node.CompareKept(&Disk{data: p.disk.durable()}, p.lostDisk.kept.discarded(), st, w.wall(p), func(kvstore.Key) {})
	if err != nil {
		w.fail("store", "%v cannot compare its kept records: %v", p.id, err)
	}
	if result.State() == core.KeptNone {
		w.removeKept(p)
	}
	w.input(p, controlLoop, result)
}

// salvage stops a node, puts its kept records back, and starts it again.
func (w *world) salvage(p *process) {
	w.stop(p)
	disk := &Disk{data: slices.Clone(p.disk.data)}
	s := node.Salvage{Store: disk, Self: p.id, Name: w.rng.Uint64() | 1, Commit: func(batch ...kvstore.Write) error {
		_, err := disk.Append(batch)
		return err
	}}
	var count node.Salvaged
	if err := s.Restore(p.lostDisk.kept.discarded(), &count); err != nil {
		w.fail("store", "%v cannot be salvaged: %v", p.id, err)
	}
	w.trace.printf(w.now, "an operator salvages %v: %+v", p.id, count)
	w.report.Stats.LostDisks.Salvaged++
	p.disk.replace(disk.data)
	w.loadDisk(p)
	w.removeKept(p)
	w.lastDisturbance = w.now
	w.start(p)
}

// removeKept removes the kept records of a node.
func (w *world) removeKept(p *process) {
	w.trace.printf(w.now, "%v removes its kept records", p.id)
	w.emit(keptRemoved{p, new(w.loseKept(p))})
}

// loseKept takes the kept records away from a node, and returns them.
func (w *world) loseKept(p *process) keptRecords {
	kept := p.lostDisk.kept
	p.lostDisk.kept = keptRecords{}
	w.eachKeptSet(&kept, func(k *keyHistory, set version.Siblings) { w.history.markLost(k, set.Clock) })
	return kept
}
