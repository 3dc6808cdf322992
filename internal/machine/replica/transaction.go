package replica

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// transaction is a types.Transaction while the replica applies its steps. Nothing is stored before the last one.
type transaction struct {
	replica *Replica
	write   core.LocalWrite
	actor   version.Actor
	stored  record           // before the first step
	set     version.Siblings // after the steps so far
	// typ is the type that the sender assumes unless the key is missing: what the first step found, or the latest one added.
	typ types.Type
	// pastExpiry is the expiry that a step has asked for, if it was already past and expiryOf has postponed it. Otherwise it is 0.
	pastExpiry int64
}

// applyTransaction is applyUpdate for a transaction. Each owner gets all steps at once.
func (r *Replica) applyTransaction(rec record, known version.Siblings, actor version.Actor, w *core.LocalWrite) (record, core.LocalResult) {
	found := w.Found
	if found == nil {
		// known also has this node's writes since the quorum read. With the read alone, two concurrent scripts could
		// both find 5 and set 6.
		found = w.Update.Transaction.Find(known, w.Wall)
	}
	steps := w.Update.Transaction.Steps
	expected := w.Update.Transaction.Expected
	changedSinceRead := len(expected) > 0 && !bytes.Equal(expected, found.Digest())
	if changedSinceRead {
		// A script has chosen these steps for content that has changed or expired since. They could overwrite another
		// client's write, or create an expired counter again without its TTL.
		return rec, core.LocalResult{Code: contract.CodeConditionFailed, Found: found}
	}
	t := transaction{replica: r, write: *w, actor: actor, stored: rec, set: known, typ: found.Type}
	work := 0
	for i := range steps {
		work += len(t.set.Versions)
		if work > types.MaxWork {
			return rec, core.LocalResult{Code: contract.CodeRefused}
		}
		if code := t.apply(&steps[i]); code != contract.CodeOK {
			return rec, core.LocalResult{Code: code}
		}
	}
	if code := t.restoreExpiry(); code != contract.CodeOK {
		return rec, core.LocalResult{Code: code}
	}
	rec.epoch = actor.Epoch
	rec.set = t.set
	return rec, core.LocalResult{Code: contract.CodeOK, Context: t.set.Clock, Found: found, Previous: known}
}

// apply applies or skips a step. Any other code than CodeOK fails the whole transaction.
func (t *transaction) apply(s *types.Step) contract.Code {
	if t.needsSecondType(s) {
		// The sender computes its replies from the snapshot, so it would report this step as refused although it is executed.
		return contract.CodeWrongType
	}
	if t.deletesNothing(s) || !s.Holds(t.set, t.write.Wall, t.typ) {
		return contract.CodeOK
	}
	expires := t.expiryOf(s)
	after, result := t.mint(s, expires)
	if result.Code == contract.CodeOK {
		t.set = after.set
		if s.Expires != 0 && s.Expires < expires {
			t.pastExpiry = s.Expires
		}
		if added := s.Adds(); added != types.None {
			t.typ = added
		}
	} else if t.senderForesees(result.Code) {
		return contract.CodeOK
	}
	return result.Code
}

// needsSecondType reports whether a step needs another type than the transaction works on, and the key has that type too.
func (t *transaction) needsSecondType(s *types.Step) bool {
	needed := s.Type()
	if needed == types.None || t.typ == types.None || needed == t.typ {
		return false
	}
	found, _ := types.ReadOnly(t.set, t.write.Wall, needed, nil)
	return found == needed
}

// deletesNothing reports whether a step deletes a missing key that has no expired content for it either.
func (t *transaction) deletesNothing(s *types.Step) bool {
	if s.Kind != types.StepDelete || types.TypeOf(t.set, t.write.Wall) != types.None {
		return false
	}
	if !t.set.Clock.CancelsAllOf(t.write.Context) {
		return false // a failed write of the client may still arrive
	}
	return !expiry.HasContent(t.set, s.If.Has(types.IfNoSetOrMap))
}

// senderForesees reports whether the sender can tell from the snapshot that a step has failed.
func (t *transaction) senderForesees(code contract.Code) bool {
	if code != contract.CodeWrongType && code != contract.CodeNotNumber {
		return false
	}
	// An earlier step may have uncovered content of another type, which the snapshot does not show. If the failed step
	// were only skipped then, its client would be told that it was executed.
	return t.typ != types.None && t.typ == types.TypeAs(t.set, t.write.Wall, t.typ)
}

// mint applies a step as a single write.
func (t *transaction) mint(s *types.Step, expires int64) (record, core.LocalResult) {
	w := t.write
	w.Update, w.Known, w.Overwrite = s.Update, version.Siblings{}, true
	w.Write = version.Write{ID: w.Write.ID, Timestamp: w.Wall, Tombstone: s.Kind == types.StepDelete, Expires: expires, Data: s.Value}
	if s.Kind == types.StepUpdate { // it needs the stored record, to know which versions are durable
		return t.replica.applyUpdate(t.stored, t.set, t.actor, &w)
	}
	return t.replica.applyWrite(record{epoch: t.actor.Epoch, set: t.set}, w)
}

// expiryOf returns the expiry that a step writes.
func (t *transaction) expiryOf(s *types.Step) int64 {
	at := t.write.Wall
	switch {
	case s.Kind == types.StepPutKeepTTL && types.TypeOf(t.set, at) != types.None:
		return types.ExpiryAs(t.set, at, t.typ)
	case s.Expires == 0:
		return 0
	}
	// A short TTL may have passed already. The key must not expire between two steps, because the second one would
	// create it again without a TTL.
	return max(s.Expires, at+1)
}

// restoreExpiry writes pastExpiry after the last step, unless a later step has replaced the postponed expiry. With the postponed
// expiry, the next write at the same instant would find the key, and could extend it.
func (t *transaction) restoreExpiry() contract.Code {
	if at := t.write.Wall; t.pastExpiry == 0 || types.ExpiryAs(t.set, at, t.typ) != at+1 {
		return contract.CodeOK
	}
	after, result := t.mint(&types.Step{Update: types.ExpireUpdate()}, t.pastExpiry)
	t.set = after.set
	return result.Code
}
