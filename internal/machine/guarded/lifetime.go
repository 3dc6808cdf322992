package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A value with a TTL expires by its age, which each owner counts on its own clock from when it has first accepted the
// value. No age is above the time since the client has sent the write. An owner that was down counts less.
//
// A value expires when a majority reports its TTL. The time left goes by the highest age in a majority, and an owner that
// lacks the value takes the lowest one. So every later majority has an owner whose age keeps the time left that was reported.

// exceedsTTL reports whether an age is above a TTL by more than a fast clock can explain.
func exceedsTTL(ttl, age time.Duration) bool { return age >= ttl+ttl/remoteclock.Drift }

// isExpired reports whether a value has expired, by its age if it has a TTL, and otherwise by a wall time.
func isExpired(v *clientop.GuardedValue, age, wall time.Duration) bool {
	if v.TTL != 0 {
		return exceedsTTL(v.TTL, age)
	}
	return v.Expires != 0 && v.Expires <= int64(wall)
}

// lived returns the age of the value in a record, or 0 if it has no TTL.
func (m *Machine) lived(now core.Now, r *keystate.Record) time.Duration {
	if !r.Ages || keystate.HeadOf(r.State).Began == 0 {
		return 0
	}
	return max(0, m.clockAt(now).Run-r.Born)
}

// hasOutlivedTTL reports whether the value in a record has a TTL that is over, by this node's age.
func (m *Machine) hasOutlivedTTL(now core.Now, r *keystate.Record) bool {
	ttl := keystate.HeadOf(r.State).Value.TTL
	return ttl != 0 && exceedsTTL(ttl, m.lived(now, r))
}

// ages returns the lowest and the highest age that the voters have reported for the next value. Both are 0 if none has it.
func (r *rounds) ages() (lowest, highest time.Duration) {
	lowest = core.Never
	for i := range r.voters {
		if v := &r.voters[i]; hasVoted(v) && v.began == r.next.Began {
			lowest, highest = min(lowest, v.lived), max(highest, v.lived)
		}
	}
	return min(lowest, highest), highest
}

// reportsExpiry reports whether a voter has the next value, and reports that its TTL is over.
func (r *rounds) reportsExpiry(v voter) bool {
	return r.next.Began != 0 && hasVoted(&v) && v.began == r.next.Began && exceedsTTL(r.next.Value.TTL, v.lived)
}

// agreesOnExpiry reports whether the answers prove that the value has expired.
func (r *rounds) agreesOnExpiry(now core.Now) bool {
	if r.next.Hold != nil {
		// A transaction has read the value, and may still commit a change of it. If the value expired meanwhile, it
		// would come back without its TTL.
		return false
	}
	if r.next.Began == 0 {
		return isExpired(&r.next.Value, 0, now.Wall)
	}

	if r.step.isShort() {
		return slices.ContainsFunc(r.voters, r.reportsExpiry) // another owner accepts the round only if it agrees
	}

	// One owner's age is not enough. The others may have been down, and have told a client that more time is left:
	// its lock would expire early. A voter that lacks the value agrees, because it would take the others' age.
	agrees := func(v *voter) bool { return r.reportsExpiry(*v) || hasVoted(v) && v.began != r.next.Began }
	return slices.ContainsFunc(r.voters, r.reportsExpiry) && r.majority(agrees)
}

// mayExpire reports whether the voters disagree about the age of the value, and a further answer can decide.
func (r *rounds) mayExpire(now core.Now) bool {
	return r.has(awaited) && slices.ContainsFunc(r.voters, r.reportsExpiry) && !r.agreesOnExpiry(now)
}

// result returns the next value for clients, with its time left.
func (r *rounds) result(now core.Now) clientop.GuardedValue {
	_, age := r.ages()
	return withTimeLeft(r.next.Value, age, now.Wall)
}

// withTimeLeft returns a stored value for clients. age is the highest one in a majority.
func withTimeLeft(v clientop.GuardedValue, age, wall time.Duration) clientop.GuardedValue {
	switch {
	case v.TTL != 0:
		v.Left = max(1, v.TTL-age)
	case v.Expires != 0:
		v.Left = max(1, time.Duration(v.Expires)-wall)
	}
	v.TTL = 0
	return v
}
