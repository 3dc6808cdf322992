package exec

import (
	"math"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/floattext"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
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
	return k.withSetAndPlaces(s.names, func(set kinds.StoredMembers, stored places) Reply { return s.apply(k, set, stored) })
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
	score, rest := floattext.Cut(text)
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
func (s *scoring) apply(k *key, set kinds.StoredMembers, stored places) Reply {
	newScores := map[string]float64{}
	added, changed := 0, 0
	var latest *float64 // the last score that the options have allowed
	for i, name := range s.names {
		score := s.scores[i]
		place, exists := stored[string(name)]
		if earlier, isRepeated := newScores[string(name)]; isRepeated {
			place.Score, exists = earlier, true
		}
		if exists && s.incr {
			score += place.Score
		}
		switch {
		case exists && s.nx, !exists && s.xx:
			continue
		case math.IsNaN(score):
			return Error("ERR resulting score is not a number (NaN)")
		case !exists && set.Len()+added >= k.maxEntries():
			return k.tooManyMembers()
		case !exists:
			added++
		case s.gt && score <= place.Score, s.lt && score >= place.Score:
			continue
		}
		if !exists || score != place.Score {
			newScores[string(name)] = score
			changed++
		}
		latest = &score
	}
	if changed > 0 {
		k.put(kinds.SortedSet, rescored(set, stored, newScores))
	}
	return s.reply(added, changed, latest)
}

// rescored returns the stored form of a set in which some names have new scores. stored has the places of those that are members.
func rescored(set kinds.StoredMembers, stored places, scores map[string]float64) []byte {
	var removed []int
	var added []kinds.Member
	for name, score := range scores {
		if place, exists := stored[name]; exists {
			removed = append(removed, place.Rank)
		}
		added = append(added, kinds.Member{Name: []byte(name), Score: score})
	}
	return set.Replace(removed, added)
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
