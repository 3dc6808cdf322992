package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// writing mints a version in this node's own replica and sends the whole set to the other owners of
// each live layout, until W of each have it durably.
type writing struct {
	*request
	untimed
	given  version.Clock    // the context as the client has sent it
	set    version.Siblings // that every owner is to have
	seen   version.Clock    // the context to answer with
	number int64            // the result of an update
	before version.Siblings // what an overwrite has replaced, if the client wants it
	minted core.Stamp       // the view's when the version was minted

	repeated bool // the version is that of an earlier execution
	compared comparison
}

// mint mints the version and replicates it. A node without disk space hands the write to one that may have some.
func (w *writing) mint(now core.Now, out *core.Out) {
	c := w.c
	w.reads = false
	switch {
	case w.IsLate(now):
		w.finish(now, core.NotExecuted(core.CodeTimeout), out)
		return
	case !w.mayFit():
		w.finish(now, core.NotExecuted(core.CodeStorageFull), out)
		return
	case w.standsIn && c.view.Leaving: // since it has begun to read for a delete
		w.finish(now, w.withoutVotes(core.CodeQuorum), out)
		return
	}
	local := core.LocalWrite{
		For: w.hintsFor(), RefuseLongClock: w.forward.mayHandOver(), Earlier: w.earlier(), Replaced: w.read.replaced,
		// Changes may come all the time, and a second version would replace those that have seen the first one.
		RefuseParts: w.mayMiss() && w.read.ended == undecided,
		Key:         w.Key, Context: w.Context, Overwrite: w.Options.Overwrite,
		Wall: int64(now.Wall), ReplaceEnded: c.view.Clock.At(now) == core.ClockRight, Known: w.read.merged,
		ClockCode: c.clockCode(now), Lives: c.view.Agreed >= core.FormatLives,
		Write: version.Write{
			ID: w.Options.WriteID, Tombstone: w.Op == core.OpDelete, Timestamp: int64(now.Wall), Expires: w.Options.Expires, Data: w.Value,
		},
	}
	switch {
	case w.Restore != nil:
		local.Write, local.More = w.Restore.Writes[0], w.Restore.Writes[1:]
	case w.Update != nil:
		local.Update, local.Wall = w.Update, int64(c.commonWall(now))
	}
	res := c.local.Write(local, out)
	switch {
	case res.Code == core.CodeOK:
		w.repeated = res.Repeated
		w.openComparison(res)
		w.replicate(now, res, out)
	case res.Code == core.CodeWrongType && local.RefuseParts:
		w.read.askOptional(now, out)
	case res.Code == core.CodeClockTooLong && w.forward.mayHandOver():
		w.forward.handOver(now, res.Set.Clock, out)
	case res.Code == core.CodeStorageFull && w.from == nil && !w.standsIn:
		w.full, w.local = true, idle
		w.Context = w.given // the next owner reads for itself what else it replaces
		w.forward.chooseOwner(now, out)
	default:
		if res.Code == core.CodeStorageFull {
			w.local = failed
		}
		w.finish(now, core.NotExecuted(res.Code), out)
	}
}

// earlier returns what is known of earlier executions of the write.
func (w *writing) earlier() core.Earlier {
	if w.repeat() == core.NoRepeat {
		return core.EarlierUnknown
	}
	return core.EarlierPossible
}

// hintsFor returns the owners for which this node writes into its hints, if it does.
func (w *writing) hintsFor() []id.Node {
	if !w.standsIn {
		return nil
	}
	return w.c.view.HintOwners(w.partition)
}

// replicate sends what this node has written to the other owners.
func (w *writing) replicate(now core.Now, res core.LocalResult, out *core.Out) {
	w.traceEnd(now, out) // of a read before it
	w.task, w.repeats = w, true
	w.fallbacks = fallbacks{}
	w.set, w.seen, w.number, w.minted = res.Set, res.Context, res.Number, w.c.view.Stamp()
	if w.Options.Previous {
		w.before = res.Previous
	}
	if !w.compared.open {
		w.Value, w.Update, w.Restore = nil, nil, nil // they are in the set
	}
	w.release(out)
	w.awaitLocal(res.Batch)
	w.traceLocal(now, "write", out)
	w.askOwners(now, out)
	w.relay(now, out)
	w.advance(now, out)
}

func (w *writing) relayout(now core.Now, out *core.Out) { w.askOwners(now, out) }

// askOwners sends the set to each owner of each live layout that has not got it.
func (w *writing) askOwners(now core.Now, out *core.Out) {
	for _, l := range w.layouts() {
		for _, owner := range l.Owners(w.partition) {
			if owner == w.c.shard.Self || w.owner(owner) != nil {
				continue
			}
			p := w.add(peer{node: owner})
			switch {
			case w.skips(owner):
				p.state = skipped
			case w.lacksRoom(owner):
				p.state, w.full = failed, true
			default:
				w.ask(now, p, out)
			}
		}
	}
}

func (w *writing) message(_ core.Now, p *peer) (core.Message, int) {
	if p.owner != "" {
		return &core.Hint{Key: w.Key, Set: w.set, Owner: p.owner}, w.set.Size()
	}
	return &core.Apply{Key: w.Key, Set: w.set, Compare: w.compared.open}, w.set.Size()
}

func (w *writing) answered(now core.Now, p *peer, m core.Message, out *core.Out) {
	switch m := m.(type) {
	case *core.Applied:
		w.noteAnswer(p, m.Unfilled)
		w.succeeded(now, p, out)
	case *core.Hinted:
		w.succeeded(now, p, out)
	case *core.ReadReply:
		w.noteAnswer(p, m.Unfilled)
		if w.compare(m.Set) {
			w.succeeded(now, p, out)
			return
		}
		p.state = failed
		w.advance(now, out)
	}
}

// settle answers once there are W votes in each live layout, or cannot be any more. The request is over
// when all other owners have answered, or when too many requests wait for that.
func (w *writing) settle(now core.Now, out *core.Out) {
	if !w.replied {
		verdict, t := w.votesOfFilled(w.votes())
		result := w.result(verdict, t)
		if verdict == lost && w.askSkipped(now, out) {
			verdict = undecided
		}
		if w.compared.open && w.isCompared(verdict) && !w.endComparison(now, out) {
			return
		}
		if verdict == undecided {
			w.askFallbacks(now, out)
			return
		}
		if verdict == won && w.compared.open {
			return
		}
		w.c.countQuorum(core.QuorumWrite, verdict, t)
		if verdict == lost {
			w.end(now, result, out)
			return
		}
		w.answer(now, result, out)
		if t.missing() > 0 { // the markers must not wait for nodes that cannot be reached
			w.end(now, core.Result{}, out)
			return
		}
	}
	open := w.open()
	if open && w.c.background > maxBackground {
		w.c.counters.Limits[core.LimitStragglers]++
		open = false
	}
	if !open {
		w.end(now, core.Result{}, out)
	}
}

// result returns how the write ends with these votes, unless it is undecided.
func (w *writing) result(v verdict, t tally) core.Result {
	r := t.result(core.CodeOK, core.Written)
	r.Context, r.Number, r.Set = w.seen, w.number, w.before
	if v == lost {
		// This node has the version, so others may still get it.
		r.Code, r.Outcome = core.CodeQuorum, core.Unknown
		if w.full {
			r.Code = core.CodeStorageFull
		}
	}
	return r
}

func (w *writing) expire(now core.Now, out *core.Out) {
	r := w.result(w.votesOfFilled(w.votes()))
	if !w.replied {
		w.c.countQuorum(core.QuorumWrite, undecided, tally{})
	}
	r.Code, r.Outcome = core.CodeTimeout, core.Unknown
	w.end(now, r, out)
}

// askFallbacks asks the next fallbacks to vote for the owners that cannot be reached. Where none is
// left for one that has failed, or whose fallback has, the owners that were skipped are asked.
func (w *writing) askFallbacks(now core.Now, out *core.Out) {
	if !w.sloppy {
		return
	}
	for _, l := range w.c.view.Layouts.Live {
		for _, owner := range w.withoutVote(l) {
			n, ok := w.takeFallback(l)
			if ok {
				w.ask(now, w.add(peer{node: n, owner: owner}), out)
			} else if !w.onlySkipped(owner) {
				w.askSkipped(now, out)
				break
			}
		}
	}
}

// onlySkipped reports whether an owner was skipped and no fallback was asked instead.
func (w *writing) onlySkipped(owner id.Node) bool {
	p := w.owner(owner)
	return p != nil && p.state == skipped && !slices.ContainsFunc(w.peers, func(p peer) bool { return p.owner == owner })
}

// end ends the write. Each owner that may have missed it, and for which no fallback has it, gets a
// marker, so that it is sent the write later. What an owner missed of the key before comes with it.
func (w *writing) end(now core.Now, result core.Result, out *core.Out) {
	if !w.replied {
		w.answer(now, result, out)
	}
	var missed []id.Node
	live := w.layouts()
	for i, l := range live {
		for _, owner := range l.Owners(w.partition) {
			switch {
			case owner == w.c.shard.Self, i > 0 && live[0].Owns(owner, w.partition):
			case w.stateOf(owner) == done:
				if w.c.local.HintsFor(w.Key, owner) {
					w.c.local.RemoveHint(w.Key, owner, w.set, out)
				}
			case !slices.ContainsFunc(w.peers, func(p peer) bool { return p.owner == owner && p.state == done }):
				missed = w.addMissed(missed, owner)
			}
		}
	}
	switch {
	case len(missed) == 0, bug.On(bug.NoMarkers):
	case w.c.view.Leaving && !w.c.view.Layouts.Owns(w.c.shard.Self, w.partition):
		// This node gives its copy to all owners. It must not store anything else, because it may be stopped.
	case !w.standsIn:
		w.c.local.Mark(now, w.Key, missed, out)
	case w.minted != w.c.view.Stamp(): // there may be owners that the hint is not for yet
		for _, owner := range missed {
			w.c.local.Hint(now, &core.Hint{Key: w.Key, Set: w.set, Owner: owner}, false, out)
		}
	}
	w.finish(now, core.Result{}, out)
}

// addMissed adds an owner that gets a marker. Another site gets one for all its owners.
func (w *writing) addMissed(missed []id.Node, owner id.Node) []id.Node {
	if site := w.c.view.FindSiteOwner(owner); site != nil && !w.c.view.Layouts.Owns(owner, w.partition) {
		owner = site.Owner
	}
	if slices.Contains(missed, owner) {
		return missed
	}
	return append(missed, owner)
}
