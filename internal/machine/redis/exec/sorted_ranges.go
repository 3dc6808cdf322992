package exec

import (
	"bytes"
	"cmp"
	"math"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/floattext"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// measure says what the bounds of a range of a sorted set are.
type measure uint8

const (
	byRank measure = iota
	byScore
	byName // as in Redis, the result is only defined if all scores are equal
)

// span returns the positions of the members in a range, with from <= to.
type span func(set kinds.StoredMembers) (from, to int)

// parse returns the range between two bounds, or an error line.
func (by measure) parse(lower, upper []byte) (span, string) {
	parseBound, line := scoreBound, "ERR min or max is not a float"
	switch by {
	case byRank:
		return parseRanks(lower, upper)
	case byName:
		parseBound, line = nameBound, "ERR min or max not valid string range item"
	case byScore:
	}
	low, high := parseBound(lower), parseBound(upper)
	if low == nil || high == nil {
		return nil, line
	}
	return func(set kinds.StoredMembers) (from, to int) {
		from = low.countBelow(set, isExclusive(lower))
		return from, max(from, high.countBelow(set, !isExclusive(upper)))
	}, ""
}

// parseRanks returns the range from one rank to another. Negative ranks count from the end.
func parseRanks(lower, upper []byte) (span, string) {
	first, ok1 := types.Number(lower)
	last, ok2 := types.Number(upper)
	if !ok1 || !ok2 {
		return nil, syntax.ErrInteger
	}
	return func(set kinds.StoredMembers) (from, to int) { return ranksBetween(first, last, set.Len()) }, ""
}

// ranksBetween returns the ranks from one position to another as a range without its end. Negative positions count from the end.
func ranksBetween(first, last int64, length int) (from, to int) {
	position := func(rank int64) int {
		if rank < 0 {
			return int(max(rank+int64(length), -1))
		}
		return int(min(rank, int64(length)))
	}
	from = max(position(first), 0)
	return from, max(from, min(position(last)+1, length))
}

// bound compares a member with one end of a range.
type bound func(kinds.Member) int

func isExclusive(bound []byte) bool { return bytes.HasPrefix(bound, []byte("(")) }

// countBelow returns the number of members below the bound. With orEqual, those at the bound count too.
func (b bound) countBelow(set kinds.StoredMembers, orEqual bool) int {
	return set.Search(func(m kinds.Member) bool {
		order := b(m)
		return order > 0 || order == 0 && !orEqual
	})
}

// scoreBound returns a bound such as 5, (5 or -inf, or nil if the argument is none.
func scoreBound(arg []byte) bound {
	score, rest := floattext.Cut(strings.TrimLeft(strings.TrimPrefix(string(arg), "("), floattext.Spaces))
	if rest != "" || math.IsNaN(score) {
		return nil
	}
	return func(m kinds.Member) int { return cmp.Compare(m.Score, score) }
}

// nameBound returns a bound such as [a, (a, - or +, or nil if the argument is none.
func nameBound(arg []byte) bound {
	switch {
	case string(arg) == "-":
		return func(kinds.Member) int { return 1 }
	case string(arg) == "+":
		return func(kinds.Member) int { return -1 }
	case isExclusive(arg), bytes.HasPrefix(arg, []byte("[")):
		return func(m kinds.Member) int { return bytes.Compare(m.Name, arg[1:]) }
	}
	return nil
}

// withRange is withSet for a command that has two bounds. f also gets the positions of the members between them.
func (k *key) withRange(by measure, lower, upper []byte, f func(set kinds.StoredMembers, from, to int) Reply) Reply {
	find, line := by.parse(lower, upper)
	if line != "" {
		return Error(line)
	}
	return k.withSet(func(set kinds.StoredMembers) Reply {
		from, to := find(set)
		return f(set, from, to)
	})
}

func countRange(by measure) handler {
	return func(k *key, args [][]byte) Reply {
		return k.withRange(by, args[0], args[1], func(_ kinds.StoredMembers, from, to int) Reply { return count(to - from) })
	}
}

func removeRange(by measure) handler {
	return func(k *key, args [][]byte) Reply {
		return k.withRange(by, args[0], args[1], k.removeRanks)
	}
}

// rangeOptions has the options of ZRANGE and of its older forms.
type rangeOptions struct {
	by            measure
	direction     direction
	withScores    bool
	offset, limit int64 // of LIMIT; a negative limit is none
}

// readRange returns the handler of a command whose name says how it measures, and in which direction.
func readRange(by measure, d direction) handler { return rangeHandler(by, d, false) }

// zrange returns the handler of ZRANGE, whose options say that.
func zrange() handler { return rangeHandler(byRank, ascending, true) }

func rangeHandler(by measure, d direction, mayOrder bool) handler {
	return func(k *key, args [][]byte) Reply {
		o := rangeOptions{by: by, direction: d, limit: -1}
		if line := cmp.Or(o.parse(args[2:], mayOrder), o.check()); line != "" {
			return Error(line)
		}
		return o.read(k, args[0], args[1], func(r ranking) Reply { return r.turn(o.direction).reply(o.withScores) })
	}
}

func zrangestore(vs *Values, args [][]byte, env Env) Reply {
	o := rangeOptions{limit: -1}
	if line := cmp.Or(o.parse(args[4:], true), o.check()); line != "" {
		return Error(line)
	}
	if o.withScores {
		return Error(syntax.ErrSyntax)
	}
	return o.read(vs.view(args[1]), args[2], args[3], func(r ranking) Reply { return vs.replace(args[0], "zrangestore", env, r.save) })
}

// read passes the members between two bounds to then, ordered by rank. The bounds have the order of the command's arguments.
func (o *rangeOptions) read(k *key, lower, upper []byte, then func(ranking) Reply) Reply {
	if o.direction == descending && o.by != byRank {
		lower, upper = upper, lower
	}
	return k.withRange(o.by, lower, upper, func(set kinds.StoredMembers, from, to int) Reply {
		from, to = o.choose(set.Len(), from, to)
		return then(between(set, from, to))
	})
}

// parse returns an error line if an option is wrong. mayOrder allows the options that choose the measure and the direction.
func (o *rangeOptions) parse(args [][]byte, mayOrder bool) (line string) {
	for ; len(args) > 0; args = args[1:] {
		switch arg := args[0]; {
		case syntax.Is(arg, "withscores"):
			o.withScores = true
		case syntax.Is(arg, "limit") && len(args) > 2:
			var ok1, ok2 bool
			o.offset, ok1 = types.Number(args[1])
			o.limit, ok2 = types.Number(args[2])
			if !ok1 || !ok2 {
				return syntax.ErrInteger
			}
			args = args[2:]
		case mayOrder && o.direction == ascending && syntax.Is(arg, "rev"):
			o.direction = descending
		case mayOrder && o.by == byRank && syntax.Is(arg, "byscore"):
			o.by = byScore
		case mayOrder && o.by == byRank && syntax.Is(arg, "bylex"):
			o.by = byName
		default:
			return syntax.ErrSyntax
		}
	}
	return ""
}

// check returns an error line if options exclude each other.
func (o *rangeOptions) check() (line string) {
	switch {
	case o.by == byRank && o.limit != -1:
		return syntax.ErrSyntax + ", LIMIT is only supported in combination with either BYSCORE or BYLEX"
	case o.by == byName && o.withScores:
		return syntax.ErrSyntax + ", WITHSCORES not supported in combination with BYLEX"
	}
	return ""
}

// choose returns the ranks of the members of the reply. from and to are the positions of the range in a set of some length.
func (o *rangeOptions) choose(length, from, to int) (fromRank, toRank int) {
	if o.by == byRank { // these positions count in the direction
		return o.direction.ranks(0, length, from, to)
	}
	if o.offset < 0 || o.offset >= int64(to-from) {
		return 0, 0
	}
	n := int64(to-from) - o.offset
	if o.limit >= 0 {
		n = min(n, o.limit)
	}
	return o.direction.ranks(from, to, int(o.offset), int(o.offset+n))
}
