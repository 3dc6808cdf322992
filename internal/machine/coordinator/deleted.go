package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A delete that has failed may have left its tombstone on one node. A client that reads the key as missing will not repeat the delete,
// and the value would come back with the failure of that node. So a get or list completes such a delete before it answers.

// maxCompletions limits the deletes that one list completes at a time. They share syncs, and leave room for other clients.
const maxCompletions = 32

func hasTombstone(set version.Siblings) bool {
	return slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Tombstone })
}

// mustCompleteDelete reports whether a get with these votes shows its key as deleted, while too few owners may have the tombstone.
func (r *request) mustCompleteDelete(now core.Now, votes quorum.Tally) bool {
	found := r.found.merged
	switch {
	case !hasTombstone(found):
		return false
	case r.onEnd != nil: // its list shows the key as deleted, whatever has been written since
		return !r.readConfirms(found)
	case r.replied, votes.Missing() > 0:
		return false
	case r.Options.ForWrite, r.Options.Repair == clientop.RepairBlocking: // these store what they have found in other ways
		return false
	}
	return !r.readConfirms(found) && types.TypeOf(found, int64(now.Wall)) == types.None
}

// completing replicates what a get has found as a write does, and answers the get when enough nodes store it.
type completing struct {
	writing
	// answer is the result of the get.
	answer clientop.Result
}

func (t *completing) stop() {}

func (t *completing) begin(now core.Now, out *core.Out) outcome {
	r := t.r
	copies := r.writeQuorum(r.c.view.ReadLayout())
	r.trace.giveUp(now, r.calls.peers, out)
	r.renew()
	r.calls.release(out)
	r.countVotesAs(quorum.Write)
	r.rule.Chosen, r.rule.Least = copies, 0
	r.minted, r.addsNothing = true, true
	r.calls.policy, r.fallbacks = policy{retries: true, skipsBroken: true}, fallbacks{}
	t.set = r.found.merged
	r.own.State = quorum.Idle
	if r.c.view.Layouts.Owns(r.own.Node, r.partition) {
		t.noteOwn(r.c.local.Apply(r.Key, t.set, out))
	}
	t.askOwners(now, out)
	return then(settle)
}

// noteOwn notes that this node has stored the set in a batch, or why it has not.
func (t *completing) noteOwn(batch uint64, why core.Refusal) {
	if why != 0 {
		t.r.own.State = quorum.Failed
		return
	}
	t.r.awaitOwn(batch)
}

// standIn stores a hint here if an owner cannot be reached. A write never asks its own coordinator as a fallback.
func (t *completing) standIn(now core.Now, out *core.Out) {
	r, c := t.r, t.r.c
	if !r.rule.Sloppy || r.own.State != quorum.Idle || c.view.Leaving || !c.holds(r.partition) {
		return
	}
	for _, l := range c.view.Layouts.Live {
		if owners := r.quorum().WithoutVote(l); len(owners) > 0 && r.own.State != quorum.Failed {
			t.noteOwn(c.local.Hint(now, &core.Hint{Key: r.Key, Set: t.set, Owner: owners[0]}, false, out))
		}
	}
}

func (t *completing) settle(now core.Now, out *core.Out) outcome {
	verdict, votes := t.votes()
	if verdict != quorum.Won {
		t.standIn(now, out)
		verdict, votes = t.votes()
	}
	switch {
	case verdict == quorum.Won:
		return finishWith(t.answer)
	case verdict == quorum.Lost && !t.askSkipped(now, out):
		return finishWith(votes.Result(contract.CodeQuorum, 0))
	}
	t.askFallbacks(now, out)
	return then(wait)
}

func (t *completing) expire(core.Now, *core.Out) outcome {
	_, votes := t.votes()
	return finishWith(votes.Result(contract.CodeTimeout, 0))
}

// completions has the deletes that a list completes before it answers. A page may lack the data of its sets, so each key is read by a get.
type completions struct {
	// waiting has the keys whose gets have not begun, and running counts those that have not ended.
	waiting []clientop.Item
	running int
	// result is that of the list. It becomes that of the first get that fails.
	result clientop.Result
}

// findCompletions returns the deletes that a list with this result must complete, or nil.
func (l *listing) findCompletions(now core.Now, result clientop.Result) *completions {
	r := l.r
	if r.Options.ForWrite || r.Options.Partial || !l.isComplete(r.c.view.ReadLayout()) {
		return nil // the server completes them by the quorum of its deletes, or the client has accepted gaps
	}
	waiting := l.unconfirmedOf(func(set version.Siblings) bool { return hasTombstone(set) && !expiry.Exists(set, int64(now.Wall)) })
	if len(waiting) == 0 {
		return nil
	}
	return &completions{waiting: waiting, result: result}
}

// completeDeletes begins the next gets, and ends the list after the last one.
func (l *listing) completeDeletes(now core.Now, out *core.Out) outcome {
	d := l.deletes
	for d.result.Code == contract.CodeOK && len(d.waiting) > 0 && d.running < maxCompletions {
		item := d.waiting[0]
		d.waiting = d.waiting[1:]
		l.completeDelete(now, item, out)
	}
	if d.result.Code == contract.CodeOK && d.running > 0 {
		return then(wait)
	}
	return l.end(now, d.result, out)
}

// completeDelete begins the get of one key.
func (l *listing) completeDelete(now core.Now, item clientop.Item, out *core.Out) {
	r, c, d, listID := l.r, l.r.c, l.deletes, l.r.id
	get := c.newRequest()
	if get == nil {
		d.result = clientop.Result{Code: contract.CodeOverloaded}
		return
	}
	get.Request = &clientop.Request{
		Op: clientop.OpGet, Key: item.Key, Context: item.Set.Clock, HasContext: true, Deadline: r.Deadline,
		Options: clientop.Options{R: r.writeQuorum(c.view.ReadLayout()), Typed: true},
	}
	get.rule.Sloppy = c.quorumKind(r.Options.Quorum) == clientop.QuorumSloppy
	get.onEnd = func(now core.Now, result clientop.Result) {
		d.running--
		if result.Code != contract.CodeOK && d.result.Code == contract.CodeOK {
			d.result = result
		}
		if c.find(listID) != nil {
			c.timers.arm(r, now.Mono) // the list may be running further up in this call
		}
	}
	d.running++
	get.partition, get.began = r.partition, now.Mono
	get.noteReplied()
	get.run(now, get.afterHolders(now, read), out)
}
