package exec

import (
	"fmt"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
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
		"zrange":           zrange(),
		"zrevrange":        readRange(byRank, descending),
		"zrangebyscore":    readRange(byScore, ascending),
		"zrevrangebyscore": readRange(byScore, descending),
		"zrangebylex":      readRange(byName, ascending),
		"zrevrangebylex":   readRange(byName, descending),
		"zrandmember":      zrandmember,
		"zscan":            zscan,
	}
}

// ranking has members of a sorted set, usually in the order of their ranks.
type ranking []kinds.Member

// direction says at which end of a sorted set a command begins.
type direction bool

const (
	ascending  direction = false
	descending direction = true
)

const errDamagedSet = "ERR the sorted set is damaged; delete the key"

// withSet calls f with the sorted set of the key. That of a missing key is empty. Handlers check their arguments first, because Redis
// reports a wrong argument before a wrong type.
func (k *key) withSet(f func(kinds.StoredMembers) Reply) Reply {
	switch {
	case !k.Exists():
		return f(kinds.StoredMembers{})
	case k.isNot(kinds.SortedSet):
		return Error(syntax.ErrWrongType)
	}
	set, err := kinds.OpenMembers(k.Data)
	if err != nil {
		return Error(errDamagedSet)
	}
	return f(set)
}

// places has the places of some members of a sorted set, by their names.
type places = map[string]kinds.Place

// withPlaces is withSet for a command that needs only those of some names that are members.
func (k *key) withPlaces(names [][]byte, f func(places) Reply) Reply {
	if k.isNot(kinds.SortedSet) {
		return Error(syntax.ErrWrongType)
	}
	found, err := kinds.FindMembers(k.Data, names...)
	if err != nil {
		return Error(errDamagedSet)
	}
	return f(found)
}

// withSetAndPlaces combines withSet and withPlaces.
func (k *key) withSetAndPlaces(names [][]byte, f func(kinds.StoredMembers, places) Reply) Reply {
	return k.withSet(func(set kinds.StoredMembers) Reply {
		return k.withPlaces(names, func(found places) Reply { return f(set, found) })
	})
}

// removeMembers removes n members of a sorted set, and replies with n. rest returns the stored form of the others.
func (k *key) removeMembers(set kinds.StoredMembers, n int, rest func() []byte) Reply {
	switch n {
	case 0:
	case set.Len():
		k.remove()
	default:
		k.put(kinds.SortedSet, rest())
	}
	return count(n)
}

// removeRanks removes the members from one rank up to, but not including, another.
func (k *key) removeRanks(set kinds.StoredMembers, from, to int) Reply {
	return k.removeMembers(set, to-from, func() []byte { return set.Without(from, to) })
}

// between returns the members from one rank up to, but not including, another.
func between(set kinds.StoredMembers, from, to int) ranking {
	r := make(ranking, 0, to-from)
	for _, m := range set.Between(from, to) {
		r = append(r, m)
	}
	return r
}

// ranks converts a range of positions that count in the direction to ranks. Both count within the ranks from first up to end.
func (d direction) ranks(first, end, from, to int) (fromRank, toRank int) {
	if d == descending {
		return end - to, end - from
	}
	return first + from, first + to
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
	name := func(i int) Reply { return excerpt(r[i].Name) }
	if !withScores {
		return collect(len(r), name)
	}
	return collectPairs(len(r), name, func(i int) Reply { return Double(r[i].Score) })
}

func (k *key) tooManyMembers() Reply {
	return Refusal(refusal.TooLarge, fmt.Sprintf("ERR a sorted set can have at most %d members; remove some, or use several keys",
		k.maxEntries()))
}

func zrem(k *key, names [][]byte) Reply {
	return k.withSetAndPlaces(names, func(set kinds.StoredMembers, found places) Reply {
		var ranks []int
		for _, place := range found {
			ranks = append(ranks, place.Rank)
		}
		return k.removeMembers(set, len(ranks), func() []byte { return set.Replace(ranks, nil) })
	})
}

func zpop(d direction) handler {
	return func(k *key, args [][]byte) Reply {
		n, line := parsePopCount(args)
		if line != "" {
			return Error(line)
		}
		return k.withSet(func(set kinds.StoredMembers) Reply {
			from, to := d.ranks(0, set.Len(), 0, int(min(n, int64(set.Len()))))
			reply := between(set, from, to).turn(d).reply(true)
			k.removeRanks(set, from, to)
			if len(args) == 0 {
				reply.Kind = KindArray // one pair is not nested
			}
			return reply
		})
	}
}

func zcard(k *key, _ [][]byte) Reply {
	return k.withSet(func(set kinds.StoredMembers) Reply { return count(set.Len()) })
}

func zscore(k *key, names [][]byte) Reply {
	scores := zmscore(k, names)
	if scores.Kind == KindError {
		return scores
	}
	return scores.Items[0]
}

func zmscore(k *key, names [][]byte) Reply {
	return k.withPlaces(names, func(members places) Reply {
		return collect(len(names), func(i int) Reply {
			if place, found := members[string(names[i])]; found {
				return Double(place.Score)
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
		return k.withSetAndPlaces(args[:1], func(set kinds.StoredMembers, members places) Reply {
			place, found := members[string(args[0])]
			rank, _ := d.ranks(0, set.Len(), place.Rank, place.Rank+1)
			switch {
			case !found && withScore:
				return Reply{Kind: KindNullArray}
			case !found:
				return Reply{}
			case withScore:
				return Array(count(rank), Double(place.Score))
			}
			return count(rank)
		})
	}
}

// zrandmember may repeat members if its count is negative.
func zrandmember(k *key, args [][]byte) Reply {
	if len(args) == 0 {
		return k.withSet(func(set kinds.StoredMembers) Reply {
			if set.Len() == 0 {
				return Reply{}
			}
			rank := k.Random.IntN(set.Len())
			return excerpt(between(set, rank, rank+1)[0].Name)
		})
	}
	n, withScores, line := parseSample(args, "withscores")
	if line != "" {
		return Error(line)
	}
	return k.withSet(func(set kinds.StoredMembers) Reply { return sample(k, between(set, 0, set.Len()), n).reply(withScores) })
}

// parseSample returns the count of ZRANDMEMBER or HRANDFIELD and whether it has its option, or an error line.
func parseSample(args [][]byte, option string) (n int64, hasOption bool, line string) {
	if len(args) == 0 {
		return 1, false, ""
	}
	n, isNumber := types.Number(args[0])
	hasOption = len(args) > 1
	switch {
	case !isNumber:
		line = syntax.ErrInteger
	case len(args) > 2, hasOption && !syntax.Is(args[1], option):
		line = syntax.ErrSyntax
	case n == math.MinInt64, hasOption && max(n, -n) > math.MaxInt64/2:
		line = "ERR value is out of range"
	}
	return n, hasOption, line
}

// sample returns up to n different entries at random, or -n entries that may repeat. It stops when they are too many for a reply.
func sample[Entries ~[]E, E any](k *key, r Entries, n int64) Entries {
	if n >= 0 || len(r) == 0 {
		k.Random.Shuffle(len(r), func(i, j int) { r[i], r[j] = r[j], r[i] })
		return r[:min(max(n, 0), int64(len(r)))]
	}
	chosen := make(Entries, min(-n, MaxReplyBytes/ItemBytes+1))
	for i := range chosen {
		chosen[i] = r[k.Random.IntN(len(r))]
	}
	return chosen
}

// zscan replies like HSCAN, with the scores as the values.
func zscan(k *key, args [][]byte) Reply {
	q, line := parseScan(args)
	if line != "" {
		return Error(line)
	}
	return k.withSet(func(set kinds.StoredMembers) Reply {
		pairs := make(fields, set.Len())
		for i, m := range set.Between(0, set.Len()) {
			pairs[i] = types.Field{Name: m.Name, Value: Double(m.Score).Data}
		}
		v := View{Fields: pairs, maxPattern: pairs.maxPattern(), inScript: k.InScript}
		k.out = builder{valueBytes: len(k.Data)}
		scan(writePairs)(&k.out, v, q)
		return k.out.reply
	})
}
