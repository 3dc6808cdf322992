package sim

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/usermodel"
)

// endsBefore is the time before the end of the faults after which no value ends. So all owners have
// dropped what has ended when the run is checked.
const endsBefore = 3 * time.Minute

// drawExpiry chooses how many values end.
func (p *Plan) drawExpiry(rng *rand.Rand) {
	p.ExpiryShare = pick(rng, 0, 0.1, 0.4)
}

// drawEnd returns when a value ends that is written now, or 0 for never.
func (w *workload) drawEnd(rng *rand.Rand) time.Duration {
	ends := w.now + drawTime(rng, pick(rng, 2*time.Second, 30*time.Second, 10*time.Minute))
	if rng.Float64() >= w.plan.ExpiryShare || ends > w.plan.Warmup+w.plan.Length-endsBefore {
		return 0
	}
	return ends
}

// expiresOf returns the Expires of a value that ends at a virtual time.
func expiresOf(ends time.Duration) int64 {
	if ends == 0 || ends == usermodel.Never {
		return 0
	}
	return int64(epoch + ends)
}

// matches reports whether v is a copy of the version that was minted. A copy may have no data any more, and
// a reader sees a value that has ended as a tombstone.
func (m *mint) matches(v *version.Version) bool {
	switch {
	case v.Dropped:
		return v.Expires == expiresOf(m.ends)
	case m.ends != 0 && v.Tombstone:
		return !m.tombstone
	}
	return m.sum == versionSum(v)
}

// endedBy returns the latest end of a value that may have ended by the clock of a node that trusts it.
func (w *facts) endedBy() time.Duration { return w.now + w.clockError() }

// clockError returns how much too early or too late a value may expire.
func (w *facts) clockError() time.Duration {
	if w.excusedIf(w.skewCount > 0, clocksDiffer) {
		return core.MaxClockError
	}
	return 0
}

// stillNeeded returns those of some mints that were not removed, and have not ended.
func (w *facts) stillNeeded(k *keyHistory, mints audit.Set) audit.Set {
	return w.notEnded(k, mints.Minus(k.removed))
}

// notEnded returns those of some mints that have not ended.
func (w *facts) notEnded(k *keyHistory, mints audit.Set) audit.Set {
	if mints.IsEmpty() {
		return nil
	}
	return mints.Minus(k.ended(w.endedBy()))
}

// readsByWrongClock reports whether a node may answer an operation by a wrong clock: it does not know that its clock is
// wrong, or lists keys. Then values end earlier or later for the client (docs/runbook.md, "Wrong clocks").
func (w *facts) readsByWrongClock(p *process, o *operation) bool {
	if p.skew.Abs() <= core.MaxClockError {
		return false
	}
	return o.op == core.OpList || p.view == nil || (p.view.Clock.Offset-p.skew).Abs() > core.MaxClockError ||
		p.view.Clock.At(core.Now{Wall: w.wall(p), Mono: w.mono(p)}) != core.ClockWrong
}

// ended returns the mints whose values have ended by a time, and what they have replaced. Nodes may remove them from a
// set without another version that has seen them.
func (k *keyHistory) ended(by time.Duration) (gone audit.Set) {
	for i := range k.mints {
		if m := &k.mints[i]; m.ends != 0 && m.ends <= by {
			gone.Add(i)
			gone.AddAll(k.Replaced(i))
		}
	}
	return gone
}

// endedIn returns the mints of a set that have ended by a time, also by an end that a later write has given their key.
func (k *keyHistory) endedIn(set version.Siblings, by time.Duration) (gone audit.Set) {
	for _, v := range expiry.ReadAt(set, int64(epoch+by)).Versions {
		if i, ok := k.At(v.Dot); ok && !v.IsLive() {
			gone.Add(i)
		}
	}
	return gone
}
