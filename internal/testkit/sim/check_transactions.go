package sim

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// transactionChecker checks that a transaction writes exactly if what it has found allows that, and that a healthy datacentre
// tests all conditions of a key at one node. modelChecker checks what the transaction has found.
type transactionChecker struct{ *facts }

func (c transactionChecker) observe(e event) {
	if e, ok := e.(answered); ok {
		if wr := e.attempt.operation.write; wr.transaction() != nil && len(wr.transaction().Steps) > 0 {
			c.checkConditions(wr, e.result)
		}
		c.checkFirstOwner(e.by, e.attempt)
	}
}

func (c transactionChecker) checkConditions(wr *write, r *clientop.Result) {
	t, stats, lost := wr.transaction(), &c.report.Stats.Transactions, r.Code == contract.CodeConditionFailed
	switch {
	case lost:
		stats.Changed++
	case r.Code != contract.CodeOK:
		return
	case len(wr.mints) == 0:
		stats.Skipped++
	default:
		stats.Written++
	}
	if r.Found == nil {
		if reserved := lost && len(t.Expected) > 0; !reserved {
			c.fail("condition", "write %d to %s ends with %v, and does not say what it has found", wr.number, wr.key.key, r.Code)
		}
		return
	}
	if changed := len(t.Expected) > 0 && !bytes.Equal(t.Expected, r.Found.Digest()); changed != lost {
		c.fail("condition", "write %d to %s ends with %v; the key had changed since its read: %v", wr.number, wr.key.key, r.Code, changed)
	}
	wrote, must := wr.hasAdded(), !lost && mustAdd(&t.Steps[0], r.Found.Type)
	if !lost && mustRemove(wr, r.Found) {
		wrote, must = len(wr.mints) > 0, true
	}
	if wrote != must {
		c.fail("condition", "write %d to %s has found a %v; it has written: %v, want %v", wr.number, wr.key.key, r.Found.Type, wrote, must)
	}
	if opensWindow := wrote && r.Found.Expires == 0; wr.isHit() && wr.hasSetExpiry() != opensWindow {
		c.fail("condition", "hit %d of %s has found the expiry %d; it has set one: %v", wr.number, wr.key.key, r.Found.Expires, !opensWindow)
	}
}

// mustAdd reports whether a step adds data to a key of a type.
func mustAdd(s *types.Step, found types.Type) bool {
	switch {
	case s.Adds() == types.None:
		return false
	case found == types.None:
		return s.If != types.IfExists
	case s.Kind == types.StepPut:
		return s.If != types.IfMissing
	}
	return s.Update.Type == found
}

// mustRemove reports whether a write that only removes has found something to remove.
func mustRemove(wr *write, found *types.Snapshot) bool {
	w := wr.change
	isRemoved := func(f types.Field) bool {
		return w.RemovesAll || w.Type == modelType(found.Type) && slices.Contains(w.Removes, string(f.Name))
	}
	return len(w.Adds) == 0 && slices.ContainsFunc(found.Fields, isRemoved)
}

func (c transactionChecker) checkFirstOwner(p *process, a *attempt) {
	o := a.operation
	if !o.options.FirstOwner || len(o.write.mints) == 0 || o.attempts > 1 || a.view == nil {
		return
	}
	at, l := availabilityChecker(c).reachOf(p, a), p.view.ReadLayout()
	healthy := at.owners&^at.working == 0 && p.isIn(at.working) && c.undisturbedSince(a.began)
	// A search waits for all members, so one lost message can make a healthy first owner too slow.
	maySearch := o.seen != nil || o.options.Previous && o.write.receipt != nil
	waitsForLink := o.isEach() || maySearch && (c.plan.Datacentres != nil || c.plan.Noise.Share > 0)
	if !healthy || waitsForLink || a.view.Stamp() != p.view.Stamp() {
		return
	}
	c.report.Stats.Transactions.AtFirstOwner++
	if minter, first := o.key.mints[o.write.mints[0]].dot.Actor.Node, l.Owners(at.partition)[0]; minter != first {
		c.fail("one winner", "%v has executed write %d to %s, although the first owner %v works", minter, o.write.number, o.key.key, first)
	}
}
