package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// findings has what nodes have answered about the key of a request. Reads and searches add to it. A get returns it, a repair
// sends it to owners, and a write builds on it. Answers by an earlier layout stay merged, but have no votes.
type findings struct {
	// merged is the merge of all answers so far.
	merged version.Siblings
	// own is this node's answer. It is merged once it is durable.
	own version.Siblings
	// byOwner is set if the latest read has an answer that would have the key if it existed.
	byOwner bool
	// replaced has the dots of those versions of a repeated write that nodes have replaced. It is nil if there are none.
	replaced *version.Clock
	// layouts are the layouts by which the latest read has begun.
	layouts []*ring.Layout
	// searches counts how often all members were to be asked for what the client has seen.
	searches int
	partial  partial
	// omitted is the size of a set above the allowance, with which the request has ended; otherwise 0.
	omitted int
}

// listOwners makes the owners the peers of the request.
func (r *request) listOwners(out *core.Out) {
	r.own.State = quorum.Idle
	r.calls.release(out)
	r.calls.addOwners(r.partition, r.layouts()...)
	r.c.rank(r.calls.peers)
}

// readOwn gets the answer of this node: its replica, or its hint.
func (r *request) readOwn(now core.Now, hint bool, out *core.Out) {
	var batch uint64
	if !hint && r.needsOnlyFields() {
		r.found.own, batch = r.readOwnFields(out)
	} else {
		r.found.own, batch = r.c.readLocal(r.Key, hint, out)
	}
	r.found.own = r.trim(r.found.own)
	r.awaitOwn(batch)
	r.trace.awaitOwn(now, "read", r.own.State, out)
	if r.own.State == quorum.Done {
		r.mergeOwn()
	}
}

// mergeOwn merges this node's own answer. That must be durable: a version that a crash may remove must
// not be shown, even if others make up the quorum (scenario lost-observed-read).
func (r *request) mergeOwn() {
	invariant.Check(r.own.State == quorum.Done, "a read shows only what is durable")
	r.addAnswer(r.found.own)
}

// addAnswer merges an answer into the findings. It reports whether the answer is consistent with the others.
func (r *request) addAnswer(set version.Siblings) bool {
	if p := &r.found.partial; p.excerpts {
		p.answers = append(p.answers, set)
	}
	return r.c.merge(&r.found.merged, set)
}

// withKnownSet returns an answer with the set that the peer has left out, because this node has it too. ok is false if the
// answer is to an earlier question, which had the digest of another set.
func (p *peer) withKnownSet(m core.Message) (whole core.Message, ok bool) {
	reply, isRead := m.(*core.ReadReply)
	if !isRead || reply.Same == 0 {
		return m, true
	}
	filled := *reply
	filled.Set = p.known
	return &filled, reply.Same == p.knownDigest
}

// mergeAnswer takes a peer's answer to a read.
func (r *request) mergeAnswer(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	reply, ok := m.(*core.ReadReply)
	if ok && reply.Omitted > 0 {
		if r.allowance() == 0 { // it has no set, so it must not count as a vote
			return then(wait)
		}
		return r.awaitMemory(int(reply.Omitted))
	}
	if !ok || reply.Summary != nil && !r.mergeSummary(now, p, reply.Summary, out) {
		return then(wait)
	}
	if reply.Excerpt {
		r.noteExcerpt()
	}
	p.answer, p.Unfilled = r.trim(reply.Set), reply.Unfilled
	if r.addAnswer(p.answer) {
		r.found.replaced = core.JoinReplaced(r.found.replaced, reply.Replaced)
		r.calls.succeeded(now, p, out)
	} else {
		p.State = quorum.Failed
	}
	return then(settle)
}

// merge adds an answer to a set. It reports whether the answer is consistent with the others.
func (c *Coordinator) merge(to *version.Siblings, answer version.Siblings) bool {
	merged, err := version.Merge(*to, answer)
	if err != nil {
		c.local.Conflict()
		return false
	}
	*to = merged
	return true
}

// readLocal reads this node's replica of a key, or its hint.
func (c *Coordinator) readLocal(key kvstore.Key, hint bool, out *core.Out) (set version.Siblings, batch uint64) {
	if hint {
		return c.local.ReadHint(key, out)
	}
	return c.local.Read(key, out)
}

// lacksSeen reports whether the request needs versions that its client has seen, and that the answers lack.
func (r *request) lacksSeen() bool {
	// Some writes answer with what they find. If they did not look for it as a get does, a client that has counted to 5
	// could get 1 from its next increment.
	writeNeedsContent := r.Op == clientop.OpUpdate || r.Options.Previous
	if r.Op != clientop.OpGet && !writeNeedsContent {
		return false
	}

	// A quorum can miss a version, for example one that is only in hints. The client would then get an older value than
	// it has already read or written.
	found := r.found.merged.Clock.Join(r.found.partial.stored)
	return !found.Dominates(r.Context)
}

// hasNewOwners reports whether the layouts have changed since the read began.
func (r *request) hasNewOwners() bool {
	return !slices.EqualFunc(r.found.layouts, r.layouts(), func(a, b *ring.Layout) bool { return a.Name() == b.Name() })
}

// readAgain returns what follows a read that cannot go on by its layouts.
func (r *request) readAgain() outcome {
	if r.replied { // it was only to repair, or its list begins again
		return finishWith(r.withoutVotes(contract.CodeQuorum))
	}
	if r.Op != clientop.OpGet && r.from != nil && !r.ownsRead() && !r.standsIn {
		// Nothing has been written, and a forwarded write is not forwarded again.
		return finishWith(r.withoutVotes(contract.CodeQuorum))
	}
	return then(restart)
}

// conclude returns what follows a read that has met its quorum with these votes. Most gets are answered here.
func (r *request) conclude(now core.Now, t quorum.Tally, out *core.Out) outcome {
	invariant.Check(r.hasEnough(t), "a read ends with enough votes")
	if r.mustReadWhole(out) {
		return r.readWhole()
	}
	if r.readNeedsComparison(now) {
		return then(awaitClock)
	}
	r.c.countQuorum(telemetry.QuorumRead, quorum.Won, t)
	if r.c.view.Clock.At(now) == core.ClockRight { // owners that have dropped this data need no repair
		r.found.merged = expiry.Drop(r.found.merged, int64(now.Wall-core.MaxClockError))
	}
	if !r.Options.ForWrite && r.guessesMissing(now) {
		// The owners may have had the key for years. The votes tell the client that only fallbacks have answered.
		return finishWith(t.Result(contract.CodeQuorum, clientop.NotWritten))
	}
	if r.maySkip() {
		if result, skipped := r.skipIfMissing(now, t); skipped {
			return finishWith(result)
		}
	}
	if r.Op != clientop.OpGet {
		return r.writeAfterRead(quorum.Won)
	}
	return r.concludeGet(now, t, out)
}

// concludeGet is the part of conclude that answers a get.
func (r *request) concludeGet(now core.Now, t quorum.Tally, out *core.Out) outcome {
	switch completes := r.mustCompleteDelete(now, t); {
	case completes && r.found.partial.excerpts:
		return r.readWhole()
	case r.onEnd != nil && completes:
		return outcome{next: complete, result: t.Result(contract.CodeOK, 0)}
	case r.onEnd != nil:
		return finishWith(t.Result(contract.CodeOK, 0))
	case completes:
		if result := r.resultOfGet(now, t); result.Outcome != clientop.NotWritten { // otherwise the clock is wrong
			return outcome{next: complete, result: result}
		}
	}

	// A blocking read is answered when R owners have its result. Otherwise it could return a value that only one owner
	// has, and the next read could ask the others and miss it.
	repairsFirst := r.Options.Repair == clientop.RepairBlocking
	if !r.replied && !repairsFirst {
		r.answer(now, r.resultOfGet(now, t), out)
	}
	if r.found.partial.excerpts {
		r.repairBeside(now, out)
		return then(finish)
	}
	return then(repair)
}

// maySkip reports whether a write is executed only if its key exists, and the read must decide that.
func (r *request) maySkip() bool { return r.Options.IfExists && r.found.partial.stored.IsEmpty() }

// skipIfMissing returns the result of a write with Options.IfExists that must not go on.
func (r *request) skipIfMissing(now core.Now, t quorum.Tally) (result clientop.Result, skipped bool) {
	// The whole quorum decides. This node's own replica may have missed the value, and a delete would then leave it in
	// place.
	found := r.found.merged
	if code := r.c.readClockCode(now, found, true); code != contract.CodeOK {
		return clientop.NotExecuted(code), true
	}
	if r.repeat() != clientop.NoRepeat {
		// A node that was not read may have executed the first try. The client must not be told that nothing was written.
		return result, false
	}
	if !found.Clock.CancelsAllOf(r.given) {
		// An earlier write of the client may have been executed at a node that was not read. The delete must cancel it.
		return result, false
	}
	if expiry.HasContent(found, false) {
		return result, false
	}
	if !r.readConfirms(found) {
		// Fewer than W owners are known to have the tombstone. If they lost it, the value would come back.
		return result, false
	}
	result = t.Result(contract.CodeNotFound, clientop.NotWritten)
	result.Context = r.found.merged.Clock
	return result, true
}

// hasEnough reports whether a request may succeed with these votes.
func (r *request) hasEnough(t quorum.Tally) bool {
	return t.Missing() == 0 || r.rule.Least > 0 && t.Yes >= r.rule.Least
}

// writeAfterRead lets a write go on, after its read has ended with or without a quorum.
func (r *request) writeAfterRead(ended quorum.Verdict) outcome {
	if r.Options.Overwrite {
		r.Context = r.Context.Join(r.found.merged.Clock)
	}
	r.wentOn = true
	r.renew()
	return outcome{next: write, read: ended}
}

// resultOfGet returns what a get has found. Values that have expired read as deleted.
func (r *request) resultOfGet(now core.Now, t quorum.Tally) clientop.Result {
	merged := r.found.merged
	if code := r.c.readClockCode(now, merged, r.Options.ByClock); code != contract.CodeOK {
		return clientop.NotExecuted(code)
	}
	result := t.Result(contract.CodeOK, 0)
	result.Set, result.Context = merged, merged.Clock
	result.Unconfirmed = r.Options.ForWrite && !r.readConfirms(merged)
	result.Incomplete = r.Options.ForWrite && r.guessesMissing(now)
	if r.WithCounts {
		result.Counts = types.CountsOf(merged, r.found.partial.excerpts, types.MaxContextCounts)
	}
	if r.Options.Typed {
		return result
	}
	var typ types.Type
	if result.Set, typ = types.AsValues(merged, int64(now.Wall)); typ != types.Value {
		result.Code = contract.CodeWrongType
		return result
	}
	switch len(result.Set.Live()) {
	case 0:
		result.Code = contract.CodeNotFound
	case 1:
	default:
		r.c.counters.Divergent++
		if r.Options.Latest {
			result.Set = types.OnlyNewest(result.Set)
		}
	}
	return result
}
