package version

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The encoding. Integers are unsigned varints in their shortest form, unless they have a fixed
// size, in little-endian order.
//
//	clock    = format version (1 byte), table
//	siblings = format version (1 byte), table, versions
//
//	table    = [cuts], number of actors, {actor}, number of isolated dots, {dot}
//	cuts     = 0 (1 byte), number (at least 1), {write (8 bytes), attempts (1 byte), time (8 bytes)}
//	actor    = length of the node ID (1 byte; 0 if it is that of the previous actor),
//	           node ID, start (8 bytes), sequence, counter of the vector entry (0 if
//	           there is none)
//	dot      = index of the actor, gap
//	versions = number, {version}
//	version  = index of the actor, counter, [retry], flags (1 byte), write ID (16 bytes, if its
//	           flag is set), timestamp (8 bytes), expiry (8 bytes, if its flag is set),
//	           life (8 bytes, if its flag is set), birth (8 bytes, if its flag is set),
//	           length, data
//	retry    = retryMark (1 byte), number of earlier attempts (1 byte, at least 1)
//
// Cuts and retries need format 22. They begin with what was invalid before: isolated dots without actors, and flags that
// contradict each other. So other sets have the same encoding as in earlier formats.
//
// The table has each actor once. Actors, dots and versions are sorted as in memory. The gap of a
// dot is the difference between its counter and the lowest possible one. That is 2 above the
// vector entry for the first dot of an actor, and 1 above the previous dot for others. So the
// encoding has no form for an isolated dot that the vector covers or could cover. Decoders
// accept only what the encoder writes, so each value has exactly one encoding.

const formatVersion = 1

const (
	flagTombstone = 1 << iota
	flagWriteID
	flagExpires // since release 0.2, and the next one too
	flagDropped
	flagPart // since release 0.2, and the next one too
	flagCount
	flagLife    // since release 0.3, and flagsExpiry too
	flagBorn    // since release 0.5
	flagsExpiry = flagPart | flagCount

	retryMark = flagTombstone | flagDropped
)

// The sizes of the shortest encodings. Decoders use them to limit allocations: the memory for a
// list is at most 20 times its encoded size.
const (
	minActorBytes   = 1 + 8 + 1 + 1
	minDotBytes     = 1 + 1
	cutBytes        = 8 + 1 + 8
	minVersionBytes = 1 + 1 + 1 + 8 + 1
)

// uvarintLen returns the length of x as a varint.
func uvarintLen(x uint64) int { return (bits.Len64(x|1) + 6) / 7 }

// tableWalk visits the actors of a clock in order. These are the entries of the table in the
// encoding. It does not allocate the table.
type tableWalk struct {
	vector, dots []Dot // not yet visited
	entry        Dot   // the current actor; the counter is 0 if the vector does not have it
	index        int   // of entry in the table; -1 before the first one
}

func walkTable(c Clock) tableWalk { return tableWalk{vector: c.vector, dots: c.dots, index: -1} }

// next moves to the next actor. It returns false at the end.
func (w *tableWalk) next() bool {
	switch {
	case len(w.vector) == 0 && len(w.dots) == 0:
		return false
	case len(w.dots) == 0 || len(w.vector) > 0 && w.vector[0].Actor.Compare(w.dots[0].Actor) <= 0:
		w.entry, w.vector = w.vector[0], w.vector[1:]
	default:
		w.entry = Dot{Actor: w.dots[0].Actor}
	}
	for len(w.dots) > 0 && w.dots[0].Actor == w.entry.Actor {
		w.dots = w.dots[1:]
	}
	w.index++
	return true
}

// seek moves to a. It panics if a is before the current actor or not in the clock. This never
// happens for the versions of a valid set.
func (w *tableWalk) seek(a Actor) {
	for w.index < 0 || w.entry.Actor != a {
		if !w.next() {
			panic(fmt.Sprintf("version: the clock of a sibling set does not cover its version of %s, or versions are not sorted", a))
		}
	}
}

// tableLen returns the number of actors in c's table.
func (c Clock) tableLen() int {
	n := len(c.vector)
	if len(c.dots) > 0 {
		n = 0
		for w := walkTable(c); w.next(); {
			n++
		}
	}
	return n
}

// AppendBinary appends the encoding of c to b.
func (c Clock) AppendBinary(b []byte) []byte {
	return c.appendTable(append(b, formatVersion))
}

func (c Clock) appendCuts(b []byte) []byte {
	b = binary.AppendUvarint(append(b, 0), uint64(len(c.Cuts())))
	for _, cut := range c.Cuts() {
		b = append(binary.LittleEndian.AppendUint64(b, cut.Write), cut.Attempts)
		b = binary.LittleEndian.AppendUint64(b, uint64(cut.At))
	}
	return b
}

// CutsSize returns the number of bytes that the cuts add to the encoding of c.
func (c Clock) CutsSize() int {
	if c.cuts == nil {
		return 0
	}
	return 1 + uvarintLen(uint64(len(c.Cuts()))) + len(c.Cuts())*cutBytes
}

func (c Clock) appendTable(b []byte) []byte {
	if c.cuts != nil {
		b = c.appendCuts(b)
	}
	b = binary.AppendUvarint(b, uint64(c.tableLen()))
	var node id.Node
	for w := walkTable(c); w.next(); {
		b = appendActor(b, w.entry.Actor, node)
		b = binary.AppendUvarint(b, w.entry.Counter)
		node = w.entry.Actor.Node
	}
	b = binary.AppendUvarint(b, uint64(len(c.dots)))
	w := walkTable(c)
	var last Dot
	for _, d := range c.dots {
		w.seek(d.Actor)
		b = binary.AppendUvarint(b, uint64(w.index))
		b = binary.AppendUvarint(b, d.Counter-lowestIsolated(d.Actor, last, w.entry.Counter))
		last = d
	}
	return b
}

// lowestIsolated returns the lowest possible counter of an isolated dot of a. last is the previous
// isolated dot, and counter is that of a's vector entry.
func lowestIsolated(a Actor, last Dot, counter uint64) uint64 {
	if last.Actor == a {
		return last.Counter + 1
	}
	return counter + 2
}

// appendActor appends a. previous is the node of the previous actor.
func appendActor(b []byte, a Actor, previous id.Node) []byte {
	if a.Node == previous {
		b = append(b, 0)
	} else {
		b = append(b, byte(len(a.Node))) // 1 to id.MaxNodeBytes
		b = append(b, a.Node...)
	}
	b = binary.LittleEndian.AppendUint64(b, a.Epoch.Start)
	return binary.AppendUvarint(b, a.Epoch.Seq)
}

// tableSize returns the number of bytes that appendTable appends.
func (c Clock) tableSize() int {
	size, actors := c.CutsSize(), 0
	var node id.Node
	for w := walkTable(c); w.next(); actors++ {
		a := w.entry.Actor
		size += 1 + 8 + uvarintLen(a.Epoch.Seq) + uvarintLen(w.entry.Counter)
		if a.Node != node {
			size += len(a.Node)
		}
		node = a.Node
	}
	w := walkTable(c)
	var last Dot
	for _, d := range c.dots {
		w.seek(d.Actor)
		size += uvarintLen(uint64(w.index)) + uvarintLen(d.Counter-lowestIsolated(d.Actor, last, w.entry.Counter))
		last = d
	}
	return size + uvarintLen(uint64(actors)) + uvarintLen(uint64(len(c.dots)))
}

// AppendBinary appends the encoding of s to b. It panics if the clock does not cover a version.
func (s Siblings) AppendBinary(b []byte) []byte {
	if s.encoded != nil {
		return append(b, s.encoded...)
	}
	return s.append(b, nil)
}

// Encoded returns the encoding of s if it is known, or nil. Do not modify it.
func (s Siblings) Encoded() []byte { return s.encoded }

// Encode returns new memory with head and the encoding of s. It also returns a copy of s that has
// its data in this memory. So a cache that keeps the copy does not keep the message from which s was
// decoded, and the copy need not be encoded or decoded again.
func (s Siblings) Encode(head []byte) (b []byte, own Siblings) {
	own = Siblings{Clock: s.Clock, Versions: slices.Clone(s.Versions)}
	b = append(make([]byte, 0, len(head)+s.Size()), head...)
	if s.encoded != nil && len(s.Versions) <= 1 { // the encoding ends with the data
		b = append(b, s.encoded...)
		own.moveLast(b)
	} else {
		b = s.append(b, own.Versions)
	}
	own.encoded = b[len(head):len(b):len(b)]
	return b, own
}

// moveLast makes the data of the last version a slice of the end of b.
func (s Siblings) moveLast(b []byte) {
	if n := len(s.Versions); n > 0 && len(s.Versions[n-1].Data) > 0 {
		s.Versions[n-1].Data = b[len(b)-len(s.Versions[n-1].Data) : len(b) : len(b)]
	}
}

// append appends the encoding of s to b. own is nil or a copy of the versions of s. Their data then
// becomes part of b, which must have enough capacity.
func (s Siblings) append(b []byte, own []Version) []byte {
	b = append(b, formatVersion)
	b = s.Clock.appendTable(b)
	b = binary.AppendUvarint(b, uint64(len(s.Versions)))
	w := walkTable(s.Clock)
	for i := range s.Versions {
		v := &s.Versions[i]
		w.seek(v.Dot.Actor)
		b = binary.AppendUvarint(b, uint64(w.index))
		b = binary.AppendUvarint(b, v.Dot.Counter)
		if v.Retry != 0 {
			b = append(b, retryMark, v.Retry)
		}
		b = append(b, v.flags())
		if !v.WriteID.IsZero() {
			b = append(b, v.WriteID[:]...)
		}
		b = binary.LittleEndian.AppendUint64(b, uint64(v.Timestamp))
		if v.Expires != 0 {
			b = binary.LittleEndian.AppendUint64(b, uint64(v.Expires))
		}
		if v.Life != 0 {
			b = binary.LittleEndian.AppendUint64(b, uint64(v.Life))
		}
		if v.Born != 0 {
			b = binary.LittleEndian.AppendUint64(b, uint64(v.Born))
		}
		b = binary.AppendUvarint(b, uint64(len(v.Data)))
		b = append(b, v.Data...)
		if own != nil && len(v.Data) > 0 {
			own[i].Data = b[len(b)-len(v.Data) : len(b) : len(b)]
		}
	}
	return b
}

func (v *Version) flags() byte {
	var f byte
	if v.Tombstone {
		f |= flagTombstone
	}
	if !v.WriteID.IsZero() {
		f |= flagWriteID
	}
	if v.Expires != 0 {
		f |= flagExpires
	}
	if v.Dropped {
		f |= flagDropped
	}
	if v.Life != 0 {
		f |= flagLife
	}
	if v.Born != 0 {
		f |= flagBorn
	}
	switch v.Kind {
	case Value:
	case Part:
		f |= flagPart
	case Count:
		f |= flagCount
	case Expiry:
		f |= flagsExpiry
	}
	return f
}

// DataBytes returns the bytes of the data of all versions.
func (s Siblings) DataBytes() (n int) {
	for i := range s.Versions {
		n += len(s.Versions[i].Data)
	}
	return n
}

// WithoutValues returns the set without the data of whole values above a size, and whether it has any. The result must never be
// stored, nor merged with a set that has this data.
func (s Siblings) WithoutValues(above int) (_ Siblings, changed bool) {
	isLarge := func(v Version) bool { return v.Kind == Value && len(v.Data) > above }
	if !slices.ContainsFunc(s.Versions, isLarge) {
		return s, false
	}
	versions := slices.Clone(s.Versions)
	for i, v := range versions {
		if isLarge(v) {
			versions[i].Data = nil
		} else {
			versions[i].Data = slices.Clone(v.Data) // it would keep the whole record in memory
		}
	}
	return Siblings{Clock: s.Clock, Versions: versions}, true
}

// Size returns the exact number of bytes that AppendBinary appends.
func (s Siblings) Size() int {
	if s.encoded != nil {
		return len(s.encoded)
	}
	size := 1 + s.Clock.tableSize() + uvarintLen(uint64(len(s.Versions)))
	w := walkTable(s.Clock)
	for i := range s.Versions {
		v := &s.Versions[i]
		w.seek(v.Dot.Actor)
		size += uvarintLen(uint64(w.index)) + uvarintLen(v.Dot.Counter) + 1 + 8
		if v.Retry != 0 {
			size += 2
		}
		if !v.WriteID.IsZero() {
			size += len(v.WriteID)
		}
		if v.Expires != 0 {
			size += 8
		}
		if v.Life != 0 {
			size += 8
		}
		if v.Born != 0 {
			size += 8
		}
		size += uvarintLen(uint64(len(v.Data))) + len(v.Data)
	}
	return size
}
