package kinds

import (
	"encoding/binary"
	"errors"
	"iter"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
)

// A stored list has listFormat, and then its elements from the left. Each has its length as a varint, and its bytes.

// Elements is a list as its commands use it. The ranks of its elements count from 0 at the left end.
type Elements interface {
	Len() int
	// Between returns the elements from one rank up to, but not including, another, with their ranks.
	Between(first, end int) iter.Seq2[int, []byte]
	// Backward returns all elements from the right end, with their ranks.
	Backward() iter.Seq2[int, []byte]
	// Replace replaces the elements from one rank up to, but not including, another.
	Replace(first, end int, elements ...[]byte)
	// Remove removes the elements with some ranks, which must ascend.
	Remove(ranks []int)
	// Encode returns the stored form. The list must not be empty.
	Encode() []byte
}

// listRecord has all Elements in one value. A change copies it, so it never writes to the memory from which it was opened.
type listRecord struct {
	data   []byte // the stored form
	length int
}

// NewList returns an empty list.
func NewList() Elements { return &listRecord{data: []byte{listFormat}} }

// OpenList returns the elements of a stored list, whose memory they share.
func OpenList(data []byte) (Elements, error) {
	r := decode.NewReader(data)
	if r.Byte("format") != listFormat || r.Len() == 0 {
		return nil, errors.New("the value is not a list")
	}
	length := 0
	for ; r.Len() > 0; length++ {
		r.Bytes(uint64(len(data)))
	}
	if r.Err() != nil {
		return nil, r.Err()
	}
	return &listRecord{data: data, length: length}, nil
}

// EncodeList returns the stored form of at least one element.
func EncodeList(elements [][]byte) []byte { return appendStrings([]byte{listFormat}, elements...) }

// appendStrings appends each string behind its length.
func appendStrings(b []byte, strings ...[]byte) []byte {
	for _, s := range strings {
		b = append(binary.AppendUvarint(b, uint64(len(s))), s...)
	}
	return b
}

func (l *listRecord) Len() int       { return l.length }
func (l *listRecord) Encode() []byte { return l.data }

// elementAt returns the element that begins at an offset, and the offset of the next one.
func (l *listRecord) elementAt(at int) (element []byte, next int) {
	size, n := binary.Uvarint(l.data[at:])
	next = at + n + int(size)
	return l.data[at+n : next : next], next
}

// skip returns the offset of the element that is n ranks behind the one at an offset.
func (l *listRecord) skip(at, n int) int {
	for range n {
		_, at = l.elementAt(at)
	}
	return at
}

// offsetOf returns where the element with a rank begins, or the end of the list.
func (l *listRecord) offsetOf(rank int) int {
	if rank == l.length {
		return len(l.data)
	}
	return l.skip(1, rank)
}

func (l *listRecord) Between(first, end int) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for rank, at := first, l.offsetOf(first); rank < end; rank++ {
			var element []byte
			if element, at = l.elementAt(at); !yield(rank, element) {
				return
			}
		}
	}
}

func (l *listRecord) Backward() iter.Seq2[int, []byte] {
	elements := make([][]byte, l.length)
	for rank, element := range l.Between(0, l.length) {
		elements[rank] = element
	}
	return slices.Backward(elements)
}

func (l *listRecord) Replace(first, end int, elements ...[]byte) {
	from := l.offsetOf(first)
	l.data = slices.Concat(l.data[:from], appendStrings(nil, elements...), l.data[l.skip(from, end-first):])
	l.length += len(elements) - (end - first)
}

func (l *listRecord) Remove(ranks []int) {
	kept := append(make([]byte, 0, len(l.data)), listFormat)
	at, rank := 1, 0
	for _, removed := range ranks {
		end := l.skip(at, removed-rank)
		kept = append(kept, l.data[at:end]...)
		at, rank = l.skip(end, 1), removed+1
	}
	l.data = append(kept, l.data[at:]...)
	l.length -= len(ranks)
}
