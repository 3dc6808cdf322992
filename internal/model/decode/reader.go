package decode

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Reader reads values from the start of a slice, without copying it. After the first error no bytes are left, and all
// methods return zero values. A parameter named what is the name of the value in the error.
type Reader struct {
	rest []byte // nil after an error
	err  error
}

// NewReader returns a reader of b.
func NewReader(b []byte) Reader { return Reader{rest: b} }

// Rest returns the bytes that have not been read.
func (r *Reader) Rest() []byte { return r.rest }

// Len returns the number of bytes that have not been read.
func (r *Reader) Len() int { return len(r.rest) }

// Err returns the first error, or nil.
func (r *Reader) Err() error { return r.err }

// End returns the first error. Bytes that have not been read are an error too.
func (r *Reader) End() error {
	if len(r.rest) > 0 {
		r.Failf("%d extra bytes at the end", len(r.rest))
	}
	return r.err
}

// Check makes err the error of the reader, unless it is nil or there is an earlier one.
func (r *Reader) Check(err error) {
	if err != nil {
		r.fail(err)
	}
}

// Failf formats the error of the reader, unless there is an earlier one.
func (r *Reader) Failf(format string, args ...any) {
	if r.err == nil {
		r.fail(fmt.Errorf(format, args...))
	}
}

func (r *Reader) fail(err error) {
	if r.err == nil {
		r.rest, r.err = nil, err
	}
}

// shortError is formatted only when it is printed. A call of Failf would keep the compiler from inlining Take and Byte.
type shortError struct {
	what   string
	needed uint64
	left   int
}

func (e *shortError) Error() string {
	return fmt.Sprintf("%s: %d bytes needed, %d left", e.what, e.needed, e.left)
}

// Take reads n bytes. Appending to the result does not overwrite the following bytes.
func (r *Reader) Take(n uint64, what string) []byte {
	if n > uint64(len(r.rest)) {
		r.fail(&shortError{what, n, len(r.rest)})
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// Byte reads one byte.
func (r *Reader) Byte(what string) byte {
	if len(r.rest) == 0 {
		r.fail(&shortError{what, 1, 0})
		return 0
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return b
}

// LittleEndian64 reads a number of 8 bytes, with the lowest byte first.
func (r *Reader) LittleEndian64(what string) uint64 {
	if b := r.Take(8, what); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// BigEndian64 reads a number of 8 bytes, with the highest byte first.
func (r *Reader) BigEndian64(what string) uint64 {
	if b := r.Take(8, what); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// Uvarint reads an unsigned varint that is at most limit. It accepts forms that are longer than necessary.
func (r *Reader) Uvarint(limit uint64) uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > limit {
		r.failUvarint(v, n, limit, "a number")
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// ShortestUvarint reads an unsigned varint that is at most limit and has its shortest form. It is for formats in which
// each value has exactly one encoding.
func (r *Reader) ShortestUvarint(limit uint64, what string) uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > limit || n > 1 && r.rest[n-1] == 0 {
		r.failUvarint(v, n, limit, what)
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// failUvarint says why a varint is refused. v and n are the results of binary.Uvarint.
func (r *Reader) failUvarint(v uint64, n int, limit uint64, what string) {
	switch {
	case n == 0:
		r.Failf("it ends within %s", what)
	case n < 0:
		r.Failf("%s: not a varint of 64 bits", what)
	case v > limit:
		r.Failf("%s is %d; at most %d is allowed", what, v, limit)
	default:
		r.Failf("%s: not the shortest form", what)
	}
}

// Varint reads a signed varint, as binary.AppendVarint writes it.
func (r *Reader) Varint() int64 {
	v := r.Uvarint(math.MaxUint64)
	return int64(v>>1) ^ -int64(v&1)
}

// Bytes reads a length with Uvarint, and then takes that many bytes.
func (r *Reader) Bytes(limit uint64) []byte { return r.Take(r.Uvarint(limit), "a string") }
