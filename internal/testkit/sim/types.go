package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// Some runs have keys for counters, sets and maps, which clients change with core.OpUpdate. Each version of them is a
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

// largeField is the size of the fields of large sets and maps, which soon exceed replica.WholeSetBytes.
const largeField = 2 << 10

// TypeStats counts what happened to counters, sets and maps.
type TypeStats struct {
	Increments uint64 // acknowledged ones
	Removed    uint64 // increments that a delete or put has removed at the end of a run
	Counted    uint64 // increments that count at the end of a run
	Checked    uint64 // sibling sets that were compared with the history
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
	for w.isKeyIdle(p.Keys + i) {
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
		return c.overwrite(w, k, k.typ != types.Value || n%3 > 0)
	}
	return c.update(w, k)
}

// update returns a random change of a counter, set or map.
func (c *client) update(w *world, k *keyHistory) *operation {
	o := c.newWrite(w, k, false)
	o.op = core.OpUpdate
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

// counts reports whether the write adds to a counter. Clients do not repeat such a write, because each execution of
// it would count.
func (wr *write) counts() bool { return wr.update != nil && wr.update.Counts() }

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

// expectation is what a sibling set of a counter, set or map must show.
type expectation struct {
	typ              types.Type
	fields           map[string]string
	counted, removed audit.Set // increments
}

// expect returns what the versions shown must show, of which seen has everything that they have seen.
func (k *keyHistory) expect(shown, seen audit.Set) (e expectation) {
	newest := make(map[string]*mint) // by field, versions with a text
	var latest *mint
	shown.Each(func(i int) {
		if m := &k.mints[i]; !m.tombstone && (latest == nil || m.isNewer(latest)) {
			latest = m
		}
	})
	e.fields = make(map[string]string)
	if latest == nil {
		return e
	}
	e.typ = latest.typ()
	shown.Each(func(i int) {
		m := &k.mints[i]
		if m.tombstone || m.typ() != e.typ || m.write.counts() {
			return
		}
		if name := m.field(); newest[name] == nil || m.isNewer(newest[name]) {
			newest[name] = m
		}
	})
	var removals audit.Set
	seen.Each(func(i int) {
		if !k.mints[i].write.counts() {
			removals.Add(i)
		}
	})
	gone := k.ReplacedBy(removals)
	sums := make(map[string]int64)
	seen.Each(func(i int) {
		m := &k.mints[i]
		switch {
		case !m.write.counts() || m.typ() != e.typ:
		case gone.Has(i):
			e.removed.Add(i)
		default:
			e.counted.Add(i)
			sums[m.field()] += m.change().Number
		}
	})
	for name, m := range newest {
		e.fields[name] = m.text()
	}
	for name, sum := range sums {
		number, err := strconv.ParseInt(e.fields[name], 10, 64)
		if err == nil || e.fields[name] == "" {
			e.fields[name] = strconv.FormatInt(number+sum, 10)
		}
	}
	if len(e.fields) == 0 {
		e.typ = types.None
	}
	return e
}

func (m *mint) isNewer(than *mint) bool {
	if m.timestamp != than.timestamp {
		return m.timestamp > than.timestamp
	}
	return m.dot.Compare(than.dot) > 0
}

// typ returns the type that the version gives to its key.
func (m *mint) typ() types.Type {
	if m.write.update == nil {
		return types.Value
	}
	return m.write.update.Type
}

func (m *mint) field() string {
	if c := m.change(); c != nil {
		return string(c.Field)
	}
	return ""
}

// text returns what the version puts into its field.
func (m *mint) text() string {
	if c := m.change(); c != nil {
		return string(c.Value)
	}
	return string(m.write.value)
}

// checkContent checks what a sibling set of a counter, set or map shows.
func (h *history) checkContent(who string, k *keyHistory, set *version.Siblings, shown, seen audit.Set) (e expectation) {
	h.w.report.Stats.Types.Checked++
	e = k.expect(shown, seen)
	typ, fields := types.Read(*set, int64(epoch+h.w.now))
	got := make(map[string]string)
	for _, f := range fields {
		got[string(f.Name)] = string(f.Value)
	}
	if a, b := describeFields(typ, got), describeFields(e.typ, e.fields); a != b && !k.unseenCounts {
		h.w.fail("types", "%s of %s shows %s, and its versions have %s", who, k.key, a, b)
	}
	return e
}

func describeFields(typ types.Type, fields map[string]string) string {
	var parts []string
	for name, value := range fields {
		parts = append(parts, strings.TrimRight(name, "-")+"="+value)
	}
	slices.Sort(parts)
	return fmt.Sprintf("a %v with %q", typ, parts)
}

// checkIncrements checks that each acknowledged increment counts, unless a delete or put may have seen it.
func (h *history) checkIncrements(k *keyHistory, e *expectation) {
	h.w.report.Stats.Types.Counted += uint64(e.counted.Count())
	h.w.report.Stats.Types.Removed += uint64(e.removed.Count())
	for i := range k.mints {
		m := &k.mints[i]
		if !m.write.counts() || m.write.outcome != audit.Done || e.counted.Has(i) || k.lost.Has(i) {
			continue
		}
		if !slices.ContainsFunc(k.mints, func(o mint) bool { return o.mayRemove(m) }) {
			h.w.fail("increments", "%v of write %d to %s, which adds %d, does not count, although no delete or put may have seen it",
				m.dot, m.write.number, k.key, m.change().Number)
		}
	}
}

// mayRemove reports whether m is a delete or put that may have seen an increment.
func (m *mint) mayRemove(increment *mint) bool {
	wr := m.write
	if wr.counts() || !wr.replacesAll() && m.field() != increment.field() {
		return false
	}
	return wr.outcome == audit.Unknown || max(wr.ended, m.minted) >= increment.write.began
}

// numberOf returns the value of a put to a counter, set or map.
func numberOf(rng *rand.Rand) []byte { return strconv.AppendInt(nil, rng.Int64N(maxIncrement), 10) }

// valueGetDone checks a get that reads a counter as a value. The context shows which versions the node has found.
func (h *history) valueGetDone(o *operation, r *core.Result) {
	k := o.key
	if k.partial || !k.forgotten.IsEmpty() {
		return // the versions do not follow from the context
	}
	covered, _ := k.CoveredBy(r.Context)
	seen := k.Closure(covered)
	e := k.expect(seen.Minus(k.ReplacedBy(seen)), seen)
	code, want := core.CodeOK, e.fields[""]
	switch e.typ {
	case types.None:
		code = core.CodeNotFound
	case types.Set, types.Map:
		code = core.CodeWrongType
	case types.Value:
	}
	got := ""
	if v := types.Newest(r.Set); v != nil {
		got = string(v.Data)
	}
	// Concurrent puts are siblings until something is added.
	if r.Code != code || got != want || len(r.Set.Live()) > 1 && !e.counted.IsEmpty() {
		h.w.fail("types", "a get of %s answers %v with %q, want %v with %q", k.key, r.Code, got, code, want)
	}
}
