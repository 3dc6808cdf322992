package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// The first version of an overwrite stands beside what it has missed, until the second one replaces both. A get must not
// show this, because no writes were concurrent. So it asks the node that has minted a recent put whether that is finished
// (README.md, "The second version of an overwrite").

const (
	// firstPause is how long a get waits before it asks about the same put again. Each further pause is twice as long.
	firstPause = time.Millisecond

	// maxAwaited limits the puts for which one get waits. Many writers of one key always have an unfinished one.
	maxAwaited = 8
)

// unfinished is the wait of a get for the second version of an overwrite.
type unfinished struct {
	// puts counts the puts for which the get has waited. It is 0 if the get does not wait.
	puts int
	// put is the latest of these puts.
	put version.Dot
	// votes are the votes of the quorum that the get had before it waited.
	votes quorum.Tally
	// asking is set while a question about the put is unanswered.
	asking bool
	// askAt is the Mono at which the next question is due.
	askAt time.Duration
	// pause is the time between the next answer and the question after it.
	pause time.Duration
	// until is the Mono at which the get shows what it has.
	until time.Duration
}

func (u *unfinished) due() time.Duration {
	switch {
	case u.puts == 0:
		return core.Never
	case u.asking:
		return u.until
	}
	return min(u.askAt, u.until)
}

// IsComparing reports whether an overwrite of the key may still get a second version from this node.
func (c *Coordinator) IsComparing(key kvstore.Key) bool { return c.comparing[key.Position()] > 0 }

// awaits reports whether a read that has its quorum must go on, and asks the next question if that is due.
func (u *unfinished) awaits(now core.Now, r *request, votes quorum.Tally, out *core.Out) bool {
	for u.choose(now, r, votes) {
		minter := u.put.Actor.Node
		if !u.takeTurn(now, r.stateOf(minter) == quorum.Asked) {
			return true
		}
		if minter != r.c.shard.Self {
			r.ask(now, r.calls.owner(minter), out)
			return true
		}
		r.readOwn(now, false, out) // this node may answer at once
	}
	return false
}

// choose chooses the put for which the get waits, and reports whether there is one.
func (u *unfinished) choose(now core.Now, r *request, votes quorum.Tally) bool {
	if u.puts > 0 && u.until <= now.Mono {
		return false
	}
	put, ok := r.findUnfinished(now)
	switch {
	case !ok, put != u.put && u.puts == maxAwaited:
		return false
	case u.puts == 0:
		u.votes, u.until = votes, now.Mono+min(r.c.config.PeerTimeout, (r.Deadline-now.Mono)/2)
	}
	if put != u.put {
		u.puts, u.put, u.asking, u.askAt, u.pause = u.puts+1, put, false, now.Mono, firstPause
	}
	return true
}

// takeTurn notes the next question as sent if it is due, and reports that. unanswered says that the node that has minted the
// put owes an answer. A pause follows each answer.
func (u *unfinished) takeTurn(now core.Now, unanswered bool) bool {
	if u.asking && !unanswered {
		u.askAt, u.pause = now.Mono+u.pause, 2*u.pause
	}
	due := !unanswered && u.askAt <= now.Mono
	u.asking = unanswered || due
	return due
}

// findUnfinished returns a recent put that a get has found beside something else, and that may get a second version.
func (r *request) findUnfinished(now core.Now) (version.Dot, bool) {
	if r.Op != clientop.OpGet || len(r.found.merged.Versions) < 2 {
		return version.Dot{}, false
	}
	// Of several whole values, a typed get shows only the newest.
	showsOnlyNewest := r.Options.Typed && !r.found.merged.HasCounts()
	if showsOnlyNewest || !showsTwoLives(r.found.merged, now) {
		return version.Dot{}, false
	}

	// The first version of an overwrite stands beside the values that its coordinator has missed, until the second
	// version replaces them. A get that did not wait would show siblings, although no writes were concurrent.
	for i := range r.found.merged.Versions {
		v := &r.found.merged.Versions[i]
		isRecent := (now.Wall - time.Duration(v.Timestamp)).Abs() < core.MaxClockError
		if v.IsPut() && isRecent && r.mayBeUnfinished(v.Dot) {
			return v.Dot, true
		}
	}
	return version.Dot{}, false
}

// showsTwoLives reports whether a set has two lives, with or without its expired values. With more, writes were concurrent.
func showsTwoLives(set version.Siblings, now core.Now) bool {
	return hasTwoLives(set) || hasTwoLives(expiry.ReadAt(set, int64(now.Wall)))
}

// hasTwoLives reports whether the values of a set belong to exactly two lives.
func hasTwoLives(set version.Siblings) bool {
	lives := make([]version.Life, 0, 3)
	for i := 0; i < len(set.Versions) && len(lives) < 3; i++ {
		if v := &set.Versions[i]; !v.Tombstone && !slices.Contains(lives, v.LifeOf()) {
			lives = append(lives, v.LifeOf())
		}
	}
	return len(lives) == 2
}

// mayBeUnfinished reports whether the node that has minted a version can be asked, and has not said that its write is
// finished. An answer from before the version says nothing.
func (r *request) mayBeUnfinished(d version.Dot) bool {
	minter := d.Actor.Node
	if minter == r.c.shard.Self {
		return r.ownsRead() && (r.own.State == quorum.Asked || r.found.ownComparing || !r.found.own.Clock.Covers(d))
	}
	p := r.calls.owner(minter)
	if p == nil || p.Missed || r.c.status(minter) != core.Alive && !p.comparing { // a suspected node that has answered is alive
		return false
	}
	return p.State == quorum.Idle || p.State == quorum.Asked || p.State == quorum.Done && (p.comparing || !p.answer.Clock.Covers(d))
}
