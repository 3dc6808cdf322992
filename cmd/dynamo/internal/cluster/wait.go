package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

const (
	// The pause between two questions grows from firstPause to lastPause, so that the end of a
	// short change is noticed soon, and a long one costs little.
	firstPause = 50 * time.Millisecond
	lastPause  = time.Second
	// waitSilence limits the time without data from a node that is asked again anyway.
	waitSilence = 15 * time.Second
	// cancelledAfter is the number of answers in a row by which a leaving node stays. The first
	// ones may come from a node that has just started and knows too little.
	cancelledAfter = 3
	// startTime is how long an owner that does not answer is waited for. It may have been started a moment ago, with an
	// empty disk.
	startTime = 3 * time.Second
)

// waiting has the flags of the commands that can wait.
type waiting struct {
	on    bool
	limit time.Duration // 0: none
}

// register adds the flags.
func (w *waiting) register(cmd *cobra.Command, usage string) {
	cmd.Flags().BoolVar(&w.on, "wait", false, usage)
	cmd.Flags().DurationVar(&w.limit, "timeout", 0, "time limit for --wait, or 0 (no limit)")
}

// check checks the flags.
func (w *waiting) check(cmd *cobra.Command) error {
	switch {
	case w.limit < 0:
		return cli.Usagef(cmd, "timeout is %v; it must be at least 0s", w.limit)
	case w.limit > 0 && !w.on:
		return cli.Usagef(cmd, "--timeout limits --wait; set --wait too")
	}
	return nil
}

// until calls ask until it reports that it is done. A node that does not answer is asked
// again. otherwise says what holds if the waiting ends before.
func (w *waiting) until(ctx context.Context, p *cli.Progress, otherwise string, ask func(context.Context) (done bool, err error)) error {
	if w.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, w.limit, fmt.Errorf("timeout after %v", w.limit))
		defer cancel()
	}
	defer p.End()
	said := ""
	for pause := firstPause; ; pause = min(lastPause, 2*pause) {
		done, err := ask(ctx)
		switch {
		case done:
			return err
		case ctx.Err() != nil:
		case err == nil:
			said = ""
		case !isTemporary(err):
			return err
		case said != err.Error():
			said = err.Error()
			p.Say(said + "; retrying until it answers")
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			why := "interrupted"
			if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
				why = cause.Error()
			}
			return cli.Exitf(cli.ExitNotDone, "%s; %s", why, otherwise)
		}
	}
}

// isTemporary reports whether a node may answer the same question later. That is so if it
// does not run, or is not ready.
func isTemporary(err error) bool {
	return slices.Contains([]int{cli.ExitUnreachable, cli.ExitUnknown, cli.ExitNotDone}, cli.CodeOf(err))
}

// goal is the state of the cluster in which a change is complete: a node has left, or the
// layout is stable, or both.
type goal struct {
	leaving string // node that leaves; empty: none
	stable  bool   // the layout must be stable
	nodes   int    // that must be active at least
	// filled means that all owners must serve and be filled. After startBy, those that do not answer count as filled,
	// unless they are known to refill.
	filled  bool
	startBy time.Time
	// replicas and quorums are those that the layout must have; 0: any.
	replicas  int
	quorums   ring.Quorums
	copies    []clientop.Copies // that the datacentres must have; empty: any
	fallbacks *int              // the limit that the layout must have; nil: any

	stays int // answers in a row by which the leaving node stays
}

// reached reports whether the change is complete. It returns an error if another change has
// replaced it.
func (g *goal) reached(l *layoutAnswer) (bool, error) {
	if len(l.Nodes) == 0 {
		return false, nil // the node has just started
	}
	if n := l.node(g.leaving); n != nil && n.State != "left" {
		if n.State != "active" {
			g.stays = 0
		} else if g.stays++; g.stays == cancelledAfter {
			return true, cli.Exitf(cli.ExitNotDone, "%s stays in the cluster, because the change was cancelled", g.leaving)
		}
		return false, nil
	}
	if g.stable && !l.settled() || g.filled && !g.isFilled(l) || l.count("active") < g.nodes {
		return false, nil
	}
	for _, c := range g.copies {
		i := slices.IndexFunc(l.Datacentres, func(d nodestatus.Datacentre) bool { return d.Name == c.Datacentre })
		if i < 0 || l.Datacentres[i].Phase != "stable" || l.Datacentres[i].Replicas != c.Replicas {
			return false, nil
		}
	}
	if g.fallbacks != nil && l.Fallbacks != *g.fallbacks {
		return true, cli.Exitf(cli.ExitNotDone, "the layout is stable with %s, because another change came after this one", describeFallbacks(l.Fallbacks))
	}
	if g.replicas != 0 && (l.Replicas != g.replicas || ring.Quorums{R: l.R, W: l.W} != g.quorums) {
		return true, cli.Exitf(cli.ExitNotDone, "the layout is stable with %s of each key, R = %d and W = %d, because another change came after this one",
			cli.Plural(l.Replicas, "replica"), l.R, l.W)
	}
	return true, nil
}

// isFilled reports whether no owner refills, or may be about to.
func (g *goal) isFilled(l *layoutAnswer) bool {
	refilling, _ := l.refills()
	return len(refilling) == 0 && len(l.withHealth("waiting")) == 0 && (len(l.withHealth("silent")) == 0 || time.Now().After(g.startBy))
}

// obstacles returns a line for each node without which the goal is not reached, and that may need an operator.
func (g *goal) obstacles(l *layoutAnswer) []string {
	lines := l.missing()
	if g.filled {
		lines = append(lines, l.stuckRefills()...)
	}
	if len(lines) > 0 {
		lines = append(lines, l.Advice.ByForce()...)
	}
	if l.movesOnlyGuarded() && l.Guarded.Lost > 0 {
		lines = append(lines, l.Guarded.DescribeLoss(&l.Advice))
	}
	for _, w := range l.WaitsFor {
		if len(lines) > 0 && l.movesOnlyGuarded() && w.Node == g.leaving && l.advice(w.Node) == "" {
			lines = append(lines, w.Node+" must not stop yet: "+w.Why)
		}
	}
	if known := l.count("active") + l.count("joining"); known < g.nodes {
		lines = append(lines, fmt.Sprintf("waiting for new nodes: %d of %d are in the cluster", known, g.nodes))
	}
	return lines
}

// stage says what the change does at present.
func (g *goal) stage(l *layoutAnswer) string {
	switch n := l.node(g.leaving); {
	case l.movesOnlyGuarded() && len(l.Guarded.Copying) > 0:
		return "copying guarded keys to " + strings.Join(l.Guarded.Copying, ", ")
	case l.movesOnlyGuarded():
		return "deciding on the owners of guarded keys"
	case l.Phase == "copying":
		return "copying partitions"
	case l.Phase == "moved":
		return "moving reads to the new owners"
	case n != nil && n.Partitions == 0:
		return n.ID + " is delivering what it stores for other nodes"
	}
	if i := slices.IndexFunc(l.Datacentres, func(d nodestatus.Datacentre) bool { return d.Phase != "stable" }); i >= 0 && len(g.copies) > 0 {
		return l.Datacentres[i].Name + " is copying its data"
	}
	return "planning the next layout"
}

// copies counts the partitions that all nodes copy. An answer has only the numbers of nodes
// that still copy and can be asked, so it keeps the last ones of the others.
type copies struct {
	version uint64 // of the layout
	nodes   map[string]nodestatus.Node
}

// add adds an answer, and returns how many partitions are copied, and how many move in total.
func (c *copies) add(l *layoutAnswer) (copied, total int) {
	if c.version != l.Version || c.nodes == nil {
		c.version, c.nodes = l.Version, make(map[string]nodestatus.Node)
	}
	for _, n := range l.Nodes {
		last, known := c.nodes[n.ID]
		switch {
		case n.Copying > 0:
			c.nodes[n.ID] = n
		case known && !l.awaits(n.ID):
			last.Left = 0
			c.nodes[n.ID] = last
		}
	}
	for _, n := range c.nodes {
		total += n.Copying
		copied += n.Copying - n.Left
	}
	return copied, total
}

// awaitLayout waits until a goal is reached, and shows the progress. It returns the last
// answer. estimate is how long the copying takes; 0 means unknown.
func (o *operation) awaitLayout(cmd *cobra.Command, g *goal, estimate time.Duration) (l layoutAnswer, a nodehttp.Answer, err error) {
	o.Silence = waitSilence
	p := cli.NewProgress(cmd.ErrOrStderr())
	show, missing := ofChange(p, estimate), ""
	var sums copies
	err = o.wait.until(cmd.Context(), p, "the cluster change continues", func(ctx context.Context) (bool, error) {
		var err error
		if l, a, err = o.layout(ctx, g.filled); err != nil {
			return false, err
		}
		if done, err := g.reached(&l); done {
			return true, err
		}
		if lines := strings.Join(g.obstacles(&l), "\n"); lines != "" && lines != missing {
			missing = lines
			p.Say(lines)
		}
		if g.filled && l.settled() {
			showRefills(p, &l)
			return false, nil
		}
		copied, total := sums.add(&l)
		if l.Phase != "copying" || l.movesOnlyGuarded() {
			total = 0
		}
		show(g.stage(&l), copied, total)
		return false, nil
	})
	return l, a, err
}

// showRefills shows the progress of all nodes that refill.
func showRefills(p *cli.Progress, l *layoutAnswer) {
	nodes, sum := l.refills()
	if len(nodes) == 0 {
		p.Enter("waiting for nodes to start")
		return
	}
	stage := "refilling " + strings.Join(nodes, ", ")
	if p.Enter(stage); p.Due() {
		share := cli.ShareOf(sum.Partitions-sum.Left, sum.Partitions)
		p.Show(share, fmt.Sprintf("%s: %.0f %%, %s", stage, 100*share, sum.Missing()))
	}
}

// ofChange returns the function that shows the progress of a change of the cluster: what
// happens, and how many partitions are copied. estimate is how long the copying takes; 0
// means unknown.
func ofChange(p *cli.Progress, estimate time.Duration) func(stage string, copied, total int) {
	first := 0 // partitions that were copied before the stage began
	return func(stage string, copied, total int) {
		if p.Enter(stage) {
			first = copied
		}
		if !p.Due() {
			return
		}
		if total == 0 {
			p.Show(0, stage)
			return
		}
		took := p.Took()
		left := estimate - took
		if n := copied - first; n > 0 {
			left = time.Duration(float64(took) * float64(total-copied) / float64(n))
		}
		share := cli.ShareOf(copied, total)
		text := fmt.Sprintf("%s: %.0f %%, %d of %d partitions", stage, 100*share, copied, total)
		if left > 0 {
			text += fmt.Sprintf(", %v left", left.Round(time.Second))
		}
		p.Show(share, text)
	}
}
