package released

import (
	"embed"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

//go:embed scripts
var scripts embed.FS

// step is a command or a request in a file of the folder scripts.
type step struct {
	name   string   // names it in lists: its line without the mark
	state  string   // of the program, from the latest line that begins with "= ", or the first one
	mark   byte     // first character of the line if a space follows it, otherwise 0
	text   string   // the line without mark and comment
	fields []string // the lines below it that begin with a tab
	first  bool     // an empty line is before it
}

// readScript reads a file of the folder scripts. Lines that begin with # are comments. A step can also end with a
// comment, which is then in its name.
func readScript(file string, states ...string) ([]step, error) {
	text, err := scripts.ReadFile("scripts/" + file)
	if err != nil {
		return nil, err
	}
	steps, err := parseScript(string(text), states)
	if err != nil {
		return nil, fmt.Errorf("scripts/%s: %w", file, err)
	}
	return steps, nil
}

// parseScript returns the steps of a script with these states. Two steps in one state must not have the same name,
// because their results would be mixed up.
func parseScript(text string, states []string) (steps []step, err error) {
	state, first, seen := states[0], true, make(map[string]bool)
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case line == "":
			first = true
		case line[0] == '#':
		case line[0] == '\t':
			last := &steps[len(steps)-1]
			last.fields = append(last.fields, line[1:])
		case strings.HasPrefix(line, "= "):
			if state = line[2:]; !slices.Contains(states, state) {
				return nil, fmt.Errorf("the state %q is unknown; it must be one of %q", state, states)
			}
		default:
			s := newStep(line)
			if s.state, s.first = state, first; seen[state+s.name] {
				return nil, fmt.Errorf("%s occurs twice in one state; add a comment to one of them", s.name)
			}
			seen[state+s.name], first = true, false
			steps = append(steps, s)
		}
	}
	return steps, nil
}

func newStep(line string) (s step) {
	s.text = line
	if mark, text, _ := strings.Cut(line, " "); len(mark) == 1 {
		s.mark, s.text = mark[0], text
	}
	s.name = s.text
	if text, comment, ok := strings.Cut(s.text, " # "); ok {
		s.text, s.name = text, text+" ("+comment+")"
	}
	return s
}

var word = regexp.MustCompile(`"[^"]*"|[^ ]+`)

// wordsOf splits a command at spaces. A word in quotes may have some. known has the values of words in braces.
func wordsOf(command string, known map[string]string) (words []string) {
	for _, w := range word.FindAllString(command, -1) {
		w = strings.Trim(w, `"`)
		if value, ok := known[w]; ok {
			w = value
		}
		words = append(words, w)
	}
	return words
}
