package exec

import (
	"bytes"
	"math/big"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// bitField is an integer in a string, with what BITFIELD does to it.
type bitField struct {
	action   string // get, set or incrby
	overflow string // wrap, sat or fail
	isSigned bool
	width    int64 // in bits
	offset   int64 // of the highest bit
	operand  int64
}

// parseBitFields returns the operations of BITFIELD, or an error line.
func parseBitFields(args [][]byte) (all []bitField, line string) {
	arguments := map[string]int{"get": 2, "set": 3, "incrby": 3, "overflow": 1}
	overflow := "wrap"
	for len(args) > 0 && line == "" {
		var memory [32]byte
		action := string(syntax.Lower(args[0], &memory))
		n := arguments[action]
		if n == 0 || n >= len(args) {
			return nil, syntax.ErrSyntax
		}
		if action == "overflow" {
			if overflow = string(syntax.Lower(args[1], &memory)); !slices.Contains([]string{"wrap", "sat", "fail"}, overflow) {
				line = "ERR Invalid OVERFLOW type specified"
			}
		} else {
			f := bitField{action: action, overflow: overflow}
			line = f.parse(args[1 : 1+n])
			all = append(all, f)
		}
		args = args[1+n:]
	}
	return all, line
}

// parse reads a type, an offset, and perhaps an operand. It returns an error line or nothing.
func (f *bitField) parse(args [][]byte) (line string) {
	width, isUnsigned := bytes.CutPrefix(args[0], []byte("u"))
	if !isUnsigned {
		width, f.isSigned = bytes.CutPrefix(args[0], []byte("i"))
	}
	f.width, _ = types.Number(width)
	if fits := isUnsigned && f.width < 64 || f.isSigned && f.width <= 64; !fits || f.width < 1 {
		return "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
	}
	offset, countsFields := bytes.CutPrefix(args[1], []byte("#"))
	if f.offset, line = parseBitOffset(offset); line != "" {
		return line
	}
	if countsFields {
		f.offset *= f.width
	}
	if f.offset > maxBitOffset {
		return errBitOffset
	}
	if len(args) > 2 {
		f.operand, line = parseInteger(args[2])
	}
	return line
}

func (f *bitField) get(data []byte) (n int64) {
	if f.isSigned {
		n = -int64(bitAt(data, f.offset))
	}
	for i := range f.width {
		n = n<<1 | int64(bitAt(data, f.offset+i))
	}
	return n
}

// put stores the lowest bits of a number.
func (f *bitField) put(data []byte, n int64) {
	for i := range f.width {
		putBit(data, f.offset+i, byte(n>>(f.width-1-i)&1))
	}
}

// limits returns the lowest and the highest number of the field.
func (f *bitField) limits() (lowest, highest int64) {
	if f.isSigned {
		return -1 << (f.width - 1), 1<<(f.width-1) - 1
	}
	return 0, 1<<f.width - 1
}

// apply executes the operation, and returns its reply.
func (f *bitField) apply(data []byte) Reply {
	old := f.get(data)
	wrapped, exact := f.operand, big.NewInt(f.operand)
	switch {
	case f.action == "get":
		return Integer(old)
	case f.action == "incrby":
		wrapped += old
		exact.Add(exact, big.NewInt(old))
	case !f.isSigned: // Redis takes a negative number for a large one
		exact.SetUint64(uint64(f.operand))
	}
	lowest, highest := f.limits()
	isLow, isHigh := exact.Cmp(big.NewInt(lowest)) < 0, exact.Cmp(big.NewInt(highest)) > 0
	switch {
	case f.overflow == "wrap", !isLow && !isHigh:
		f.put(data, wrapped)
	case f.overflow == "fail":
		return Reply{}
	case isLow:
		f.put(data, lowest)
	default:
		f.put(data, highest)
	}
	if f.action == "set" {
		return Integer(old)
	}
	return Integer(f.get(data))
}

func bitfield(k *key, args [][]byte) Reply {
	all, line := parseBitFields(args)
	lastWritten := int64(-1)
	for _, f := range all {
		if f.action != "get" {
			lastWritten = max(lastWritten, f.offset+f.width-1)
		}
	}
	switch {
	case line != "":
		return Error(line)
	case lastWritten >= 0 && k.command == "bitfield_ro":
		return Error("ERR BITFIELD_RO only supports the GET subcommand")
	case k.isNot(kinds.String):
		return Error(syntax.ErrWrongType)
	}
	data := k.Data
	if lastWritten >= 0 {
		if data = k.copyWithBit(lastWritten); data == nil {
			return k.tooLarge()
		}
	}
	reply := collect(len(all), func(i int) Reply { return all[i].apply(data) })
	if !slices.Equal(data, k.Data) {
		k.put(kinds.String, data)
	}
	return reply
}
