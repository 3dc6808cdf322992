package decode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"testing"
)

func TestReadsValuesInOrder(t *testing.T) {
	b := binary.LittleEndian.AppendUint64([]byte{7}, 1)
	b = binary.BigEndian.AppendUint64(b, 2)
	b = binary.AppendVarint(b, math.MinInt64)
	b = append(b, 0x83, 0, 0x80, 1, 2, 'a', 'b', 'c')
	r := NewReader(b)
	if r.Byte("x") != 7 || r.LittleEndian64("x") != 1 || r.BigEndian64("x") != 2 || r.Varint() != math.MinInt64 ||
		r.Uvarint(3) != 3 || r.ShortestUvarint(128, "x") != 128 {
		t.Fatalf("a number is wrong; the error is %v", r.Err())
	}
	if got := append(r.Bytes(2), '!'); string(got) != "ab!" || string(r.Rest()) != "c" {
		t.Errorf("read %q, and %q is left", got, r.Rest())
	}
	if r.Take(1, "x"); r.End() != nil {
		t.Error(r.Err())
	}
}

func TestErrors(t *testing.T) {
	for _, tt := range []struct {
		b    []byte
		read func(*Reader)
		want string
	}{
		{nil, func(r *Reader) { r.Byte("flags") }, "flags: 1 bytes needed, 0 left"},
		{[]byte{1}, func(r *Reader) { r.LittleEndian64("start") }, "start: 8 bytes needed, 1 left"},
		{[]byte{1}, func(r *Reader) { r.BigEndian64("start") }, "start: 8 bytes needed, 1 left"},
		{[]byte{2, 'a'}, func(r *Reader) { r.Bytes(2) }, "a string: 2 bytes needed, 1 left"},
		{[]byte{2, 'a', 'b'}, func(r *Reader) { r.Bytes(1) }, "a number is 2; at most 1 is allowed"},
		{[]byte{0x80}, func(r *Reader) { r.Varint() }, "it ends within a number"},
		{bytes.Repeat([]byte{0xff}, 11), func(r *Reader) { r.Uvarint(math.MaxUint64) }, "a number: not a varint of 64 bits"},
		{[]byte{2}, func(r *Reader) { r.ShortestUvarint(1, "count") }, "count is 2; at most 1 is allowed"},
		{[]byte{0x81, 0}, func(r *Reader) { r.ShortestUvarint(1, "count") }, "count: not the shortest form"},
		{[]byte{1, 2}, func(*Reader) {}, "2 extra bytes at the end"},
	} {
		r := NewReader(tt.b)
		tt.read(&r)
		if err := r.End(); err == nil || err.Error() != tt.want {
			t.Errorf("%x: the error is %v; want %s", tt.b, err, tt.want)
		}
	}
}

func TestKeepsFirstError(t *testing.T) {
	r := NewReader(bytes.Repeat([]byte{1}, 20))
	r.Check(nil)
	r.Check(io.EOF)
	r.Check(io.ErrShortBuffer)
	r.Failf("later")
	if r.Len() != 0 || r.Byte("x") != 0 || r.Uvarint(1) != 0 || r.BigEndian64("x") != 0 || r.Bytes(1) != nil {
		t.Error("a value is read after an error")
	}
	if err := r.End(); !errors.Is(err, io.EOF) {
		t.Errorf("the error is %v; want the first one", err)
	}
}
