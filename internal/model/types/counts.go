package types

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// The encoding of version.Counts. Integers are varints.
//
//	counts  = completeness (1 byte), the number of actors, {actor}, {counter}
//	counter = type (1 byte), field, the number of amounts, {index of the actor, first, at, sum}
const (
	allCounts  = 0
	someCounts = 1 // the clock may cover shares that are left out
)

// MaxContextCounts limits the counters in a client's context, in bytes. The context is in a header, and proxies accept no more than
// 4 KiB of these by default.
const MaxContextCounts = 1536

// UnknownCounts is for a context that covers shares whose amounts its client has not read.
const UnknownCounts version.Counts = "\x01\x00"

// CountsOf returns the counts for the context of a read that has found a set. It leaves out counters that exceed about maxBytes. If
// the set is only an excerpt, the result says that other counters may exist.
func CountsOf(set version.Siblings, isExcerpt bool, maxBytes int) version.Counts {
	ttls := ttlsOf(set)
	if !set.HasCounts() && !isExcerpt && len(ttls) == 0 {
		return ""
	}
	var e countsEncoder
	for i := range ttls {
		e.add(&ttls[i], maxBytes)
	}
	completeness := byte(allCounts)
	if isExcerpt {
		completeness = someCounts
	}
	var remnants []part
	for p, hasShares := range replacedCounters(set, set.Clock) {
		if !hasShares {
			remnants = append(remnants, p)
		} else if !e.add(&p, maxBytes) {
			completeness = someCounts
			break
		}
	}
	// Remnants matter only to a coordinator that has missed their removal, so they get the space that is left.
	for i := range remnants {
		if !e.add(&remnants[i], maxBytes) {
			completeness = someCounts // the write replaces the remnant, so the removed total could come back
			break
		}
	}
	head := binary.AppendUvarint([]byte{completeness}, uint64(len(e.actors)))
	return version.Counts(slices.Concat(head, e.encodedActors, e.counters))
}

type countsEncoder struct {
	actors                  []version.Actor
	encodedActors, counters []byte
}

// add adds a counter if it fits, and reports whether it did.
func (e *countsEncoder) add(p *part, maxBytes int) bool {
	before := *e
	e.counters = appendBytes(append(e.counters, byte(p.typ)), p.field)
	e.counters = binary.AppendUvarint(e.counters, uint64(len(p.seen)))
	for _, a := range p.seen {
		index := slices.Index(e.actors, a.actor)
		if index < 0 {
			index = len(e.actors)
			e.actors, e.encodedActors = append(e.actors, a.actor), appendActor(e.encodedActors, a.actor)
		}
		e.counters = binary.AppendUvarint(binary.AppendUvarint(e.counters, uint64(index)), a.first)
		e.counters = binary.AppendVarint(binary.AppendUvarint(e.counters, a.at), a.sum)
	}
	fits := len(e.encodedActors)+len(e.counters) <= maxBytes
	if !fits {
		*e = before
	}
	return fits
}

// CheckCounts returns an error if counts are malformed.
func CheckCounts(counts version.Counts) error {
	_, err := decodeCounts(counts)
	return err
}

// decodeCounts returns a part for each counter, with the amounts that were read.
func decodeCounts(counts version.Counts) (counters []part, err error) {
	if counts == "" {
		return nil, nil
	}
	d := decoder{decode.NewReader([]byte(counts))}
	isValid := d.Byte("completeness") <= someCounts
	var actors []version.Actor
	for n := d.count(); n > 0 && d.Err() == nil; n-- {
		actors = append(actors, d.actor())
	}
	for isValid && d.Len() > 0 && d.Err() == nil {
		p := part{typ: Type(d.Byte("type")), field: d.Bytes(math.MaxUint64)}
		isValid = p.typ == None || p.typ == Map || p.typ == Value && len(p.field) == 0
		for n := d.count(); n > 0 && isValid && d.Err() == nil; n-- {
			index := d.Uvarint(math.MaxUint64)
			if isValid = index < uint64(len(actors)); isValid {
				p.seen = append(p.seen, amount{actor: actors[index], first: d.Uvarint(math.MaxUint64), at: d.Uvarint(math.MaxUint64), sum: d.Varint()})
			}
		}
		if isValid && p.typ == None {
			_, _, isValid = decodeTTL(&p)
		}
		counters = append(counters, p)
	}
	if !isValid || d.End() != nil {
		return nil, errors.New("malformed counts")
	}
	return counters, nil
}

// AreIncomplete reports whether a context may cover shares that its counts leave out.
func AreIncomplete(counts version.Counts) bool { return counts != "" && counts[0] == someCounts }

// HasOutgrown reports whether a set has a share that the context covers only in part, and whose amount at that time is left out of
// the counts. A write with this context would leave the whole share.
func HasOutgrown(set version.Siblings, context version.Clock, counts version.Counts) bool {
	if !AreIncomplete(counts) {
		return false
	}
	read, _ := decodeCounts(counts)
	isKnown := make(map[counterName]bool, len(read))
	for i := range read {
		isKnown[read[i].name()] = true
	}
	wasSeen := func(a amount) bool { return context.Covers(version.Dot{Actor: a.actor, Counter: a.first}) }
	for i := range set.Versions {
		v := &set.Versions[i]
		if !headOf(v).counts || context.Covers(v.Dot) {
			continue
		}
		if p := partOf(v); !isKnown[p.name()] && slices.ContainsFunc(amounts([]share{p.share}), wasSeen) {
			return true
		}
	}
	return false
}

// HasAbsorbed reports whether a share that a client has not read may include an amount that it has read, and no longer names that amount.
// A write with the client's context would leave it.
func HasAbsorbed(set version.Siblings, context version.Clock, counts version.Counts) bool {
	read, _ := decodeCounts(counts)
	if len(read) == 0 {
		return false
	}
	seen := make(map[counterName][]amount, len(read))
	for i := range read {
		seen[read[i].name()] = read[i].seen
	}
	for i := range set.Versions {
		v := &set.Versions[i]
		if !headOf(v).counts || context.Covers(v.Dot) {
			continue
		}
		if p := partOf(v); p.share.mayAbsorbAny(seen[p.name()], set.Clock) {
			return true
		}
	}
	return false
}

// counterName names a counter among those of its key.
type counterName struct {
	typ   Type
	field string
}

func (p *part) name() counterName { return counterName{p.typ, string(p.field)} }

// withCounts adds the amounts that a client has read to the counters that its write replaces.
func withCounts(replaced []part, counts version.Counts) []part {
	read, _ := decodeCounts(counts) // they were checked when they arrived
	if len(read) == 0 {
		return replaced
	}
	index := make(map[counterName]int, len(replaced))
	for i := range replaced {
		index[replaced[i].name()] = i
	}
	for _, p := range read {
		if p.typ == None { // see MissedTTLs
			continue
		}
		i, found := index[p.name()]
		if !found {
			i = len(replaced)
			index[p.name()] = i
			replaced = append(replaced, part{typ: p.typ, field: p.field})
		}
		replaced[i].seen = latestOfActors(append(replaced[i].seen, p.seen...))
	}
	return replaced
}
