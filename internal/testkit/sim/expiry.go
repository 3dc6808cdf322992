package sim

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/usermodel"
)

// expiryMargin is the time before the end of the faults after which no value expires. So all owners have
// dropped what has expired when the run is checked.
const expiryMargin = 3 * time.Minute

// drawExpiry chooses how many values expire.
func (p *Plan) drawExpiry(rng *rand.Rand) {
	p.ExpiryShare = pick(rng, 0, 0.1, 0.4)
}

// drawExpiry returns when a value expires that is written now, or 0 for never.
func (w *workload) drawExpiry(rng *rand.Rand) time.Duration {
	expires := w.now + drawTime(rng, pick(rng, 2*time.Second, 30*time.Second, 10*time.Minute))
	if rng.Float64() >= w.plan.ExpiryShare || expires > w.plan.Warmup+w.plan.Length-expiryMargin {
		return 0
	}
	return expires
}

// expiresOf returns the Expires of a value that expires at a virtual time.
func expiresOf(expires time.Duration) int64 {
	if expires == 0 || expires == usermodel.Never {
		return 0
	}
	return int64(epoch + expires)
}

// matches reports whether v is a copy of the version that was minted. A copy may have no data any more, and
// a reader sees a value that has expired as a tombstone.
func (m *mint) matches(v *version.Version) bool {
	switch {
	case v.Dropped:
		return v.Expires == expiresOf(m.expires)
	case m.expires != 0 && v.Tombstone:
		return !m.tombstone
	}
	return m.sum == versionSum(v)
}

// expiredBy returns the latest expiry of a key's value that may have expired by the clock of a node that trusts it.
func (w *facts) expiredBy(k *keyHistory) time.Duration {
	return w.misledTime(k) + w.clockError()
}

// misledTime returns the present time, or a later one that most clocks have shown to a node which has changed the key.
func (w *facts) misledTime(k *keyHistory) time.Duration {
	if w.excusedIf(k.wrongWall > w.now, mostClocksWrong) {
		return k.wrongWall
	}
	return w.now
}

// noteWrongClocks is called when a node changes its record of a key.
func (w *facts) noteWrongClocks(p *process, v *core.View, k *keyHistory) {
	if w.isMisled(p, v) {
		k.wrongWall = max(k.wrongWall, w.now+p.skew)
		k.misled = true
	}
}

// isMisled reports whether a node has a wrong clock, which it takes for right or tied because most clocks that it reaches are wrong.
func (w *facts) isMisled(p *process, v *core.View) bool {
	if p.skew.Abs() <= core.MaxClockError {
		return false
	}
	now := core.Now{Wall: w.wall(p), Mono: w.mono(p)}
	servesByClock := v.Clock.At(now) == core.ClockRight || !v.Clock.TieAt(now).IsZero()
	return servesByClock && w.reachesMostlyWrongClocks(v)
}

// reachesMostlyWrongClocks reports whether more than half of the clocks are wrong that a node with a wrong clock compares: its own,
// and those of the live peers in its view. A clock that was corrected lately still counts, because the node may not know that.
func (w *facts) reachesMostlyWrongClocks(v *core.View) bool {
	reached, wrong := 1, 1
	for i := range v.Peers {
		if peer := &v.Peers[i]; peer.Status == core.Alive {
			reached++
			if w.trouble.hadWrongClock(w.nodes[peerIndex(peer.ID)], w.now-clockComparison) {
				wrong++
			}
		}
	}
	return 2*wrong > reached
}

// clockError returns how much too early or too late a value may expire.
func (w *facts) clockError() time.Duration {
	if w.excusedIf(w.skewCount > 0, clocksDiffer) {
		return core.MaxClockError
	}
	return 0
}

// stillNeeded returns those of some mints that were not removed, and have not expired.
func (w *facts) stillNeeded(k *keyHistory, mints audit.Set) audit.Set {
	return w.notExpired(k, mints.Minus(k.removed))
}

// notExpired returns those of some mints that have not expired.
func (w *facts) notExpired(k *keyHistory, mints audit.Set) audit.Set {
	if mints.IsEmpty() {
		return nil
	}
	return mints.Minus(k.expired(w.expiredBy(k)))
}

// readsByWrongClock reports whether a node may answer an operation by a wrong clock: it does not know that its clock is
// wrong, or lists keys. Then values expire earlier or later for the client (docs/runbook.md, "Wrong clocks").
func (w *facts) readsByWrongClock(p *process, o *operation) bool {
	if p.skew.Abs() <= core.MaxClockError {
		return false
	}
	return o.op == clientop.OpList || p.view == nil || (p.view.Clock.Offset-p.skew).Abs() > core.MaxClockError ||
		p.view.Clock.At(core.Now{Wall: w.wall(p), Mono: w.mono(p)}) != core.ClockWrong
}

// expired returns the mints whose values have expired by a time, and what they have replaced. Nodes may remove them from a
// set without another version that has seen them.
func (k *keyHistory) expired(by time.Duration) (gone audit.Set) {
	for i := range k.mints {
		if m := &k.mints[i]; m.expires != 0 && m.expires <= by {
			gone.Add(i)
			gone.AddAll(k.Replaced(i))
		}
	}
	return gone
}

// expiredIn returns the mints of a set that have expired by a time, also by an expiry that a later write has given their key.
func (k *keyHistory) expiredIn(set version.Siblings, by time.Duration) (gone audit.Set) {
	for _, v := range expiry.ReadAt(set, int64(epoch+by)).Versions {
		if i, ok := k.At(v.Dot); ok && !v.IsLive() {
			gone.Add(i)
		}
	}
	return gone
}
