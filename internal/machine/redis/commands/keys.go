package commands

import (
	"iter"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Keys says which arguments of a command are keys.
type Keys uint8

// The positions of keys.
const (
	NoKey         Keys = iota
	OneKey             // the first argument
	TwoKeys            // the first two
	OnlyKeys           // all
	Pairs              // all arguments are keys, each followed by a value
	SecondKey          // the argument after a subcommand, if there is one
	Counted            // the second argument is the number of keys, which follow it
	CountedFirst       // the first argument is that number
	KeyAndCounted      // the first argument is a key, and the second one is the number of further keys
	CountedSecond      // as Counted, but the first argument is a timeout
	BeforeLast         // all but the last one
	AfterFirst         // all but the first one
	AfterStreams       // the first half of those behind the option STREAMS
)

// Positions returns the first and the last key among the arguments, and the distance of two keys, as COMMAND does. The name is at
// position 0. last counts from the end if it is negative. Keys that follow their number are left out; without other keys, all are 0.
func (k Keys) Positions() (first, last, step int) {
	switch k {
	case OneKey, KeyAndCounted:
		return 1, 1, 1
	case TwoKeys:
		return 1, 2, 1
	case OnlyKeys:
		return 1, -1, 1
	case Pairs:
		return 1, -1, 2
	case SecondKey:
		return 2, 2, 1
	case BeforeLast:
		return 1, -2, 1
	case AfterFirst:
		return 2, -1, 1
	default:
		return 0, 0, 0
	}
}

// CountAt returns the position of the argument that has the number of keys, or 0.
func (k Keys) CountAt() int {
	switch k {
	case CountedFirst:
		return 1
	case Counted, KeyAndCounted, CountedSecond:
		return 2
	default:
		return 0
	}
}

// Count returns the number of keys that follow CountAt. It is 0 if the command has no such number, or a wrong one.
func (k Keys) Count(args [][]byte) int {
	at := k.CountAt()
	if at == 0 {
		return 0
	}
	n, isNumber := types.Number(args[at])
	if !isNumber || n < 0 || n >= int64(len(args)-at) {
		return 0
	}
	return int(n)
}

// In returns the keys in the arguments of a command. These begin with its name, and match its arity.
func (k Keys) In(args [][]byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		first, last, step := k.Positions()
		if last < 0 {
			last += len(args)
		}
		last = min(last, len(args)-1) // MEMORY has a key only in some forms
		for i := first; first > 0 && i <= last; i += step {
			if !yield(args[i]) {
				return
			}
		}
		for _, key := range k.movable(args) {
			if !yield(key) {
				return
			}
		}
	}
}

// AreMovable reports whether the positions of some keys depend on other arguments.
func (k Keys) AreMovable() bool { return k.CountAt() > 0 || k == AfterStreams }

// movable returns the keys whose positions depend on other arguments.
func (k Keys) movable(args [][]byte) [][]byte {
	if k != AfterStreams {
		return args[k.CountAt()+1:][:k.Count(args)]
	}
	is := func(i int, word string) bool { return strings.EqualFold(string(args[i]), word) }
	for i := 1; i < len(args); i++ {
		switch rest := args[i+1:]; {
		case is(i, "group"):
			i += 2
		case is(i, "block"), is(i, "count"):
			i++
		case is(i, "streams") && len(rest)%2 == 0:
			return rest[:len(rest)/2]
		case !is(i, "noack"):
			return nil
		}
	}
	return nil
}
