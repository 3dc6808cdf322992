package coordinator

import (
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// A fallback has only the writes that an owner has missed, and a new disk may have none. They can make up a sloppy quorum, and show
// what they have. But they cannot know that a key, member or field is missing.

// hasOwnersAnswer reports whether the read has an answer that would have the key if it existed.
func (r *request) hasOwnersAnswer() bool {
	if r.hasFilledAnswer() {
		return true
	}
	if len(r.c.view.OtherDatacentres) > 0 {
		return false
	}

	// If all owners have new disks, no other node knows more. They stay unfilled as long as any member is dead.
	for _, owner := range r.c.view.ReadLayout().Owners(r.partition) {
		if r.stateOf(owner) != quorum.Done {
			return false
		}
	}
	return true
}

// guessesMissing reports whether the request would tell its client that something is missing, although no owner has answered.
func (r *request) guessesMissing(now core.Now) bool {
	if r.found.byOwner || r.onEnd != nil { // owners have answered the list of such a get
		return false
	}
	// Other writes go on as concurrent ones. A new TTL is written only to a key that exists, and otherwise reports it as missing.
	reportsMissing := r.Op == clientop.OpGet || r.Update != nil && r.Update.IsExpire()
	isReduced := r.rule.Least > 0 || r.Options.R != 0 && r.Options.R < r.c.view.ReadLayout().ReadQuorum(r.c.config.R)
	return reportsMissing && !isReduced && !types.HasAll(r.found.merged, int64(now.Wall), r.Names)
}

// awaitsOwner reports whether a read that has its quorum must wait for an owner. It asks those that were left out because they are
// suspected.
func (t *reading) awaitsOwner(now core.Now, out *core.Out) bool {
	r := t.r
	r.found.byOwner = r.hasOwnersAnswer()
	if r.Op != clientop.OpGet || r.Options.ForWrite || !r.guessesMissing(now) {
		return false // a write needs its time for the other nodes
	}
	t.askAll(now, out)
	return r.quorum().AwaitsVotes()
}
