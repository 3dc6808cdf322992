package sim

import (
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// Some runs have keys for counters, sets and maps, which clients change with clientop.OpUpdate. Each version of them is a
// mint, as with values, so the other checkers apply to them too. In addition, the history says what each sibling set
// must show:
//
//   - A counter shows the sum of the increments that its versions have seen, without those that a delete or put has
//     seen. All increments are random numbers, so the sum shows which of them it has.
//   - A member of a set or a field of a map exists if a version of it is among the siblings.
//
// An acknowledged increment may be missing at the end only if it was lost with all disks that had it, or if a delete or
// put has ended after the increment has begun. A write ends when its client has the answer, and when the last owner has
// executed it. A node may execute a write late if its client has not waited for it.

// maxIncrement limits the increments, so that no sum of a run overflows.
const maxIncrement = 1 << 40

// largeField is the size of the fields of large sets and maps, which soon exceed the coordinator's largeSetBytes.
const largeField = 2 << 10

// TypeStats counts what happened to counters, sets and maps.
type TypeStats struct {
	Increments uint64 // acknowledged ones
	Removed    uint64 // increments that a delete or put has removed at the end of a run
	Counted    uint64 // increments that count at the end of a run
	Modelled   uint64 // answers that were compared with the model
	Checked    uint64 // sibling sets that were compared with the history

	Resets      uint64 // puts and deletes with the context of a read
	Skipped     uint64 // deletes and new expiries that have found no key
	Confirmed   uint64 // confirmations of what a command has read
	Differences uint64 // messages with only the difference that a write has made
	Differed    uint64 // refusals of these
}

// drawTypes chooses how many operations use counters, sets and maps. It has random numbers of its own, so that runs
// without them do not change.
func (p *Plan) drawTypes(rng *rand.Rand) {
	p.TypedShare = pick(rng, 0, 0, 0.2, 0.5)
	if p.TypedShare > 0 {
		p.TypedKeys = pick(rng, 3, 9)
		p.LargeTypes = rng.IntN(3) == 0
	}
}

// typeOf returns the type of a key, by its index. None stands for a key with whole values, or a mixed key.
func (p *Plan) typeOf(key int) types.Type {
	if key < p.Keys || key >= p.Keys+p.TypedKeys {
		return types.None
	}
	return []types.Type{types.Value, types.Map, types.Set}[(key-p.Keys)%3]
}

func (k *keyHistory) isTyped() bool { return k.typ != types.None }

// drawTyped chooses the next operation on a counter, set or map.
func (c *client) drawTyped(w *world) *operation {
	p := w.plan
	i := c.types.IntN(p.TypedKeys)
	for w.load.isKeyIdle(p.Keys + i) {
		i = (i + 1) % p.TypedKeys
	}
	k := w.history.keys[p.Keys+i]
	replaced := []int{8, 1, 0}[i/3] // of 100 operations; some counters must grow for long
	switch n := c.types.IntN(100); {
	case n < 25:
		o := c.get(w, k)
		o.options.Typed = n < 20
		return o
	case n < 25+replaced:
		return c.reset(w, k, k.typ != types.Value || n%3 > 0)
	}
	return c.update(w, k)
}

// update returns a random change of a counter, set or map.
func (c *client) update(w *world, k *keyHistory) *operation {
	o := c.newWrite(w, k, false)
	o.op = clientop.OpUpdate
	u := &types.Update{Type: k.typ}
	change := types.Change{Action: types.Add, Number: c.types.Int64N(maxIncrement) - maxIncrement/4}
	name := ""
	if w.plan.LargeTypes {
		name = strings.Repeat("-", largeField/2)
	}
	switch k.typ {
	case types.Set:
		change = types.Change{Action: types.Put, Field: []byte(pick(c.types, "a", "b", "c", "d") + name)}
	case types.Map:
		change.Field = []byte(pick(c.types, "n", "m") + name)
		if c.types.IntN(3) == 0 {
			change = types.Change{Action: types.Put, Field: []byte(pick(c.types, "x", "y", "n") + name), Value: o.write.value}
		}
	case types.Value, types.None:
	}
	if k.typ != types.Value && c.types.IntN(4) == 0 {
		change.Action, change.Value, change.Number = types.Remove, nil, 0
	}
	u.Changes = []types.Change{change}
	if change.Action == types.Put && k.typ == types.Set && c.types.IntN(2) == 0 { // several members in one step
		u.Changes = append(u.Changes, types.Change{Action: types.Put, Field: []byte("e" + name)}, types.Change{Action: types.Put, Field: []byte("f" + name)})
	}
	o.write.update, o.write.value = u, u.Encode()
	return o
}

// counts reports whether the write adds to a counter.
func (wr *write) counts() bool {
	if wr.transaction() != nil {
		return len(wr.change.Adds) > 0 && wr.change.Adds[0].Increment
	}
	return wr.onlyOnce()
}

// onlyOnce reports whether the write is an increment or a transaction. Nobody repeats such a write, because each execution
// of it would take effect.
func (wr *write) onlyOnce() bool { return wr.update != nil && wr.update.Counts() }

// replacesAll reports whether the write replaces the whole key.
func (wr *write) replacesAll() bool { return wr.update == nil }

// change returns what a mint of an update has changed.
func (m *mint) change() *types.Change {
	if m.write.update == nil || m.index >= len(m.write.update.Changes) {
		return nil
	}
	return &m.write.update.Changes[m.index]
}

// replacedByUpdate returns what an update has replaced: earlier versions of its field, and deletes.
func (k *keyHistory) replacedByUpdate(set *version.Siblings, m *mint) (past audit.Set) {
	covered, _ := k.CoveredBy(set.Clock)
	own := m.change()
	var replaced audit.Set
	covered.Each(func(i int) {
		old := &k.mints[i]
		c := old.change()
		concerns := c == nil || own == nil || string(c.Field) == string(own.Field) || old.tombstone && !old.counts
		if concerns && !hasDot(*set, old.dot) {
			replaced.Add(i)
		}
	})
	return k.Closure(replaced)
}

// numberOf returns the value of a put to a counter, set or map.
func numberOf(rng *rand.Rand) []byte { return strconv.AppendInt(nil, rng.Int64N(maxIncrement), 10) }
