package onekey

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/sortedset"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

func sortedSetHandlers() map[string]handler {
	return map[string]handler{
		"zadd":             zadd,
		"zincrby":          zincrby,
		"zrem":             zrem,
		"zpopmin":          zpop(ascending),
		"zpopmax":          zpop(descending),
		"zremrangebyrank":  removeRange(byRank),
		"zremrangebyscore": removeRange(byScore),
		"zremrangebylex":   removeRange(byName),
		"zcard":            zcard,
		"zscore":           zscore,
		"zmscore":          zmscore,
		"zrank":            zrank(ascending),
		"zrevrank":         zrank(descending),
		"zcount":           countRange(byScore),
		"zlexcount":        countRange(byName),
		"zrange":           readRange(byRank, ascending),
		"zrevrange":        readRange(byRank, descending),
		"zrangebyscore":    readRange(byScore, ascending),
		"zrevrangebyscore": readRange(byScore, descending),
		"zrangebylex":      readRange(byName, ascending),
		"zrevrangebylex":   readRange(byName, descending),
		"zrandmember":      zrandmember,
		"zscan":            zscan,
	}
}

// sortedType is the type of a sorted set within this package. The stored type is types.Map.
const sortedType = types.MaxType + 1

// typeOf returns the type that commands see.
func typeOf(v *clientop.GuardedValue) types.Type {
	if sortedset.Is(v.Type, v.Data) {
		return sortedType
	}
	return v.Type
}

// TypeName returns the reply of TYPE for a guarded value.
func TypeName(v *clientop.GuardedValue) string { return nameOfType(typeOf(v)) }

func nameOfType(typ types.Type) string {
	if typ == sortedType {
		return "zset"
	}
	return syntax.TypeName(typ)
}

// ranking has members of a sorted set, usually in the order of their ranks.
type ranking []sortedset.Member

// direction says at which end of a sorted set a command begins.
type direction bool

const (
	ascending  direction = false
	descending direction = true
)

// withRanking calls f with the members of the key, which f may overwrite. A missing key has none. Handlers check their arguments
// first, because Redis reports a wrong argument before a wrong type.
func (k *key) withRanking(f func(ranking) Reply) Reply {
	switch {
	case !k.Exists():
		return f(nil)
	case k.isNot(sortedType):
		return Error(syntax.ErrWrongType)
	}
	members, err := sortedset.Decode(k.Data)
	if err != nil {
		return Error("ERR the sorted set is damaged; delete the key")
	}
	return f(members)
}

// keepOnly stores what is left of a sorted set that had a number of members, and replies with the number of removed ones.
func (k *key) keepOnly(left ranking, had int) Reply {
	switch len(left) {
	case had:
	case 0:
		k.remove()
	default:
		k.put(types.Map, sortedset.Encode(left))
	}
	return count(had - len(left))
}

// ranksOf returns the ranks of those names that are members.
func (r ranking) ranksOf(names [][]byte) map[string]int {
	wanted, ranks := map[string]bool{}, map[string]int{}
	for _, name := range names {
		wanted[string(name)] = true
	}
	for i, m := range r {
		if wanted[string(m.Name)] {
			ranks[string(m.Name)] = i
		}
	}
	return ranks
}

// turn reverses the members in place if the direction is descending.
func (r ranking) turn(d direction) ranking {
	if d == descending {
		slices.Reverse(r)
	}
	return r
}

// reply returns the names, or pairs of a name and a score.
func (r ranking) reply(withScores bool) Reply {
	if !withScores {
		return collect(len(r), func(i int) Reply { return excerpt(r[i].Name) })
	}
	pairs := collect(2*len(r), func(i int) Reply {
		if i%2 == 0 {
			return excerpt(r[i/2].Name)
		}
		return Double(r[i/2].Score)
	})
	if pairs.Kind == KindArray {
		pairs.Kind = KindPairs
	}
	return pairs
}

func tooManyMembers() Reply {
	return refuse(refusal.TooLarge, fmt.Sprintf("ERR a sorted set can have at most %d members; remove some, or use several keys", types.MaxFields))
}

func zrem(k *key, names [][]byte) Reply {
	return k.withRanking(func(r ranking) Reply {
		ranks := r.ranksOf(names)
		isNamed := func(m sortedset.Member) bool {
			_, found := ranks[string(m.Name)]
			return found
		}
		return k.keepOnly(slices.DeleteFunc(r, isNamed), len(r))
	})
}

func zpop(d direction) handler {
	return func(k *key, args [][]byte) Reply {
		n, line := parsePopCount(args)
		if line != "" {
			return Error(line)
		}
		return k.withRanking(func(r ranking) Reply {
			taken := min(n, int64(len(r)))
			reply := r.turn(d)[:taken].reply(true)
			k.keepOnly(r[taken:].turn(d), len(r))
			if len(args) == 0 {
				reply.Kind = KindArray // one pair is not nested
			}
			return reply
		})
	}
}

func zcard(k *key, _ [][]byte) Reply {
	return k.withRanking(func(r ranking) Reply { return count(len(r)) })
}

func zscore(k *key, names [][]byte) Reply {
	scores := zmscore(k, names)
	if scores.Kind == KindError {
		return scores
	}
	return scores.Items[0]
}

func zmscore(k *key, names [][]byte) Reply {
	return k.withRanking(func(r ranking) Reply {
		ranks := r.ranksOf(names)
		return collect(len(names), func(i int) Reply {
			if rank, found := ranks[string(names[i])]; found {
				return Double(r[rank].Score)
			}
			return Reply{}
		})
	})
}

func zrank(d direction) handler {
	return func(k *key, args [][]byte) Reply {
		withScore := len(args) > 1
		switch {
		case len(args) > 2:
			return Error(syntax.WrongArity(k.command))
		case withScore && !syntax.Is(args[1], "withscore"):
			return Error(syntax.ErrSyntax)
		}
		return k.withRanking(func(r ranking) Reply {
			rank := slices.IndexFunc(r.turn(d), func(m sortedset.Member) bool { return bytes.Equal(m.Name, args[0]) })
			switch {
			case rank < 0 && withScore:
				return Reply{Kind: KindNullArray}
			case rank < 0:
				return Reply{}
			case withScore:
				return Array(count(rank), Double(r[rank].Score))
			}
			return count(rank)
		})
	}
}

// zrandmember may repeat members if its count is negative.
func zrandmember(k *key, args [][]byte) Reply {
	if len(args) == 0 {
		return k.withRanking(func(r ranking) Reply {
			if len(r) == 0 {
				return Reply{}
			}
			return excerpt(r[k.Random.IntN(len(r))].Name)
		})
	}
	n, isNumber := types.Number(args[0])
	withScores := len(args) > 1
	switch {
	case !isNumber:
		return Error(syntax.ErrInteger)
	case len(args) > 2, withScores && !syntax.Is(args[1], "withscores"):
		return Error(syntax.ErrSyntax)
	case n == math.MinInt64, withScores && max(n, -n) > math.MaxInt64/2:
		return Error("ERR value is out of range")
	}
	return k.withRanking(func(r ranking) Reply { return k.sample(r, n).reply(withScores) })
}

// sample returns up to n different members at random, or -n members that may repeat. It stops when they are too many for a reply.
func (k *key) sample(r ranking, n int64) ranking {
	if n >= 0 || len(r) == 0 {
		k.Random.Shuffle(len(r), func(i, j int) { r[i], r[j] = r[j], r[i] })
		return r[:min(max(n, 0), int64(len(r)))]
	}
	chosen := make(ranking, min(-n, MaxReplyBytes/ItemBytes+1))
	for i := range chosen {
		chosen[i] = r[k.Random.IntN(len(r))]
	}
	return chosen
}

// zscan replies like HSCAN, with the scores as the values.
func zscan(k *key, args [][]byte) Reply {
	if _, err := strconv.ParseUint(string(args[0]), 10, 64); err != nil {
		return Error(syntax.ErrCursor)
	}
	var q Query
	q.pattern, q.badOption = syntax.ParseScan(args[1:])
	return k.withRanking(func(r ranking) Reply {
		v := View{Fields: make(fields, len(r)), maxPattern: maxMatchSteps / max(1, len(k.Data))}
		for i, m := range r {
			v.Fields[i] = types.Field{Name: m.Name, Value: Double(m.Score).Data}
		}
		k.out = builder{valueBytes: len(k.Data)}
		scan(writePairs)(&k.out, v, q)
		return k.out.reply
	})
}
