//go:build long

package interfaces

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// listFile has the list. Its first lines describe its format.
const listFile = "testdata/operations.txt"

// The interfaces, by their names in the list.
var interfaces = []string{"node", "client", "http", "grpc", "cli"}

// list is the content of listFile.
type list struct {
	rows  []*row
	known []string // methods and options of the code
}

// row is an operation or an option.
type row struct {
	kind, name string
	gaps       []exception // of all its cases
	cases      []*scenario
}

// scenario is a case of a row.
type scenario struct {
	line    int
	name    string
	cluster string
	gaps    []exception // include those of the row
	steps   []*step
}

// step is a request with its expected result.
type step struct {
	line        int
	tested      bool   // the interface under test sends it, and not another one
	repeated    bool   // until it has the result
	variable    string // gets the context or the cursor of the answer; may be empty
	request     string
	want        string // empty: any success
	differences []exception
}

// exception is a gap or a difference that is meant.
type exception struct {
	interfaces []string
	want       string // of a difference
	reason     string
}

// exceptionFor returns the exception that names an interface.
func exceptionFor(name string, all []exception) (exception, bool) {
	for _, e := range all {
		if slices.Contains(e.interfaces, name) {
			return e, true
		}
	}
	return exception{}, false
}

func readList(t *testing.T) *list {
	t.Helper()
	text, err := os.ReadFile(listFile)
	if err != nil {
		t.Fatal(err)
	}
	var p parser
	for i, line := range strings.Split(string(text), "\n") {
		if err := p.add(i+1, strings.TrimSpace(line)); err != nil {
			t.Fatalf("%s:%d: %v", listFile, i+1, err)
		}
	}
	for _, r := range p.rows {
		if len(r.cases) == 0 {
			t.Fatalf("the %s %q has no case", r.kind, r.name)
		}
		for _, s := range r.cases {
			if !slices.ContainsFunc(s.steps, func(s *step) bool { return s.tested }) {
				t.Fatalf("%s:%d: the case has no step with >", listFile, s.line)
			}
		}
	}
	return &p.list
}

// parser reads a list. Its pointers are the latest elements, or nil.
type parser struct {
	list
	row      *row
	scenario *scenario
	step     *step
}

var (
	exceptionPattern = regexp.MustCompile(`^([a-z ]+?)(?: => (.+?))? because (.+)$`)
	stepPattern      = regexp.MustCompile(`^([>~]?) *(?:(\$\w+) = )?(.+?)(?: +=> (.+))?$`)
)

func (p *parser) add(number int, line string) error {
	switch word, rest, _ := strings.Cut(line, ": "); {
	case line == "" || line[0] == '#':
	case word == "operation" || word == "option":
		p.row, p.scenario, p.step = &row{kind: word, name: rest}, nil, nil
		p.rows = append(p.rows, p.row)
	case word == "covers" || word == "not for keys":
		p.known = append(p.known, strings.Fields(rest)...)
	case p.row == nil:
		return errors.New("the line belongs to no operation or option")
	case word == "case":
		p.scenario, p.step = &scenario{line: number, name: rest, cluster: allUp, gaps: slices.Clone(p.row.gaps)}, nil
		p.row.cases = append(p.row.cases, p.scenario)
	case word == "gap" && p.scenario == nil:
		return addException(&p.row.gaps, rest)
	case p.scenario == nil:
		return errors.New("the line belongs to no case")
	case word == "gap":
		return addException(&p.scenario.gaps, rest)
	case word == "cluster" && rest != ownerDown && rest != datacentreDown:
		return fmt.Errorf("the cluster is %q; it must be %q or %q", rest, ownerDown, datacentreDown)
	case word == "cluster":
		p.scenario.cluster = rest
	case word == "differs" && p.step != nil:
		return addException(&p.step.differences, rest)
	default:
		m := stepPattern.FindStringSubmatch(line)
		p.step = &step{line: number, tested: m[1] == ">", repeated: m[1] == "~", variable: m[2], request: m[3], want: m[4]}
		p.scenario.steps = append(p.scenario.steps, p.step)
	}
	return nil
}

func addException(to *[]exception, text string) error {
	m := exceptionPattern.FindStringSubmatch(text)
	if m == nil {
		return errors.New("a gap or a difference needs interfaces, the word because, and a reason")
	}
	e := exception{interfaces: strings.Fields(m[1]), want: m[2], reason: m[3]}
	for _, name := range e.interfaces {
		if !slices.Contains(interfaces, name) {
			return fmt.Errorf("the interface %q is unknown; it must be one of %v", name, interfaces)
		}
	}
	*to = append(*to, e)
	return nil
}
