package forget

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// maxTokens limits the tokens in each of two generations, which takes about 20 MiB of memory in a shard. At
// the limit a node confirms no more keys.
const maxTokens = 1 << 19

// maxChanges limits the changed keys that are remembered for empty partitions. At the limit all tokens for
// empty partitions are removed, which is safe.
const maxChanges = 1 << 16

// Tokens records which keys of a shard have not changed since this node confirmed them. Tokens are only in
// memory, so that a restart removes them. They belong to the shard's Forget. The replica calls Changed for
// each change.
//
// A token belongs to a ring position, not to a key. If two keys have the same position, a change of one
// removes the token of both, which is safe.
type Tokens struct {
	layout *ring.Layout       // nil: there are no tokens
	starts map[id.Node]uint64 // of all members
	// unchanged has the number of the removal for which each token was stored. The token is valid while the
	// key does not change. Those in entries may outlive changes.
	unchanged generations[uint64]
	entries   generations[entryToken]
	dropped   dropped
	// empty has partitions that this node does not own, and for which it had no data in a round. One
	// token is then enough for all keys that have not changed since.
	empty   map[ring.Partition]*emptyPartition
	changes int // total length of all emptyPartition.changed
	// latest has the number of the latest removal for each partition. Earlier ones get no more tokens,
	// because a late copy of their first message would restore a token that a change has removed.
	latest map[ring.Partition]uint64
}

// emptyPartition is the token for all keys of a partition without data.
type emptyPartition struct {
	since uint64 // number of the removal for which it was stored
	// changed has the keys that have changed since. The value is the number of the first later removal at
	// whose first round the partition was empty again, or 0 if there was none yet.
	changed map[ring.Position]uint64
}

// NewTokens returns Tokens without a layout, which store no tokens.
func NewTokens() *Tokens {
	t := new(Tokens)
	t.reset(nil, nil)
	return t
}

// reset removes all tokens, and sets the layout and the starts for new ones.
func (t *Tokens) reset(l *ring.Layout, starts map[id.Node]uint64) {
	*t = Tokens{
		layout: l, starts: starts,
		unchanged: newGenerations[uint64](t.unchanged.rotateAt), entries: newGenerations[entryToken](t.entries.rotateAt),
		empty: make(map[ring.Partition]*emptyPartition), latest: make(map[ring.Partition]uint64),
	}
}

// Changed removes the tokens that a change invalidates. set is the new replica or hint at a position. It is
// empty if something was removed.
func (t *Tokens) Changed(at ring.Position, set version.Siblings) {
	if t.layout == nil || bug.On(bug.TokensOutliveChanges) {
		return
	}
	t.unchanged.drop(at)
	t.updateEntryToken(at, set)
	if len(t.empty) > 0 {
		t.recordChange(at)
	}
}

// recordChange notes a changed key of an empty partition.
func (t *Tokens) recordChange(at ring.Position) {
	e := t.empty[t.layout.At(at)]
	if e == nil {
		return
	}
	if _, again := e.changed[at]; !again {
		if t.changes == maxChanges {
			clear(t.empty)
			t.changes = 0
			return
		}
		t.changes++
	}
	e.changed[at] = 0
}

// begin begins a removal from a partition. It reports whether the removal may store tokens, which is true at
// the first call, and if no later removal has begun.
func (t *Tokens) begin(now time.Duration, p ring.Partition, removal uint64, lifetime time.Duration) bool {
	t.unchanged.rotate(now, lifetime)
	t.entries.rotate(now, lifetime)
	if removal <= t.latest[p] {
		return false
	}
	t.latest[p] = removal
	return true
}

// grantAll stores a token for all keys of an empty partition.
func (t *Tokens) grantAll(p ring.Partition, removal uint64) {
	e := t.empty[p]
	if e == nil {
		t.empty[p] = &emptyPartition{since: removal, changed: make(map[ring.Position]uint64)}
		return
	}
	for at, since := range e.changed { // in any order, because the entries are independent
		if since == 0 {
			e.changed[at] = removal
		}
	}
}

// valid reports whether the token of a removal for a position of p is valid.
func (t *Tokens) valid(p ring.Partition, at ring.Position, removal uint64) bool {
	if e := t.empty[p]; e != nil {
		since, changed := e.changed[at]
		if !changed {
			since = e.since
		}
		if since != 0 && since <= removal {
			return true
		}
	}
	if number, ok := t.unchanged.get(at); ok && number == removal {
		return true
	}
	return t.validForEntries(at, removal)
}

// validForEntries reports whether the token of a removal for clock entries is valid.
func (t *Tokens) validForEntries(at ring.Position, removal uint64) bool {
	token, ok := t.entries.get(at)
	return ok && token.removal == removal
}

// drop removes the token of a removal.
func (t *Tokens) drop(at ring.Position, removal uint64) {
	if number, ok := t.unchanged.get(at); ok && number == removal {
		t.unchanged.drop(at)
	}
	if t.validForEntries(at, removal) {
		t.entries.drop(at)
	}
}
