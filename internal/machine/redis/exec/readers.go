package exec

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const errLongPattern = "ERR the pattern is too long for a key of this size; use a shorter one"

// Reader is a command that only reads. Ordinary and guarded keys share it: the caller parses the arguments with Parse,
// fetches the key into a View, and passes both to Answer.
type Reader struct {
	Name  string     // in lower case
	Kind  kinds.Kind // that the key must have if it exists; kinds.None: any
	Form  Form
	reply func(Output, View, Query) // nil for KeyCount
}

// Form says which arguments a Reader takes, and what it needs to know about the key.
type Form uint8

// The forms.
const (
	Whole    Form = iota // a key; the reply needs its type, and its content unless Reader.Kind is kinds.None
	Expiry               // a key; the reply needs its type and when it expires
	Range                // a key and two offsets
	Named                // a key and names of fields or members; the reply needs only these
	Scan                 // a key, a cursor and options
	KeyList              // keys; the reply is an array with the answer for each
	KeyCount             // keys; the reply is the number of those that exist
)

// Readers returns the commands that only read and that all databases have.
func Readers() []Reader {
	return []Reader{
		{"get", kinds.String, Whole, get},
		{"mget", kinds.None, KeyList, get},
		{"strlen", kinds.String, Whole, strlen},
		{"getrange", kinds.String, Range, getrange},
		{"substr", kinds.String, Range, getrange},

		{"exists", kinds.None, KeyCount, nil},
		{"touch", kinds.None, KeyCount, nil},
		{"type", kinds.None, Whole, typeOfKey},
		{"ttl", kinds.None, Expiry, ttl(syntax.Seconds)},
		{"pttl", kinds.None, Expiry, ttl(syntax.Milliseconds)},
		{"expiretime", kinds.None, Expiry, ttl(syntax.UnixSeconds)},
		{"pexpiretime", kinds.None, Expiry, ttl(syntax.UnixMilliseconds)},

		{"hget", kinds.Hash, Named, hget},
		{"hmget", kinds.Hash, Named, eachName(hget)},
		{"hgetall", kinds.Hash, Whole, hgetall},
		{"hkeys", kinds.Hash, Whole, hkeys},
		{"hvals", kinds.Hash, Whole, hvals},
		{"hlen", kinds.Hash, Whole, size},
		{"hexists", kinds.Hash, Named, hasField},
		{"hstrlen", kinds.Hash, Named, hstrlen},
		{"hscan", kinds.Hash, Scan, scan(writePairs)},

		{"smembers", kinds.Set, Whole, smembers},
		{"sismember", kinds.Set, Named, hasField},
		{"smismember", kinds.Set, Named, eachName(hasField)},
		{"scard", kinds.Set, Whole, size},
		{"sscan", kinds.Set, Scan, scan(writeNames)},
	}
}

// View is a key as a Reader sees it. The zero View is a missing key.
type View struct {
	Kind    kinds.Kind
	Data    []byte        // of a string
	Fields  []types.Field // of a set or hash, sorted by name if the Form is Named; Answer may overwrite them
	Expires int64         // Unix nanoseconds; 0: never
	Now     int64         // Unix nanoseconds

	left       time.Duration // see clientop.GuardedValue.Left
	maxPattern int           // length of the longest pattern of a scan; 0: no limit
	inScript   bool          // see Env.InScript
}

// expiry returns when the key expires, for a command that counts in a unit. The TTL of a guarded key does not depend on
// this node's clock. It is rounded down, because clients rely on it.
func (v View) expiry(u syntax.Unit) int64 {
	if v.left == 0 || u.IsAbsolute() {
		return v.Expires
	}
	return v.Now + int64(v.left.Truncate(time.Millisecond))
}

// Query has the parsed arguments of a Reader.
type Query struct {
	Names [][]byte // of fields or members; only these share the memory of the arguments

	first, last int64  // offsets of a range
	pattern     []byte // of a scan; nil: all names match
	cursor      uint64 // of a scan
	count       int    // of a scan; 0: not given
	badOption   string // error line for the options of a scan; Redis checks them after the type of the key
}

// Output receives the reply of a Reader piece by piece, so that database 100 can write it straight to a connection's buffer.
type Output interface {
	Null()
	Status(text string)
	Error(line string)
	Integer(n int64)
	Bulk(data []byte)
	// Begin starts an array, set or map. All further calls are its items, so only a last item can have items itself.
	Begin(kind Kind, items int)
}

// ReadsFields reports whether the reply needs View.Fields.
func (r *Reader) ReadsFields() bool {
	switch r.Kind {
	case kinds.Set, kinds.Hash:
		return true
	case kinds.None, kinds.String, kinds.SortedSet, kinds.List, kinds.Stream:
	}
	return false
}

// Parse returns the query for the arguments after the key, or an error line. Their number must match the arity.
func (r *Reader) Parse(args [][]byte) (q Query, line string) {
	switch r.Form {
	case Range:
		var ok1, ok2 bool
		q.first, ok1 = types.Number(args[0])
		q.last, ok2 = types.Number(args[1])
		if !ok1 || !ok2 {
			return q, syntax.ErrInteger
		}
	case Named:
		q.Names = args
	case Scan:
		return parseScan(args)
	case Whole, Expiry, KeyList, KeyCount:
	}
	return q, ""
}

// Answer writes the reply for one key. It is not for the form KeyCount.
func (r *Reader) Answer(out Output, v View, q Query) {
	if r.Kind != kinds.None && v.Kind != kinds.None && v.Kind != r.Kind {
		out.Error(syntax.ErrWrongType)
		return
	}
	r.reply(out, v, q)
}

func get(out Output, v View, _ Query) {
	if v.Kind == kinds.String {
		out.Bulk(v.Data)
	} else {
		out.Null()
	}
}

func strlen(out Output, v View, _ Query) { out.Integer(int64(len(v.Data))) }

func getrange(out Output, v View, q Query) { out.Bulk(syntax.Part(v.Data, q.first, q.last)) }

func typeOfKey(out Output, v View, _ Query) { out.Status(v.Kind.RedisName()) }

// ttl replies with the time until the key expires, or the Unix time at which it does. -2 means that the key is missing,
// and -1 that it has no TTL.
func ttl(u syntax.Unit) func(Output, View, Query) {
	return func(out Output, v View, _ Query) {
		if v.Kind == kinds.None {
			out.Integer(-2)
		} else {
			out.Integer(u.Left(v.expiry(u), v.Now))
		}
	}
}

func hget(out Output, v View, q Query) {
	if value := syntax.Find(v.Fields, q.Names[0]); value != nil {
		out.Bulk(value)
	} else {
		out.Null()
	}
}

func hstrlen(out Output, v View, q Query) { out.Integer(int64(len(syntax.Find(v.Fields, q.Names[0])))) }

func hasField(out Output, v View, q Query) {
	out.Integer(truth(fields(v.Fields).has(q.Names[0])).Number)
}

// eachName replies with an array that has the reply of one for each name.
func eachName(one func(Output, View, Query)) func(Output, View, Query) {
	return func(out Output, v View, q Query) {
		out.Begin(KindArray, len(q.Names))
		for ; len(q.Names) > 0; q.Names = q.Names[1:] {
			one(out, v, q)
		}
	}
}

func size(out Output, v View, _ Query) { out.Integer(int64(len(v.Fields))) }

func smembers(out Output, v View, _ Query) { writeNames(out, KindSet, v.Fields) }

func hkeys(out Output, v View, _ Query) { writeNames(out, KindArray, v.Fields) }

func hgetall(out Output, v View, _ Query) { writePairs(out, KindMap, v.Fields) }

func hvals(out Output, v View, _ Query) {
	out.Begin(KindArray, len(v.Fields))
	for _, f := range v.Fields {
		out.Bulk(f.Value)
	}
}

func writeNames(out Output, kind Kind, all fields) {
	out.Begin(kind, len(all))
	for _, f := range all {
		out.Bulk(f.Name)
	}
}

func writePairs(out Output, kind Kind, all fields) {
	out.Begin(kind, 2*len(all))
	for _, f := range all {
		out.Bulk(f.Name)
		out.Bulk(f.Value)
	}
}
