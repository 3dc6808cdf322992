package exec

import (
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

// combination is ZUNION, ZINTER or ZDIFF with its sources and options.
type combination struct {
	sources    []ranking
	aggregate  func(a, b float64) float64 // merges two scores of a member
	withScores bool
}

// sortedOperation is one of these commands.
type sortedOperation struct {
	combine    func(*combination) ranking // the result is in any order
	hasWeights bool                       // it takes the options WEIGHTS and AGGREGATE
}

// merged returns the members that at least so many sources have.
func (c *combination) merged(least int) (result ranking) {
	type total struct {
		score   float64
		sources int
	}
	// A sum of fractions depends on its order. Redis's replies are those of adding the smaller sets first.
	slices.SortStableFunc(c.sources, func(a, b ranking) int { return len(a) - len(b) })
	totals := map[string]total{}
	for _, source := range c.sources {
		for _, m := range source {
			before := totals[string(m.Name)]
			if before.sources > 0 {
				m.Score = zeroIfNaN(c.aggregate(before.score, m.Score))
			}
			totals[string(m.Name)] = total{m.Score, before.sources + 1}
		}
	}
	for name, t := range totals {
		if t.sources >= least {
			result = append(result, kinds.Member{Name: []byte(name), Score: t.score})
		}
	}
	return result
}

func (c *combination) union() ranking { return c.merged(1) }

func (c *combination) intersection() ranking { return c.merged(len(c.sources)) }

func (c *combination) difference() ranking {
	inOthers := map[string]bool{}
	for _, source := range c.sources[1:] {
		for _, m := range source {
			inOthers[string(m.Name)] = true
		}
	}
	return slices.DeleteFunc(c.sources[0], func(m kinds.Member) bool { return inOthers[string(m.Name)] })
}

// zeroIfNaN gives a score to the sum of both infinities, and to infinity times 0.
func zeroIfNaN(score float64) float64 {
	if math.IsNaN(score) {
		return 0
	}
	return score
}

// newCombination reads the sets or sorted sets with some keys. It also returns an error, or null.
func newCombination(vs *Values, keys [][]byte, env Env) (*combination, Reply) {
	// A repeated key changes the scores, so it cannot be skipped. It counts for the limit each time, which bounds the work.
	var sizes Tally
	for _, name := range keys {
		sizes.Add(len(vs.use(name).Data))
	}
	if !env.Allows(sizes) {
		return nil, env.TooLargeValues()
	}
	c := &combination{aggregate: sumOfScores}
	for _, name := range keys {
		source, failure := vs.view(name).scoredMembers()
		if failure.Kind == KindError {
			return nil, failure
		}
		c.sources = append(c.sources, source)
	}
	return c, Reply{}
}

// scoredMembers returns the members of a sorted set, or those of a set with the score 1. It also returns an error, or null.
func (k *key) scoredMembers() (all ranking, failure Reply) {
	if k.Kind() != kinds.Set {
		failure = k.withSet(func(set kinds.StoredMembers) Reply {
			all = between(set, 0, set.Len())
			return Reply{}
		})
		return all, failure
	}
	members, line := k.members()
	if line != "" {
		return nil, Error(line)
	}
	for _, m := range members {
		all = append(all, kinds.Member{Name: m.Name, Score: 1})
	}
	return all, Reply{}
}

func sumOfScores(a, b float64) float64 { return a + b }

// parse applies the options, or returns an error line.
func (c *combination) parse(args [][]byte, hasWeights, showsScores bool) (line string) {
	aggregates := map[string]func(a, b float64) float64{"sum": sumOfScores, "min": math.Min, "max": math.Max}
	var weights [][]byte
	for len(args) > 0 {
		switch option := args[0]; {
		case hasWeights && syntax.Is(option, "weights") && len(args) > len(c.sources):
			weights = args[1:][:len(c.sources)]
			args = args[1+len(weights):]
		case hasWeights && syntax.Is(option, "aggregate") && len(args) > 1:
			var memory [32]byte
			if c.aggregate = aggregates[string(syntax.Lower(args[1], &memory))]; c.aggregate == nil {
				return syntax.ErrSyntax
			}
			args = args[2:]
		case showsScores && syntax.Is(option, "withscores"):
			c.withScores = true
			args = args[1:]
		default:
			return syntax.ErrSyntax
		}
	}
	return c.weigh(weights)
}

// weigh multiplies the scores of each source by its weight, or returns an error line.
func (c *combination) weigh(weights [][]byte) (line string) {
	for i, text := range weights {
		weight, valid := parseScore(string(text))
		if !valid {
			return "ERR a weight is not a float"
		}
		for j := range c.sources[i] {
			m := &c.sources[i][j]
			m.Score = zeroIfNaN(weight * m.Score)
		}
	}
	return ""
}

// run passes the members of the result to then, ordered by rank. args begin with the number of keys.
func (op sortedOperation) run(vs *Values, args [][]byte, env Env, showsScores bool, then func(r ranking, withScores bool) Reply) Reply {
	keys, options := splitCounted(args)
	c, failure := newCombination(vs, keys, env)
	if c == nil {
		return failure
	}
	if line := c.parse(options, op.hasWeights, showsScores); line != "" {
		return Error(line)
	}
	result := op.combine(c)
	slices.SortFunc(result, kinds.CompareMembers)
	return then(result, c.withScores)
}

// reply is ZUNION, ZINTER or ZDIFF.
func (op sortedOperation) reply(vs *Values, args [][]byte, env Env) Reply {
	return op.run(vs, args, env, true, ranking.reply)
}

// store returns the handler of ZUNIONSTORE, ZINTERSTORE or ZDIFFSTORE.
func (op sortedOperation) store(name string) atomicHandler {
	return func(vs *Values, args [][]byte, env Env) Reply {
		return op.run(vs, args[1:], env, false, func(r ranking, _ bool) Reply { return vs.replace(args[0], name, env, r.save) })
	}
}

// save makes the members the value of a key that has none, and replies with their number.
func (r ranking) save(k *key) Reply {
	if len(r) > k.maxEntries() {
		return k.tooManyMembers()
	}
	if len(r) > 0 {
		k.put(kinds.SortedSet, kinds.EncodeMembers(r))
	}
	return count(len(r))
}

func zintercard(vs *Values, args [][]byte, env Env) Reply {
	keys, options := splitCounted(args)
	c, failure := newCombination(vs, keys, env)
	if c == nil {
		return failure
	}
	limit, line := parseLimit(options)
	if line != "" {
		return Error(line)
	}
	return Integer(min(int64(len(c.intersection())), limit))
}
