package audit

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Outcome is what a client knows about the result of its operation.
type Outcome uint8

// The outcomes. An operation that never ends is Unknown.
const (
	Unknown    Outcome = iota
	Done               // the write is written, or the read has returned a result
	NotWritten         // the client was told that no replica has the write or will have it
)

// Log records the operations of clients on real nodes. The order of the calls is its clock: an
// operation that has ended in the log before another began has also ended before it in reality.
// A Log is not safe for concurrent use.
//
// Each operation names the one whose context it was sent with. Overwrites cannot be recorded,
// because no client knows what an overwrite has replaced.
type Log struct {
	n           int    // owners of each key
	seed        uint64 // of the write IDs
	clock       int    // grows with each begin and end of an operation
	strictReads int    // strict reads that had to find a write
	ops         []*Op
	keys        []string         // in the order of their first operations
	byKey       map[string][]*Op // in the order in which they began; never iterated, so that results do not depend on the order
}

// Op is one operation of a client on one key.
type Op struct {
	Key    string
	ID     version.WriteID // of a write; retries send the same one
	Value  []byte          // of a put
	Write  bool
	Delete bool // the write is a delete
	Quorum int  // R or W
	Strict bool // only owners vote
	// Reduced is set when the operation ends, if fewer than Quorum nodes have voted, because no more could be
	// reached.
	Reduced bool

	number      int // index among all operations
	index       int // index among the operations on the key
	contextFrom *Op // the operation whose context it was sent with; nil: none
	start       int // time of the log's clock
	end         int // time of the log's clock; 0: the operation has not ended
	outcome     Outcome
	clock       version.Clock // of the returned context
	values      [][]byte      // of a read
}

// NewLog returns an empty log for a cluster with n owners per key. The seed makes its write IDs
// different from those of other logs.
func NewLog(n int, seed uint64) *Log {
	return &Log{n: n, seed: seed, byKey: make(map[string][]*Op)}
}

// Read records the beginning of a read.
func (l *Log) Read(key string, r int, strict bool) *Op {
	return l.begin(&Op{Key: key, Quorum: r, Strict: strict})
}

// ReadSeen records the beginning of a read that must cover what the client has seen: the context that from has
// returned.
func (l *Log) ReadSeen(key string, from *Op, r int, strict bool) *Op {
	return l.begin(&Op{Key: key, contextFrom: from, Quorum: r, Strict: strict})
}

// Put records the beginning of a put with the context that contextFrom has returned, or without
// a context if it is nil.
func (l *Log) Put(key string, from *Op, w int, strict bool, padding int) *Op {
	o := l.begin(&Op{Key: key, Write: true, contextFrom: from, Quorum: w, Strict: strict})
	o.Value = NewValue(o.number, []byte(key), padding)
	return o
}

// Delete records the beginning of a delete with the context that contextFrom has returned.
func (l *Log) Delete(key string, from *Op, w int, strict bool) *Op {
	return l.begin(&Op{Key: key, Write: true, Delete: true, contextFrom: from, Quorum: w, Strict: strict})
}

// RandomOp records the beginning of a random operation. Half of them are reads. Most writes use
// the context of last, the client's latest operation on the key; some of these are deletes. The
// other writes have no context. A third of all operations is strict.
func (l *Log) RandomOp(rng *rand.Rand, key string, last *Op, quorum int) *Op {
	strict := rng.IntN(3) == 0
	switch n := rng.IntN(100); {
	case n < 50:
		return l.Read(key, quorum, strict)
	case n < 88 && last != nil:
		return l.Put(key, last, quorum, strict, rng.IntN(300))
	case n < 94 && last != nil:
		return l.Delete(key, last, quorum, strict)
	}
	return l.Put(key, nil, quorum, strict, rng.IntN(300))
}

func (l *Log) begin(o *Op) *Op {
	l.clock++
	o.number, o.start = len(l.ops), l.clock
	if o.Write {
		binary.BigEndian.PutUint64(o.ID[:8], l.seed)
		binary.BigEndian.PutUint64(o.ID[8:], uint64(o.number)+1)
	}
	l.ops = append(l.ops, o)
	if o.index = len(l.byKey[o.Key]); o.index == 0 {
		l.keys = append(l.keys, o.Key)
	}
	l.byKey[o.Key] = append(l.byKey[o.Key], o)
	return o
}

// ReadDone records the end of a read, with the live values, if any, and the clock of its
// context.
func (l *Log) ReadDone(o *Op, values [][]byte, c version.Clock) {
	l.end(o, Done, c)
	o.values = values
}

// WriteDone records that a write was acknowledged, with the clock of its context.
func (l *Log) WriteDone(o *Op, c version.Clock) { l.end(o, Done, c) }

// Failed records the end of an operation without success.
func (l *Log) Failed(o *Op, outcome Outcome) { l.end(o, outcome, version.Clock{}) }

func (l *Log) end(o *Op, outcome Outcome, c version.Clock) {
	l.clock++
	o.end, o.outcome, o.clock = l.clock, outcome, c
}

// Context returns the clock of the returned context, to send with a write or read.
func (o *Op) Context() version.Clock { return o.clock }

// SentContext returns the clock of the context that an operation was sent with. ok is false if it
// had none.
func (o *Op) SentContext() (c version.Clock, ok bool) {
	if o.contextFrom == nil {
		return version.Clock{}, false
	}
	return o.contextFrom.clock, true
}

// Len returns the number of operations.
func (l *Log) Len() int { return len(l.ops) }

// Keys returns all keys, in the order of their first operations.
func (l *Log) Keys() []string { return slices.Clone(l.keys) }

// History lists the operations on a key as text, one per line, to find the cause of a problem.
func (l *Log) History(key string) string {
	var b strings.Builder
	for _, o := range l.byKey[key] {
		fmt.Fprintf(&b, "%d-%d: %v\n", o.start, o.end, o)
	}
	return b.String()
}

// Missing names a kind of operation that the log lacks and that a useful test must have. It
// returns "" if there is none. Call it only for a Tally that was taken after Check.
func (t Tally) Missing() string {
	for _, kind := range []struct {
		what string
		n    int
	}{
		{"reads", t.Reads},
		{"puts", t.Puts},
		{"deletes", t.Deletes},
		{"writes with a context", t.WithContext},
		{"reads of several values", t.Siblings},
		{"strict reads that had to find a write", t.StrictReads},
	} {
		if kind.n == 0 {
			return "no " + kind.what
		}
	}
	return ""
}

// String describes the operation in one line.
func (o *Op) String() string {
	var b strings.Builder
	switch {
	case o.Delete:
		fmt.Fprintf(&b, "delete %d W=%d", o.number, o.Quorum)
	case o.Write:
		fmt.Fprintf(&b, "put %d W=%d", o.number, o.Quorum)
	default:
		fmt.Fprintf(&b, "read %d R=%d", o.number, o.Quorum)
	}
	if o.Strict {
		b.WriteString(" strict")
	}
	if o.contextFrom != nil {
		fmt.Fprintf(&b, " with the context of %d", o.contextFrom.number)
	}
	fmt.Fprintf(&b, " is %s", [...]string{Unknown: "unknown", Done: "done", NotWritten: "not written"}[o.outcome])
	if o.outcome != Done {
		return b.String()
	}
	if !o.Write {
		b.WriteString(", returns")
		for _, v := range o.values {
			number, ok := ParseValue(v, []byte(o.Key))
			if !ok {
				number = -1
			}
			fmt.Fprintf(&b, " %d", number)
		}
	}
	fmt.Fprintf(&b, ", context %v", o.clock)
	return b.String()
}

// Tally counts the operations of a log, so that a test can check that it has tested something.
type Tally struct {
	Reads, Puts, Deletes int // successful ones
	FailedReads          int
	NotWritten, Unknown  int // writes with these outcomes
	WithContext          int // writes that were sent with a context
	Siblings             int // reads that returned several values
	StrictReads          int // strict reads that had to find a write
}

// Tally counts the operations. StrictReads is 0 before Check.
func (l *Log) Tally() (t Tally) {
	t.StrictReads = l.strictReads
	for _, o := range l.ops {
		switch {
		case !o.Write && o.outcome == Done:
			t.Reads++
			if len(o.values) > 1 {
				t.Siblings++
			}
		case !o.Write:
			t.FailedReads++
		case o.outcome == NotWritten:
			t.NotWritten++
		case o.outcome == Unknown:
			t.Unknown++
		case o.Delete:
			t.Deletes++
		default:
			t.Puts++
		}
		if o.Write && o.contextFrom != nil {
			t.WithContext++
		}
	}
	return t
}
