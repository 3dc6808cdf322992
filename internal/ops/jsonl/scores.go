package jsonl

import (
	"encoding/base64"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

// score is the score of a member of a sorted set.
type score float64

// MarshalJSON writes infinite scores as strings, because JSON has no such numbers.
func (s score) MarshalJSON() ([]byte, error) {
	switch {
	case math.IsInf(float64(s), 1):
		return json.Marshal("inf")
	case math.IsInf(float64(s), -1):
		return json.Marshal("-inf")
	}
	return json.Marshal(float64(s))
}

// fillScores sets c to a stored sorted set.
func (c *content) fillScores(data []byte) error {
	members, err := kinds.DecodeMembers(data)
	c.Scores, c.ScoresBase64 = map[string]score{}, map[string]score{}
	for _, m := range members {
		if utf8.Valid(m.Name) {
			c.Scores[string(m.Name)] = score(m.Score)
		} else {
			c.ScoresBase64[base64.StdEncoding.EncodeToString(m.Name)] = score(m.Score)
		}
	}
	return err
}

// readScores reads the field scores or scores_base64.
func (p *parser) readScores(field string, first json.Token) {
	if p.scores == nil {
		p.own.Type, p.scores = kinds.SortedSet.Type(), map[string]float64{}
	}
	p.object(field, first, func(name string, value json.Token) {
		member, text := string(p.bytes("a name in "+field, name)), p.verbatim("a score", value)
		number, err := strconv.ParseFloat(text, 64)
		switch _, twice := p.scores[member]; {
		case err != nil || math.IsNaN(number):
			p.failf(`the score of %s is %s; it must be a number, "inf" or "-inf"`, quote(member), quote(text))
		case twice:
			p.failf("the member %s occurs twice", quote(member))
		case len(p.scores) == clientop.MaxGuardedEntries:
			p.failf("the sorted set has more than %d members; use several keys", clientop.MaxGuardedEntries)
		default:
			p.scores[member] = number
		}
	})
}

// encodeScores checks and encodes the sorted set.
func (p *parser) encodeScores() []byte {
	switch {
	case p.record.Database.IsOrdinary():
		p.failf("only guarded databases have sorted sets; add db")
	case len(p.scores) == 0:
		p.failf("the sorted set is empty, and such a key does not exist; remove the line")
	}
	members := make([]kinds.Member, 0, len(p.scores))
	for name, number := range p.scores {
		members = append(members, kinds.Member{Name: []byte(name), Score: number})
	}
	slices.SortFunc(members, kinds.CompareMembers)
	return kinds.EncodeMembers(members)
}
