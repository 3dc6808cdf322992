package syntax

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Write is a parsed command that changes a key. It shares the memory of the arguments. It depends on neither the time nor the
// value, so a command that runs again need not be parsed again.
//
// Its methods take it by value, and it has less than 128 bytes, so that a closure can keep it without an allocation.
type Write struct {
	*Writer
	SetOptions
	Only     types.Condition // of EXPIRE
	Operands [][]byte        // the value; or the members or fields; or fields and values in turns
	Number   int64           // to add
	Unit     Unit            // of the time; zero: the command has no time

	// fault is the error line for the first wrong argument other than the time. The later arguments were not parsed.
	fault   string
	persist bool   // the option of GETEX
	time    []byte // the argument that says when the key expires
}

// SetOptions has the options of SET beside its time.
type SetOptions struct {
	KeepTTL bool
	Get     bool // reply with the value before
	NX, XX  bool // write only if the key is missing, or only if it exists
}

// Resolve returns the expiry of a write that runs at the time now, or the error line for its first wrong argument.
func (w Write) Resolve(now int64) (Expiry, string) {
	if !w.hasTime() {
		return Expiry{Given: w.persist}, w.fault
	}
	e, line := parseExpiry(w.time, w.Unit, w.Name, now)
	switch {
	case line != "": // parsing stops at a fault, so the time came before it
		return e, line
	case e.At == Past && w.Kind != Expire: // only EXPIRE takes a number below 1
		return e, invalidExpiry(w.Name)
	}
	return e, w.fault
}

// DefersError reports whether the error of Resolve is the reply only if the key is a string. Redis treats a wrong time of GETEX so.
func (w Write) DefersError() bool { return w.Kind == GetAndExpire && w.fault == "" }

func (w Write) hasTime() bool { return w.Unit != Unit{} }

// Value returns the string that the write stores.
func (w Write) Value() []byte { return w.Operands[0] }

// Update returns what a write of a counter, set or hash does to a key of database 100. Its arguments must be valid.
func (w Write) Update() types.Update {
	u := types.Update{Type: w.Kind.Type()}
	switch w.Kind {
	case Add:
		u.Changes = []types.Change{{Action: types.Add, Number: w.Number}}
	case AddToField:
		u.Changes = []types.Change{{Action: types.Add, Field: w.Operands[0], Number: w.Number}}
	case PutMembers:
		u.Changes = changeEach(types.Put, w.Operands)
	case RemoveMembers, RemoveFields:
		u.Changes = changeEach(types.Remove, w.Operands)
	case PutFields, PutFieldsOK, PutFieldIfMissing:
		u.Changes = putPairs(w.Operands)
	default:
		panic("syntax: " + w.Name + " changes no counter, set or hash")
	}
	return u
}

// parser parses the arguments that follow the key. Their number fits the arity of the command.
type parser func(args [][]byte) Write

func parseOperands(args [][]byte) Write { return Write{Operands: args} }

func parsePairs(name string) parser {
	return func(args [][]byte) Write {
		if len(args)%2 != 0 {
			return Write{fault: WrongArity(name)}
		}
		return Write{Operands: args}
	}
}

func parseSet(args [][]byte) Write {
	w := Write{Operands: args[:1]}
	for i := 1; i < len(args); i++ {
		switch arg := args[i]; {
		case Is(arg, "nx") && !w.XX:
			w.NX = true
		case Is(arg, "xx") && !w.NX:
			w.XX = true
		case Is(arg, "get"):
			w.Get = true
		case Is(arg, "keepttl") && !w.hasTime():
			w.KeepTTL = true
		default:
			unit, isUnit := unitOf(arg)
			if !isUnit || w.hasTime() || w.KeepTTL || i+1 == len(args) {
				w.fault = ErrSyntax
				return w
			}
			i++
			w.time = args[i]
			w.Unit = unit
		}
	}
	return w
}

// parseValue is for a command that is SET with fixed options.
func parseValue(o SetOptions) parser {
	return func(args [][]byte) Write { return Write{Operands: args, SetOptions: o} }
}

func parseTimeAndValue(u Unit) parser {
	return func(args [][]byte) Write { return Write{time: args[0], Unit: u, Operands: args[1:]} }
}

// parseMSet returns the write for an MSET whose keys are all the same: the last value counts.
func parseMSet(args [][]byte) Write {
	if len(args)%2 == 0 {
		return Write{fault: WrongArity("mset")}
	}
	return Write{Operands: args[len(args)-1:]}
}

func parseGetEx(options [][]byte) Write {
	if len(options) == 0 {
		return Write{}
	}
	u, isUnit := unitOf(options[0])
	switch {
	case len(options) == 1 && Is(options[0], "persist"):
		return Write{persist: true}
	case len(options) != 2 || !isUnit:
		return Write{fault: ErrSyntax}
	}
	return Write{time: options[1], Unit: u}
}

func parseExpire(u Unit) parser {
	return func(args [][]byte) Write {
		only, line := parseConditions(args[1:])
		if line != "" { // Redis reports a wrong option before a wrong time
			return Write{fault: line}
		}
		return Write{time: args[0], Unit: u, Only: only}
	}
}

func parseFixedNumber(n int64) parser {
	return func([][]byte) Write { return Write{Number: n} }
}

// parseNumber is for a command whose last argument is a number to add, or with the sign -1 to subtract.
func parseNumber(sign int64) parser {
	return func(args [][]byte) Write {
		last := len(args) - 1
		n, isNumber := types.Number(args[last])
		switch {
		case !isNumber:
			return Write{fault: ErrInteger}
		case n == math.MinInt64 && sign < 0:
			return Write{fault: ErrDecrement}
		}
		return Write{Operands: args[:last], Number: sign * n}
	}
}

// ShowsString reports whether the reply is the string that the key had.
func (w *Write) ShowsString() bool { return w.Get || w.Kind == GetAndDelete || w.Kind == GetAndExpire }
