package sim

import (
	"math/bits"
	"runtime"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// Clients restore keys as a node does for a backup: first the keys of a partition in one slice, and if that fails, key by key.
// A restored key is a put without a context. A real restore skips the keys that have records. These clients do not, so
// that restored versions meet all others.

// withRestores leaves restores out of the laboratory, which has none and must be small.
const withRestores = runtime.GOOS != "js"

// RestoreStats counts the keys of restores.
type RestoreStats struct {
	Sliced  uint64 // acknowledged in slices
	Unknown uint64 // in slices with an unknown outcome
	Single  uint64 // sent again alone
}

// WithRestores lets the clients of a plan restore keys.
func (p *Plan) WithRestores() *Plan {
	p.RestoreShare = 0.05
	return p
}

// startRestore sends a slice with the keys of a random partition.
func (w *workload) startRestore(c *client) {
	partitionOf := func(k *keyHistory) uint64 {
		p, _ := bits.Mul64(uint64(k.position()), uint64(w.plan.Partitions))
		return p
	}
	partition := partitionOf(w.history.keys[c.restores.IntN(len(w.history.keys))])
	p, arrives := w.chooseNode(c), w.now+drawTime(c.restores, 2*w.plan.Latency)
	var slice []*attempt
	for _, k := range w.history.keys {
		if partitionOf(k) != partition {
			continue
		}
		if o := c.restoreKey(w.world, k); o != nil {
			w.noteBegin(o)
			a := w.newAttempt(o, p, arrives)
			w.queue.push(a.deadline+answerGrace, func() { w.expireAttempt(a) })
			o.home = w.readDatacentre(p)
			w.noteEarlier(o)
			slice = append(slice, a)
		}
	}
	if len(slice) == 0 {
		w.wakeClient(c, c.drawPause())
		return
	}
	slices.SortFunc(slice, func(a, b *attempt) int {
		return a.operation.key.stored().Compare(b.operation.key.stored())
	})
	slice[0].slice = slice
	w.arriveAt(p, arrives, func() { w.submitSlice(p, slice) })
}

// restoreKey returns the operation that restores a key, or nil if the slice is to be without it.
func (c *client) restoreKey(w *world, k *keyHistory) (o *operation) {
	switch {
	case k.mixed != nil && !k.mixed.ofVisitor && c.restores.IntN(2) == 0:
		o = (&drawing{w: w, c: c, k: k, rng: c.commands}).put(nil, 0)
	case k.mixed == nil && !k.isTyped() && !w.load.isKeyIdle(k.index):
		o = c.put(w, k, nil, false)
	}
	if o == nil {
		return nil
	}
	if wr := o.write; wr.id.IsZero() {
		wr.id = newWriteID(c.restores)
		o.options.WriteID, w.history.byID[wr.id] = wr.id, wr
	}
	o.write.restores, o.write.required, o.options.W, o.timeout = true, w.plan.W, 0, longestRequest
	return o
}

// submitSlice delivers the attempts for the keys of a slice to their node, in one request.
func (w *workload) submitSlice(p *process, slice []*attempt) {
	r := &clientop.Request{Req: clientop.ID(slice[0].number), Op: clientop.OpRestoreSlice, Arrived: w.mono(p), Deadline: w.mono(p) + longestRequest}
	for _, a := range slice {
		if !p.up { // the connection is refused
			w.finishAttempt(a, &clientop.Result{Code: contract.CodeStopped, Outcome: clientop.NotWritten})
			continue
		}
		a.gen, a.sent = p.gen, true
		r.Slice = append(r.Slice, clientop.RestoredKey{Key: a.operation.key.stored(), Writes: w.restoredWrites(p, a.operation)})
	}
	if p.up {
		r.Key = r.Slice[0].Key
		w.input(p, w.shardOf(p, r.Position()), r)
	}
}

func (w *workload) restoredWrites(p *process, o *operation) []version.Write {
	return []version.Write{{ID: o.write.id, Timestamp: int64(w.wall(p)), Expires: o.options.Expires, Data: o.write.value}}
}

// restoreRequest turns the put of a restored key into an OpRestore.
func (w *workload) restoreRequest(p *process, o *operation, r *clientop.Request) {
	set := o.write.sliced
	if set.IsEmpty() {
		set, _ = set.PutAll(version.Clock{}, clientop.NotMinted(), w.restoredWrites(p, o))
	}
	restore, err := clientop.NewRestore(set)
	if err != nil {
		w.fail("reply", "write %d cannot be restored: %v", o.write.number, err)
	}
	r.Op, r.Restore, r.Value, r.Options.Expires = clientop.OpRestore, restore, nil, 0
	w.report.Stats.Restores.Single++
}

// isSliced reports whether the latest attempt of an operation is part of a slice.
func (o *operation) isSliced() bool { return o.write != nil && o.write.restores && o.attempts == 1 }

// answerSlice gives the result of a slice to the attempt of each key. All owners must have an acknowledged one durably.
func (w *workload) answerSlice(p *process, slice []*attempt, result clientop.Result) {
	for i, a := range slice {
		wr, r := a.operation.write, result
		switch {
		case r.Page != nil && !a.done:
			w.report.Stats.Restores.Unknown++
			wr.sliced = r.Page.Items[i].Set
		case r.Outcome != clientop.Written:
		case len(wr.mints) == 0:
			w.fail("durable", "%v acknowledges write %d to %s in a slice, but no node has it", p.id, wr.number, wr.key.key)
		case !a.done: // otherwise the key may have been sent again
			w.report.Stats.Restores.Sliced++
			dot := wr.key.mints[wr.mints[0]].dot
			if n := w.countHoldersOrLost(wr.key, dot); n < r.Required {
				w.fail("durable", "%v acknowledges write %d to %s in a slice, but only %d of %d owners have it", p.id, wr.number, wr.key.key, n, r.Required)
			}
			r.Context = version.DotClock(dot)
		}
		if a.answered = true; !a.done {
			w.answerAttempt(p, a, &r)
		}
	}
}

// hasUnfinishedRestore reports whether a key has a version from a slice that no acknowledged write has completed. Only
// anti-entropy gives it to the other owners (docs/guide/backups.md, "Restore").
func (k *keyHistory) hasUnfinishedRestore() bool {
	return slices.ContainsFunc(k.mints, func(m mint) bool {
		return m.write.restores && (m.write.outcome != audit.Done || len(m.write.mints) > 1)
	})
}
