package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// writing mints a version in this node's own replica and sends the whole set to the other owners of
// each live layout, until W of each have it durably.
type writing struct {
	defaults
	r *request
	// read says how the read before the write has ended. It is Undecided if there was none.
	read quorum.Verdict

	replication
	// stamp is the stamp of the view in which the version was minted.
	stamp core.Stamp

	// context is the context that the client gets.
	context version.Clock
	// number is the result of an update.
	number int64
	// found is the result of a transaction.
	found *types.Snapshot
	// previous is what an overwrite has replaced. It is kept only if the client has asked for it.
	previous version.Siblings
}

func newWriting(r *request, read quorum.Verdict) *writing {
	return r.c.spares.writing.take(writing{r: r, read: read})
}

func (w *writing) stop() { w.r.c.spares.writing.keep(w) }

// begin mints the version and replicates it. If this node cannot mint it, another task follows.
func (w *writing) begin(now core.Now, out *core.Out) outcome {
	r := w.r
	invariant.Require(!r.minted, "a request mints once")
	invariant.Check(r.standsIn || r.ownsRead(), "a node mints as an owner, or into its hints")
	invariant.Check(w.read == quorum.Won || !r.mustRead(), "a write that depends on what it finds has read a quorum")
	r.countVotesAs(quorum.Write)
	switch {
	case r.IsLate(now.Mono, now.Resumed), r.IsAbandoned(now.Mono, now.Paused):
		return finishWith(r.lateResult(now))
	case !r.mayFit():
		return finishWith(clientop.NotExecuted(contract.CodeStorageFull))
	case r.lacksConfirmedOwners():
		return finishWith(r.withoutVotes(contract.CodeQuorum))
	case r.standsIn && (r.c.view.Leaving || !r.c.holds(r.partition)): // since it has begun to read for a delete
		return finishWith(r.withoutVotes(contract.CodeQuorum))
	}
	local := w.localWrite(now)
	res := r.c.writeInTurn(now, &local, out)
	if res.Found != nil {
		res.Found.At = local.Wall
	}
	switch {
	case res.Code == contract.CodeOK:
		w.found = res.Found
		return w.replicate(now, res, out)
	case res.Code == contract.CodeNotReady: // the key has a TTL
		return then(awaitClock)
	case res.Code == contract.CodeClockTooLong && local.RefuseLongClock:
		return r.handOver(res.Set.Clock, w.read)
	case res.Code == contract.CodeStorageFull && r.from == nil && !r.standsIn:
		r.refusals.full, r.own.State = true, quorum.Idle
		r.Context = r.given // the next owner reads for itself what else it replaces
		return then(forward)
	case res.Code == contract.CodeOverloaded && r.from == nil && r.standsIn && len(r.forwards.executors) == 0:
		// The hint has all that the read has found, so it can be larger than the write. Another fallback may have space, and an owner
		// may only have been skipped for this attempt.
		r.refusals.overloaded, r.refusals.ownHint, r.standsIn, r.own.State = true, true, false, quorum.Idle
		r.Context = r.given
		return then(forward)
	case res.Code == contract.CodeStorageFull:
		r.own.State = quorum.Failed
	}
	return finishWith(clientop.Result{Code: res.Code, Outcome: clientop.NotWritten, Found: res.Found})
}

// localWrite returns what this node's replica is to mint.
func (w *writing) localWrite(now core.Now) core.LocalWrite {
	r := w.r
	c := w.r.c
	local := core.LocalWrite{
		For: w.hintsFor(), RefuseLongClock: r.mayHandOver(), Earlier: core.EarlierUnknown, Replaced: r.found.replaced,
		Key: r.Key, Context: r.Context, Counts: r.Counts, Overwrite: r.Options.Overwrite, Attempt: r.nextAttempt(),
		Wall: int64(now.Wall), ReplaceExpired: c.view.Clock.MayDestroyAt(now), Known: r.found.merged,
		ClockCode: c.clockCode(now),
		Write: version.Write{
			ID: r.Options.WriteID, Tombstone: r.Op == clientop.OpDelete, Timestamp: int64(now.Wall), Expires: r.Options.Expires, Data: r.Value,
		},
	}
	if r.repeat() != clientop.NoRepeat {
		local.Earlier = core.EarlierPossible
	}
	switch {
	case r.Restore != nil:
		local.Write = r.Restore.Writes[0]
		local.More = r.Restore.Writes[1:]
		if minted := &r.Restore.Minted; !minted.IsEmpty() {
			// The key is from a slice that has failed, but that some owner may have stored. Reuse its versions, as if
			// owners had reported this write. With new versions, readers would see each value twice.
			local.Earlier = core.EarlierPossible
			local.Known = *minted
			local.Replaced = &minted.Clock
		}
	case r.Update != nil:
		local.Update = r.Update
		local.Wall = int64(c.commonWall(now))
		local.Large = r.found.partial.indexed && r.needsOnlyFields()
		local.Tie = c.view.Clock.TieAt(now)
	}
	return local
}

// hintsFor returns the owners for which this node writes into its hints, if it does.
func (w *writing) hintsFor() []id.Node {
	if !w.r.standsIn {
		return nil
	}
	return w.r.c.view.HintOwners(w.r.partition)
}

// replicate sends what this node has written to the other owners.
func (w *writing) replicate(now core.Now, res core.LocalResult, out *core.Out) outcome {
	r := w.r
	invariant.Require(!r.IsLate(now.Mono, now.Resumed), "no version is minted after the time that its sender has named")
	r.trace.giveUp(now, r.calls.peers, out) // of a read before it
	r.minted, r.calls.policy, r.fallbacks = true, policy{retries: true, skipsBroken: true}, fallbacks{}
	w.replication, w.context, w.number, w.stamp = r.replicationOf(now, &res), res.Context, res.Number, r.c.view.Stamp()
	if r.Options.Previous {
		w.previous = res.Previous
	}
	if r.Options.Fetch == clientop.FetchHead {
		w.previous, _ = w.previous.WithoutValues(clientop.HeadBytes(r.Allowance))
	}
	r.Value, r.Update, r.Restore = nil, nil, nil // they are in the set
	r.calls.release(out)
	r.awaitOwn(res.Batch)
	r.trace.awaitOwn(now, "write", r.own.State, out)
	w.askOwners(now, out)
	r.c.relay(now, r, &w.replication, out)
	return then(settle)
}

// relayout also sends the set to the new owners. The votes so far stay valid.
func (w *writing) relayout(now core.Now, out *core.Out) outcome {
	w.askOwners(now, out)
	return then(wait)
}

// askOwners sends the set to each owner of each live layout that has no part in the request yet.
func (w *writing) askOwners(now core.Now, out *core.Out) {
	r := w.r
	for _, l := range r.layouts() {
		for _, owner := range l.Owners(r.partition) {
			if owner == r.c.shard.Self || r.calls.owner(owner) != nil {
				continue
			}
			p := r.calls.add(newOwner(owner))
			switch {
			case r.skips(owner):
				p.State = quorum.Skipped
			case r.lacksSpace(owner):
				p.State, r.refusals.full = quorum.Failed, true
			default:
				r.ask(now, p, out)
			}
		}
	}
}

func (w *writing) message(_ core.Now, p *peer) (core.Message, int) {
	if p.For != "" {
		return &core.Hint{Key: w.r.Key, Set: w.whole(), Owner: p.For}, w.whole().Size()
	}
	m, bytes := w.forOwner(w.r.Key, p)
	return &m, bytes
}

func (w *writing) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	switch m.(type) {
	case *core.Applied, *core.Hinted:
		w.r.calls.succeeded(now, p, out)
		return then(settle)
	}
	return then(wait)
}

// votes counts the votes in each live layout.
func (w *writing) votes() (quorum.Verdict, quorum.Tally) { return w.r.quorum().Decide(w.r.layouts()) }

// settle answers once there are W votes in each live layout, or cannot be any more.
func (w *writing) settle(now core.Now, out *core.Out) outcome {
	r := w.r
	if r.replied {
		return w.awaitRest(now, out)
	}
	verdict, votes := w.votes()
	if verdict == quorum.Lost && w.askSkipped(now, out) {
		verdict = quorum.Undecided
	}
	if verdict == quorum.Undecided {
		w.askFallbacks(now, out)
		return then(wait)
	}
	invariant.Require(verdict == quorum.Lost || r.hasEnough(votes), "a write is acknowledged only with enough votes")
	r.c.countQuorum(telemetry.QuorumWrite, verdict, votes)
	r.answer(now, w.result(verdict, votes), out)
	if verdict == quorum.Lost || votes.Missing() > 0 { // a reduced quorum: the markers must not wait for unreachable nodes
		return w.end(now, out)
	}
	return w.awaitRest(now, out)
}

// awaitRest ends a write that was acknowledged when all other owners have answered, or when too many requests wait for that.
func (w *writing) awaitRest(now core.Now, out *core.Out) outcome {
	c := w.r.c
	if w.r.calls.isOpen() {
		if c.background <= maxBackground {
			return then(wait)
		}
		c.counters.Limits[telemetry.LimitStragglers]++
	}
	return w.end(now, out)
}

// result returns how the write ends with these votes, unless it is undecided.
func (w *writing) result(v quorum.Verdict, votes quorum.Tally) clientop.Result {
	result := votes.Result(contract.CodeOK, clientop.Written)
	result.Context, result.Number, result.Set = w.context, w.number, w.previous
	result.Found = w.found
	if v == quorum.Lost {
		// This node has the version, so others may still get it.
		result.Code, result.Outcome = contract.CodeQuorum, clientop.Unknown
		if w.r.refusals.full {
			result.Code = contract.CodeStorageFull
		}
	}
	return result
}

func (w *writing) expire(now core.Now, out *core.Out) outcome {
	if r := w.r; !r.replied {
		result := w.result(w.votes())
		result.Code, result.Outcome = contract.CodeTimeout, clientop.Unknown
		r.c.countQuorum(telemetry.QuorumWrite, quorum.Undecided, quorum.Tally{})
		r.answer(now, result, out)
	}
	return w.end(now, out)
}

// askFallbacks asks the next fallbacks to vote for the owners that cannot be reached. Where none is
// left for one that has failed, or whose fallback has, the owners that were skipped are asked.
func (w *writing) askFallbacks(now core.Now, out *core.Out) {
	r := w.r
	if !r.rule.Sloppy {
		return
	}
	for _, l := range r.c.view.Layouts.Live {
		for _, owner := range r.quorum().WithoutVote(l) {
			n, ok := r.takeFallback(l)
			if ok {
				r.askAsFallback(now, n, owner, out)
			} else if !w.isOnlySkipped(owner) {
				w.askSkipped(now, out)
				break
			}
		}
	}
}

// isOnlySkipped reports whether an owner was skipped and no fallback was asked instead.
func (w *writing) isOnlySkipped(owner id.Node) bool {
	return w.r.stateOf(owner) == quorum.Skipped && w.r.calls.first(func(p *peer) bool { return p.For == owner }) == nil
}

// askSkipped asks the owners that were skipped, because there is no other node to ask. It reports whether there are any.
func (w *writing) askSkipped(now core.Now, out *core.Out) (found bool) {
	r := w.r
	for i := range r.calls.peers {
		if p := &r.calls.peers[i]; p.State == quorum.Skipped {
			r.ask(now, p, out)
			found = true
		}
	}
	return found
}

// end ends a write that was answered. Each owner that may have missed it, and for which no fallback has it, gets a
// marker, so that it is sent the whole set of the key later.
func (w *writing) end(now core.Now, out *core.Out) outcome {
	r := w.r
	c := w.r.c
	invariant.Check(r.minted && r.replied, "a write leaves markers after it was stored and answered")
	var missed []id.Node
	for owner := range w.otherOwners {
		if r.stateOf(owner) != quorum.Done {
			missed = w.addMissed(missed, owner)
		} else if c.local.HintsFor(r.Key, owner) {
			c.local.RemoveHint(r.Key, owner, w.whole(), out)
		}
	}
	switch {
	case len(missed) == 0:
	case c.view.Leaving && !c.view.Layouts.Owns(c.shard.Self, r.partition):
		// This node gives its copy to all owners. It must not store anything else, because it may be stopped.
	case !r.standsIn:
		// After a reduced quorum this node may have the only copy. Without markers the other owners would get it only by
		// anti-entropy, and the loss of this disk until then would lose the write.
		c.local.Mark(now, r.Key, missed, out)
	case w.stamp != c.view.Stamp(): // there may be owners that the hint is not for yet
		for _, owner := range missed {
			c.local.Hint(now, &core.Hint{Key: r.Key, Set: w.whole(), Owner: owner}, false, out)
		}
	}
	return then(finish)
}

// otherOwners yields the owners in all live layouts, without this node.
func (w *writing) otherOwners(yield func(id.Node) bool) {
	r := w.r
	live := r.layouts()
	for i, l := range live {
		for _, owner := range l.Owners(r.partition) {
			seen := i > 0 && live[0].Owns(owner, r.partition)
			if owner != r.c.shard.Self && !seen && !yield(owner) {
				return
			}
		}
	}
}

// addMissed adds an owner that gets a marker, unless a fallback has the write for it. Another datacentre gets one for all its owners.
func (w *writing) addMissed(missed []id.Node, owner id.Node) []id.Node {
	if w.r.calls.first(func(p *peer) bool { return p.For == owner && p.State == quorum.Done }) != nil {
		return missed
	}
	view := w.r.c.view
	if dc := view.FindDatacentreOwner(owner); dc != nil && !view.Layouts.Owns(owner, w.r.partition) {
		owner = dc.Owner
	}
	if slices.Contains(missed, owner) {
		return missed
	}
	return append(missed, owner)
}
