package lab

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

var runsFlag = flag.Uint64("lab.runs", long.Or[uint64](4, 1), "the number of scripts of TestRandomActionsBreakNoPromise")

func TestBackUndoesForward(t *testing.T) {
	for _, routine := range []bool{false, true} {
		s := start(t, "nodes 3; put alice n1 cart tea; wait 100ms; kill n3; get bob n2 cart; wait 10s")
		s.Routine = routine
		var views []*View
		for range 12 {
			views = append(views, s.View(""))
			s.Forward()
			if v := s.View(""); v.Arrived == nil && v.Done == views[len(views)-1].Done {
				t.Fatalf("a step has ended at %v s without a message or an action", v.Seconds)
			}
		}
		for i, want := range slices.Backward(views) {
			for i%2 == 0 && s.Prepare() { // with and without a spare world
				continue
			}
			if s.Back(); !reflect.DeepEqual(s.View(""), want) {
				t.Fatalf("step %d was\n%+v\nand is now\n%+v", i, want, s.View(""))
			}
		}
	}
}

// TestLinkReplaysASession plays, acts and goes back as a visitor does. Its link must lead to the same view.
func TestLinkReplaysASession(t *testing.T) {
	s := start(t, "nodes 4")
	for _, text := range []string{"clients 50", "put alice n1 cart tea", "kill n2", "check", "wipe n3; get bob n4 cart", "clock n1 4h"} {
		if err := s.Do(text); err != nil {
			t.Fatal(err)
		}
		for _, speed := range []float64{0, 0.002, 1, 10} {
			s.Play(17*time.Millisecond, speed)
			s.Prepare()
			s.View("key1")
		}
		if text == "kill n2" {
			s.Back()
		}
	}
	script, _, err := ParseLink("#" + s.Script().Link("abc"))
	if err != nil {
		t.Fatal(err)
	}
	replay := NewSession(script)
	replay.Finish()
	if got, want := replay.View(""), s.View(""); !reflect.DeepEqual(got, want) || want.Load.Succeeded == 0 {
		t.Errorf("the replay ends with\n%+v\nand the session with\n%+v", got, want)
	}
}

func TestLaterActionsStay(t *testing.T) {
	for text, want := range map[string]string{
		"kill n3":                    "kill n1; wait 400ms; kill n3; wait 600ms; kill n2; wait 1s",
		"wait 2s":                    "kill n1; wait 3s; kill n2; wait 1s",
		"kill n3; wait 2s; start n3": "kill n1; wait 400ms; kill n3; wait 2s; start n3; wait 600ms; kill n2; wait 1s",
		";":                          "kill n1; wait 1s; kill n2; wait 1s",
	} {
		s := start(t, "kill n1; wait 1s; kill n2; wait 1s")
		s.moveTo(position{1, 400 * time.Millisecond})
		if err := s.Do(text); err != nil || s.Script().String() != start(t, want).Script().String() || s.View("").Seconds != 0.4 {
			t.Errorf("%q: got %v and %q at %v s", text, err, s.Script(), s.View("").Seconds)
		}
	}
}

func TestDropLater(t *testing.T) {
	s := start(t, "kill n1; wait 59m; kill n2; wait 1m")
	s.GoTo(1)
	if err := s.Do("wait 30s"); err != nil || s.Script().length() != maxLength {
		t.Errorf("a wait that fits before the last action returns %v, and leaves %q", err, s.Script())
	}
	if err := s.Do("wait 2m"); err == nil || !strings.Contains(err.Error(), "remove them") {
		t.Errorf("a wait that moves an action beyond the limit returns %v", err)
	}
	if s.DropLater(); s.Do("wait 2m") != nil || s.Script().String() != "nodes 5\nseed 1\nkill n1\nwait 2m" {
		t.Errorf("the script is %q", s.Script())
	}
}

func TestRefusalChangesNothing(t *testing.T) {
	var keys strings.Builder
	for i := range sim.MaxKeys + 1 {
		fmt.Fprintf(&keys, "get bob n1 k%d;", i)
	}
	const script = "nodes 3; put alice n1 cart tea; wait 1s; get bob n2 cart; wait 100ms"
	s := start(t, script)
	s.moveTo(position{1, 500 * time.Millisecond})
	view, link := s.View(""), s.Script().Link("")
	for text, want := range map[string]string{
		"kill n1; kill n1":             `refuse "kill n1": n1 is off already`,
		"kill n1; wait 100ms; kill n1": "n1 is off already",
		"kill n1; kill n9":             "no node",
		"start n1":                     "n1 runs already",
		"revert n1":                    "n1 has no snapshot",
		"pause n1 1s; pause n1 1s":     "paused already",
		"wipe n1; wipe n2":             "W=2 protects against one lost disk",
		"kill n1; nodes 4":             "must come first",
		"nodes 9":                      "no number from 3 to 7",
		"nodes 4; start n4":            "n4 runs already",
		keys.String():                  "64 keys",
	} {
		if err := s.Do(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %q", text, err, want)
		}
		if !reflect.DeepEqual(s.View(""), view) || s.Script().Link("") != link {
			t.Fatalf("%.40q leaves %q and\n%+v", text, s.Script(), s.View(""))
		}
	}
	if s.Finish(); !reflect.DeepEqual(s.View(""), finish(t, script)) {
		t.Errorf("after the refusals, the run ends with\n%+v", s.View(""))
	}
}

func TestNodesAndSeedStartANewCluster(t *testing.T) {
	s := start(t, "kill n1; wait 1s")
	s.Finish()
	for _, text := range []string{"nodes 3", "SEED 7; kill n2; wait 1s; start n2"} {
		if err := s.Do(text); err != nil {
			t.Fatal(err)
		}
	}
	if s.Finish(); !reflect.DeepEqual(s.View(""), finish(t, "nodes 3; seed 7; kill n2; wait 1s; start n2")) {
		t.Errorf("the script is %q", s.Script())
	}
}

func TestCutLosesMessagesUnderWay(t *testing.T) {
	s := start(t, "nodes 3; put alice n1 cart tea")
	for len(s.View("").Messages) != 2 { // to the other owners
		s.Play(time.Millisecond, 1)
	}
	if err := s.Do("cut n1 n2; wait 100ms"); err != nil {
		t.Fatal(err)
	}
	s.Finish()
	if got := s.View("").Key.Promised; !reflect.DeepEqual(got, []Promise{{"tea", 2}}) {
		t.Errorf("got %v; want tea on two disks", got)
	}
}

func TestOnlyDiskIsLost(t *testing.T) {
	v := finish(t, "nodes 3; isolate n1; put alice n1 cart tea w=1; wait 1s; wipe n1; check")
	if !v.LostWithDisks || len(v.Findings) > 0 {
		t.Errorf("lost with disks: %v; findings: %v", v.LostWithDisks, v.Findings)
	}
}

// TestRandomActionsBreakNoPromise checks that the page does not ask for a bug report where there is no bug.
func TestRandomActionsBreakNoPromise(t *testing.T) {
	for seed := range *runsFlag {
		s := start(t, randomScript(seed))
		s.Finish()
		if v := s.View(""); len(v.Findings) > 0 {
			t.Errorf("%v\nmake sim LINK='#%s'", v.Findings, s.Script().Link(""))
		}
	}
}

func randomScript(seed uint64) string {
	rng := rand.New(rand.NewPCG(seed, 0))
	pick := func(words ...string) string { return words[rng.IntN(len(words))] }
	nodes := sim.MinNodes + rng.IntN(sim.MaxNodes-sim.MinNodes+1)
	lines := []string{fmt.Sprintf("nodes %d; seed %d", nodes, seed)}
	for i := range 60 {
		at := rng.IntN(nodes)
		node, other := nodeName(at), nodeName((at+1+rng.IntN(nodes-1))%nodes)
		request := pick(people()...) + " " + node + " " + pick("a", "b")
		put := fmt.Sprintf("put %s v%d %s", request, i, pick("", "", "w=1", "w=3", "strict", "blind", "overwrite"))
		lines = append(lines, pick(
			put, put, put, put, "get "+request+pick("", " r=1", " strict"), "get "+request, "delete "+request+pick("", " w=1"),
			"cut "+node+" "+other, "isolate "+node, "connect "+node, "connect "+node, "kill "+node, "start "+node, "start "+node,
			"wipe "+node, "snapshot "+node, "revert "+node, "pause "+node+" 5s", "slow "+node+pick(" 10s", " 0s"),
			"clock "+node+pick(" -10m", " 4h", " 0s"), "duplicate"+pick(" 10s", " 0s"), "clients"+pick(" 2", " 0"),
		), "wait "+pick("0s", "15ms", "300ms", "1s", "5s"))
		switch rng.IntN(100) {
		case 0:
			lines = append(lines, "clients 0; wait 8m")
		case 1:
			lines = append(lines, "check")
		}
	}
	return strings.Join(append(lines, "check"), "\n")
}

func TestViewShowsTheLastWait(t *testing.T) {
	script, err := Parse("nodes 3; wait 1s; kill n1; wait 5s")
	if err != nil {
		t.Fatal(err)
	}
	s := NewSession(script)
	got := []string{s.View("").LastWait}
	s.moveTo(position{done: 1, since: 2 * time.Second})
	got = append(got, s.View("").LastWait)
	s.Finish()
	got = append(got, s.View("").LastWait)
	if want := []string{"5s", "3s", ""}; !slices.Equal(got, want) {
		t.Errorf("the last wait is %q, want %q", got, want)
	}
}
