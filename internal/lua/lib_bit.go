package lua

import (
	"fmt"
	"math"
	"math/bits"
	"strings"
)

// The library bit has the functions of LuaBitOp. They work on 32 bits, and their results are signed.

func bitLibrary() *Table {
	return NewLibrary("bit", Functions{
		"tobit": bitUnary(func(x uint32) uint32 { return x }),
		"bnot":  bitUnary(func(x uint32) uint32 { return ^x }),
		"bswap": bitUnary(bits.ReverseBytes32),

		"band": bitFold(func(x, y uint32) uint32 { return x & y }),
		"bor":  bitFold(func(x, y uint32) uint32 { return x | y }),
		"bxor": bitFold(func(x, y uint32) uint32 { return x ^ y }),

		"lshift":  bitShift(func(x uint32, n int) uint32 { return x << n }),
		"rshift":  bitShift(func(x uint32, n int) uint32 { return x >> n }),
		"arshift": bitShift(func(x uint32, n int) uint32 { return uint32(int32(x) >> n) }),
		"rol":     bitShift(bits.RotateLeft32),
		"ror":     bitShift(func(x uint32, n int) uint32 { return bits.RotateLeft32(x, -n) }),

		"tohex": bitToHex,
	}, nil)
}

// bitsArg returns the lower 32 bits of a rounded number.
func (s *State) bitsArg(i int) uint32 {
	// The last bit of this sum has the value 1, so the addition rounds. From 2^51 on the result is as wrong as in Redis.
	return uint32(math.Float64bits(s.numberArg(i) + 3<<51))
}

func (s *State) returnBits(x uint32) int { return s.Return(Number(int32(x))) }

func bitUnary(f func(uint32) uint32) Native {
	return func(s *State) int { return s.returnBits(f(s.bitsArg(1))) }
}

func bitFold(combine func(x, y uint32) uint32) Native {
	return func(s *State) int {
		result := s.bitsArg(1)
		for i := len(s.Args()); i > 1; i-- { // of several wrong arguments, Redis names the last
			result = combine(result, s.bitsArg(i))
		}
		return s.returnBits(result)
	}
}

func bitShift(shift func(x uint32, n int) uint32) Native {
	return func(s *State) int {
		x := s.bitsArg(1)
		return s.returnBits(shift(x, int(s.bitsArg(2)%32)))
	}
}

// bitToHex returns the last digits of a number, at most eight. A negative count asks for upper case.
func bitToHex(s *State) int {
	digits := fmt.Sprintf("%08x", s.bitsArg(1))
	count := int64(len(digits))
	if len(s.Args()) > 1 {
		count = int64(int32(s.bitsArg(2)))
	}
	if count < 0 {
		digits = strings.ToUpper(digits)
		count = -count
	}
	return s.returnText(digits[max(0, int64(len(digits))-count):])
}
