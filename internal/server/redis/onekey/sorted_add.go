package onekey

import (
	"math"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/sortedset"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script/lua/number"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

// scoring has the arguments of ZADD.
type scoring struct {
	nx, xx, gt, lt, ch, incr bool

	names  [][]byte
	scores []float64 // for each name
}

func zadd(k *key, args [][]byte) Reply { return new(scoring).run(k, args) }

func zincrby(k *key, args [][]byte) Reply { return (&scoring{incr: true}).run(k, args) }

func (s *scoring) run(k *key, args [][]byte) Reply {
	if line := s.parse(args); line != "" {
		return Error(line)
	}
	return k.withRanking(func(r ranking) Reply { return s.apply(k, r) })
}

// parse returns an error line if the arguments are wrong.
func (s *scoring) parse(args [][]byte) (line string) {
	for len(args) > 0 && s.setOption(args[0]) {
		args = args[1:]
	}
	switch {
	case len(args) == 0 || len(args)%2 != 0:
		return syntax.ErrSyntax
	case s.nx && s.xx:
		return "ERR XX and NX options at the same time are not compatible"
	case s.gt && s.lt, s.nx && (s.gt || s.lt):
		return "ERR GT, LT, and/or NX options at the same time are not compatible"
	case s.incr && len(args) > 2:
		return "ERR INCR option supports a single increment-element pair"
	}
	for pair := range slices.Chunk(args, 2) {
		score, valid := parseScore(string(pair[0]))
		if !valid {
			return errFloat
		}
		s.scores, s.names = append(s.scores, score), append(s.names, pair[1])
	}
	return ""
}

// setOption reports whether an argument is an option, and sets it.
func (s *scoring) setOption(arg []byte) bool {
	var memory [32]byte
	options := map[string]*bool{"nx": &s.nx, "xx": &s.xx, "gt": &s.gt, "lt": &s.lt, "ch": &s.ch, "incr": &s.incr}
	option, found := options[string(syntax.Lower(arg, &memory))]
	if found {
		*option = true
	}
	return found
}

// parseScore returns a score. Like Redis, it refuses numbers that would be rounded to infinity or to 0.
func parseScore(text string) (score float64, valid bool) {
	score, rest := number.Cut(text)
	switch {
	case text == "" || rest != "" || math.IsNaN(score):
		return 0, false
	case math.IsInf(score, 0):
		return score, strings.ContainsAny(text, "iI")
	case score == 0:
		afterZeros := strings.TrimLeft(text, "+-0.xX")
		return score, afterZeros == "" || strings.ContainsAny(afterZeros[:1], "eEpP")
	}
	return score, true
}

// apply adds or changes the members, and stores them if any has changed.
func (s *scoring) apply(k *key, r ranking) Reply {
	had, changed, ranks := len(r), 0, r.ranksOf(s.names)
	var latest *float64 // the last score that the options have allowed
	for i, name := range s.names {
		score := s.scores[i]
		rank, exists := ranks[string(name)]
		if exists && s.incr {
			score += r[rank].Score
		}
		switch {
		case exists && s.nx, !exists && s.xx:
			continue
		case math.IsNaN(score):
			return Error("ERR resulting score is not a number (NaN)")
		case !exists && len(r) >= types.MaxFields:
			return tooManyMembers()
		case !exists:
			ranks[string(name)] = len(r)
			r = append(r, sortedset.Member{Name: name, Score: score})
			changed++
		case s.gt && score <= r[rank].Score, s.lt && score >= r[rank].Score:
			continue
		case score != r[rank].Score:
			r[rank].Score = score
			changed++
		}
		latest = &score
	}
	if changed > 0 {
		slices.SortFunc(r, sortedset.Compare)
		k.put(types.Map, sortedset.Encode(r))
	}
	return s.reply(len(r)-had, changed, latest)
}

func (s *scoring) reply(added, changed int, score *float64) Reply {
	switch {
	case s.incr && score == nil:
		return Reply{}
	case s.incr:
		return Double(*score)
	case s.ch:
		return count(changed)
	}
	return count(added)
}
