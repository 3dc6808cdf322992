package lua

import (
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

var environment = NewEnvironment(nil)

var roomy = Limits{Steps: 5_000_000, Time: time.Hour, Bytes: 64 << 20}

type fixedSeed struct{}

func (fixedSeed) Seed() uint64 { return 1 }

// run returns the text that a program returns or raises.
func run(code *Code, limits Limits, args ...string) (text string, err error) {
	err = environment.Run(limits, fixedSeed{}, func(s *State) {
		var values []Value
		for _, arg := range args {
			values = append(values, s.NewString(arg))
		}
		if raised := s.Try(func() { text, _ = ToText(s.Call(s.NewFunction(code), values...)) }); raised != nil {
			text, _ = ToText(raised.Value)
		}
	})
	return text, err
}

// check compares the result of a source, or any of its errors, with a text.
func check(t *testing.T, limits Limits, source, want string) {
	t.Helper()
	var got string
	code, err := Compile(source)
	if err == nil {
		got, err = run(code, limits)
	}
	if err != nil {
		got = err.Error()
	}
	if got != want {
		t.Errorf("%.500s\ngot  %.500s\nwant %s", source, got, want)
	}
}

func mustCompile(t testing.TB, source string) *Code {
	t.Helper()
	code, err := Compile(source)
	if err != nil {
		t.Fatal(err)
	}
	return code
}

type example struct{ source, result string }

func readExamples(t testing.TB) (examples []example) {
	t.Helper()
	content, err := os.ReadFile("testdata/results.txt")
	if err != nil {
		t.Fatal(err)
	}
	previous := ""
	for line := range strings.SplitSeq(string(content), "\n") {
		if result, ok := strings.CutPrefix(line, "\t"); ok {
			examples = append(examples, example{previous, result})
		}
		previous = line
	}
	if len(examples) == 0 {
		t.Fatal("the file has no examples")
	}
	return examples
}

func TestResultsOfRedis(t *testing.T) {
	const show = "local function show(...) local t = {} for i = 1, select('#', ...) do t[i] = tostring((select(i, ...))) end " +
		"return table.concat(t, ', ') end "
	for _, e := range readExamples(t) {
		check(t, roomy, show+"return show((function() "+e.source+" end)())", e.result)
	}
}

func TestErrorsNameTheirLine(t *testing.T) {
	check(t, roomy, "--[[\r\n]] local s = 'a\\\n'\n\rerror('x')", "user_script:4: x")
	check(t, roomy, "local function f()\nerror('x', 2) end\nf()", "user_script:3: x")
	check(t, roomy, "if x then\n", "user_script:2: 'end' expected (to close 'if' at line 1) near '<eof>'")
}

// The race detector finds a run that changes a constant or a library.
func TestRunsShareCode(t *testing.T) {
	long := strings.Repeat("x", 100)
	code := mustCompile(t, "local t = {['']=math, '"+long+"'} local garbage = ('x'):rep(2^21) return t[''] and t[1] == ... and 'done'")
	var runs sync.WaitGroup
	for range 4 {
		runs.Go(func() {
			if got, err := run(code, roomy, long); got != "done" {
				t.Error(got, err)
			}
		})
	}
	runs.Wait()
}
