package lab

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// The limits of an action.
const (
	maxWordBytes = 64   // of a key or value, so that it fits on the page
	maxRate      = 1000 // requests a second
)

// action is one thing that a person does. Its verb says which arguments it has.
type action struct {
	after    time.Duration // since the end of the action before it
	verb     *verb
	text     string // as Parse reads it
	sentence string // for people

	nodes    []int
	request  sim.Request // without Node and Op
	duration time.Duration
	rate     int
	rule     bug.Bug
}

// people returns the names of the clients that send what a person chooses. The other clients work by themselves.
func people() []string { return []string{"alice", "bob", "carol"} }

// parseAction reads an action for a cluster of some nodes.
func parseAction(words []string, nodes int) (action, error) {
	v, err := findVerb(strings.ToLower(words[0]))
	if err != nil {
		return action{}, err
	}
	kinds := strings.Fields(v.arguments)
	if n := len(words) - 1; n < len(kinds) || n > len(kinds)+len(v.options) {
		return action{}, fmt.Errorf("write %s, with double quotes around words that have spaces", v.usage())
	}
	a := action{verb: v, text: v.name}
	var shown []any
	for i, word := range words[1:] {
		kind := "OPTION"
		if i < len(kinds) {
			kind = kinds[i]
		}
		if kind != "KEY" && kind != "VALUE" {
			word = strings.ToLower(word)
		}
		if err := a.setArgument(kind, word, nodes); err != nil {
			return action{}, fmt.Errorf("%s: %w", v.name, err)
		}
		a.text += " " + quote(word)
		shown = append(shown, quote(word))
	}
	a.sentence = fmt.Sprintf(v.sentence, shown[:len(kinds)]...)
	if options := shown[len(kinds):]; len(options) > 0 {
		a.sentence += " (" + strings.TrimSpace(fmt.Sprintln(options...)) + ")"
	}
	return a, nil
}

func (a *action) setArgument(kind, word string, nodes int) (err error) {
	switch kind {
	case "CLIENT":
		if a.request.Client = slices.Index(people(), word); a.request.Client < 0 {
			return fmt.Errorf("%.40q is no client; use %s", word, strings.Join(people(), ", "))
		}
	case "NODE":
		n, err := parseNumber(strings.TrimPrefix(word, "n"), 1, nodes)
		if err != nil || word != nodeName(n-1) {
			return fmt.Errorf("%.40q is no node; use n1 to n%d", word, nodes)
		}
		if slices.Contains(a.nodes, n-1) {
			return fmt.Errorf("%s has no link to itself; name two nodes", word)
		}
		a.nodes = append(a.nodes, n-1)
	case "KEY":
		a.request.Key, err = word, checkText("key", word)
	case "VALUE":
		a.request.Value, err = word, checkText("value", word)
	case "TIME":
		a.duration, err = parseDuration(word, a.verb.least, a.verb.most)
	case "RATE":
		a.rate, err = parseNumber(word, 0, maxRate)
	case "RULE":
		a.rule, err = findRule(word)
	default:
		err = a.setOption(word)
	}
	return err
}

func (a *action) setOption(word string) (err error) {
	name, number, hasNumber := strings.Cut(word, "=")
	if hasNumber {
		name += "=N"
	}
	if !slices.Contains(a.verb.options, name) {
		return fmt.Errorf("%.40q is no option; use %s", word, strings.Join(a.verb.options, ", "))
	}
	switch name {
	case "strict":
		a.request.Strict = true
	case "blind":
		a.request.Blind = true
	case "overwrite":
		a.request.Overwrite = true
	default:
		a.request.Quorum, err = parseNumber(number, 1, sim.Replicas)
	}
	return err
}

// checkText checks a key or value. Control characters are refused, because replays print it to a terminal.
func checkText(what, text string) error {
	switch {
	case text == "" || len(text) > maxWordBytes:
		return fmt.Errorf("the %s has %d bytes; it must have 1 to %d", what, len(text), maxWordBytes)
	case !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }):
		return fmt.Errorf("the %s %q has characters that cannot be printed", what, text)
	}
	return nil
}

func nodeName(index int) string {
	if index == sim.Client {
		return "client"
	}
	return "n" + strconv.Itoa(index+1)
}
