package forget

import (
	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Serve answers the first owner of a partition. The caller has already checked the cluster and the deadline,
// and that the stamp is not older than this node's.
func (f *Forget) Serve(now core.Now, e *core.Envelope, out *core.Out) {
	var answer core.Message
	batch := uint64(0)
	switch m := e.Msg.(type) {
	case *core.Confirm:
		if why := f.refuse(e, m.Members, m.Keys); why != 0 {
			answer = &core.Refused{Why: why}
			break
		}
		confirmed := &core.Confirmed{}
		confirmed.Except, batch = f.confirm(now, e.Partition, m.Round, m.Again, m.Keys, out)
		answer = confirmed
	case *core.Forget:
		if why := f.refuse(e, m.Members, m.Keys); why != 0 {
			answer = &core.Refused{Why: why}
			break
		}
		answer = &core.Forgotten{Except: f.forget(now, e.Partition, m.Round, m.Keys, out)}
	}
	reply := f.view.Answer(e, now.Mono+answerTimeout, answer)
	if out.Failed == nil {
		out.SendAfter(batch, &reply)
	}
}

// refuse returns why a request is refused, or 0 if it is valid.
func (f *Forget) refuse(e *core.Envelope, members uint64, keys []core.KeyDigest) core.Refusal {
	l, stamp := f.layout, f.view.Stamp()
	if p, ok := f.view.Peer(e.From); ok && l != nil && f.view.IsForeign(e.From) {
		site := f.view.FindSite(p.Site)
		if site == nil {
			return core.RefusedBehind
		}
		l, stamp = site.Layouts.Newest(), site.Layouts.Stamp()
	}
	switch {
	case l == nil || e.Stamp != stamp || members != f.members:
		return core.RefusedBehind
	case int(e.Partition) >= l.Partitions() || len(keys) > core.MaxForgetKeys:
		return core.RefusedInvalid
	case l.Owners(e.Partition)[0] != e.From:
		return core.RefusedNotOwner
	}
	for i := range keys {
		if f.layout.At(keys[i].Key.Position()) != e.Partition {
			return core.RefusedInvalid
		}
	}
	return 0
}

// confirm returns the indexes of the keys that this node does not confirm, and the batch that its answer
// must wait for.
func (f *Forget) confirm(now core.Now, p ring.Partition, removal uint64, again bool, keys []core.KeyDigest, out *core.Out) (except []uint32, batch uint64) {
	if !again && f.tokens.begin(now.Mono, p, removal, maxGaps*f.gap()) {
		f.grantTokens(now, p, removal, keys, out)
	}
	for i := range keys {
		at := keys[i].Key.Position()
		if !f.tokens.valid(p, at, removal) {
			except = append(except, uint32(i))
		} else if token, ok := f.tokens.entries.get(at); ok && token.removal == removal && token.batch > f.durable {
			batch = max(batch, token.batch)
		}
	}
	return except, batch
}

// grantTokens stores a token for each key that this node confirms.
func (f *Forget) grantTokens(now core.Now, p ring.Partition, removal uint64, keys []core.KeyDigest, out *core.Out) {
	owner := f.layout.Owns(f.config.Self, p)
	if owner && !f.local.IsFilled(p) && !bug.On(bug.ReapUnfilled) {
		return // a chunk with a replaced version may still arrive (scenario reap-unfilled)
	}
	if f.view.Kept.Touches(f.layout, p) && !bug.On(bug.ReapBesideKept) {
		return // a salvage may still bring a replaced version back (scenario reap-beside-kept)
	}
	if !owner && f.holdsNothing(p, out) {
		f.tokens.grantAll(p, removal)
	}
	var without []ring.Position
	for i := range keys {
		if !f.grantToken(now, p, removal, owner, keys[i], out) {
			without = append(without, keys[i].Key.Position())
		}
	}
	for _, at := range without { // a key at the same position may have got the token
		f.tokens.drop(at, removal)
	}
}

// grantToken stores a token for one key, if this node confirms it. An owner must have the same set, and
// another member must have nothing. State that is not durable is not confirmed, because a crash could undo it
// (scenario reap-volatile). A token for clock entries of a key in use waits for its batch instead, because
// such a key always has new changes.
func (f *Forget) grantToken(now core.Now, p ring.Partition, removal uint64, owner bool, k core.KeyDigest, out *core.Out) bool {
	at := k.Key.Position()
	if !owner && f.tokens.valid(p, at, removal) { // the partition was empty, and the key has not changed since
		return k.Digest != digestOfActors(nil) || f.tokens.entries.put(at, entryToken{removal: removal, ended: k.Digest})
	}
	set, batch := f.local.Read(k.Key, out)
	hinted, hintBatch := f.local.HoldsHint(k.Key, out)
	var hint version.Siblings
	if hinted {
		hint, _ = f.local.ReadHint(k.Key, out)
	}
	if batch = max(batch, hintBatch); bug.On(bug.ReapVolatile) {
		batch = 0
	}
	if f.tokens.confirmsEntries(k.Digest, owner, set, hint) {
		return f.tokens.entries.put(at, entryToken{removal: removal, ended: k.Digest, batch: batch})
	}
	same := owner && digestOf(set) == k.Digest && forgettable(set, f.endedBy(now)) || !owner && set.IsEmpty()
	return same && !hinted && batch == 0 && f.tokens.unchanged.put(at, removal)
}

// holdsNothing reports whether this node durably has no data, hint or marker for any key of a partition.
func (f *Forget) holdsNothing(p ring.Partition, out *core.Out) bool {
	first, last := f.layout.Range(p)
	if held, batch := f.local.HoldsHints(first, last, out); held || batch != 0 {
		return false
	}
	held, batch := f.local.Holds(first, last, out)
	return !held && batch == 0
}

// forget removes or prunes the keys whose tokens are valid, and returns the indexes of the others.
func (f *Forget) forget(now core.Now, p ring.Partition, removal uint64, keys []core.KeyDigest, out *core.Out) (except []uint32) {
	owner := f.layout.Owns(f.config.Self, p)
	for i := range keys {
		at, done := keys[i].Key.Position(), false
		switch {
		case !owner || !f.tokens.valid(p, at, removal):
		case f.tokens.validForEntries(at, removal):
			done = f.forgetEntries(now, keys[i], out)
		default:
			done = f.forgetKey(now, keys[i], out)
		}
		if !done {
			except = append(except, uint32(i))
		}
	}
	return except
}

// forgetEntries drops the clock entries that all members have confirmed, and ignores them for a while. The
// versions of ended actors must be the same as in the first round. If one was replaced since, other
// nodes may not know this yet.
func (f *Forget) forgetEntries(now core.Now, k core.KeyDigest, out *core.Out) bool {
	set, _ := f.local.Read(k.Key, out)
	gone := set.Replaced(f.tokens.ended)
	if f.tokens.endedDigest(set) != k.Digest || gone.IsEmpty() {
		return false
	}
	f.tokens.dropped.add(now.Mono, k.Key, gone)
	f.progress.Pruned += uint64(f.local.Drop(k.Key, gone, out))
	return true
}

// forgetKey removes or prunes a key, if its set is unchanged and durable.
func (f *Forget) forgetKey(now core.Now, k core.KeyDigest, out *core.Out) bool {
	set, batch := f.local.Read(k.Key, out)
	if batch != 0 || digestOf(set) != k.Digest {
		return false
	}
	if set.IsGone(f.endedBy(now)) {
		removed := f.local.Remove(k.Key, set, out)
		if removed {
			f.progress.Reaped++
		}
		return removed
	}
	pruned := f.local.Prune(k.Key, set, out)
	f.progress.Pruned += uint64(pruned)
	return pruned > 0
}
