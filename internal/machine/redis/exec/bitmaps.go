package exec

import (
	"math/bits"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// A bitmap is a string. Its bits count from the highest one of the first byte, and all bits behind its end are 0.

func bitmapHandlers() map[string]handler {
	return map[string]handler{
		"setbit":      setbit,
		"getbit":      getbit,
		"bitcount":    onString(bitcount),
		"bitpos":      bitpos,
		"bitfield":    bitfield,
		"bitfield_ro": bitfield,
	}
}

const (
	errBitOffset = "ERR bit offset is not an integer or out of range"

	// maxBitOffset is the last bit of the largest string in Redis.
	maxBitOffset = 1<<32 - 1
)

func bitAt(data []byte, offset int64) byte {
	if offset/8 >= int64(len(data)) {
		return 0
	}
	return data[offset/8] >> (7 - offset%8) & 1
}

func putBit(data []byte, offset int64, bit byte) {
	shift := 7 - offset%8
	data[offset/8] = data[offset/8]&^(1<<shift) | bit<<shift
}

// copyWithBit returns a copy of the key's string that is long enough for a bit, or nil if that exceeds the limit of values.
func (k *key) copyWithBit(offset int64) []byte {
	if offset/8 >= int64(max(k.MaxBytes, len(k.Data))) {
		return nil
	}
	data := make([]byte, max(len(k.Data), int(offset/8)+1))
	copy(data, k.Data)
	return data
}

func parseBitOffset(arg []byte) (offset int64, line string) {
	if offset, line = parseAtLeast(arg, 0, errBitOffset); offset > maxBitOffset {
		line = errBitOffset
	}
	return offset, line
}

func setbit(k *key, args [][]byte) Reply {
	offset, line := parseBitOffset(args[0])
	switch bit := string(args[1]); {
	case line != "":
		return Error(line)
	case bit != "0" && bit != "1":
		return Error("ERR bit is not an integer or out of range")
	case k.isNot(kinds.String):
		return Error(syntax.ErrWrongType)
	}
	data := k.copyWithBit(offset)
	if data == nil {
		return k.tooLarge()
	}
	old := bitAt(data, offset)
	putBit(data, offset, args[1][0]-'0')
	if !slices.Equal(data, k.Data) {
		k.put(kinds.String, data)
	}
	return Integer(int64(old))
}

func getbit(k *key, args [][]byte) Reply {
	switch offset, line := parseBitOffset(args[0]); {
	case line != "":
		return Error(line)
	case k.isNot(kinds.String):
		return Error(syntax.ErrWrongType)
	default:
		return Integer(int64(bitAt(k.Data, offset)))
	}
}

// bitRange has the arguments of BITCOUNT and BITPOS for a part of a string. Negative positions count from the end.
type bitRange struct {
	first, last int64
	unit        int64 // in bits
}

// parseBitRange reads as many of the first position, the last one and the unit as there are arguments.
func parseBitRange(args [][]byte) (r bitRange, line string) {
	r = bitRange{last: -1, unit: 8}
	ok1, ok2 := true, true
	if len(args) > 0 {
		r.first, ok1 = types.Number(args[0])
	}
	if len(args) > 1 {
		r.last, ok2 = types.Number(args[1])
	}
	switch {
	case len(args) > 3:
		line = syntax.ErrSyntax
	case !ok1 || !ok2:
		line = syntax.ErrInteger
	case len(args) == 3 && syntax.Is(args[2], "bit"):
		r.unit = 1
	case len(args) == 3 && !syntax.Is(args[2], "byte"):
		line = syntax.ErrSyntax
	}
	return r, line
}

// within returns the offsets of the range's first bit, and of the bit behind its last one. The first is not lower if it is empty.
func (r bitRange) within(data []byte) (first, end int64) {
	length := int64(len(data)) * 8 / r.unit
	position := func(n int64) int64 {
		if n < 0 {
			return max(0, n+length)
		}
		return min(n, length)
	}
	return position(r.first) * r.unit, min(position(r.last)+1, length) * r.unit
}

// isWholeByte reports whether a byte begins at an offset, and ends before another one.
func isWholeByte(offset, end int64) bool { return offset%8 == 0 && offset+8 <= end }

func bitcount(k *key, args [][]byte) Reply {
	r, line := parseBitRange(args)
	switch {
	case !k.Exists():
		return count(0)
	case len(args) == 1:
		return Error(syntax.ErrSyntax)
	case line != "":
		return Error(line)
	case r.last < r.first && r.first < 0: // also if both are before the first byte
		return count(0)
	}
	n := 0
	for offset, end := r.within(k.Data); offset < end; offset++ {
		if isWholeByte(offset, end) {
			n += bits.OnesCount8(k.Data[offset/8])
			offset += 7
		} else {
			n += int(bitAt(k.Data, offset))
		}
	}
	return count(n)
}

func bitpos(k *key, args [][]byte) Reply {
	bit, line := parseInteger(args[0])
	r, rangeLine := parseBitRange(args[1:])
	switch {
	case line != "":
		return Error(line)
	case bit != 0 && bit != 1:
		return Error("ERR The bit argument must be 1 or 0.")
	case !k.Exists():
		return Integer(-bit)
	case k.isNot(kinds.String):
		return Error(syntax.ErrWrongType)
	case rangeLine != "":
		return Error(rangeLine)
	}
	first, end := r.within(k.Data)
	withoutBit := byte(bit - 1)
	for offset := first; offset < end; offset++ {
		if isWholeByte(offset, end) && k.Data[offset/8] == withoutBit {
			offset += 7
		} else if int64(bitAt(k.Data, offset)) == bit {
			return Integer(offset)
		}
	}
	if hasLast := len(args) > 2; bit == 0 && !hasLast && first < end {
		return Integer(end)
	}
	return count(-1)
}

func bitop(vs *Values, args [][]byte, env Env) Reply {
	var memory [32]byte
	operation, sources := string(syntax.Lower(args[0], &memory)), args[2:]
	combine := map[string]func(a, b byte) byte{
		"and": func(a, b byte) byte { return a & b },
		"or":  func(a, b byte) byte { return a | b },
		"xor": func(a, b byte) byte { return a ^ b },
		"not": func(a, _ byte) byte { return ^a },
	}[operation]
	switch {
	case combine == nil:
		return Error(syntax.ErrSyntax)
	case operation == "not" && len(sources) > 1:
		return Error("ERR BITOP NOT must be called with a single source key.")
	case operation == "not":
		sources = [][]byte{sources[0], sources[0]}
	}
	length := 0
	for _, name := range sources {
		source := vs.view(name)
		if source.isNot(kinds.String) {
			return Error(syntax.ErrWrongType)
		}
		length = max(length, len(source.Data))
	}
	if length*(len(sources)-1) > maxCopiedBytes/2 {
		return tooManyCopies()
	}
	result, padded := make([]byte, length), make([]byte, length)
	copy(result, vs.view(sources[0]).Data)
	for _, name := range sources[1:] {
		clear(padded[copy(padded, vs.view(name).Data):])
		for i := range result {
			result[i] = combine(result[i], padded[i])
		}
	}
	return vs.replace(args[1], "bitop", env, func(k *key) Reply {
		if length > 0 {
			k.put(kinds.String, result)
		}
		return count(length)
	})
}
