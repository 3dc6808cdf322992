//go:build long

package interfaces

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// driver sends requests through one interface. It only translates, and leaves all checks to the product.
type driver interface {
	// do returns one answer, or one for each key of a list or of many requests. A request that fails has an answer too.
	// The error is errNoWay, or a fault of the test or of the protocol.
	do(ctx context.Context, q *request) ([]answer, error)
}

// errNoWay means that an interface has no way to express an operation or an option.
var errNoWay = errors.New("the interface cannot express this")

func noWay(what string) error { return fmt.Errorf("%w: %s", errNoWay, what) }

// request is a step of a case, with real keys and without variables.
type request struct {
	guarded bool
	session bool
	op      string // such as "get" or "set add"
	key     string // or the prefix of a list
	args    []string
	options map[string]string // a flag has the value "true"
}

var wordPattern = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\S+`)

// parseRequest parses a request whose keys and variables are still those of the list.
func parseRequest(text string) (*request, error) {
	q := &request{options: map[string]string{}}
	text, q.guarded = strings.CutPrefix(text, "guarded ")
	text, q.session = strings.CutPrefix(text, "session ")
	var words []string
	for _, word := range wordPattern.FindAllString(text, -1) {
		if option, ok := strings.CutPrefix(word, "--"); ok {
			name, value, given := strings.Cut(option, "=")
			if q.options[name] = value; !given {
				q.options[name] = "true"
			}
			continue
		}
		if unquoted, err := strconv.Unquote(word); err == nil {
			word = unquoted
		} else if part, times, ok := strings.Cut(word, "*"); ok {
			word = strings.Repeat(part, int(number(times)))
		}
		words = append(words, word)
	}
	if len(words) > 2 && slices.Contains([]string{"counter", "set", "map", "ttl", "many"}, words[0]) {
		words = slices.Replace(words, 0, 2, words[0]+" "+words[1])
	}
	if len(words) < 2 {
		return nil, errors.New("a request needs an operation and a key")
	}
	q.op, q.key, q.args = words[0], words[1], words[2:]
	return q, nil
}

// has reports whether the request has an option.
func (q *request) has(option string) bool { return q.options[option] != "" }

// parts returns the single requests of many. Each has all options.
func (q *request) parts() (parts []*request) {
	op, size := strings.TrimPrefix(q.op, "many "), 1
	if op == "put" {
		size = 2
	}
	for words := range slices.Chunk(append([]string{q.key}, q.args...), size) {
		parts = append(parts, &request{op: op, key: words[0], args: words[1:], options: q.options})
	}
	return parts
}

// change is a change of a counter, of a member or of a field.
type change struct {
	action       string // add, put or remove
	field, value string
}

// changes returns what a request for a counter, set or map changes.
func (q *request) changes() (all []change) {
	switch q.op {
	case "counter add":
		return []change{{"add", "", q.args[0]}}
	case "map add":
		return []change{{"add", q.args[0], q.args[1]}}
	case "map put":
		return []change{{"put", q.args[0], q.args[1]}}
	}
	for _, name := range q.args {
		switch q.op {
		case "set add":
			all = append(all, change{action: "put", field: name})
		case "set remove", "map remove":
			all = append(all, change{action: "remove", field: name})
		default: // +member, +field=value or -name
			field, value, _ := strings.Cut(name[1:], "=")
			all = append(all, change{map[byte]string{'+': "put", '-': "remove"}[name[0]], field, value})
		}
	}
	return all
}

// answer is what an interface has said about one key.
type answer struct {
	key     string // in a list, or for one of many requests
	keyType string // in a list with values
	items   []item
	omitted bool
	expires time.Time     // of the whole key
	left    time.Duration // until then, if the interface says it
	version *uint64       // of a guarded key
	token   string        // a context, or in the last answer of a list its cursor

	required  int    // replicas
	requestID string // of a failure

	code, outcome string // of a failure, as in the HTTP API
	message       string
}

// item is a value, a number, a member, or a field with its value.
type item struct {
	text    string
	expires time.Time
}

func (a *answer) addValue(data []byte, expires time.Time) {
	a.items = append(a.items, item{quote(string(data)), expires})
}

func (a *answer) addNumber(n int64) { a.items = append(a.items, item{text: fmt.Sprint(n)}) }

func (a *answer) addMember(name string) { a.items = append(a.items, item{text: quote(name)}) }

func (a *answer) addField(name string, value []byte) {
	a.items = append(a.items, item{text: quote(name) + "=" + quote(string(value))})
}

// quote returns bytes as the list has them.
func quote(s string) string {
	switch {
	case len(s) > 100 && strings.Count(s, s[:1]) == len(s):
		return fmt.Sprint(s[:1], "*", len(s))
	case s == "" || !utf8.ValidString(s) || strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' }):
		return strconv.Quote(s)
	}
	return s
}

// These parse a word of the list, in which a mistake is a bug of the test.

func number(word string) int64 { return must(strconv.ParseInt(word, 10, 64)) }

func duration(word string) time.Duration { return must(time.ParseDuration(word)) }

func date(word string) time.Time { return must(time.Parse(time.RFC3339, word)) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
