package lua

import (
	"errors"
	"math"

	"github.com/tinylib/msgp/msgp"

	"github.com/dynamo-kv/dynamo/internal/lua/number"
)

// The library cmsgpack converts between values and MessagePack. Package msgp reads and writes the format.

// maxPackedDepth is the number of nested tables that pack writes. Deeper ones become nil, so a table may contain itself.
const maxPackedDepth = 16

func msgpackLibrary() *Table {
	functions := Functions{"pack": msgpackPack, "unpack": msgpackUnpack, "unpack_one": msgpackUnpackOne, "unpack_limit": msgpackUnpackLimit}
	return NewLibrary("cmsgpack", functions, Fields{"_NAME": sharedString("cmsgpack"), "_VERSION": sharedString("lua-cmsgpack 0.4.0")})
}

type msgpackEncoder struct {
	s        *State
	out      []byte
	reserved int // the bytes of out that count as memory of the run
}

func msgpackPack(s *State) int {
	count := len(s.Args())
	s.checkArg(count > 0, 0, "MessagePack pack needs input.")
	s.checkArg(s.canReturn(int64(count)), 0, "Too many arguments for MessagePack pack.")
	e := msgpackEncoder{s: s}
	for i := range count {
		e.value(s.Arg(i+1), 0)
	}
	e.reserve(0)
	s.allocate(stringBytes)
	return s.Return(&String{text: string(e.out)})
}

// reserve counts the output so far, and further bytes that are about to be written, against the limits of the run.
func (e *msgpackEncoder) reserve(further int) {
	e.s.CheckTime()
	size := len(e.out) + further
	e.s.Reserve(size - e.reserved)
	e.reserved = size
}

func (e *msgpackEncoder) value(v Value, depth int) {
	e.reserve(0)
	switch v := v.(type) {
	case Boolean:
		e.out = msgp.AppendBool(e.out, bool(v))
	case Number:
		e.out = appendPackedNumber(e.out, float64(v))
	case *String:
		e.reserve(len(v.text))
		e.out = msgp.AppendString(e.out, v.text)
	case *Table:
		e.table(v, depth+1)
	default:
		e.out = msgp.AppendNil(e.out)
	}
}

// appendPackedNumber writes a whole number as the shortest integer, and any other as the shortest float that keeps its value.
func appendPackedNumber(out []byte, f float64) []byte {
	n := number.Int64(f)
	switch isWhole := float64(n) == f; {
	case isWhole && n >= 0:
		return msgp.AppendUint64(out, uint64(n))
	case isWhole:
		return msgp.AppendInt64(out, n)
	case float64(float32(f)) == f:
		return msgp.AppendFloat32(out, float32(f))
	}
	return msgp.AppendFloat64(out, f)
}

func (e *msgpackEncoder) table(t *Table, depth int) {
	if depth > maxPackedDepth {
		e.out = msgp.AppendNil(e.out)
		return
	}
	count, isList := countEntries(t)
	if isList {
		e.out = msgp.AppendArrayHeader(e.out, uint32(count))
		for i := range count {
			e.value(t.Item(i+1), depth)
		}
		return
	}
	e.out = msgp.AppendMapHeader(e.out, uint32(count))
	written := 0
	for key, value := range t.All() {
		e.value(key, depth)
		e.value(value, depth)
		written++
	}
	// A census can clear entries of a weak table after the header has counted them.
	for ; written < count; written++ {
		e.out = msgp.AppendNil(msgp.AppendBool(e.out, false))
	}
}

// countEntries returns the number of entries of a table, and whether its keys are the numbers from 1 to that count.
func countEntries(t *Table) (count int, isList bool) {
	largest, isList := 0, true
	for key := range t.All() {
		i, isIndex := arrayIndex(key, math.MaxInt32)
		isList = isList && isIndex
		largest = max(largest, i+1)
		count++
	}
	return count, isList && largest == count
}

func msgpackUnpack(s *State) int { return s.unpackValues(len(s.Args()), 0, 0) }

func msgpackUnpackOne(s *State) int { return s.unpackValues(1, 1, optional(s, s.int64Arg, 2, 0)) }

func msgpackUnpackLimit(s *State) int {
	limit := s.int64Arg(2)
	return s.unpackValues(1, limit, optional(s, s.int64Arg, 3, 0))
}

// unpackValues returns up to limit values from an offset in the first argument, preceded by the offset of the rest, or by -1 at
// the end. If limit and offset are both 0, it returns all values and no offset. keptArgs arguments count towards maxValues.
func (s *State) unpackValues(keptArgs int, limit, offset int64) int {
	text := s.textArg(1)
	switch {
	case offset < 0 || limit < 0:
		s.failCall("Invalid request to unpack with offset of %d and limit of %d.", int32(offset), len(text)) // Redis names the length
	case offset > int64(len(text)):
		s.failCall("Start offset %d greater than input length %d.", int32(offset), len(text))
	}
	base := s.top
	wantsAll := limit == 0 && offset == 0
	if !wantsAll {
		s.push(nil) // becomes the offset
	}
	// The decoder only reads the bytes. Copying them would make a loop of unpack_one take quadratic time.
	d := msgpackDecoder{s: s, rest: msgp.UnsafeBytes(text[offset:]), full: s.top + maxValues - keptArgs}
	for count := int64(0); len(d.rest) > 0 && (wantsAll || count < limit); count++ {
		d.pushValue()
	}
	if !wantsAll {
		d.checkSpace("in function mp_unpack_full")
		s.stack[base] = Number(-1)
		if len(d.rest) > 0 {
			s.stack[base] = Number(len(text) - len(d.rest))
		}
	}
	return s.top - base
}

// msgpackDecoder keeps the results, and the tables and keys that are not complete, on the stack. So their memory counts, and
// the limit of the stack also limits the nesting.
type msgpackDecoder struct {
	s    *State
	rest []byte
	full int // the value of State.top at which no further value fits
}

// advance continues after an item that package msgp has read, or raises its error.
func (d *msgpackDecoder) advance(rest []byte, err error) {
	switch {
	case errors.Is(err, msgp.ErrShortBytes):
		d.s.failCall("Missing bytes in input.")
	case err != nil:
		d.s.failCall("Bad data format in input.")
	}
	d.rest = rest
}

// readPacked returns the next item, which one of the functions of package msgp reads.
func readPacked[T any](d *msgpackDecoder, read func([]byte) (T, []byte, error)) T {
	item, rest, err := read(d.rest)
	d.advance(rest, err)
	return item
}

func (d *msgpackDecoder) checkSpace(problem string) {
	if d.s.top >= d.full {
		d.s.failCall("stack overflow (%s)", problem)
	}
}

func (d *msgpackDecoder) pushValue() {
	d.s.CheckTime()
	if len(d.rest) == 0 {
		d.advance(nil, msgp.ErrShortBytes)
	}
	d.checkSpace("too many return values at once; use unpack_one or unpack_limit instead.")
	switch msgp.NextType(d.rest) {
	case msgp.ArrayType:
		d.pushArray(readPacked(d, msgp.ReadArrayHeaderBytes))
	case msgp.MapType:
		d.pushMap(readPacked(d, msgp.ReadMapHeaderBytes))
	case msgp.StrType:
		d.s.push(d.s.NewString(string(readPacked(d, msgp.ReadStringZC))))
	case msgp.BoolType:
		d.s.push(Boolean(readPacked(d, msgp.ReadBoolBytes)))
	case msgp.IntType:
		d.s.push(Number(readPacked(d, msgp.ReadInt64Bytes)))
	case msgp.UintType:
		d.s.push(Number(int64(readPacked(d, msgp.ReadUint64Bytes)))) // overflows, as in Redis
	case msgp.Float32Type, msgp.Float64Type:
		d.s.push(Number(readPacked(d, msgp.ReadFloat64Bytes)))
	default: // Redis refuses binary data and extensions, as this function does
		d.advance(msgp.ReadNilBytes(d.rest))
		d.s.push(nil)
	}
}

// pushArray reads the items of an array. The table grows with them, because the header may claim any number.
func (d *msgpackDecoder) pushArray(count uint32) {
	t := d.s.NewTable(0, 0)
	d.s.push(t)
	d.checkSpace("in function mp_decode_to_lua_array")
	for i := range count {
		d.s.push(Number(i + 1))
		d.readEntry(t)
	}
}

func (d *msgpackDecoder) pushMap(count uint32) {
	t := d.s.NewTable(0, 0)
	d.s.push(t)
	for range count {
		d.pushValue()
		d.readEntry(t)
	}
}

// readEntry reads a value, and stores it under the key that it takes from the stack.
func (d *msgpackDecoder) readEntry(t *Table) {
	d.pushValue()
	value := d.s.pop()
	key := d.s.pop()
	d.s.rawSet(t, key, value)
}
