package sim

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

var (
	restartsEvery = flag.Uint64("restarts.every", long.Or[uint64](30, 1), "TestRestarts runs one of this many cases")
	restartsMatch = flag.String("restarts.match", long.Or("", "^formed-2/short"), "a regular expression for the names of the cases of TestRestarts")
	restartsSeed  = flag.Uint64("restarts.seed", 1, "the seed of the timing of messages and disks in TestRestarts")
	restartsTrace = flag.Bool("restarts.trace", false, "whether TestRestarts prints each event; use it with a single case")
)

// TestRestarts restarts up to four machines in every order, with every combination of disks (contributing/testing.md).
func TestRestarts(t *testing.T) {
	match, err := regexp.Compile(*restartsMatch)
	if err != nil {
		t.Fatalf("-restarts.match: %v", err)
	}
	all := restartCases()
	chosen := slices.DeleteFunc(slices.Clone(all), func(c restartCase) bool {
		return !match.MatchString(c.String()) || c.seed()%max(1, *restartsEvery) != 0
	})
	if len(chosen) == 0 {
		t.Fatalf("no case matches %q", match)
	}
	var trace io.Writer
	if *restartsTrace {
		trace = t.Output()
	}
	remedies := make([][]remedy, len(chosen))
	var workers errgroup.Group
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for i, c := range chosen {
		workers.Go(func() error {
			r := c.play(trace)
			if remedies[i] = r.remedies; len(r.problems) > 0 {
				t.Errorf("%v: %s (%d problems, after %q)", &c, r.problems[0], len(r.problems), r.remedies)
			}
			return r.w.trace.flush()
		})
		if (i+1)%1000 == 0 {
			t.Logf("%d of %d cases have begun", i+1, len(chosen))
		}
	}
	if err := workers.Wait(); err != nil {
		t.Fatal(err)
	}
	t.Logf("ran %d of %d cases, in which the operator had to:%s", len(chosen), len(all), countRemedies(remedies))
	if t.Failed() {
		t.Logf("replay a case: go test ./internal/testkit/sim -run TestRestarts -restarts.trace -restarts.seed=%d -restarts.match=NAME", *restartsSeed)
	}
}

func countRemedies(cases [][]remedy) string {
	counts := map[remedy]int{}
	for _, remedies := range cases {
		if len(remedies) == 0 {
			counts["do nothing"]++
		}
		for _, r := range slices.Compact(remedies) {
			counts[r]++
		}
	}
	var b strings.Builder
	for _, r := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&b, "\n%7d  %s", counts[r], r)
	}
	return b.String()
}

func (c *restartCase) seed() uint64 { return xxhash.Sum64String(c.String()) + *restartsSeed }

// play runs a case and checks its end.
func (c *restartCase) play(trace io.Writer) *rack {
	r := c.prepare(trace)
	for i, s := range c.steps {
		r.takeStep(s)
		if len(r.running()) > 0 && c.mode.pause > defaultRequest {
			r.run(c.mode.pause / 2)
			r.useKeys(fmt.Sprint("step", i))
			r.run(c.mode.pause / 2)
		} else {
			r.run(c.mode.pause)
		}
		if c.mode.repeated {
			for _, p := range r.running() {
				r.w.crash(p)
				r.w.start(p)
			}
		}
	}
	if r.operate() {
		c.check(r)
	}
	if all := r.w.report.Violations; r.w.aborted {
		r.problems = []string{all[len(all)-1].String()}
	}
	return r
}

// prepare returns the machines as they are before the first step.
func (c *restartCase) prepare(trace io.Writer) *rack {
	past := c.history.outcome()
	r := newRack(c.history, c.seed(), trace)
	r.keys, r.problems, r.inMemory = slices.Clone(past.keys), slices.Clone(past.problems), c.mode.inMemory
	r.w.now = past.w.now + c.mode.outage
	for i, p := range r.w.nodes {
		p.instance = past.w.nodes[i].instance
		p.disk.replace(past.w.nodes[i].disk.data)
		r.w.loadDisk(p)
		if c.mode.inMemory && !c.history.isOff(i) {
			r.w.start(p)
		}
	}
	r.run(5 * time.Second)
	return r
}

func (r *rack) takeStep(s restartStep) {
	p := r.w.nodes[s.machine]
	if s.action != startIntact {
		r.wipe(p)
	}
	if s.action != stopMachine {
		r.w.start(p)
	}
}

// check judges the disks and the keys of machines that serve.
func (c *restartCase) check(r *rack) {
	past := c.history.outcome().w.nodes
	var survivors []uint64
	anyMember, removedRanFirst := false, false
	for _, s := range c.steps {
		p := r.w.nodes[s.machine]
		switch {
		case s.action == startIntact && c.history.isRemoved(s.machine):
			// In a hurry, a new disk can meet a removed node before that node has heard from a member.
			removedRanFirst = removedRanFirst || !anyMember || c.mode.pause < time.Second
		case s.action == startIntact:
			anyMember = true
			if p.instance != past[s.machine].instance {
				r.failf("[set aside] the member %v has given up its disk", p.id)
			}
		}
		if !c.history.isRemoved(s.machine) || p.instance != past[s.machine].instance {
			survivors = append(survivors, p.instance)
		}
	}
	if r.w.report.Stats.LostDisks.SetAside > 0 && !removedRanFirst {
		r.failf("[set aside] a disk was set aside, although it cannot have the data of a removed node")
	}
	r.checkKeys(survivors, anyMember || c.mode.inMemory)
}

// remedy is something that an operator does because the status says so.
type remedy string

const (
	acceptVoterLoss   remedy = "accept the loss of all voters"
	acceptGuardedLoss remedy = "accept the loss of guarded keys"
	startWithoutSeeds remedy = "start one node without seeds"
	emptySecond       remedy = "empty the disks of a second cluster"
)

// operate follows the advice of the status until the machines serve, and reports whether they do.
func (r *rack) operate() bool {
	// A refill may wait two minutes for a silent node, and then has to copy.
	const patience, looks = 30 * time.Second, 8
	for range looks {
		if r.serves(patience) {
			return true
		}
		for _, p := range r.running() {
			if done := r.followAdvice(p); done != "" {
				r.remedies = append(r.remedies, done)
				break
			}
		}
	}
	var notes []string
	for _, p := range r.running() {
		notes = append(notes, fmt.Sprintf("%v: %s", p.id, r.notesOf(p)))
	}
	r.failf("[serving] %s; the status says %q", r.whyNotServing(), notes)
	return false
}

// followAdvice does what the status of a node advises, and returns "" if it advises nothing.
func (r *rack) followAdvice(p *process) remedy {
	notes, st := r.notesOf(p), p.ctl.control.Status()
	switch {
	case strings.Contains(notes, "with an empty data directory"):
		r.emptySecondCluster()
		return emptySecond
	case strings.Contains(notes, "start one node without seeds") && r.history.roles[p.index] != spareRole:
		r.w.crash(p)
		r.found(p)
		return startWithoutSeeds
	case !strings.Contains(notes, "dynamo layout accept-loss"):
		return ""
	}
	r.change(p, clientop.Change{Kind: clientop.AcceptLoss, Force: true})
	if !st.VotersLost {
		return acceptGuardedLoss
	}
	isFilled := func(m telemetry.MemberStatus) bool { return st.Layouts.Reading().Has(m.ID) && !m.Fill.IsFilling() }
	if r.inMemory && !slices.ContainsFunc(st.Members, isFilled) {
		r.failf("[serving] an in-memory cluster without a filled node needs an operator")
	}
	return acceptVoterLoss
}

// emptySecondCluster keeps the cluster of the history, and restarts the other machines with empty disks.
func (r *rack) emptySecondCluster() {
	original := r.history.outcome().w.cluster
	second := slices.DeleteFunc(r.running(), func(p *process) bool { return p.ctl.control.Status().Cluster == original })
	for _, p := range second {
		r.wipe(p)
	}
	for _, p := range second {
		r.w.start(p)
	}
}
