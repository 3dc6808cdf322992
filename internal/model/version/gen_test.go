package version

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// actor returns the actor for a short name such as "a1": a node and a start.
func actor(short string) Actor {
	return Actor{Node: id.Node(short[:1]), Epoch: Epoch{Start: uint64(short[1] - '0'), Seq: 1}}
}

func dot(short string, counter uint64) Dot { return Dot{Actor: actor(short), Counter: counter} }

func mustClock(tb testing.TB, vector, dots []Dot) Clock {
	tb.Helper()
	c, err := NewClock(vector, dots)
	if err != nil {
		tb.Fatal(err)
	}
	return c
}

// dotSet is a simple implementation of a clock.
type dotSet map[Dot]bool

func (s dotSet) add(o dotSet) {
	for d := range o {
		s[d] = true
	}
}

func (s dotSet) covers(o dotSet) bool {
	for d := range o {
		if !s[d] {
			return false
		}
	}
	return true
}

func (s dotSet) max(a Actor) uint64 {
	var n uint64
	for d := range s {
		if d.Actor == a {
			n = max(n, d.Counter)
		}
	}
	return n
}

// dotsOf returns all dots that a clock covers.
func dotsOf(c Clock) dotSet {
	s := dotSet{}
	for _, e := range c.Vector() {
		for n := uint64(1); n <= e.Counter; n++ {
			s[Dot{e.Actor, n}] = true
		}
	}
	for _, d := range c.Dots() {
		s[d] = true
	}
	return s
}

// genActor returns one of a few actors. There are few actors and low counters, so that clocks overlap.
// Two actors have the same node, and two have the same start.
func genActor(t *rapid.T) Actor {
	return rapid.SampledFrom([]Actor{actor("a1"), actor("a2"), actor("b1"), actor("c3")}).Draw(t, "actor")
}

func genDot(t *rapid.T) Dot {
	return Dot{genActor(t), rapid.Uint64Range(1, 6).Draw(t, "counter")}
}

func genDots(t *rapid.T, label string) []Dot {
	return rapid.SliceOfN(rapid.Custom(genDot), 0, 14).Draw(t, label)
}

// genClock returns a clock of random dots, which are added in random order.
func genClock(t *rapid.T) Clock {
	var c Clock
	for _, d := range genDots(t, "dots") {
		c = c.With(d)
	}
	return c
}

// versionOf returns a version for a dot. It is always the same, so that random sets never conflict.
func versionOf(d Dot) Version {
	v := Version{Dot: d, Timestamp: -int64(d.Counter), WriteID: WriteID{byte(d.Counter)}}
	v.Kind = Kind(d.Counter % 5 % 3)
	if d.Counter == 5 {
		v.Kind, v.Tombstone, v.Life, v.Expires = Expiry, true, 7, 2
		return v
	}
	if v.Kind == Part && d.Counter%3 != 0 {
		v.Life = 7
	}
	if d.Counter%3 == 0 {
		v.Tombstone = true
		if v.Kind != Count {
			v.Kind = Value
			return v
		}
	}
	if d.Counter%3 == 1 {
		v.Expires = int64(d.Counter)
	}
	v.Data = fmt.Appendf(nil, "value of %s", d)
	return v
}

// withSource returns s as it would come from a write, a cache or a message. In the last two cases
// its encoding is known.
func withSource(t *rapid.T, s Siblings) Siblings {
	switch rapid.IntRange(0, 2).Draw(t, "source") {
	case 0:
		return withoutEncoding(s)
	case 1:
		_, s = s.Encode([]byte("head"))
		return s
	}
	s, _, err := DecodeSiblings(s.AppendBinary(nil))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// withoutEncoding returns s without its known encoding.
func withoutEncoding(s Siblings) Siblings { return Siblings{Clock: s.Clock, Versions: s.Versions} }

// genSiblings returns a random clock with versions for some of its dots.
func genSiblings(t *rapid.T) Siblings {
	s := Siblings{Clock: genClock(t)}
	for _, d := range sortedDots(dotsOf(s.Clock)) {
		if rapid.IntRange(0, 2).Draw(t, "present") == 0 {
			s.Versions = append(s.Versions, versionOf(d))
		}
	}
	return withSource(t, dropped(s, int64(rapid.IntRange(0, 6).Draw(t, "dropped until"))))
}

// dropped returns s without the data of the versions whose own expiry is not after a time.
func dropped(s Siblings, at int64) Siblings {
	versions := slices.Clone(s.Versions)
	for i := range versions {
		if v := &versions[i]; !v.Tombstone && v.Expires != 0 && v.Expires <= at {
			v.Dropped, v.Data = true, nil
		}
	}
	return Siblings{Clock: s.Clock, Versions: versions}
}

func sortedDots(s dotSet) []Dot { return slices.SortedFunc(maps.Keys(s), Dot.Compare) }
