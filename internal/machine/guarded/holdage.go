package guarded

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// repeatedHold is a hold that this owner has accepted more than once since its start. The age of its record begins again with each
// round, because outcomes expire by that age. So any work that keeps running rounds would make an abandoned hold look young for ever.
type repeatedHold struct {
	id    uint64
	since time.Duration // core.Now.Steady; this owner has had the hold at least since then
}

// noteHold is called before the state of a record is replaced by one with the hold next, which may be nil.
func (m *Machine) noteHold(now core.Now, key kvstore.GuardedKey, r *keystate.Record, next *keystate.Hold) {
	if next != nil && hasHold(r.State, next.ID) {
		m.repeatedHolds[string(key.Data())] = repeatedHold{id: next.ID, since: now.Steady() - m.holdAge(now, key, next.ID, m.ageOf(now, r))}
	} else {
		delete(m.repeatedHolds, string(key.Data()))
	}
}

// holdAge returns for how long the hold of an attempt has existed, at least. stateAge is the age of a state with that hold.
func (o *ownerRole) holdAge(now core.Now, key kvstore.GuardedKey, attempt uint64, stateAge time.Duration) time.Duration {
	if repeated, ok := o.repeatedHolds[string(key.Data())]; ok && repeated.id == attempt {
		return max(stateAge, now.Steady()-repeated.since)
	}
	return stateAge
}

// hasHold reports whether an encoded state has the hold of an attempt.
func hasHold(encoded []byte, attempt uint64) bool {
	h := keystate.HoldIn(encoded)
	return h != nil && h.ID == attempt
}
