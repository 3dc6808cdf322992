package lab

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// The limits of a script. It may come from a stranger's link, and each step back plays it again.
const (
	maxScriptBytes = 128 << 10
	maxActions     = 500
	maxLength      = time.Hour // of virtual time
	maxRequests    = 50_000    // of the clients that work by themselves; the checkers keep each one
)

const defaultNodes = 5

// Script is a cluster and all that happens to it.
type Script struct {
	nodes   int
	seed    uint64
	actions []action
	tail    time.Duration // that passes after the last action
}

// Parse reads a script. Line ends or semicolons separate its actions. "nodes" and "seed" may come first.
func Parse(text string) (*Script, error) {
	if len(text) > maxScriptBytes {
		return nil, fmt.Errorf("the script has %d bytes; the limit is %d", len(text), maxScriptBytes)
	}
	lines, err := split(text)
	if err != nil {
		return nil, err
	}
	s := &Script{nodes: defaultNodes, seed: 1}
	for i, words := range lines {
		if err := s.addLine(words); err != nil {
			return nil, fmt.Errorf("action %d: %w", i+1, err)
		}
	}
	return s, nil
}

func (s *Script) addLine(words []string) (err error) {
	name, argument := strings.ToLower(words[0]), strings.Join(words[1:], " ")
	if choosesCluster(words) && len(s.actions) > 0 {
		return fmt.Errorf("%s must come before all other actions", name)
	}
	switch name {
	case "nodes":
		s.nodes, err = parseNumber(argument, sim.MinNodes, sim.MaxNodes)
	case "seed":
		if s.seed, err = strconv.ParseUint(argument, 10, 64); err != nil {
			return fmt.Errorf("%.40q is no seed; use a whole number", argument)
		}
	case "wait":
		var d time.Duration
		d, err = parseDuration(argument, 0, maxLength)
		if s.tail += d; s.length() > maxLength {
			return fmt.Errorf("the script waits for more than %s in all", formatDuration(maxLength))
		}
	default:
		var a action
		if a, err = parseAction(words, s.nodes); err == nil {
			err = s.add(a)
		}
	}
	return err
}

// choosesCluster reports whether a line is "nodes" or "seed".
func choosesCluster(words []string) bool {
	return strings.EqualFold(words[0], "nodes") || strings.EqualFold(words[0], "seed")
}

// upTo returns a copy of the script that ends at a position.
func (s *Script) upTo(at position) Script {
	return Script{nodes: s.nodes, seed: s.seed, actions: slices.Clone(s.actions[:at.done]), tail: at.since}
}

// continueWith adds the part of another script that follows a position.
func (s *Script) continueWith(other *Script, from position) error {
	s.tail -= from.since // this part of the other script's next wait has passed
	for _, a := range other.actions[from.done:] {
		s.tail += a.after
		if err := s.add(a); err != nil {
			return err
		}
	}
	s.tail += other.tail
	// The last wait may have reached the limit already. It becomes shorter, or the visitor could not add a wait before it.
	if s.tail -= max(0, s.length()-maxLength); s.tail < 0 {
		return fmt.Errorf("the later actions would come after %s, which is the limit; remove them first", formatDuration(maxLength))
	}
	return nil
}

// add adds an action at the end.
func (s *Script) add(a action) error {
	if len(s.actions) == maxActions {
		return fmt.Errorf("a script has at most %d actions; begin with a new cluster", maxActions)
	}
	a.after, s.tail = s.tail, 0
	s.actions = append(s.actions, a)
	return nil
}

// length returns the sum of all waits.
func (s *Script) length() time.Duration {
	sum := s.tail
	for i := range s.actions {
		sum += s.actions[i].after
	}
	return sum
}

// end returns the position after the last wait.
func (s *Script) end() position { return position{len(s.actions), s.tail} }

// String returns the script as Parse reads it, with one action on each line.
func (s *Script) String() string {
	lines := []string{fmt.Sprint("nodes ", s.nodes), fmt.Sprint("seed ", s.seed)}
	wait := func(d time.Duration) {
		if d > 0 {
			lines = append(lines, "wait "+formatDuration(d))
		}
	}
	for i := range s.actions {
		wait(s.actions[i].after)
		lines = append(lines, s.actions[i].text)
	}
	wait(s.tail)
	return strings.Join(lines, "\n")
}

// Link returns the part of a link that follows "#". It has the commit that the page was built from, and the script.
func (s *Script) Link(commit string) string {
	return "commit=" + url.QueryEscape(commit) + "&actions=" + url.QueryEscape(s.String())
}

// ParseLink reads a link of the page, or only its part from "#" on.
func ParseLink(link string) (s *Script, commit string, err error) {
	_, fragment, _ := strings.Cut(strings.TrimSpace(link), "#")
	values, err := url.ParseQuery(fragment)
	if err != nil || !values.Has("actions") {
		return nil, "", errors.New(`the link is not complete; it must end with "#commit=…&actions=…"`)
	}
	commit = values.Get("commit")
	if len(commit) > maxWordBytes || !isPlain(commit) && commit != "" {
		return nil, "", fmt.Errorf("the link names %.40q, which is no commit", commit)
	}
	s, err = Parse(values.Get("actions"))
	return s, commit, err
}

// split returns the words of each action. A word in double quotes is a string of Go.
func split(text string) (lines [][]string, err error) {
	var words []string
	for text += "\n"; text != ""; {
		text = strings.TrimLeftFunc(text, func(r rune) bool { return r != '\n' && unicode.IsSpace(r) })
		switch text[0] {
		case '\n', ';':
			if len(words) > 0 {
				lines = append(lines, words)
			}
			words, text = nil, text[1:]
		case '"':
			quoted, err := strconv.QuotedPrefix(text)
			if err != nil {
				return nil, fmt.Errorf("action %d: a word in double quotes has no end, or a wrong backslash", len(lines)+1)
			}
			word, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it
			words, text = append(words, word), text[len(quoted):]
		default:
			end := strings.IndexFunc(text, func(r rune) bool { return r == ';' || unicode.IsSpace(r) })
			words, text = append(words, text[:end]), text[end:]
		}
	}
	return lines, nil
}

// quote returns a word as split reads it.
func quote(word string) string {
	if isPlain(word) {
		return word
	}
	return strconv.Quote(word)
}

// isPlain reports whether a word needs no quotes.
func isPlain(word string) bool {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("+-=._", r)
	}
	return word != "" && !strings.ContainsFunc(word, special)
}

func parseNumber(word string, least, most int) (int, error) {
	n, err := strconv.Atoi(word)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%.40q is no number from %d to %d", word, least, most)
	}
	return n, nil
}

func parseDuration(word string, least, most time.Duration) (time.Duration, error) {
	d, err := time.ParseDuration(strings.ToLower(word))
	if err != nil || d < least || d > most {
		return 0, fmt.Errorf("%.40q is no time from %s to %s; write it like 1.5s", word, formatDuration(least), formatDuration(most))
	}
	return d, nil
}

// formatDuration returns a duration exactly, as "10m" instead of "10m0s".
func formatDuration(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
