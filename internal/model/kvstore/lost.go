package kvstore

import (
	"bytes"
	"slices"
)

// Lost has the store keys that a damaged disk has lost, as sorted ranges with gaps between them.
type Lost []KeyRange

// Discarded has the ranges of keys that a store gives up because of damage, and the records in them that can still be read.
type Discarded struct {
	Lost Lost
	// Each calls f with the readable records in [from, to), until f returns an error. The bounds must not be longer than
	// HeaderLen. If the newest record of a
	// key or its removal is damaged, f gets an older record. A key that was discarded several times comes as often, the latest
	// discard first.
	Each func(from, to []byte, f func(key, value []byte) error) error
}

// Through returns d with a function that sees or converts each record first. Its error ends Each.
func (d Discarded) Through(convert func(key, value []byte) ([]byte, []byte, error)) Discarded {
	return Discarded{Lost: d.Lost, Each: func(from, to []byte, f func(key, value []byte) error) error {
		return d.Each(from, to, func(key, value []byte) error {
			key, value, err := convert(key, value)
			if err != nil {
				return err
			}
			return f(key, value)
		})
	}}
}

// With returns l with a further range, which may be empty.
func (l Lost) With(from, to []byte) Lost {
	if bytes.Compare(from, to) >= 0 {
		return l
	}
	first, end := 0, 0 // the ranges that touch the new one
	for _, r := range l {
		if bytes.Compare(r.To, from) < 0 {
			first++
		}
		if bytes.Compare(r.From, to) <= 0 {
			end++
		}
	}
	if first < end && bytes.Compare(l[first].From, from) < 0 {
		from = l[first].From
	}
	if first < end && bytes.Compare(l[end-1].To, to) > 0 {
		to = l[end-1].To
	}
	return slices.Replace(slices.Clone(l), first, end, KeyRange{from, to})
}

// Join returns the keys that are in l or in o.
func (l Lost) Join(o Lost) Lost {
	for _, r := range o {
		l = l.With(r.From, r.To)
	}
	return l
}

// Within returns the lost keys in [from, to).
func (l Lost) Within(from, to []byte) (part Lost) {
	for _, r := range l {
		part = part.With(slices.MaxFunc([][]byte{from, r.From}, bytes.Compare), slices.MinFunc([][]byte{to, r.To}, bytes.Compare))
	}
	return part
}

// Overlaps reports whether a key of [from, to) is lost.
func (l Lost) Overlaps(from, to []byte) bool {
	return slices.ContainsFunc(l, func(r KeyRange) bool { return bytes.Compare(r.From, to) < 0 && bytes.Compare(from, r.To) < 0 })
}

// Has reports whether a key is lost.
func (l Lost) Has(key []byte) bool { return l.Overlaps(key, append(slices.Clip(key), 0)) }
