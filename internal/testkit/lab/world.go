package lab

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// unusualPhi is above the phi of a healthy node.
const unusualPhi = 1

// position is a moment of a script. All events up to and including this moment have happened.
type position struct {
	done  int           // number of actions that were executed
	since time.Duration // since the last of them has ended
}

func (p position) before(o position) bool {
	return cmp.Or(cmp.Compare(p.done, o.done), cmp.Compare(p.since, o.since)) < 0
}

// world is one run of a script. It only moves forward.
type world struct {
	script  *Script
	cluster *sim.Cluster
	at      position
	began   time.Duration // the time of the cluster at which at.since was 0
	results []Result      // of the actions that were executed
	key     string        // of the latest request of a person
	load    load

	off, everOff []bug.Bug // the rules that are off, and those that have been
	checkedAt    int       // the value of at.done after the latest check; 0: there was none

	traffic
}

func newWorld(s *Script) *world {
	bug.Set(bug.None)
	w := &world{script: s, load: load{rng: core.Stream(s.seed, "lab/load")}}
	w.cluster = sim.NewCluster(s.seed, s.nodes, w.watch)
	return w
}

// run moves to a position, or less far if stop returns true. stop is called after each event and each action. The
// run also ends at maxLength.
func (w *world) run(to position, stop func() bool) {
	bug.Set(w.off...)
	for w.at.before(to) && !w.isOver() {
		w.step(to)
		if stop() {
			return
		}
	}
}

func never() bool { return false }

func (w *world) isOver() bool { return w.cluster.Now() >= maxLength }

// isPhiRising reports whether a node has been silent for unusually long, and a peer does not take it for dead yet.
func (w *world) isPhiRising() bool {
	isRising := func(phi float64) bool { return phi >= unusualPhi && phi < membership.DefaultDeadPhi }
	for node := range w.script.nodes {
		if slices.ContainsFunc(w.cluster.Phi(node), isRising) {
			return true
		}
	}
	return false
}

// step executes the next action if it is due. Otherwise it moves to the next event, but not beyond the next action or
// a position.
func (w *world) step(to position) {
	limit := maxLength - w.began
	if w.at.done == to.done {
		limit = min(limit, to.since)
	}
	if w.at.done < len(w.script.actions) {
		a := &w.script.actions[w.at.done]
		if w.at.since == a.after {
			w.execute(a)
			return
		}
		limit = min(limit, a.after)
	}
	w.at.since = min(limit, w.cluster.Next()-w.began)
	w.cluster.RunUntil(w.began + w.at.since)
}

func (w *world) execute(a *action) {
	w.results = append(w.results, Result{})
	if err := a.verb.do(w, a); err != nil {
		w.results[w.at.done] = Result{Text: err.Error(), Level: Bad, refused: true}
	}
	w.began = w.cluster.Now()
	w.cluster.RunUntil(w.began)
	w.at = position{done: w.at.done + 1}
	w.steps = [2]steps{{last: w.at, earlier: w.steps[0].before(w.at)}, {last: w.at, earlier: w.steps[1].before(w.at)}}
	w.latest = nil
}

// check lets the judge decide. No step leads into the time that this takes.
func (w *world) check(*action) error {
	steps := w.steps
	w.load.Rate = 0
	w.cluster.Check()
	w.steps, w.checkedAt = steps, w.at.done+1
	w.results[w.at.done] = Result{Text: "nothing is wrong", Level: Good}
	if len(w.findings()) > 0 {
		w.results[w.at.done] = Result{Text: "a promise is broken", Level: Bad}
	}
	return nil
}

// Finding is a broken promise or invariant.
type Finding struct {
	Kind   string `json:"kind"` // "lost", "revived" or "other"
	Text   string `json:"text"`
	Detail string `json:"detail"` // what the checker says
}

// findings returns what the checkers have found, lost and revived values first, and each only once.
func (w *world) findings() []Finding {
	var all []Finding
	for _, v := range w.cluster.Violations() {
		f := Finding{Kind: "other", Text: fmt.Sprintf("The checker %q has found a broken invariant.", v.Checker), Detail: v.What}
		write := fmt.Sprintf("The write %s = %s", quote(v.Key), quote(v.Value))
		if v.Delete {
			write = "A delete of " + quote(v.Key)
		}
		switch {
		case v.Key == "":
		case v.Checker == "lost write":
			f.Kind, f.Text = "lost", write+" is lost."
		default:
			f.Kind, f.Text = "revived", write+" is back, although it was deleted or replaced."
		}
		if !slices.ContainsFunc(all, func(o Finding) bool { return o.Text == f.Text }) {
			all = append(all, f)
		}
	}
	order := []string{"lost", "revived", "other"}
	slices.SortStableFunc(all, func(a, b Finding) int { return slices.Index(order, a.Kind) - slices.Index(order, b.Kind) })
	return all
}
