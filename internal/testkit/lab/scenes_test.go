package lab

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

// start returns a session at the beginning of a script.
func start(t *testing.T, text string) *Session {
	t.Helper()
	script, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return NewSession(script)
}

// finish plays a script in which no action may be refused, and returns its last view.
func finish(t *testing.T, text string) *View {
	t.Helper()
	s := start(t, text)
	s.Finish()
	v := s.View("")
	for _, a := range v.Actions {
		t.Logf("%s: %s", a.Sentence, a.Result.Text)
		if a.Result.refused {
			t.Errorf("%q is refused", a.Sentence)
		}
	}
	return v
}

// facts lists what a view shows, as short sentences.
func facts(v *View) (all []string) {
	for _, a := range v.Actions {
		all = append(all, a.Sentence+": "+a.Result.Text)
	}
	for _, m := range v.Messages {
		all = append(all, fmt.Sprintf("%s %s %s>%s", m.Kind, m.Name, m.From, m.To))
	}
	for _, n := range v.Nodes {
		all = append(all, fmt.Sprintf("%s is dead for %d", n.ID, len(n.DeadFor)), fmt.Sprintf("%s is suspected: %v", n.ID, n.SuspectedBy != nil))
		for _, phi := range n.Phi {
			all = append(all, fmt.Sprintf("%s has phi %.0f.", n.ID, phi))
		}
	}
	for _, c := range v.Key.Copies {
		var values []string
		for _, version := range c.Versions {
			values = append(values, version.Dot+"="+version.Value)
		}
		all = append(all, fmt.Sprintf("%s has %s %v, hints for %v", c.Node, v.Key.Name, values, c.HintFor))
	}
	return all
}

// TestTour checks that each scene shows what its text says, in this order.
func TestTour(t *testing.T) {
	want := [][]string{
		{"n5 has cart [n4:1=tea]", "n1 has profile [n1:1=Alice]", "n2 has order [n4:1=paid]"},
		{"request Forward n2>n4", "request Apply n4>n3", "returns tea"},
		{"n5 has cart [n4:1=tea]", "n5 has cart [n3:1=tea, milk]"},
		{"returns the siblings milk and tea", "n4 has cart [n5:1=tea, milk]"},
		{"acknowledged, with 2 of 2", "returns tea", "milk through n4 (strict): not acknowledged"},
		{"n1 has cart [], hints for [n3]", "1 by a fallback", "hint Apply n1>n3", "n3 has cart [n4:1=tea]", "n1 has cart [], hints for []"},
		{"n5 has cart [n4:2=milk]", "n5 has cart [n4:1=tea]", "request Apply n4>n5", "n5 has cart [n4:2=milk]"},
		{"n5 has cart [n4:1=tea]", "n5 has cart []", "tree Bucket", "n5 has cart [n4:1=tea]"},
		{"gossip Gossip", "n2 has phi 2.", "n2 is suspected: true", "n2 has phi 7.", "n2 is dead for 4", "n2 is dead for 0", "n2 has phi 0."},
		{"n5 has cart [n4:2=]", "not found", "forget Forget n4>", "n5 has cart []"},
	}
	if len(Tour()) != len(want) {
		t.Fatalf("the tour has %d steps; want %d", len(Tour()), len(want))
	}
	for i, scene := range Tour() {
		t.Run(scene.Title, func(t *testing.T) {
			s, left := start(t, scene.Script), want[i]
			s.Routine = scene.Routine
			for v := s.View(""); !v.AtEnd; {
				s.Play(100*time.Millisecond, 0)
				v = s.View("")
				for shown := facts(v); len(left) > 0 && slices.ContainsFunc(shown, func(f string) bool { return strings.Contains(f, left[0]) }); {
					left = left[1:]
				}
			}
			if v := s.View(""); len(left) > 0 || len(v.Findings) > 0 {
				t.Errorf("not shown: %q; findings: %v; the scene ends with:\n%s", left, v.Findings, strings.Join(facts(v), "\n"))
			}
		})
	}
}

func TestChallengesBreakNothingWithTheirRules(t *testing.T) {
	for _, c := range Challenges() {
		t.Run(string(c.Bug), func(t *testing.T) {
			v := finish(t, fmt.Sprintf("nodes %d; %s", c.Nodes, c.Steps))
			if !v.Checked || len(v.Findings) > 0 || v.LostWithDisks {
				t.Errorf("checked: %v; lost with disks: %v; findings: %v", v.Checked, v.LostWithDisks, v.Findings)
			}
		})
	}
}

func TestRulesHaveTheirSentences(t *testing.T) {
	rules, err := Rules(os.DirFS("../../.."))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rules {
		if r.Group == "" || !strings.HasSuffix(r.Rule, ".") || !strings.HasSuffix(r.Failure, ".") || strings.ContainsAny(r.Rule+r.Failure, "`[]") {
			t.Errorf("%+v has no plain sentences", r)
		}
	}
	if _, err := Rules(fstest.MapFS{"internal/machine/replica/README.md": {Data: []byte("| a rule | a failure | `another-scenario` |")}}); err == nil {
		t.Error("a page without the rules is accepted")
	}
	if got := plainText(" A [reduced quorum](#reduced) mints `a1`. "); got != "A reduced quorum mints a1." {
		t.Errorf("plainText returns %q", got)
	}
}
