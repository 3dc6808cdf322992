package redis

import (
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
)

// maxDepth is the distance from the root after which a text takes only the simple alternatives of rules.
const maxDepth = 9

// grammar has rules by their names. The file testdata/lua.grammar explains them.
type grammar map[string]*rule

type rule struct {
	alternatives [][]string // each has texts and names of rules in turns
	simple       int        // the number of those at the front that soon end
}

func readGrammar(t *testing.T, path string) grammar {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	g := grammar{}
	for name, text := range map[string]string{"empty": "", "dollar": "$", "line_feed": "\n", "carriage_return": "\r"} {
		g[name] = &rule{[][]string{{text}}, 1}
	}
	reference := regexp.MustCompile(`\$\{(\w+)\}|\$(\w+)`)
	var r *rule
	for line := range strings.SplitSeq(string(content), "\n") {
		switch {
		case line == "" || line[0] == '#':
		case line[0] != '\t':
			r = &rule{}
			g[strings.TrimSuffix(line, ":")] = r
		default:
			for text := range strings.SplitSeq(line[1:], " | ") {
				r.alternatives = append(r.alternatives, strings.Split(reference.ReplaceAllString(text, "\x00$1$2\x00"), "\x00"))
			}
			if r.simple == 0 {
				r.simple = len(r.alternatives)
			}
		}
	}
	return g
}

// generate writes a random text of a rule.
func (g grammar) generate(out *strings.Builder, random *rand.Rand, name string, depth int) {
	r := g[name]
	if r == nil {
		panic("the grammar has no rule " + name)
	}
	choices := r.alternatives
	if depth > maxDepth {
		choices = choices[:r.simple]
	}
	for i, part := range choices[random.IntN(len(choices))] {
		if i%2 == 0 {
			out.WriteString(part)
		} else {
			g.generate(out, random, part, depth+1)
		}
	}
}
