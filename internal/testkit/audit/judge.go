package audit

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Change is what a client's write does to a key of any type. The changes of a key have indexes, in the order in which
// they began.
type Change struct {
	Number  int // of the write, for messages
	Outcome Outcome
	// Began is when the client sent the write. Ended is when it got the outcome. If the outcome is unknown, Ended is
	// the latest time at which a node has executed the write.
	Began, Ended time.Duration

	Type types.Type // of the items; None: there are none
	Adds []Item

	// The write replaces everything, or what it finds in some fields. With OnlySeen it replaces only changes in Seen.
	All      bool
	Fields   []string
	OnlySeen bool
	// Seen has the changes that the write has certainly found, by their indexes.
	Seen Set
	// Partly has the changes that were executed twice, and of which the write may have found only one version.
	Partly Set
	// DroppedWithout has the changes that a node lacked when it dropped the data of this one, because that had ended.
	DroppedWithout Set

	// SetsEnd says that the write sets when the key ends: what it adds itself or, if it adds nothing, what it finds.
	SetsEnd bool
	End     time.Duration // 0: never
	// ThenEnd is the end that a change of a counter, set or map gives to the whole key in the same step; 0: none.
	ThenEnd time.Duration
}

// Item is a member of a set, or a number in a field of a map or in a value, whose field is empty. Each number is a digit
// of its own, so a sum shows what it consists of.
type Item struct {
	Field string
	Digit int  // from 0 to MaxDigits-1; not used for members
	Sum   bool // it is added to what the field has; otherwise it replaces that
}

// String describes the change, for the trace of a failed run.
func (c *Change) String() string {
	var s strings.Builder
	_, _ = fmt.Fprintf(&s, "write %d from %v to %v, outcome %d:", c.Number, c.Began, c.Ended, c.Outcome)
	for i := range c.Adds {
		_, _ = fmt.Fprintf(&s, " %v,", &c.Adds[i])
	}
	if c.All {
		s.WriteString(" replaces all,")
	} else if len(c.Fields) > 0 {
		_, _ = fmt.Fprintf(&s, " replaces %v,", c.Fields)
	}
	if c.SetsEnd {
		_, _ = fmt.Fprintf(&s, " ends at %v,", c.End)
	}
	if c.ThenEnd != 0 {
		_, _ = fmt.Fprintf(&s, " then lets all end at %v,", c.ThenEnd)
	}
	s.WriteString(" has found")
	if c.OnlySeen {
		s.WriteString(" only")
	}
	c.Seen.Each(func(i int) { _, _ = fmt.Fprintf(&s, " %d", i) })
	return s.String()
}

// MaxDigits is how many numbers a key can get. Each digit has two bits, so it shows whether something counts up to
// three times.
const MaxDigits = 30

// Number returns the number of a digit.
func Number(digit int) int64 { return 1 << (2 * digit) }

// Judge decides by the promises what a key may show. Package doc lists them.
type Judge struct {
	Changes []*Change
	// ClockError is by how much earlier or later than its end a value may end.
	ClockError time.Duration
	// OnlyNewest says that the reader sees only the newest of several siblings.
	OnlyNewest bool
	// EarlierEnds counts the removals and additions that Check has not insisted on, because a later end was hidden from them.
	EarlierEnds uint64
}

// Check compares what is read at a time with the changes. A reader of a value that has siblings sees several fields with
// an empty name. certain has the changes that the reader must find.
func (j *Judge) Check(now time.Duration, certain Set, typ types.Type, fields []types.Field) (problems []Problem) {
	failf := func(promise, format string, args ...any) {
		problems = append(problems, Problem{Promise: promise, Detail: fmt.Sprintf(format, args...)})
	}
	v := verdicts{Judge: j, now: now}
	v.Changes, v.certain = withEnds(j.Changes, certain)
	for i := range v.Changes {
		v.gone = append(v.gone, v.whyEnded(i))
	}
	for i, c := range v.Changes {
		for n := range c.Adds {
			item := &c.Adds[n]
			times := countShown(c.Type, item, typ, fields)
			gone := v.gone[i]
			if gone == "" {
				gone = v.whyRemoved(i, item)
			}
			switch {
			case times > 1:
				failf("counts once", "%v of write %d is read %d times", item, c.Number, times)
			case times == 0, v.isAddedByOther(i, item):
			case c.Outcome == NotWritten:
				failf("no phantom", "%v of write %d is read, although its client was told that it is not written", item, c.Number)
			case gone != "":
				failf("stays gone", "%v of write %d is read, although %s", item, c.Number, gone)
			}
			if times == 0 && certain.Has(i) && c.Outcome == Done && !v.mayMiss(i, item) {
				failf("not lost", "%v of write %d is missing, although nothing may have removed it", item, c.Number)
			}
		}
	}
	return problems
}

// withEnds appends a change that only sets the end for each change with ThenEnd. Both have found each other, and whoever has
// found the first one has found the second one too.
func withEnds(changes []*Change, certain Set) ([]*Change, Set) {
	var first []int // the index of each change with ThenEnd
	for i, c := range changes {
		if c.ThenEnd != 0 {
			first = append(first, i)
		}
	}
	both := func(s Set) (out Set) {
		out.AddAll(s)
		for n, i := range first {
			if s.Has(i) {
				out.Add(len(changes) + n)
			}
		}
		return out
	}
	all := make([]*Change, 0, len(changes)+len(first))
	for _, c := range changes {
		copied := *c
		copied.Seen, copied.Partly, copied.DroppedWithout = both(c.Seen), both(c.Partly), both(c.DroppedWithout)
		all = append(all, &copied)
	}
	for _, i := range first {
		c := all[i]
		end := &Change{Number: c.Number, Outcome: c.Outcome, Began: c.Began, Ended: c.Ended, Partly: c.Partly, SetsEnd: true, End: c.ThenEnd}
		end.Seen.AddAll(c.Seen)
		end.Seen.Add(i)
		c.Seen.Add(len(all))
		all = append(all, end)
	}
	return all, both(certain)
}

// String describes the item.
func (i *Item) String() string {
	switch {
	case i.Digit < 0:
		return fmt.Sprintf("the member %q", i.Field)
	case i.Sum:
		return fmt.Sprintf("the increment by %d of %q", Number(i.Digit), i.Field)
	}
	return fmt.Sprintf("the value %d of %q", Number(i.Digit), i.Field)
}

// countShown returns how often an item is read.
func countShown(as types.Type, item *Item, typ types.Type, fields []types.Field) (times int) {
	if as != typ {
		return 0
	}
	for i := range fields {
		if string(fields[i].Name) != item.Field {
			continue
		}
		if typ == types.Set {
			return 1
		}
		if n, ok := types.Number(fields[i].Value); ok {
			times = max(times, int(n>>(2*item.Digit)&3))
		}
	}
	return times
}

// verdicts is what the judge knows about the changes at a time.
type verdicts struct {
	*Judge
	Changes []*Change // see withEnds
	now     time.Duration
	certain Set
	gone    []string // by index: why all that the change has added is gone; empty: it may be there
}

// precedes reports whether a write has ended before another one began.
func (c *Change) precedes(o *Change) bool { return c.Ended < o.Began }

// replaces reports whether the write replaces what a field had.
func (c *Change) replaces(field string) bool { return c.All || slices.Contains(c.Fields, field) }

// extends reports whether the write changes the end of what it finds.
func (c *Change) extends() bool { return c.SetsEnd && c.Type == types.None }

// whyRemoved says which write has certainly replaced an item.
func (v *verdicts) whyRemoved(i int, item *Item) string {
	for n, r := range v.Changes {
		if n != i && v.certain.Has(n) && r.Outcome == Done && r.replaces(item.Field) && r.Seen.Has(i) && !r.Partly.Has(i) && !v.mayGoByEarlierEnd(r) {
			return fmt.Sprintf("write %d has replaced it", r.Number)
		}
	}
	return ""
}

// mayGoByEarlierEnd reports whether a change of some fields may have found the key ended, because it has not found a write
// that has moved the end. It then removes nothing (docs/design.md, "Expiry").
func (v *verdicts) mayGoByEarlierEnd(c *Change) bool {
	for n, later := range v.Changes {
		if c.All || !later.extends() || later.Outcome == NotWritten || c.Seen.Has(n) || c.precedes(later) {
			continue
		}
		hadPassed := func(e *Change) bool {
			return e != later && e.SetsEnd && e.Outcome != NotWritten && e.End != 0 && !later.precedes(e) &&
				later.Began < e.End+v.ClockError && e.End-v.ClockError <= c.Ended
		}
		if slices.ContainsFunc(v.Changes, hadPassed) {
			v.EarlierEnds++
			return true
		}
	}
	return false
}

// mayMiss reports whether an item need not be read.
func (v *verdicts) mayMiss(i int, item *Item) bool {
	c := v.Changes[i]
	if v.mayHaveEnded(i) || v.mayBeRemovedHidden(i) {
		return true
	}
	siblings := c.Type == types.Value && !v.hasSums() && !v.OnlyNewest
	for n, o := range v.Changes {
		if n == i || o.Outcome == NotWritten {
			continue
		}
		if o.replaces(item.Field) && (o.OnlySeen && v.hasSeen(o, i, item) || !o.OnlySeen && !o.precedes(c)) {
			return true
		}
		if o.Type == types.None || v.gone[n] != "" {
			continue
		}
		hides := o.Type != c.Type // only the newest type is shown
		for k := range o.Adds {
			other := &o.Adds[k]
			hides = hides || c.Type != types.Set && !siblings && !item.Sum && !other.Sum && other.Field == item.Field // only the newest value is shown
			if hides && v.whyRemoved(n, other) == "" {
				return true
			}
		}
	}
	return false
}

// hasSeen reports whether a write has seen an item, or a later addition of the same member. That replaces the earlier
// one, which contexts lack once it is forgotten.
func (v *verdicts) hasSeen(by *Change, i int, item *Item) bool {
	seen := by.Seen.Has(i)
	if item.Digit < 0 {
		by.Seen.Each(func(n int) {
			seen = seen || n < len(v.Changes) && !v.Changes[n].precedes(v.Changes[i]) && slices.Contains(v.Changes[n].Adds, *item)
		})
	}
	return seen
}

// mayBeRemovedHidden reports whether the key may have had another type beside what a write has added. Readers see only
// one type then, and the next change of that type removes the other.
func (v *verdicts) mayBeRemovedHidden(i int) bool {
	c := v.Changes[i]
	for n, h := range v.Changes {
		if h.Outcome == NotWritten || h.Type == types.None || h.Type == c.Type || h.Seen.Has(i) && !h.OnlySeen {
			continue
		}
		replaced := slices.ContainsFunc(v.Changes, func(r *Change) bool {
			return r.Outcome == Done && r.All && r.Seen.Has(n) && (r == c || r.precedes(c))
		})
		changed := slices.ContainsFunc(v.Changes, func(o *Change) bool {
			changes := !o.All && !o.extends() && (o.Type == h.Type || o.Type == types.None)
			return changes && o != h && o.Outcome != NotWritten && !o.precedes(c) && !o.precedes(h)
		})
		if !replaced && changed {
			return true
		}
	}
	return false
}

// hasSums reports whether the key may be a counter. Then readers see only one of its siblings.
func (v *verdicts) hasSums() bool {
	for n, c := range v.Changes {
		for k := range c.Adds {
			if c.Outcome != NotWritten && c.Type == types.Value && c.Adds[k].Sum && v.gone[n] == "" && v.whyRemoved(n, &c.Adds[k]) == "" {
				return true
			}
		}
	}
	return false
}

// isAddedByOther reports whether a member was also added by a write that may count.
func (v *verdicts) isAddedByOther(i int, item *Item) bool {
	if v.Changes[i].Type != types.Set {
		return false
	}
	for n, o := range v.Changes {
		if n == i || o.Outcome == NotWritten || o.Type != types.Set || v.gone[n] != "" {
			continue
		}
		for k := range o.Adds {
			if o.Adds[k].Field == item.Field && v.whyRemoved(n, item) == "" {
				return true
			}
		}
	}
	return false
}

// hasPassed reports whether an end has passed on all clocks.
func (v *verdicts) hasPassed(end time.Duration) bool { return end != 0 && end+v.ClockError <= v.now }

// mayHavePassed reports whether an end has passed on any clock.
func (v *verdicts) mayHavePassed(end time.Duration) bool {
	return end != 0 && end-v.ClockError <= v.now
}

// mayHaveEnded reports whether an end may have removed what a write has added.
func (v *verdicts) mayHaveEnded(i int) bool {
	c := v.Changes[i]
	if c.SetsEnd && v.mayHavePassed(c.End) {
		return true
	}
	for n, e := range v.Changes {
		switch {
		case n == i, e.Outcome == NotWritten, !e.SetsEnd, !v.mayHavePassed(e.End):
		case e.precedes(c) && e.End+v.ClockError < c.Began && (!e.extends() || c.Seen.Has(n)): // it has begun a new life of the key
		case c.SetsEnd && (!e.extends() || e.precedes(c)): // the write has set an end of its own
		case !v.isLifted(n, i) && !v.isOfEarlierLife(n, i):
			return true
		}
	}
	return false
}

// isOfEarlierLife reports whether an end was set before a put or delete, and a write has come after that. No change may be
// concurrent with the put or delete, because it could carry the earlier life on.
func (v *verdicts) isOfEarlierLife(end, write int) bool {
	for n, r := range v.Changes {
		if !r.All || r.OnlySeen || r.Outcome != Done || !v.Changes[end].precedes(r) || !v.Changes[write].Seen.Has(n) {
			continue
		}
		ordered := true
		for k, o := range v.Changes {
			ordered = ordered && (k == n || o.Outcome == NotWritten || len(o.Adds) == 0 || r.Seen.Has(k) || o.Seen.Has(n) && !o.OnlySeen)
		}
		if ordered {
			return true
		}
	}
	return false
}

// isLifted reports whether an end no longer holds for what a write has added. A later write must have removed the end before it
// passed, and the reader must find that write. If a put, delete or removal lies between them, the later write may have found
// another life of the key, or no key. It then counts only if it has found the adding write, or was found by it.
func (v *verdicts) isLifted(end, write int) bool {
	e := v.Changes[end]
	for n, o := range v.Changes {
		inTime := o.Outcome == Done && o.Seen.Has(end) && e.precedes(o) && o.Ended < e.End-v.ClockError
		if !inTime || !v.certain.Has(n) || !o.SetsEnd || o.OnlySeen || v.mayHavePassed(o.End) {
			continue
		}
		oneLife := !slices.ContainsFunc(v.Changes, func(r *Change) bool {
			removes := r.All || len(r.Fields) > 0 && len(r.Adds) == 0
			return r != e && removes && r.Outcome != NotWritten && !r.precedes(e) && !o.precedes(r)
		})
		if (oneLife || o.Seen.Has(write) || v.Changes[write].Seen.Has(n)) && !v.wasDroppedWithout(write, n) {
			return true
		}
	}
	return false
}

// wasDroppedWithout reports whether a node has dropped what a write has added before it heard of a later end, whose writer had
// no copy of it (docs/design.md, "Expiry"). An increment, or a further addition of a member, replaces the versions of earlier ones.
func (v *verdicts) wasDroppedWithout(write, laterEnd int) bool {
	c := v.Changes[write]
	replaces := func(item Item) bool {
		return slices.ContainsFunc(c.Adds, func(of Item) bool { return of == item || of.Field == item.Field && of.Sum && item.Sum })
	}
	for n, d := range v.Changes {
		if d.DroppedWithout.Has(laterEnd) && !v.Changes[laterEnd].Seen.Has(n) && !d.precedes(c) && slices.ContainsFunc(d.Adds, replaces) {
			v.EarlierEnds++
			return true
		}
	}
	return false
}

// whyEnded says which end has certainly removed what a write has added.
func (v *verdicts) whyEnded(i int) string {
	for n, e := range v.Changes {
		if e.Outcome != Done || !v.certain.Has(n) || !e.SetsEnd || !v.hasPassed(e.End) {
			continue
		}
		if n != i && (!e.extends() || !e.Seen.Has(i)) || n != i && e.Partly.Has(i) {
			continue
		}
		if !v.mayBeLifted(n) && !v.mayJoinPut(i, e) {
			return fmt.Sprintf("write %d has let it end at %v", e.Number, e.End)
		}
	}
	return ""
}

// mayJoinPut reports whether an increment may have left its life before the end e passed. A node has one share of a
// counter. If it adds to a put that has replaced nothing, the whole share belongs to the life of that put.
func (v *verdicts) mayJoinPut(i int, e *Change) bool {
	counts := func(c *Change) bool { return c.Outcome != NotWritten && len(c.Adds) > 0 && c.Adds[0].Sum }
	for n, put := range v.Changes {
		if !counts(v.Changes[i]) || !put.All || len(put.Adds) == 0 || put.Outcome == NotWritten || put.Seen.Has(i) || e.Seen.Has(n) {
			continue
		}
		joins := func(c *Change) bool {
			return c != v.Changes[i] && counts(c) && !c.precedes(put) && c.Began < e.End+v.ClockError
		}
		if slices.ContainsFunc(v.Changes, joins) {
			return true
		}
	}
	return false
}

// mayBeLifted reports whether another end may count in place of one. That may also be an earlier one which it has not
// found, because the two are concurrent then.
func (v *verdicts) mayBeLifted(n int) bool {
	e := v.Changes[n]
	for k, o := range v.Changes {
		replaced := o.precedes(e) && (!e.extends() || e.Seen.Has(k) && !e.Partly.Has(k))
		if k != n && o.Outcome != NotWritten && o.extends() && !replaced {
			return true
		}
	}
	return false
}
