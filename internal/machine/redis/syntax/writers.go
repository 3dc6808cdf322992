package syntax

import "github.com/dynamo-kv/dynamo/internal/model/types"

// Writer parses a command that changes a key, in database 100 and in those with guarded keys.
type Writer struct {
	Name  string // in lower case
	Kind  Kind
	parse parser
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

// Writers returns all such commands. Those that only guarded keys have are in package exec.
func Writers() []*Writer {
	return []*Writer{
		{"set", Store, parseSet},
		{"setex", Store, parseTimeAndValue(Seconds)},
		{"psetex", Store, parseTimeAndValue(Milliseconds)},
		{"getset", Store, parseValue(SetOptions{Get: true})},
		{"setnx", StoreIfMissing, parseValue(SetOptions{NX: true})},
		{"mset", StoreEach, parseMSet},
		{"del", DeleteEach, parseOperands},
		{"unlink", DeleteEach, parseOperands},
		{"getdel", GetAndDelete, parseOperands},
		{"getex", GetAndExpire, parseGetEx},

		{"expire", Expire, parseExpire(Seconds)},
		{"pexpire", Expire, parseExpire(Milliseconds)},
		{"expireat", Expire, parseExpire(UnixSeconds)},
		{"pexpireat", Expire, parseExpire(UnixMilliseconds)},
		{"persist", Persist, parseOperands},

		{"incr", Add, parseFixedNumber(1)},
		{"decr", Add, parseFixedNumber(-1)},
		{"incrby", Add, parseNumber(1)},
		{"decrby", Add, parseNumber(-1)},

		{"sadd", PutMembers, parseOperands},
		{"srem", RemoveMembers, parseOperands},

		{"hset", PutFields, parsePairs("hset")},
		{"hmset", PutFieldsOK, parsePairs("hmset")},
		{"hsetnx", PutFieldIfMissing, parseOperands},
		{"hdel", RemoveFields, parseOperands},
		{"hincrby", AddToField, parseNumber(1)},
	}
}

// Parse parses the arguments that follow the first key. The caller has checked the arity.
func (c *Writer) Parse(args [][]byte) Write {
	w := c.parse(args)
	w.Writer = c
	return w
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
