package exec

import (
	"bytes"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

func listHandlers() map[string]handler {
	return map[string]handler{
		"lpush":   push(ascending),
		"rpush":   push(descending),
		"lpushx":  ifExists(push(ascending)),
		"rpushx":  ifExists(push(descending)),
		"lpop":    lpop(ascending),
		"rpop":    lpop(descending),
		"llen":    llen,
		"lindex":  lindex,
		"lrange":  lrange,
		"lpos":    lpos,
		"lset":    lset,
		"linsert": linsert,
		"lrem":    lrem,
		"ltrim":   ltrim,
	}
}

const (
	errDamagedList = "ERR the list is damaged; delete the key"
	errNoKey       = "ERR no such key"
	errNoOpposite  = "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"
)

// list is a key that is a list. A missing key has no elements. The direction ascending stands for its left end.
type list struct {
	*key
	kinds.Elements
}

// withList calls f with the list of the key.
func (k *key) withList(f func(list) Reply) Reply {
	switch {
	case !k.Exists():
		return f(list{k, kinds.NewList()})
	case k.isNot(kinds.List):
		return Error(syntax.ErrWrongType)
	}
	elements, err := kinds.OpenList(k.Data)
	if err != nil {
		return Error(errDamagedList)
	}
	return f(list{k, elements})
}

// save stores the changed elements, and returns the reply unless they are too many. The key ends with its last element.
func (l list) save(reply Reply) Reply {
	switch {
	case l.Len() > l.maxEntries():
		return Refusal(refusal.TooLarge, fmt.Sprintf("ERR a list can have at most %d elements; remove some, or use several keys", l.maxEntries()))
	case l.Len() == 0:
		l.remove()
	default:
		l.put(kinds.List, l.Encode())
	}
	return reply
}

// from returns the elements with their ranks, beginning at one end.
func (l list) from(d direction) iter.Seq2[int, []byte] {
	if d == descending {
		return l.Backward()
	}
	return l.Between(0, l.Len())
}

// slice returns the elements from one rank up to, but not including, another.
func (l list) slice(first, end int) [][]byte {
	elements := make([][]byte, 0, end-first)
	for _, element := range l.Between(first, end) {
		elements = append(elements, element)
	}
	return elements
}

// excerpts returns an array with copies of some parts of a value.
func excerpts(parts [][]byte) Reply {
	return collect(len(parts), func(i int) Reply { return excerpt(parts[i]) })
}

// ifExists returns a handler that replies with 0 for a missing key.
func ifExists(h handler) handler {
	return func(k *key, args [][]byte) Reply {
		if !k.Exists() {
			return count(0)
		}
		return h(k, args)
	}
}

func push(d direction) handler {
	return func(k *key, elements [][]byte) Reply {
		return k.withList(func(l list) Reply {
			at := l.Len()
			if d == ascending {
				at, elements = 0, slices.Clone(elements)
				slices.Reverse(elements)
			}
			l.Replace(at, at, elements...)
			return l.save(count(l.Len()))
		})
	}
}

func lpop(d direction) handler {
	return func(k *key, args [][]byte) Reply {
		n, line := parsePopCount(args)
		switch hasCount := len(args) > 0; {
		case len(args) > 1:
			return Error(syntax.WrongArity(k.command))
		case line != "":
			return Error(line)
		case !k.Exists() && hasCount:
			return Reply{Kind: KindNullArray}
		case !k.Exists():
			return Reply{}
		}
		return k.withList(func(l list) Reply {
			if n == 0 {
				return Array()
			}
			first, end := d.ranks(0, l.Len(), 0, int(min(n, int64(l.Len()))))
			popped := l.slice(first, end)
			if d == descending {
				slices.Reverse(popped)
			}
			l.Replace(first, end)
			if len(args) == 0 {
				return l.save(excerpt(popped[0]))
			}
			return l.save(excerpts(popped))
		})
	}
}

func llen(k *key, _ [][]byte) Reply {
	return k.withList(func(l list) Reply { return count(l.Len()) })
}

// withIndex calls f with the rank that an argument names. A negative one counts from the right end. outside is the reply if the list has no
// such rank.
func (k *key) withIndex(arg []byte, outside Reply, f func(l list, rank int) Reply) Reply {
	return k.withList(func(l list) Reply {
		index, isNumber := types.Number(arg)
		if index < 0 {
			index += int64(l.Len())
		}
		switch {
		case !isNumber:
			return Error(syntax.ErrInteger)
		case index < 0 || index >= int64(l.Len()):
			return outside
		}
		return f(l, int(index))
	})
}

func lindex(k *key, args [][]byte) Reply {
	if !k.Exists() {
		return Reply{}
	}
	return k.withIndex(args[0], Reply{}, func(l list, rank int) Reply { return excerpt(l.slice(rank, rank+1)[0]) })
}

func lset(k *key, args [][]byte) Reply {
	if !k.Exists() {
		return Error(errNoKey)
	}
	return k.withIndex(args[0], Error("ERR index out of range"), func(l list, rank int) Reply {
		l.Replace(rank, rank+1, args[1])
		return l.save(ok())
	})
}

// withIndexes calls f with the ranks from one argument to another.
func (k *key) withIndexes(args [][]byte, f func(l list, first, end int) Reply) Reply {
	from, ok1 := types.Number(args[0])
	to, ok2 := types.Number(args[1])
	if !ok1 || !ok2 {
		return Error(syntax.ErrInteger)
	}
	return k.withList(func(l list) Reply {
		first, end := ranksBetween(from, to, l.Len())
		return f(l, first, end)
	})
}

func lrange(k *key, args [][]byte) Reply {
	return k.withIndexes(args, func(l list, first, end int) Reply { return excerpts(l.slice(first, end)) })
}

func ltrim(k *key, args [][]byte) Reply {
	return k.withIndexes(args, func(l list, first, end int) Reply {
		if end-first == l.Len() {
			return ok()
		}
		l.Replace(end, l.Len())
		l.Replace(0, first)
		return l.save(ok())
	})
}

func linsert(k *key, args [][]byte) Reply {
	isAfter := syntax.Is(args[0], "after")
	switch {
	case !isAfter && !syntax.Is(args[0], "before"):
		return Error(syntax.ErrSyntax)
	case !k.Exists():
		return count(0)
	}
	return k.withList(func(l list) Reply {
		found := l.find(args[1], elementSearch{limit: 1})
		if len(found) == 0 {
			return count(-1)
		}
		at := found[0]
		if isAfter {
			at++
		}
		l.Replace(at, at, args[2])
		return l.save(count(l.Len()))
	})
}

// elementSearch says which of the equal elements of a list a command means.
type elementSearch struct {
	direction direction
	skip      int64 // matches
	limit     int64 // of the matches behind these; 0: none
	within    int64 // the number of elements that are compared; 0: all
}

// find returns the ranks of an element, in the direction of the search.
func (l list) find(wanted []byte, s elementSearch) (ranks []int) {
	for rank, element := range l.from(s.direction) {
		if bytes.Equal(element, wanted) {
			if s.skip--; s.skip < 0 {
				ranks = append(ranks, rank)
			}
		}
		if s.within--; s.within == 0 || s.limit > 0 && int64(len(ranks)) == s.limit {
			break
		}
	}
	return ranks
}

// parseDirected returns the direction and the size of a number whose sign says at which end a search begins, or an error line.
func parseDirected(arg []byte) (d direction, size int64, line string) {
	n, line := parseInteger(arg)
	if n == math.MinInt64 {
		line = errNoOpposite
	}
	return n < 0, max(n, -n), line
}

func lrem(k *key, args [][]byte) Reply {
	d, limit, line := parseDirected(args[0])
	if line != "" {
		return Error(line)
	}
	return k.withList(func(l list) Reply {
		ranks := l.find(args[1], elementSearch{direction: d, limit: limit})
		if len(ranks) == 0 {
			return count(0)
		}
		slices.Sort(ranks)
		l.Remove(ranks)
		return l.save(count(len(ranks)))
	})
}

// parsePositions returns the search for the options of LPOS and whether they have COUNT, or an error line.
func parsePositions(options [][]byte) (s elementSearch, hasCount bool, line string) {
	s.limit = 1
	for option := range slices.Chunk(options, 2) {
		switch {
		case len(option) < 2:
			line = syntax.ErrSyntax
		case syntax.Is(option[0], "rank"):
			if s.direction, s.skip, line = parseDirected(option[1]); s.skip == 0 && line == "" {
				line = "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list"
			}
			s.skip--
		case syntax.Is(option[0], "count"):
			s.limit, line = parseAtLeast(option[1], 0, "ERR COUNT can't be negative")
			hasCount = true
		case syntax.Is(option[0], "maxlen"):
			s.within, line = parseAtLeast(option[1], 0, "ERR MAXLEN can't be negative")
		default:
			line = syntax.ErrSyntax
		}
		if line != "" {
			break
		}
	}
	return s, hasCount, line
}

func lpos(k *key, args [][]byte) Reply {
	search, hasCount, line := parsePositions(args[1:])
	if line != "" {
		return Error(line)
	}
	return k.withList(func(l list) Reply {
		switch ranks := l.find(args[0], search); {
		case hasCount:
			return collect(len(ranks), func(i int) Reply { return count(ranks[i]) })
		case len(ranks) > 0:
			return count(ranks[0])
		}
		return Reply{}
	})
}
