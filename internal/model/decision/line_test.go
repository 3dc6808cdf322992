package decision_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// fork returns the decision after s, without voters.
func fork(s decision.State, replicas int) decision.State {
	s.Replicas = replicas
	return later(s.WithNewLine(), 1)
}

func later(s decision.State, decisions uint64) decision.State {
	s.Number += decisions
	return s
}

func TestDiverges(t *testing.T) {
	base := decision.State{Number: 3}
	first := fork(base, 1)
	many := first
	for range 40 {
		many = fork(later(many, 2), 1)
	}
	for _, c := range []struct {
		name string
		a, b decision.State
		want bool
	}{
		{"no forks", base, later(base, 9), false},
		{"no decisions", decision.State{}, first, false},
		{"the base of a fork", base, later(first, 5), false},
		{"the same fork twice", first, later(fork(base, 1), 1), false},
		{"a fork of a fork", first, fork(later(first, 2), 1), false},
		{"the voters have gone on", later(base, 1), first, true},
		{"the voters are ahead", later(base, 9), first, true},
		{"the fork is ahead", later(base, 1), later(first, 9), true},
		{"two forks of one base", first, fork(base, 2), true},
		{"the base of many forks", base, many, false},
		{"the voters have gone on before many forks", later(base, 1), many, true},
		{"one more of many forks", many, fork(many, 1), false},
	} {
		if c.a.Diverges(c.b.Number, c.b.Line) != c.want || c.b.Diverges(c.a.Number, c.a.Line) != c.want {
			t.Errorf("%s: want %v for %+v and %+v", c.name, c.want, c.a, c.b)
		}
		if got, err := decision.DecodeState(c.b.AppendBinary(nil)); err != nil || !got.Equal(&c.b) {
			t.Errorf("%s: decoded %+v, %v", c.name, got, err)
		}
	}
}

func TestInvalidLines(t *testing.T) {
	for name, encoded := range map[string][]byte{
		"no forks":       {0},
		"no ID":          {1, 2, 0},
		"out of order":   {2, 5, 1, 5, 2},
		"truncated":      {2, 5, 1},
		"too many forks": {100},
		"trailing bytes": {1, 5, 1, 0},
	} {
		if line, err := decision.DecodeLine(encoded); err == nil {
			t.Errorf("%s: decoded %v", name, line)
		}
	}
}
