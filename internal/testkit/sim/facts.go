package sim

import (
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// facts is what has happened in a run so far. It is all that checkers get, so they cannot move the time, send a message or draw
// a random number.
type facts struct {
	mayLimit bool // an operator has asked for a limit of fallbacks

	plan   *Plan
	manual bool // a Cluster steers the run, and no plan
	now    time.Duration
	nodes  []*process

	datacentres    []datacentreState // the undivided cluster first
	apart          bool              // since then the datacentres go on without each other
	datacentreLost bool              // a datacentre was lost whole
	linkHealed     time.Duration     // when the last cut of the link has ended
	divided        bool              // an operator has given each datacentre its own copies
	faultState
	operators []*operator
	trouble   *trouble
	queues    queues

	attempts   []*attempt
	history    *history
	finalReads map[int]audit.Set // versions that the last reads returned, by index of the key

	checkers []checker
	trial    *trial // the check that verify runs; nil: none
	trace    *tracer
	report   *Report
	// violationCounts counts violations by checker. It is never iterated, like all maps here,
	// so that a run does not depend on their order.
	violationCounts map[string]int
}

// faultState says which faults of the plan have happened.
type faultState struct {
	activeFaults    []int         // indexes of the faults that have begun and not ended
	lastDisturbance time.Duration // when a fault last began or ended
	skewCount       int           // how often a wall clock has jumped
	healing         bool          // no new fault begins
	lossEvents      int           // grows when a disk is lost
	upgradeBegun    bool          // a node has got the newest release
	healedAt        time.Duration // when healing began
}

func newFacts(plan *Plan, trace io.Writer) *facts {
	w := &facts{
		plan: plan, report: &Report{Plan: plan}, trace: newTracer(plan, trace), datacentres: make([]datacentreState, 1),
		finalReads: make(map[int]audit.Set), violationCounts: make(map[string]int),
		queues: queues{emptySince: map[*process]time.Duration{}, beginBy: map[*write]time.Duration{}},
	}
	w.history = newHistory(w, plan.countKeys())
	w.trouble = &trouble{facts: w}
	w.checkers = newCheckers(w)
	return w
}

// fail reports a violation.
func (w *facts) fail(checker, format string, args ...any) {
	w.addViolation(Violation{Checker: checker, At: w.now, What: fmt.Sprintf(format, args...)})
}

// failWrite reports a violation that has lost a write, or brought it back.
func (w *facts) failWrite(wr *write, checker, format string, args ...any) {
	w.addViolation(Violation{
		Checker: checker, At: w.now, What: fmt.Sprintf(format, args...),
		Key: string(wr.key.key), Value: string(wr.value), Delete: wr.tombstone,
	})
}

// isPastTrace reports whether the time at which the plan ends the run has passed.
func (w *facts) isPastTrace() bool { return w.plan.TraceUntil > 0 && w.now > w.plan.TraceUntil }

func (w *facts) addViolation(v Violation) {
	if w.isPastTrace() {
		return // the nodes stand still, so a final check that is under way finds every key unavailable
	}
	if w.trial != nil {
		w.trial.violations = append(w.trial.violations, v)
		return
	}
	w.trace.printf(w.now, "VIOLATION %v", v)
	if w.violationCounts[v.Checker]++; w.violationCounts[v.Checker] <= maxViolations {
		w.report.Violations = append(w.report.Violations, v)
	}
}

// members returns the nodes that belong to the cluster, also those that are down.
func (w *facts) members() iter.Seq[*process] { return w.membersIn(1<<maxNodes - 1) }

// membersIn returns those of them that are in a set of bits.
func (w *facts) membersIn(nodes uint32) iter.Seq[*process] {
	return func(yield func(*process) bool) {
		for _, p := range w.nodes {
			if p.created && p.isIn(nodes) && !yield(p) {
				return
			}
		}
	}
}

// peerIndex returns the index of the node with this ID.
func peerIndex(n id.Node) int { return int(n[1] - '1') }

// dataRows returns the records of clients' keys on p's disk.
func (w *facts) dataRows(p *process) table {
	return p.disk.data.between(kvstore.AllData())
}

// ownerCopy is an owner's replica of a key.
type ownerCopy struct {
	node id.Node
	set  version.Siblings
}

// ownerCopies returns the replicas of the owners, by index of the key.
func (w *facts) ownerCopies() [][]ownerCopy {
	stored := make([][]ownerCopy, len(w.history.keys))
	for p := range w.members() {
		for _, row := range w.dataRows(p) {
			set, err := replica.StoredSet(row.value)
			k := w.history.byKey[string(kvstore.ClientKey(row.key))]
			if err != nil || k == nil {
				w.fail("store", "%v has an invalid record of %q: %v", p.id, kvstore.ClientKey(row.key), err)
				continue
			}
			if l := p.view.Layouts.Live[0]; l.Owns(p.id, l.At(k.position())) {
				stored[k.index] = append(stored[k.index], ownerCopy{p.id, set})
			}
		}
	}
	return stored
}
