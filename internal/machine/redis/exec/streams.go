package exec

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

func streamHandlers() map[string]handler {
	return map[string]handler{
		"xadd":       xadd,
		"xtrim":      xtrim,
		"xdel":       xdel,
		"xsetid":     xsetid,
		"xlen":       xlen,
		"xrange":     xrange(ascending),
		"xrevrange":  xrange(descending),
		"xack":       xack,
		"xpending":   xpending,
		"xclaim":     xclaim,
		"xautoclaim": xautoclaim,
	}
}

const (
	errDamagedStream = "ERR the stream is damaged; delete the key"
	errStreamID      = "ERR Invalid stream ID specified as stream command argument"

	// maxAddedBytes is the size up to which XADD lets a stream grow. The rest is for pending entries, so that a full stream can be consumed.
	maxAddedBytes = clientop.MaxGuardedBytes - 2<<20

	// defaultTrimLimit is the LIMIT of a trim with the option ~.
	defaultTrimLimit = 10_000
)

// stream is a key that is a stream. A missing key has an empty one.
type stream struct {
	*key
	*kinds.StoredStream
}

// withStream calls f with the stream of the key.
func (k *key) withStream(f func(stream) Reply) Reply {
	switch {
	case !k.Exists():
		return f(stream{k, kinds.NewStream()})
	case k.isNot(kinds.Stream):
		return Error(syntax.ErrWrongType)
	}
	stored, err := kinds.OpenStream(k.Data)
	if err != nil {
		return Error(errDamagedStream)
	}
	reply := f(stream{k, stored})
	if stored.Err() != nil {
		return Error(errDamagedStream)
	}
	return reply
}

// save stores the changed stream, and returns the reply. A stream stays when its last entry is gone.
func (s stream) save(reply Reply) Reply {
	s.put(kinds.Stream, s.Encode())
	return reply
}

// saveIf is save if anything has changed.
func (s stream) saveIf(hasChanged bool, reply Reply) Reply {
	if !hasChanged {
		return reply
	}
	return s.save(reply)
}

// streamTime returns the Unix milliseconds for new IDs and for pending entries. All runs of a script get the same ones, because it may name
// a key after an ID.
func (e *Env) streamTime() int64 {
	// With its own clock, a node that is ahead would take all pending entries for idle, and give out IDs from the future.
	return max(0, (time.Duration(cmp.Or(e.FirstRun, e.Now)) - e.ClockOffset).Milliseconds())
}

func idReply(id kinds.StreamID) Reply { return Bulk([]byte(id.String())) }

func entryReply(e kinds.StreamEntry) Reply { return Array(idReply(e.ID), excerpts(e.Fields)) }

// entries returns the entries from one rank up to, but not including, another.
func (s stream) entries(first, end int, d direction) Reply {
	return collect(end-first, func(i int) Reply {
		rank, _ := d.ranks(first, end, i, i+1)
		return entryReply(s.Entry(rank))
	})
}

// parseID returns the ID in an argument, or an error line.
func parseID(arg []byte) (kinds.StreamID, string) {
	id, isValid := kinds.ParseStreamID(string(arg), 0)
	if !isValid {
		return id, errStreamID
	}
	return id, ""
}

// parseIDs is parseID for several arguments. It stops at the first wrong one.
func parseIDs(args [][]byte) (ids []kinds.StreamID, line string) {
	for _, arg := range args {
		id, line := parseID(arg)
		if line != "" {
			return ids, line
		}
		ids = append(ids, id)
	}
	return ids, ""
}

// parseIDBound returns the first or last ID of a range, or an error line. d says where the range continues from there.
func parseIDBound(arg []byte, d direction) (id kinds.StreamID, line string) {
	switch string(arg) {
	case "-":
		return id, ""
	case "+":
		return kinds.MaxStreamID(), ""
	}
	sequence, inwards, name := uint64(0), kinds.StreamID.Next, "start"
	if d == descending {
		sequence, inwards, name = math.MaxUint64, kinds.StreamID.Previous, "end"
	}
	text, isExcluded := bytes.CutPrefix(arg, []byte("("))
	id, isValid := kinds.ParseStreamID(string(text), sequence)
	if !isValid {
		return id, errStreamID
	}
	if isExcluded {
		if id, isValid = inwards(id); !isValid {
			return id, "ERR invalid " + name + " ID for the interval"
		}
	}
	return id, ""
}

// parseIDBounds returns the first and the last ID of a range, or an error line.
func parseIDBounds(lower, upper []byte) (first, last kinds.StreamID, line string) {
	first, line = parseIDBound(lower, ascending)
	last, upperLine := parseIDBound(upper, descending)
	return first, last, cmp.Or(line, upperLine)
}

// trimming has the options of XADD and XTRIM.
type trimming struct {
	maxLength     *int64
	minID         *kinds.StreamID
	isApproximate bool
	limit         *int64 // of the removed entries; 0: none
	noCreate      bool
}

func (t *trimming) hasThreshold() bool { return t.maxLength != nil || t.minID != nil }

// parseTrimming returns the options at the beginning of some arguments and the remaining ones, or an error line.
func parseTrimming(args [][]byte, isAdd bool) (t trimming, rest [][]byte, line string) {
	for len(args) > 0 && line == "" {
		switch hasValue := len(args) > 1; {
		case hasValue && (syntax.Is(args[0], "maxlen") || syntax.Is(args[0], "minid")):
			args, line = t.parseThreshold(args)
		case hasValue && syntax.Is(args[0], "limit"):
			t.limit = new(int64)
			*t.limit, line = parseSize(args[1], "ERR The LIMIT argument must be >= 0.")
			args = args[2:]
		case isAdd && syntax.Is(args[0], "nomkstream"):
			t.noCreate, args = true, args[1:]
		case isAdd:
			return t, args, ""
		default:
			line = syntax.ErrSyntax
		}
	}
	return t, nil, line
}

// parseThreshold reads the option MAXLEN or MINID, and returns the remaining arguments or an error line.
func (t *trimming) parseThreshold(args [][]byte) (rest [][]byte, line string) {
	if t.hasThreshold() {
		return nil, syntax.ErrSyntax + ", MAXLEN and MINID options at the same time are not compatible"
	}
	option, rest := args[0], args[1:]
	if sign := string(rest[0]); len(rest) > 1 && (sign == "~" || sign == "=") {
		t.isApproximate, rest = sign == "~", rest[1:]
	}
	if syntax.Is(option, "maxlen") {
		t.maxLength = new(int64)
		*t.maxLength, line = parseSize(rest[0], "ERR The MAXLEN argument must be >= 0.")
	} else {
		t.minID = new(kinds.StreamID)
		*t.minID, line = parseID(rest[0])
	}
	return rest[1:], line
}

// check returns an error line if the options do not fit together.
func (t *trimming) check() string {
	switch {
	case t.limit != nil && *t.limit != 0 && !t.hasThreshold():
		return syntax.ErrSyntax + ", LIMIT cannot be used without specifying a trimming strategy"
	case t.limit != nil && !t.isApproximate:
		return syntax.ErrSyntax + ", LIMIT cannot be used without the special ~ option"
	}
	return ""
}

// trim removes the oldest entries, and returns their number. With the option ~ it is exact too, up to its limit.
func (s stream) trim(t *trimming) (n int) {
	switch {
	case t.maxLength != nil:
		n = int(max(0, int64(s.Len())-*t.maxLength))
	case t.minID != nil:
		n, _ = s.Search(*t.minID)
	}
	if limit := *cmp.Or(t.limit, new(int64(defaultTrimLimit))); t.isApproximate && limit > 0 {
		n = int(min(int64(n), limit))
	}
	s.Trim(n)
	return n
}

func xtrim(k *key, args [][]byte) Reply {
	t, _, line := parseTrimming(args, false)
	if line == "" && !t.hasThreshold() && (t.limit == nil || *t.limit == 0) {
		line = syntax.ErrSyntax + ", XTRIM must be called with a trimming strategy"
	}
	if line = cmp.Or(line, t.check()); line != "" {
		return Error(line)
	}
	return k.withStream(func(s stream) Reply {
		removed := s.trim(&t)
		return s.saveIf(removed > 0, count(removed))
	})
}

// newID is the ID in the arguments of XADD.
type newID struct {
	kinds.StreamID
	hasTime, hasSequence bool
}

func parseNewID(arg []byte) (id newID, line string) {
	if string(arg) == "*" {
		return id, ""
	}
	given, isOpen := bytes.CutSuffix(arg, []byte("-*"))
	id.StreamID, line = parseID(given)
	if isOpen && bytes.ContainsRune(given, '-') {
		line = errStreamID
	}
	id.hasTime, id.hasSequence = true, !isOpen
	return id, line
}

// nextID returns the ID of a new entry, or an error line.
func (s stream) nextID(wanted newID) (kinds.StreamID, string) {
	id := wanted.StreamID
	next, hasNext := s.LastID.Next()
	switch {
	case !hasNext:
		return id, "ERR The stream has exhausted the last possible ID, unable to add more items"
	case !wanted.hasTime:
		if id.Time = uint64(s.streamTime()); id.Before(next) { // also if the clock is behind
			id = next
		}
	case !wanted.hasSequence && id.Time == next.Time:
		id = next
	}
	if id.Before(next) {
		return id, "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	}
	return id, ""
}

func xadd(k *key, args [][]byte) Reply {
	t, rest, line := parseTrimming(args, true)
	var wanted newID
	if len(rest) > 0 {
		wanted, line = parseNewID(rest[0])
	}
	switch line = cmp.Or(line, t.check()); {
	case line != "":
		return Error(line)
	case len(rest) < 3 || len(rest)%2 == 0:
		return Error(syntax.WrongArity("xadd"))
	case wanted.hasSequence && wanted.IsZero():
		return Error("ERR The ID specified in XADD must be greater than 0-0")
	case !k.Exists() && t.noCreate:
		return Reply{}
	}
	return k.withStream(func(s stream) Reply {
		id, line := s.nextID(wanted)
		if line != "" {
			return Error(line)
		}
		s.PutEntries(kinds.StreamEntry{ID: id, Fields: rest[1:]})
		s.LastID = id
		s.Added = max(s.Added, s.Added+1) // XSETID can set the highest number
		s.trim(&t)
		reply := s.save(idReply(id))
		if s.Len() > s.maxEntries() || len(s.Data) > maxAddedBytes {
			return Refusal(refusal.TooLarge, fmt.Sprintf("ERR XADD lets a stream grow to at most %d entries and %d MiB; trim it, for example with the option MAXLEN",
				s.maxEntries(), maxAddedBytes>>20))
		}
		return reply
	})
}

func xdel(k *key, args [][]byte) Reply {
	return k.withStream(func(s stream) Reply {
		ids, line := parseIDs(args)
		if line != "" && s.Exists() {
			return Error(line)
		}
		for _, id := range ids {
			if _, found := s.Search(id); found && s.MaxDeleted.Before(id) {
				s.MaxDeleted = id
			}
		}
		removed := s.RemoveEntries(ids...)
		return s.saveIf(removed > 0, count(removed))
	})
}

// parseHead returns the arguments of XSETID, or an error line. Without its option, Added is kinds.Unknown.
func parseHead(args [][]byte) (head kinds.StreamHead, line string) {
	head.Added = kinds.Unknown
	head.LastID, line = parseID(args[0])
	for option := range slices.Chunk(args[1:], 2) {
		switch {
		case line != "":
		case len(option) == 2 && syntax.Is(option[0], "entriesadded"):
			head.Added, line = parseSize(option[1], "ERR entries_added must be positive")
		case len(option) == 2 && syntax.Is(option[0], "maxdeletedid"):
			if head.MaxDeleted, line = parseID(option[1]); line == "" && head.LastID.Before(head.MaxDeleted) {
				line = "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"
			}
		default:
			line = syntax.ErrSyntax
		}
	}
	return head, line
}

func xsetid(k *key, args [][]byte) Reply {
	head, line := parseHead(args)
	if line != "" {
		return Error(line)
	}
	return k.withStream(func(s stream) Reply {
		switch {
		case !s.Exists():
			return Error(errNoKey)
		case head.LastID.Before(s.MaxDeleted):
			return Error("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
		case s.RankAfter(head.LastID) < s.Len():
			return Error("ERR The ID specified in XSETID is smaller than the target stream top item")
		case head.Added == kinds.Unknown:
			head.Added = s.Added
		case head.Added < int64(s.Len()):
			return Error("ERR The entries_added specified in XSETID is smaller than the target stream length")
		}
		head.MaxDeleted = cmp.Or(head.MaxDeleted, s.MaxDeleted)
		s.StreamHead = head
		return s.save(ok())
	})
}

func xlen(k *key, _ [][]byte) Reply {
	return k.withStream(func(s stream) Reply { return count(s.Len()) })
}

func xrange(d direction) handler {
	return func(k *key, args [][]byte) Reply {
		lower, upper := args[0], args[1]
		if d == descending {
			lower, upper = upper, lower
		}
		firstID, lastID, line := parseIDBounds(lower, upper)
		if line != "" {
			return Error(line)
		}
		limit := int64(math.MaxInt64)
		for option := range slices.Chunk(args[2:], 2) {
			if len(option) < 2 || !syntax.Is(option[0], "count") {
				return Error(syntax.ErrSyntax)
			}
			if limit, line = parseInteger(option[1]); line != "" {
				return Error(line)
			}
		}
		return k.withStream(func(s stream) Reply {
			if limit <= 0 && s.Exists() {
				return Reply{Kind: KindNullArray}
			}
			first, _ := s.Search(firstID)
			end := max(first, s.RankAfter(lastID))
			first, end = d.ranks(first, end, 0, int(min(max(limit, 0), int64(end-first))))
			return s.entries(first, end, d)
		})
	}
}
