package version

import (
	"fmt"
	"math"
	"unique"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// DecodeClock decodes the clock at the start of b, and returns the rest of b. The clock shares no
// memory with b. The error wraps ErrMalformed.
func DecodeClock(b []byte) (c Clock, rest []byte, err error) {
	d := decoder{decode.NewReader(b)}
	d.format()
	c, _ = d.table()
	if d.Err() != nil {
		return Clock{}, nil, fmt.Errorf("%w clock: %w", ErrMalformed, d.Err())
	}
	return c, d.Rest(), nil
}

// DecodeSiblings decodes the set at the start of b, and returns the rest of b. The set uses the
// memory of b, so the caller must not modify b any more. The set is valid. The error wraps
// ErrMalformed.
func DecodeSiblings(b []byte) (s Siblings, rest []byte, err error) {
	d := decoder{decode.NewReader(b)}
	d.format()
	clock, table := d.table()
	s = Siblings{Clock: clock, Versions: d.versions(clock, table)}
	if d.Err() != nil {
		return Siblings{}, nil, fmt.Errorf("%w siblings: %w", ErrMalformed, d.Err())
	}
	n := len(b) - d.Len()
	s.encoded = b[:n:n]
	return s, d.Rest(), nil
}

// decoder reads the parts of clocks and sibling sets.
type decoder struct{ decode.Reader }

// count reads the number of entries of a list. size is the smallest size of an entry. The number
// is invalid if so many entries do not fit into the rest.
func (d *decoder) count(size int, what string) int {
	return int(d.ShortestUvarint(uint64(d.Len()/size), what))
}

func (d *decoder) format() {
	if v := d.Byte("format version"); d.Err() == nil && v != formatVersion {
		d.Failf("format version %d; only %d is known", v, formatVersion)
	}
}

// table reads a clock, and returns it with the table of its actors. In the table, actors that only
// have isolated dots have the counter 0.
func (d *decoder) table() (Clock, []Dot) {
	if b := d.Rest(); len(b) < 2 || b[0] != 0 || b[1] == 0 {
		return d.tableOfDots()
	}
	cuts := d.cuts()
	c, table := d.tableOfDots()
	return c.withCuts(cuts), table
}

// cuts reads the cuts of a clock.
func (d *decoder) cuts() []Cut {
	d.Byte("mark of cuts")
	cuts := make([]Cut, d.ShortestUvarint(uint64(min(MaxCuts, d.Len()/cutBytes)), "number of cuts"))
	for i := range cuts {
		cuts[i] = Cut{Write: d.LittleEndian64("write of a cut"), Attempts: d.Byte("attempts of a cut"), At: int64(d.LittleEndian64("time of a cut"))}
		if cuts[i].Attempts == 0 || i > 0 && cuts[i-1].Write >= cuts[i].Write {
			d.Failf("a cut has no attempts, or the cuts are not sorted")
		}
	}
	return cuts
}

// tableOfDots is table for the part after the cuts.
func (d *decoder) tableOfDots() (Clock, []Dot) {
	n := d.count(minActorBytes, "number of actors")
	if d.Err() != nil {
		return Clock{}, nil
	}
	var table []Dot
	if n > 0 {
		table = make([]Dot, n)
	}
	absent := 0 // actors that are not in the vector
	var actor Actor
	for i := range table {
		actor = d.actor(actor)
		table[i] = Dot{Actor: actor, Counter: d.ShortestUvarint(MaxCounter, "counter")}
		if d.Err() != nil {
			return Clock{}, nil
		}
		if table[i].Counter == 0 {
			absent++
		}
	}
	c := Clock{vector: table, dots: d.dots(table, absent)}
	if absent > 0 && d.Err() == nil {
		c.vector = vectorOf(table, len(table)-absent)
	}
	return c, table
}

// vectorOf returns the n entries of a table that are in the vector.
func vectorOf(table []Dot, n int) []Dot {
	if n == 0 {
		return nil
	}
	out := make([]Dot, 0, n)
	for _, e := range table {
		if e.Counter > 0 {
			out = append(out, e)
		}
	}
	return out
}

// actor reads an actor, which must be sorted after the previous one.
func (d *decoder) actor(previous Actor) Actor {
	a := Actor{Node: previous.Node}
	if n := d.Byte("length of a node ID"); n > 0 {
		a.Node = d.node(n, previous.Node)
	} else if a.Node == "" {
		d.Failf("the first actor has no node ID")
	}
	a.Epoch.Start = d.LittleEndian64("start")
	a.Epoch.Seq = d.ShortestUvarint(math.MaxUint64, "sequence")
	switch {
	case d.Err() != nil:
	case a.Epoch.IsZero():
		d.Failf("node %s has no epoch", a.Node)
	case previous.Compare(a) >= 0:
		d.Failf("actor %s follows %s; actors must be sorted", a, previous)
	}
	return a
}

// node reads a node ID of n bytes, which must differ from the previous one.
func (d *decoder) node(n byte, previous id.Node) id.Node {
	raw := d.Take(uint64(n), "node ID")
	if d.Err() != nil {
		return ""
	}
	// Clocks share the memory of their node IDs. So the IDs are in the processor's cache when clocks are compared.
	node, err := id.ParseNode(unique.Make(string(raw)).Value())
	if err != nil {
		d.Check(err)
	} else if node == previous {
		d.Failf("node ID %s is repeated", node)
	}
	return node
}

// dots reads the isolated dots. absent is the number of actors in the table that are not in the
// vector. Each of them must have an isolated dot.
func (d *decoder) dots(table []Dot, absent int) []Dot {
	n := d.count(minDotBytes, "number of isolated dots")
	if d.Err() != nil {
		return nil
	}
	var out []Dot
	if n > 0 {
		out = make([]Dot, n)
	}
	var last Dot
	at := uint64(0)
	for i := range out {
		entry, index := d.entry(table, at)
		low := min(lowestIsolated(entry.Actor, last, entry.Counter), MaxCounter+1) // prevents an overflow of low+gap
		if entry.Counter == 0 && last.Actor != entry.Actor {
			absent--
		}
		gap := d.ShortestUvarint(MaxCounter, "gap of an isolated dot")
		if low+gap > MaxCounter {
			d.Failf("counter of an isolated dot is %d; at most %d is allowed", low+gap, uint64(MaxCounter))
		}
		if d.Err() != nil {
			return nil
		}
		last = Dot{Actor: entry.Actor, Counter: low + gap}
		out[i], at = last, index
	}
	if absent > 0 {
		d.Failf("%d actors have neither a counter nor an isolated dot", absent)
	}
	return out
}

// entry reads the index of an actor, which must be at least lowest. It returns the table entry and
// the index.
func (d *decoder) entry(table []Dot, lowest uint64) (Dot, uint64) {
	index := d.ShortestUvarint(math.MaxUint64, "index of an actor")
	switch {
	case d.Err() != nil:
		return Dot{}, 0
	case index >= uint64(len(table)):
		d.Failf("index %d of an actor, but there are %d actors", index, len(table))
		return Dot{}, 0
	case index < lowest:
		d.Failf("index %d of an actor follows index %d; they must be sorted", index, lowest)
		return Dot{}, 0
	}
	return table[index], index
}

// versions reads the versions of a set with this clock and table.
func (d *decoder) versions(clock Clock, table []Dot) []Version {
	n := d.count(minVersionBytes, "number of versions")
	if d.Err() != nil || n == 0 {
		return nil
	}
	out := make([]Version, n)
	at := uint64(0)
	for i := range out {
		entry, index := d.entry(table, at)
		dot := Dot{Actor: entry.Actor, Counter: d.ShortestUvarint(MaxCounter, "counter of a version")}
		if d.Err() == nil && !clock.Covers(dot) {
			d.Failf("the clock does not cover the version %s", dot)
		}
		if i > 0 && d.Err() == nil && out[i-1].Dot.Compare(dot) >= 0 {
			d.Failf("version %s follows %s; versions must be sorted", dot, out[i-1].Dot)
		}
		d.version(&out[i])
		if d.Err() != nil {
			return nil
		}
		out[i].Dot, at = dot, index
	}
	return out
}

// version reads the part of a version after its dot.
func (d *decoder) version(v *Version) {
	flags := d.Byte("flags")
	if flags == retryMark {
		if v.Retry = d.Byte("retry"); v.Retry == 0 || v.Retry == MaxAttempts {
			d.Failf("a retry has %d attempts before it; 1 to %d are allowed", v.Retry, MaxAttempts-1)
		}
		flags = d.Byte("flags")
	}
	v.Tombstone = flags&flagTombstone != 0
	if flags&flagWriteID != 0 {
		copy(v.WriteID[:], d.Take(uint64(len(v.WriteID)), "write ID"))
		if d.Err() == nil && v.WriteID.IsZero() {
			d.Failf("the write ID is zero")
		}
	}
	v.Timestamp = int64(d.LittleEndian64("timestamp"))
	if flags&flagExpires != 0 {
		if v.Expires = int64(d.LittleEndian64("expiry")); v.Expires == 0 {
			d.Failf("the expiry of a value is 0")
		}
	}
	if flags&flagLife != 0 {
		if v.Life = Life(d.LittleEndian64("life")); v.Life == 0 {
			d.Failf("the name of a life is 0")
		}
	}
	if flags&flagBorn != 0 {
		if v.Born = int64(d.LittleEndian64("birth")); v.Born == 0 {
			d.Failf("the birth of a life is 0")
		}
	}
	v.Dropped = flags&flagDropped != 0
	switch {
	case flags&flagsExpiry == flagsExpiry:
		v.Kind = Expiry
	case flags&flagPart != 0:
		v.Kind = Part
	case flags&flagCount != 0:
		v.Kind = Count
	}
	if v.Tombstone && (v.Expires != 0 && v.Kind != Expiry || v.Kind == Part || v.Dropped) || !v.fitsLife() {
		d.Failf("flags %#x contradict each other", flags)
	}
	size := d.ShortestUvarint(math.MaxInt64, "length of the data")
	if size == 0 {
		return // Data stays nil, as in the set that was encoded
	}
	if !v.IsLive() && v.Kind != Count {
		d.Failf("a tombstone or dropped value has %d bytes of data", size)
	}
	v.Data = d.Take(size, "data")
}
