package exec

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/floattext"
)

// Kind is the type of a reply.
type Kind uint8

// The kinds of replies.
const (
	KindNull      Kind = iota
	KindNullArray      // differs from KindNull only in RESP2
	KindStatus
	KindError
	KindInteger
	KindBulk
	KindArray
	KindSet
	KindMap   // its items are names and values in turns
	KindPairs // as KindMap, but RESP3 has an array for each pair
	KindByKey // its items are arrays of a key and a value; RESP3 has a map instead
	// KindDiscarded never reaches a client: the command has changed nothing, and must run again. See Unread.
	KindDiscarded

	// In RESP2 the following kinds are bulk strings.

	KindDouble
	KindBigNumber
	KindVerbatim // its data begins with three bytes for the format, and a colon
)

// Reply is the reply to a command, in any version of the protocol. The zero Reply is null.
type Reply struct {
	Kind    Kind
	Aborts  bool           // see Abort
	Refused refusal.Reason // of an error for a command that Redis would have executed
	Number  int64
	Data    []byte // of a status, an error or a bulk string
	Items   []Reply
}

const (
	// MaxReplyBytes limits the Size of a reply that can repeat parts of a value. It has space for all of the largest collection:
	// its bytes, and for each entry two items and the digits of a score.
	MaxReplyBytes = 2 * clientop.MaxGuardedBytes
	// ItemBytes is the memory of a Reply beside its data.
	ItemBytes = 64
)

// Size returns the memory of a reply in bytes.
func (r Reply) Size() int {
	n := ItemBytes + len(r.Data)
	for _, item := range r.Items {
		n += item.Size()
	}
	return n
}

// HasWrongType reports whether a reply, or one of its items, is the error for a key of another type.
func (r Reply) HasWrongType() bool {
	isError := r.Kind == KindError && bytes.Contains(r.Data, []byte(syntax.ErrWrongType)) // a script adds its line
	return isError || slices.ContainsFunc(r.Items, Reply.HasWrongType)
}

// DiffersFromRedis reports whether a reply is an error for a command that Redis would have executed.
func (r Reply) DiffersFromRedis() bool {
	switch line := string(r.Data); {
	case r.Kind != KindError, strings.HasPrefix(line, "NOPERM "): // Redis checks rights too
		return false
	case line == errUnreadable, line == errDamagedSet, line == errDamagedList, line == errDamagedStream, line == errLongPattern, line == ErrEmptyKey:
		return true
	}
	return r.Aborts || r.Refused != refusal.None
}

// Status returns a word such as OK.
func Status(text string) Reply { return Reply{Kind: KindStatus, Data: []byte(text)} }

// Error returns an error. The line begins with its code, such as ERR.
func Error(line string) Reply { return Reply{Kind: KindError, Data: []byte(line)} }

// Refusal returns an error for a command that Redis would have executed. It counts as a refusal.
func Refusal(why refusal.Reason, line string) Reply {
	return Reply{Kind: KindError, Refused: why, Data: []byte(line)}
}

// Abort returns an error that also fails the transaction of its command, which then changes nothing. It is for the limits
// of scripts and replies: Redis would have executed the command.
func Abort(line string) Reply { return Reply{Kind: KindError, Aborts: true, Data: []byte(line)} }

// Integer returns a number.
func Integer(n int64) Reply { return Reply{Kind: KindInteger, Number: n} }

// Bulk returns a string. It shares the memory of data.
func Bulk(data []byte) Reply { return Reply{Kind: KindBulk, Data: data} }

// Double returns a number that can have a fraction, with the digits that Redis writes.
func Double(f float64) Reply {
	switch {
	case math.IsNaN(f):
		return Reply{Kind: KindDouble, Data: []byte("nan")}
	case f == 0 && math.Signbit(f):
		return Reply{Kind: KindDouble, Data: []byte("-0")}
	}
	return Reply{Kind: KindDouble, Data: FormatNumber(f)}
}

// FormatNumber returns a number as the argument of a command.
func FormatNumber(f float64) []byte {
	if f == math.Trunc(f) && math.Abs(f) <= 1<<62 {
		return strconv.AppendInt(nil, int64(f), 10)
	}
	return []byte(floattext.Digits(f))
}

// Array returns a list of replies.
func Array(items ...Reply) Reply { return Reply{Kind: KindArray, Items: items} }

// TooLargeReply returns the error for a reply above MaxReplyBytes.
func TooLargeReply() Reply {
	return Abort(fmt.Sprintf("ERR the reply would have more than %d bytes; nothing was written, so ask for less", MaxReplyBytes))
}

// excerpt returns a copy of a part of a value, so that the reply does not keep the whole value in memory.
func excerpt(data []byte) Reply { return Bulk(bytes.Clone(data)) }

func ok() Reply { return Status("OK") }

func count(n int) Reply { return Integer(int64(n)) }

// truth returns 1 or 0.
func truth(yes bool) Reply {
	if yes {
		return Integer(1)
	}
	return Integer(0)
}

// collect returns an array of n items, unless it is too large or one of them aborts.
func collect(n int, item func(i int) Reply) Reply {
	r, size := Array(), 0
	for i := range n {
		if r.Items = append(r.Items, item(i)); r.Items[i].Aborts {
			return r.Items[i]
		}
		if size += r.Items[i].Size(); size > MaxReplyBytes {
			return TooLargeReply()
		}
	}
	return r
}

// collectPairs is collect for n pairs of a name and a value.
func collectPairs(n int, name, value func(i int) Reply) Reply {
	pairs := collect(2*n, func(i int) Reply {
		if i%2 == 0 {
			return name(i / 2)
		}
		return value(i / 2)
	})
	if pairs.Kind == KindArray {
		pairs.Kind = KindPairs
	}
	return pairs
}
