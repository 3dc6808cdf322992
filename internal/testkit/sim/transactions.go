package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// In some runs clients write mixed keys as MULTI, SET NX, SET XX and scripts of Redis do in database 100. The steps of each
// transaction together have the effect of one write that package usermodel knows. In between, the key has content that no
// client may ever read.

// TransactionStats counts the transactions that were acknowledged, or have lost.
type TransactionStats struct {
	Written, Skipped uint64 // with and without a version
	Changed          uint64 // scripts whose key had changed, or was reserved
	AtFirstOwner     uint64 // writes for which the owner was checked
}

// WithTransactions adds transactions to a plan. Most such plans have --redis-conditions local.
func (p *Plan) WithTransactions() *Plan {
	p.Transactions = true
	p.FirstOwner = core.Stream(p.Seed, "sim/transactions").IntN(3) > 0
	if p.MixedShare == 0 {
		p.MixedShare = 0.5
		p.addMixedKeys()
	}
	return p
}

// transaction returns the transaction of a write, or nil. wr may be nil.
func (wr *write) transaction() *types.Transaction {
	if wr == nil || wr.update == nil {
		return nil
	}
	return wr.update.Transaction
}

// drawTransaction returns a transaction or a script, or nil if the key has had enough numbers. It often starts a rival at the
// same moment.
func (d *drawing) drawTransaction() *operation {
	if !d.k.mixed.inTurn && d.rng.IntN(2) == 0 {
		if rival := d.multiOrScript(); rival != nil {
			d.w.load.startOperation(rival)
		}
	}
	return d.multiOrScript()
}

func (d *drawing) multiOrScript() *operation {
	if d.k.mixed.kind == counterKey && d.rng.IntN(3) == 0 {
		return d.hit(d.drawExpiry())
	}
	if !d.w.plan.FirstOwner || d.rng.IntN(2) == 0 {
		return d.multi()
	}
	return d.after(d.read(), func(r *clientop.Result) *operation {
		o := d.multi()
		if o != nil {
			t := o.write.transaction()
			t.Expected, t.Waited = types.SnapshotOf(r.Set, d.wall()).Digest(), drawTime(d.rng, longestRequest)
		}
		return o
	})
}

// hit returns an increment with a window as package increments sends it, or nil if the key has had enough numbers.
func (d *drawing) hit(windowEnds time.Duration) *operation {
	o := d.add(types.Value, "")
	if o == nil {
		return nil
	}
	wr := o.write
	wr.update = clientop.HitUpdate(wr.update.Changes[0].Number, expiresOf(windowEnds))
	wr.change.Expiry = windowEnds
	o.options.FirstOwner = d.rng.IntN(10) > 0 // the others stand for the second try after a wrong clock
	return o
}

// isHit reports whether a write is an increment with a window.
func (wr *write) isHit() bool {
	t := wr.transaction()
	return t != nil && len(t.Steps) > 0 && t.Steps[0].If == types.IfTTL
}

// hasSetExpiry reports whether a write has minted an expiry.
func (wr *write) hasSetExpiry() bool {
	return slices.ContainsFunc(wr.mints, func(i int) bool { return wr.key.mints[i].setsExpiry })
}

// multi returns a transaction that mostly fits the kind of the key, or nil.
func (d *drawing) multi() *operation {
	kind := d.k.mixed.kind
	if d.rng.IntN(10) == 0 {
		kind = keyKind(d.rng.IntN(int(keyKinds)))
	}
	var o *operation
	switch n := d.rng.IntN(10); {
	case n == 0, n < 3 && kind == plainKey:
		o = d.removeAll(false)
	case kind == plainKey:
		o = d.overwrite(0, false)
	case kind == counterKey:
		o = d.add(types.Value, "")
	case kind == setKey && n < 3:
		o = d.removeFields(types.Set, d.fields()...)
	case kind == setKey:
		o = d.addMembers(d.fields()...)
	case n < 3:
		o = d.removeFields(types.Map, d.fields()...)
	case kind == mapKey:
		o = d.putFields(d.fields()...)
	default:
		o = d.add(types.Map, d.field())
	}
	if o == nil {
		return nil
	}
	if len(o.write.change.Adds) > 0 && d.rng.IntN(3) == 0 {
		o.expireAt(d.drawExpiry())
	}
	return d.inSteps(o)
}

// inSteps turns a write into a transaction with the same effect. A put may get a condition.
func (d *drawing) inSteps(o *operation) *operation {
	wr := o.write
	put := types.Step{Kind: types.StepPut, Value: wr.value, Expires: o.options.Expires}
	var steps []types.Step
	switch {
	case wr.update != nil:
		steps = stepsOf(wr.update, o.options.Expires)
	case wr.tombstone:
		steps = []types.Step{{Kind: types.StepDelete}}
	case d.w.plan.FirstOwner && d.rng.IntN(3) > 0:
		put.If = pick(d.rng, types.IfMissing, types.IfMissing, types.IfExists)
		steps = []types.Step{put}
	default:
		steps = []types.Step{{Kind: types.StepPut, Value: []byte("unfinished")}, put}
	}
	o.op, o.options.Expires = clientop.OpUpdate, 0
	o.field = d.drawOnlyField()
	wr.overwrite, wr.update = false, &types.Update{Transaction: &types.Transaction{Steps: steps, Reads: o.names()}}
	return o
}

// stepsOf returns a step for each change of an update, and one for its expiry. A wrong step precedes each addition.
func stepsOf(u *types.Update, expires int64) (steps []types.Step) {
	add := func(c types.Change) {
		steps = append(steps, types.Step{Update: &types.Update{Type: u.Type, Changes: []types.Change{c}}})
	}
	for _, c := range u.Changes {
		switch {
		case c.Action == types.Add:
			add(types.Change{Action: types.Add, Field: c.Field, Number: 2 * c.Number})
			c.Number = -c.Number
		case c.Action == types.Put && u.Type == types.Map:
			add(types.Change{Action: types.Put, Field: c.Field, Value: []byte("unfinished")})
		}
		add(c)
	}
	if expires != 0 {
		steps = append(steps, types.Step{Update: types.ExpireUpdate(), Expires: expires})
	}
	return steps
}

// skewed returns a transaction with the expiries that a node computes whose clock is ahead by some nanoseconds.
func skewed(t types.Transaction, by int64) *types.Update {
	t.Steps = slices.Clone(t.Steps)
	for i := range t.Steps {
		if t.Steps[i].Expires != 0 {
			t.Steps[i].Expires += by
		}
	}
	return &types.Update{Transaction: &t}
}

// nameEarlierSteps gives a mint of a transaction also the dots just below its own that no record has had. Later steps have
// replaced their versions.
func (k *keyHistory) nameEarlierSteps(mint int, d version.Dot) {
	for d.Counter--; d.Counter > 0; d.Counter-- {
		if _, known := k.At(d); known {
			return
		}
		k.Name(mint, d)
	}
}

// hasAdded reports whether a write has minted a version with data.
func (wr *write) hasAdded() bool {
	return slices.ContainsFunc(wr.mints, func(i int) bool { return !wr.key.mints[i].tombstone })
}
