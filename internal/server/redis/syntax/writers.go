package syntax

import "github.com/dynamo-kv/dynamo/internal/model/types"

// Writer describes a command that changes a key, in database 0 and in those with guarded keys.
type Writer struct {
	Name       string // in lower case
	Arity      int    // see HasArity
	Kind       Kind
	ShowsValue bool // in every form, so it needs the right to read
	parse      parser
	About      string // for people, as the command works in database 0
}

// Kind says what a Write does, and what it replies. Executors have a case for each kind, and none for single commands.
type Kind uint8

// The kinds of writes, each with one of its commands.
const (
	Store             Kind = iota // SET
	StoreIfMissing                // SETNX
	StoreEach                     // MSET
	DeleteEach                    // DEL
	GetAndDelete                  // GETDEL
	GetAndExpire                  // GETEX
	Expire                        // EXPIRE
	Persist                       // PERSIST
	Add                           // INCRBY
	PutMembers                    // SADD
	RemoveMembers                 // SREM
	PutFields                     // HSET
	PutFieldsOK                   // HMSET
	PutFieldIfMissing             // HSETNX
	RemoveFields                  // HDEL
	AddToField                    // HINCRBY
)

// Writers returns all such commands. Those that only guarded keys have are in package onekey.
func Writers() []*Writer {
	const shows, hides = true, false
	return []*Writer{
		{"set", -3, Store, hides, parseSet, "replaces a value; with EX, PX, EXAT, PXAT, KEEPTTL and GET"},
		{"setex", 4, Store, hides, parseTimeAndValue(Seconds), "SET with EX"},
		{"psetex", 4, Store, hides, parseTimeAndValue(Milliseconds), "SET with PX"},
		{"getset", 3, Store, shows, parseValue(SetOptions{Get: true}), "SET with GET"},
		{"setnx", 3, StoreIfMissing, hides, parseValue(SetOptions{NX: true}), "SET with NX"},
		MSet(),
		{"del", -2, DeleteEach, hides, parseOperands, "deletes keys"},
		{"unlink", -2, DeleteEach, hides, parseOperands, "DEL"},
		{"getdel", 2, GetAndDelete, shows, parseOperands, "reads and deletes a key"},
		{"getex", -2, GetAndExpire, shows, parseGetEx, "reads a value and changes when it expires"},

		{"expire", -3, Expire, hides, parseExpire(Seconds), "sets when a value expires"},
		{"pexpire", -3, Expire, hides, parseExpire(Milliseconds), "sets when a value expires"},
		{"expireat", -3, Expire, hides, parseExpire(UnixSeconds), "sets when a value expires"},
		{"pexpireat", -3, Expire, hides, parseExpire(UnixMilliseconds), "sets when a value expires"},
		{"persist", 2, Persist, hides, parseOperands, "removes a value's TTL"},

		{"incr", 2, Add, shows, parseFixedNumber(1), "adds 1 to a number"},
		{"decr", 2, Add, shows, parseFixedNumber(-1), "subtracts 1 from a number"},
		{"incrby", 3, Add, shows, parseNumber(1), "adds to a number"},
		{"decrby", 3, Add, shows, parseNumber(-1), "subtracts from a number"},

		{"sadd", -3, PutMembers, hides, parseOperands, "adds members to a set"},
		{"srem", -3, RemoveMembers, hides, parseOperands, "removes members from a set"},

		{"hset", -4, PutFields, hides, parsePairs("hset"), "sets fields of a hash"},
		{"hmset", -4, PutFieldsOK, hides, parsePairs("hmset"), "HSET with the reply OK"},
		{"hsetnx", 4, PutFieldIfMissing, hides, parseOperands, "sets a field unless it exists"},
		{"hdel", -3, RemoveFields, hides, parseOperands, "removes fields from a hash"},
		{"hincrby", 4, AddToField, shows, parseNumber(1), "adds to the number in a field"},
	}
}

// MSet returns the command MSET, on which MSETNX builds.
func MSet() *Writer {
	return &Writer{Name: "mset", Arity: -3, Kind: StoreEach, parse: parseMSet, About: "writes several keys, each independently"}
}

// Parse parses the arguments that follow the first key. The caller has checked the arity.
func (c *Writer) Parse(args [][]byte) Write {
	w := c.parse(args)
	w.Writer = c
	return w
}

// KeyStep returns the distance of two keys in the arguments, or 0 if only the first one is a key.
func (k Kind) KeyStep() int {
	switch k {
	case DeleteEach:
		return 1
	case StoreEach:
		return 2
	default:
		return 0
	}
}

// Type returns the type of the counter, set or hash that the kind changes. It is types.None for other kinds.
func (k Kind) Type() types.Type {
	switch k {
	case Add:
		return types.Value
	case PutMembers, RemoveMembers:
		return types.Set
	case PutFields, PutFieldsOK, PutFieldIfMissing, RemoveFields, AddToField:
		return types.Map
	default:
		return types.None
	}
}
