package version

import (
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Ordering is the result of comparing two clocks.
type Ordering int

// The results of a comparison.
const (
	Equal      Ordering = iota // both clocks cover the same dots
	Before                     // the second clock covers all dots of the first, and more
	After                      // the first clock covers all dots of the second, and more
	Concurrent                 // each clock covers a dot that the other does not
)

// String returns the name in lower case.
func (o Ordering) String() string {
	switch o {
	case Equal:
		return "equal"
	case Before:
		return "before"
	case After:
		return "after"
	case Concurrent:
		return "concurrent"
	}
	return fmt.Sprintf("Ordering(%d)", int(o))
}

// Clock is a set of dots. The clock covers these dots. It may also have cuts, which only Join, Equal, IsEmpty and Without
// look at. The zero Clock is empty. Clocks are immutable; compare them with Equal.
type Clock struct {
	// vector has an entry for each actor, sorted by actor. An entry covers all dots of the actor
	// up to its counter, which is not 0.
	vector []Dot

	// dots has the isolated dots, sorted by actor and counter. Each counter is at least 2 above
	// that of the actor's vector entry, or above 0 if there is none. The vector covers all lower
	// ones.
	dots []Dot

	// cuts has 1 to MaxCuts cuts of different writes, sorted by write. It is nil in nearly all clocks, so a pointer keeps them small.
	cuts *[]Cut
}

// NewClock returns the clock that covers the vector and the dots. Their order does not matter,
// and the vector may cover some of the dots. NewClock returns an error if an actor has two
// vector entries, if a dot occurs twice, or if a dot is invalid.
func NewClock(vector, dots []Dot) (Clock, error) {
	for _, list := range [2][]Dot{vector, dots} {
		for _, d := range list {
			if err := d.validate(); err != nil {
				return Clock{}, err
			}
		}
	}
	v := slices.SortedFunc(slices.Values(vector), Dot.Compare)
	for i := 1; i < len(v); i++ {
		if v[i].Actor == v[i-1].Actor {
			return Clock{}, fmt.Errorf("%w clock: two vector entries for %s", ErrMalformed, v[i].Actor)
		}
	}
	ds := slices.SortedFunc(slices.Values(dots), Dot.Compare)
	for i := 1; i < len(ds); i++ {
		if ds[i] == ds[i-1] {
			return Clock{}, fmt.Errorf("%w clock: the dot %s occurs twice", ErrMalformed, ds[i])
		}
	}
	return fold(v, ds), nil
}

// DotClock returns the clock that covers only d.
func DotClock(d Dot) Clock { return Clock{}.With(d) }

// RangeClock returns the clock that covers only n dots of an actor, from the counter first on.
func RangeClock(a Actor, first uint64, n int) Clock {
	switch {
	case n == 0:
		return Clock{}
	case first == 1:
		return Clock{vector: []Dot{{Actor: a, Counter: uint64(n)}}}
	}
	dots := make([]Dot, n)
	for i := range dots {
		dots[i] = Dot{Actor: a, Counter: first + uint64(i)}
	}
	return Clock{dots: dots}
}

// withNext returns the clock that also covers the next n dots of an actor, and the counter of the first one.
func (c Clock) withNext(a Actor, n int) (Clock, uint64) {
	last := c.Max(a)
	if n > 0 && last == c.Counter(a) { // there is no gap, so one entry covers them
		return c.Join(Clock{vector: []Dot{{Actor: a, Counter: last + uint64(n)}}}), last + 1
	}
	return c.Join(RangeClock(a, last+1, n)), last + 1
}

// dotsClock returns the clock that covers only these dots, which must be sorted and without duplicates.
func dotsClock(dots []Dot) Clock { return fold(nil, dots) }

// DotsOf returns the clock that covers only the dots of the given versions.
func DotsOf(versions []Version) Clock {
	dots := make([]Dot, len(versions))
	for i := range versions {
		dots[i] = versions[i].Dot
	}
	return ClockOfDots(dots)
}

// ClockOfDots returns the clock that covers only these dots, which must be valid. It reorders them and removes duplicates.
func ClockOfDots(dots []Dot) Clock {
	slices.SortFunc(dots, Dot.Compare)
	return dotsClock(slices.Compact(dots))
}

// search returns the index of the first entry of list whose actor is not below a. It does not use
// package slices, because all operations depend on its speed.
func search(list []Dot, a Actor) int {
	lo, hi := 0, len(list)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if list[mid].Actor.Compare(a) < 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// isolated returns the range [from, to) of c.dots that has the isolated dots of a.
func (c Clock) isolated(a Actor) (from, to int) {
	from = search(c.dots, a)
	return from, from + sort.Search(len(c.dots)-from, func(i int) bool { return c.dots[from+i].Actor != a })
}

// Covers reports whether c covers d. No clock covers a dot with counter 0.
func (c Clock) Covers(d Dot) bool {
	if d.Counter <= c.Counter(d.Actor) {
		return d.Counter > 0
	}
	if len(c.dots) == 0 {
		return false
	}
	_, found := slices.BinarySearchFunc(c.dots, d, Dot.Compare)
	return found
}

// coverWalk answers Covers for dots in ascending order. It needs one pass over the clock for all of them, where Covers
// searches for each.
type coverWalk struct {
	vector, dots []Dot // not yet passed
}

func walkCover(c Clock) coverWalk { return coverWalk{vector: c.vector, dots: c.dots} }

// covers reports whether the clock covers d, which must be valid and not below the dot of the previous call.
func (w *coverWalk) covers(d *Dot) bool {
	for ; len(w.vector) > 0; w.vector = w.vector[1:] {
		if entry := &w.vector[0]; entry.Actor == d.Actor {
			if d.Counter <= entry.Counter {
				return true
			}
			break
		} else if entry.Actor.Compare(d.Actor) > 0 {
			break
		}
	}
	for ; len(w.dots) > 0; w.dots = w.dots[1:] {
		if order := w.dots[0].Compare(*d); order >= 0 {
			return order == 0
		}
	}
	return false
}

// Counter returns the counter up to which c covers all dots of a, or 0. It ignores isolated dots.
func (c Clock) Counter(a Actor) uint64 {
	i := search(c.vector, a)
	if i < len(c.vector) && c.vector[i].Actor == a {
		return c.vector[i].Counter
	}
	return 0
}

// Max returns the highest counter of a that c covers, including isolated dots, or 0. A new dot of
// a must have a higher counter.
func (c Clock) Max(a Actor) uint64 {
	if len(c.dots) > 0 {
		if from, to := c.isolated(a); from < to {
			return c.dots[to-1].Counter
		}
	}
	return c.Counter(a)
}

// Len returns the number of vector entries and isolated dots.
func (c Clock) Len() int { return len(c.vector) + len(c.dots) }

// IsEmpty reports whether c has neither dots nor cuts.
func (c Clock) IsEmpty() bool { return c.Len() == 0 && c.cuts == nil }

// Vector returns the vector, sorted by actor. Do not modify it.
func (c Clock) Vector() []Dot { return c.vector }

// Dots returns the isolated dots, sorted. Do not modify them.
func (c Clock) Dots() []Dot { return c.dots }

// Dominates reports whether c covers all dots that o covers.
func (c Clock) Dominates(o Clock) bool {
	if len(o.vector) > len(c.vector) {
		return false // c must have an entry for each of them
	}
	rest := c.vector
	for _, want := range o.vector {
		rest = skipBelow(rest, want.Actor)
		if len(rest) == 0 || rest[0].Actor != want.Actor || rest[0].Counter < want.Counter {
			return false
		}
	}
	walk := walkCover(c)
	for i := range o.dots {
		if !walk.covers(&o.dots[i]) {
			return false
		}
	}
	return true
}

// skipBelow returns list without the entries whose actor is below a. A linear search is fast here,
// because clocks that are compared have mostly the same actors.
func skipBelow(list []Dot, a Actor) []Dot {
	for len(list) > 0 && list[0].Actor.Compare(a) < 0 {
		list = list[1:]
	}
	return list
}

// Compare compares c with o.
func (c Clock) Compare(o Clock) Ordering {
	after, before := c.Dominates(o), o.Dominates(c)
	switch {
	case after && before:
		return Equal
	case before:
		return Before
	case after:
		return After
	}
	return Concurrent
}

// Equal reports whether c and o cover the same dots, and have the same cuts.
func (c Clock) Equal(o Clock) bool {
	return slices.Equal(c.vector, o.vector) && slices.Equal(c.dots, o.dots) && c.SameCuts(o)
}

// Join returns the clock that covers all dots of both, and has the cuts of both.
func (c Clock) Join(o Clock) Clock {
	joined := c.joinDots(o)
	if c.cuts != nil || o.cuts != nil {
		joined.cuts = c.joinCuts(o).cuts
	}
	return joined
}

// joinDots returns a clock that covers all dots of both. If one of them already does, joinDots returns it.
func (c Clock) joinDots(o Clock) Clock {
	if c.Dominates(o) {
		return c
	}
	if o.Dominates(c) {
		return o
	}
	vector := joinVectors(c.vector, o.vector)
	if len(c.dots)+len(o.dots) == 0 {
		return Clock{vector: vector}
	}
	return fold(vector, mergeDots(c.dots, o.dots))
}

// joinVectors returns the entries of both vectors. If both have an actor, the higher counter wins.
func joinVectors(a, b []Dot) []Dot {
	out := make([]Dot, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		switch order := a[0].Actor.Compare(b[0].Actor); {
		case order < 0:
			out, a = append(out, a[0]), a[1:]
		case order > 0:
			out, b = append(out, b[0]), b[1:]
		default:
			d := a[0]
			d.Counter = max(d.Counter, b[0].Counter)
			out, a, b = append(out, d), a[1:], b[1:]
		}
	}
	out = append(out, a...)
	return append(out, b...)
}

// mergeDots returns the dots of both lists, sorted and without duplicates.
func mergeDots(a, b []Dot) []Dot {
	if len(a) == 0 {
		return b
	}
	out := make([]Dot, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		order := a[0].Compare(b[0])
		if order <= 0 {
			out, a = append(out, a[0]), a[1:]
		} else {
			out = append(out, b[0])
		}
		if order >= 0 {
			b = b[1:]
		}
	}
	out = append(out, a...)
	return append(out, b...)
}

// fold returns the clock that covers a vector and dots. Both must be sorted and without
// duplicates. It moves dots into the vector where possible.
func fold(vector, dots []Dot) Clock {
	var c Clock
	c.vector = slices.Grow(c.vector, len(vector))
	for len(vector) > 0 || len(dots) > 0 {
		var head Dot
		if len(dots) == 0 || len(vector) > 0 && vector[0].Actor.Compare(dots[0].Actor) <= 0 {
			head, vector = vector[0], vector[1:]
		} else {
			head.Actor = dots[0].Actor
		}
		for len(dots) > 0 && dots[0].Actor == head.Actor {
			switch d := dots[0]; {
			case d.Counter == head.Counter+1:
				head.Counter++
			case d.Counter > head.Counter:
				c.dots = append(slices.Grow(c.dots, len(dots)), d) // the first call makes room for all
			}
			dots = dots[1:]
		}
		if head.Counter > 0 {
			c.vector = append(c.vector, head)
		}
	}
	return c
}

// With returns the clock that also covers d. It panics if d is invalid.
func (c Clock) With(d Dot) Clock {
	d.mustBeValid()
	if c.Covers(d) {
		return c
	}
	i := search(c.vector, d.Actor)
	inVector := i < len(c.vector) && c.vector[i].Actor == d.Actor
	switch {
	case inVector && d.Counter == c.vector[i].Counter+1:
		d.Counter, c.dots = c.absorb(d)
		c.vector = slices.Clone(c.vector)
		c.vector[i] = d
	case !inVector && d.Counter == 1:
		d.Counter, c.dots = c.absorb(d)
		c.vector = insertDot(c.vector, i, d)
	default:
		at, _ := slices.BinarySearchFunc(c.dots, d, Dot.Compare)
		c.dots = insertDot(c.dots, at, d)
	}
	return c
}

// absorb moves the isolated dots that follow d into the vector. It returns the new counter of the
// vector entry and the remaining isolated dots.
func (c Clock) absorb(d Dot) (counter uint64, rest []Dot) {
	counter = d.Counter
	if len(c.dots) == 0 {
		return counter, c.dots
	}
	from, to := c.isolated(d.Actor)
	at := from
	for at < to && c.dots[at].Counter == counter+1 {
		counter++
		at++
	}
	return counter, removeRange(c.dots, from, at)
}

// insertDot returns a copy of list with d at index i.
func insertDot(list []Dot, i int, d Dot) []Dot {
	out := make([]Dot, 0, len(list)+1)
	out = append(out, list[:i]...)
	out = append(out, d)
	return append(out, list[i:]...)
}

// removeRange returns list without the range [from, to). It does not change list.
func removeRange(list []Dot, from, to int) []Dot {
	if from == to {
		return list
	}
	if to-from == len(list) {
		return nil
	}
	out := make([]Dot, 0, len(list)-(to-from))
	out = append(out, list[:from]...)
	return append(out, list[to:]...)
}

// String returns the vector, then a bar and the isolated dots, and then the cuts.
func (c Clock) String() string {
	var b strings.Builder
	b.WriteByte('{')
	sep := ""
	for _, d := range c.vector {
		b.WriteString(sep + d.String())
		sep = " "
	}
	for i, d := range c.dots {
		if i == 0 {
			sep += "| "
		}
		b.WriteString(sep + d.String())
		sep = " "
	}
	for _, cut := range c.Cuts() {
		fmt.Fprintf(&b, "%scut %016x:%d", sep, cut.Write, cut.Attempts)
		sep = " "
	}
	b.WriteByte('}')
	return b.String()
}

// EntriesOf returns how many entries of a node the clock has, and whether one is of that start.
func (c Clock) EntriesOf(n id.Node, start uint64) (entries int, current bool) {
	for _, d := range c.Vector() {
		if d.Actor.Node == n {
			entries++
			current = current || d.Actor.Epoch.Start == start
		}
	}
	return entries, current
}
