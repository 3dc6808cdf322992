package store

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Ordering is the result of comparing two clocks.
type Ordering int

// The results of a comparison. The first clock is the receiver of Compare.
const (
	Equal      Ordering = iota // both clocks cover the same writes
	Before                     // the second clock covers more writes than the first, and all of its writes
	After                      // the first clock covers more writes than the second, and all of its writes
	Concurrent                 // each clock covers writes that the other does not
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

// VectorClock covers the write of a value and all writes that this write has seen. It is
// immutable. It helps to resolve siblings and to debug. Writes need a Context instead.
type VectorClock struct{ clockBox }

// Compare compares v with o. The clocks of siblings are Concurrent.
func (v VectorClock) Compare(o VectorClock) Ordering {
	switch box.Content(v.clockBox).Compare(box.Content(o.clockBox)) {
	case version.Before:
		return Before
	case version.After:
		return After
	case version.Concurrent:
		return Concurrent
	case version.Equal:
	}
	return Equal
}

// Counters returns the highest counter of each actor. The name of an actor is node~epoch, and a
// node takes a new epoch after each restart. The counter is the number of writes of the key by
// this actor, unless the clock misses some. The caller may change the map.
func (v VectorClock) Counters() map[string]uint64 {
	clock := box.Content(v.clockBox)
	out := make(map[string]uint64, clock.Len())
	for _, d := range clock.Vector() {
		out[d.Actor.String()] = d.Counter
	}
	for _, d := range clock.Dots() { // they are sorted, and above the actor's vector entry
		out[d.Actor.String()] = d.Counter
	}
	return out
}

// String returns the clock as readable text.
func (v VectorClock) String() string { return box.Content(v.clockBox).String() }

// MarshalText returns the clock as opaque text, so that it survives JSON and other encodings.
func (v VectorClock) MarshalText() ([]byte, error) {
	return []byte(version.ContextAt(0, box.Content(v.clockBox)).Token()), nil
}

// UnmarshalText sets v to the clock that [VectorClock.MarshalText] has encoded.
func (v *VectorClock) UnmarshalText(text []byte) error {
	c, err := version.ParseContext(string(text))
	if err != nil {
		return fmt.Errorf("the text is not a vector clock: %w", err)
	}
	*box.Open(v) = c.Clock
	return nil
}
