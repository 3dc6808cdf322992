package sim

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// TestManualTellsOfEachExcuse fails if the checkers accept something that the manual does not tell users.
func TestManualTellsOfEachExcuse(t *testing.T) {
	page := plainText(t, "../../../docs/guarantees.md")
	for e, terms := range excuses() {
		if slices.Contains([]string{terms.name, terms.what, terms.when, terms.sentence}, "") {
			t.Errorf("excuse %d is incomplete: %+v", e, terms)
		} else if !strings.Contains(page, terms.sentence) {
			t.Errorf("docs/guarantees.md lacks the sentence of the excuse %s: %s", terms.name, terms.sentence)
		}
	}
}

// TestModelQuotesTheManual fails if a rule of package usermodel quotes a sentence that the manual does not have.
func TestModelQuotesTheManual(t *testing.T) {
	manual := plainText(t, "../../../docs/guarantees.md") + plainText(t, "../../../docs/types.md") + plainText(t, "../../../contributing/design.md")
	for _, file := range []string{"gone.go", "there.go"} {
		for i, quote := range strings.Split(plainText(t, "../usermodel/"+file), `"`) {
			if i%2 == 1 && strings.Contains(quote, " ") && !strings.Contains(manual, strings.TrimSuffix(quote, ".")) {
				t.Errorf("usermodel/%s quotes %q, which the manual does not say", file, quote)
			}
		}
	}
}

// plainText returns a file as one line, without the targets of links, bold type and the marks of comments.
func plainText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(regexp.MustCompile(`\[|\]\([^)]*\)|\*\*|// `).ReplaceAllString(string(text), "")), " ")
}

func TestOnlyNeededExcusesCount(t *testing.T) {
	for name, tt := range map[string]struct {
		passes  func(has func(excuse) bool) bool
		counted ExcuseStats
		failed  bool
	}{
		"none is needed":  {passes: func(has func(excuse) bool) bool { return has(0) || !has(1) }},
		"either would do": {passes: func(has func(excuse) bool) bool { return has(1) || has(0) }, counted: ExcuseStats{1}},
		"both are needed": {passes: func(has func(excuse) bool) bool { return has(0) && has(1) }, counted: ExcuseStats{1, 1}},
		"none helps":      {passes: func(has func(excuse) bool) bool { return has(0) && !has(1) }, failed: true},
	} {
		w := newStory(t).w
		w.verify(func() {
			if !tt.passes(func(e excuse) bool { return w.excusedIf(true, e) }) {
				w.fail("test", "it has failed")
			}
		})
		if r := w.report; r.Stats.Excuses != tt.counted || r.Failed() != tt.failed {
			t.Errorf("%s: counted %v, with the violations %v", name, r.Stats.Excuses[:2], r.Violations)
		}
	}
}

// A person in the laboratory can give a node an old disk with its old clock, and cut it off. Random runs hardly ever read there.
func TestOldDiskIsExcused(t *testing.T) {
	c := NewCluster(1, 3, nil)
	then := func(err error, wait time.Duration) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		c.RunUntil(c.Now() + wait)
	}
	submit := func(op clientop.Op, quorum int) error {
		return c.Submit(Request{Op: op, Key: "k", Quorum: quorum}, func(*clientop.Result) {})
	}
	then(submit(clientop.OpPut, 3), time.Second)
	then(c.Snapshot(0), 0)
	then(submit(clientop.OpDelete, 3), 20*time.Minute)
	c.SetCut(0, 1, true)
	c.SetCut(0, 2, true)
	c.SetClock(0, -20*time.Minute)
	then(c.Revert(0), 5*time.Second)
	then(submit(clientop.OpGet, 1), time.Second)
	if n := c.w.report.Stats.Excuses[oldDisk]; n != 1 || len(c.Violations()) > 0 {
		t.Errorf("the excuse was needed %d times, and the violations are %v", n, c.Violations())
	}
}

// With N=2 and W=2, a new owner copies from one old owner. Only the other one has a write with W=1, and hands it over later.
func TestSmallWIsExcusedUntilHandedOver(t *testing.T) {
	plan := manualPlan(1, 5)
	plan.N, plan.R, plan.W = 2, 2, 2
	s := newFillStage(t, plan)
	s.isolate(true, s.a)
	s.mustDo(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "x", Strict: true, Quorum: 1})
	s.run(changeTime)
	s.isolate(false, s.a)
	s.noPulls = true
	s.leave(s.a)
	s.run(changeTime)
	s.isolate(true, s.a)
	s.noPulls = false
	s.run(4 * changeTime)
	if n := s.w.report.Stats.Excuses[smallQuorumMoved]; n == 0 {
		t.Errorf("the excuse was not needed; the layout is %v", s.layouts().Stamp())
	}
	s.noRepairs = false
	s.isolate(false, s.a)
	s.run(4 * changeTime)
	if got := s.get(s.b, true); got.Code != contract.CodeOK || len(s.Violations()) > 0 {
		t.Errorf("a later get ends with %v, and the violations are %v", got.Code, s.Violations())
	}
}

// With N=2 and W=2, only one owner and a hint have a write with W=1. That owner loses its disk, and the hint is out of reach.
func TestSmallWIsExcusedAfterDiskLoss(t *testing.T) {
	plan := manualPlan(1, 5)
	plan.N, plan.R, plan.W = 2, 2, 2
	s := newFillStage(t, plan)
	s.w.plan.Swaps, s.noRepairs = false, false
	s.isolate(true, s.b)
	s.mustDo(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "x", Strict: true, Quorum: 1})
	s.run(5 * time.Second)
	s.noPulls, s.noRepairs = true, true
	s.isolate(false, s.b)
	s.replace(s.a)
	s.isolate(true, s.c)
	s.run(changeTime)
	got := s.get(s.b, true)
	if n := s.w.report.Stats.Excuses[smallWriteWiped]; n == 0 || len(s.Violations()) > 0 {
		t.Errorf("a get ends with %v; the excuse was needed %d times, and the violations are %v", got.Code, n, s.Violations())
	}
}

// A shard refuses a request without letting it wait, if its queue would take longer than the timeout.
func TestLongQueueIsExcused(t *testing.T) {
	plan := manualPlan(1, 3)
	plan.Calls.MaxRunning = 1
	c := formCluster(plan, nil)
	c.RunUntil(c.Now() + time.Minute)
	c.w.manual = false // so that availability is judged
	submit := func(r Request) {
		t.Helper()
		if err := c.Submit(r, func(*clientop.Result) {}); err != nil {
			t.Fatal(err)
		}
	}
	for range 500 {
		submit(Request{Op: clientop.OpGet, Key: "k"})
	}
	c.RunUntil(c.Now() + plan.RequestTimeout/3)
	submit(Request{Op: clientop.OpPut, Key: "k", Value: "x"})
	c.RunUntil(c.Now() + plan.RequestTimeout/10)
	if n := c.w.report.Stats.Excuses[longQueue]; n == 0 || len(c.Violations()) > 0 {
		t.Errorf("the excuse was needed %d times, and the violations are %v", n, c.Violations())
	}
}
