package lua

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/lua/number"
)

// The library struct converts between values and binary records. Sizes and the default byte order are those of Redis on x86-64.

const (
	wordBytes       = 8
	maxIntegerBytes = 32
)

func structLibrary() *Table {
	return NewLibrary("struct", Functions{"pack": structPack, "unpack": structUnpack, "size": structSize}, nil)
}

// slot is a part of a binary record.
type slot struct {
	letter    byte // of the format
	size      int  // in bytes; 0: the value decides
	alignment int  // a power of two
	bigEndian bool
}

// slots returns the parts of the format in the first argument.
func (s *State) slots() iter.Seq[slot] {
	format := UntilZero(s.textArg(1))
	return func(yield func(slot) bool) {
		next := slot{alignment: 1}
		for format != "" {
			s.CheckTime()
			next.letter, format = format[0], format[1:]
			switch next.letter {
			case ' ':
			case '<', '>':
				next.bigEndian = next.letter == '>'
			case '!':
				next.alignment = s.takeSize(&format, wordBytes)
				if next.alignment == 0 || next.alignment&(next.alignment-1) != 0 {
					s.failCall("alignment %d is not a power of 2", next.alignment)
				}
			default:
				if next.size = s.slotSize(next.letter, &format); !yield(next) {
					return
				}
			}
		}
	}
}

// slotSize returns the size for a letter. It removes a number that belongs to the letter from the rest of the format.
func (s *State) slotSize(letter byte, format *string) int {
	switch letter {
	case 'b', 'B', 'x':
		return 1
	case 'h', 'H':
		return 2
	case 'f':
		return 4
	case 'l', 'L', 'T', 'd':
		return wordBytes
	case 'c':
		return s.takeSize(format, 1)
	case 'i', 'I':
		size := s.takeSize(format, 4)
		if size > maxIntegerBytes {
			s.failCall("integral size %d is larger than limit of %d", size, maxIntegerBytes)
		}
		return size
	}
	s.checkArg(letter == 's', 1, fmt.Sprintf("invalid format option '%c'", letter))
	return 0
}

// takeSize removes the number at the start of a format and returns it, or returns a default.
func (s *State) takeSize(format *string, otherwise int) int {
	rest := strings.TrimLeft(*format, "0123456789")
	digits := strings.TrimSuffix(*format, rest)
	if digits == "" {
		return otherwise
	}
	size, err := strconv.ParseInt(digits, 10, 32)
	if err != nil {
		s.failCall("integral size overflow")
	}
	*format = rest
	return int(size)
}

// padding returns the number of unused bytes before the slot, if the record has a length so far.
func (p slot) padding(length int) int {
	if p.size == 0 || p.letter == 'c' {
		return 0
	}
	step := min(p.size, p.alignment)
	return (step - length&(step-1)) & (step - 1)
}

// order converts bytes between little-endian and the byte order of the slot, in place.
func (p slot) order(b []byte) []byte {
	if p.bigEndian {
		slices.Reverse(b)
	}
	return b
}

func (p slot) encodeNumber(f float64) string {
	var bits uint64
	switch {
	case p.letter == 'f':
		bits = uint64(math.Float32bits(float32(f)))
	case p.letter == 'd':
		bits = math.Float64bits(f)
	case f >= 1<<63:
		bits = uint64(number.Int64(f-(1<<63))) ^ 1<<63
	default:
		bits = uint64(number.Int64(f))
	}
	var b [maxIntegerBytes]byte
	binary.LittleEndian.PutUint64(b[:], bits)
	return string(p.order(b[:p.size]))
}

func (p slot) decodeNumber(data string) Number {
	var b [wordBytes]byte
	copy(b[:], p.order([]byte(data[:p.size])))
	bits := binary.LittleEndian.Uint64(b[:])
	switch p.letter {
	case 'f':
		return Number(math.Float32frombits(uint32(bits)))
	case 'd':
		return Number(math.Float64frombits(bits))
	case 'b', 'h', 'i', 'l':
		unused := 8 * max(0, wordBytes-p.size)
		return Number(int64(bits<<unused) >> unused)
	}
	return Number(bits)
}

func structPack(s *State) int {
	record, arg := buffer{s: s}, 2
	for p := range s.slots() {
		record.write(strings.Repeat("\x00", p.padding(record.text.Len())))
		switch {
		case p.letter == 'x':
			record.write("\x00")
			continue
		case p.letter == 's':
			record.write(s.textArg(arg))
			record.write("\x00")
		case p.letter != 'c':
			record.write(p.encodeNumber(s.numberArg(arg)))
		case p.size == 0:
			record.write(s.textArg(arg))
		default:
			s.checkArg(len(s.textArg(arg)) >= p.size, arg+1, "string too short") // Redis names the next argument
			record.write(s.textArg(arg)[:p.size])
		}
		arg++
	}
	return s.Return(record.finish())
}

// structUnpack returns the values of a record, and the position after it.
func structUnpack(s *State) int {
	slots, data, start := s.slots(), s.textArg(2), optional(s, s.int64Arg, 3, 1)
	s.checkArg(start != 0, 3, "offset must be 1 or greater")
	s.checkArg(start > 0 && start <= int64(len(data))+1, 2, "data string too short")
	at, base := int(start-1), s.top
	for p := range slots {
		at += p.padding(at)
		if p.letter == 'c' && p.size == 0 {
			p.size = s.popSize(base)
		}
		s.checkArg(p.size >= 0 && p.size <= len(data)-at, 2, "data string too short")
		if !s.canReturn(int64(s.top-base) + 2) {
			s.failCall("stack overflow (too many results)")
		}
		at += s.pushSlot(p, data[at:])
	}
	s.push(Number(at + 1))
	return s.top - base
}

// popSize takes back the latest result above base, which is the length of the next string.
func (s *State) popSize(base int) int {
	size, isNumber := toNumber(s.stack[s.top-1])
	if s.top == base || !isNumber {
		s.failCall("format 'c0' needs a previous size")
	}
	s.pop()
	return int(number.Int64(size))
}

// pushSlot pushes the value at the start of data, and returns how many bytes it has.
func (s *State) pushSlot(p slot, data string) int {
	switch p.letter {
	case 'x':
	case 'c':
		s.push(s.NewString(strings.Clone(data[:p.size])))
	case 's':
		text, _, ended := strings.Cut(data, "\x00")
		if !ended {
			s.failCall("unfinished string in data")
		}
		s.push(s.NewString(strings.Clone(text)))
		return len(text) + 1
	default:
		s.push(p.decodeNumber(data))
	}
	return p.size
}

func structSize(s *State) int {
	size := 0
	for p := range s.slots() {
		s.checkArg(p.letter != 's', 1, "option 's' has no fixed size")
		s.checkArg(p.letter != 'c' || p.size > 0, 1, "option 'c0' has no fixed size")
		size += p.padding(size) + p.size
	}
	return s.Return(Number(size))
}
