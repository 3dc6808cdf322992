package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// changeAnswer is a node's answer to a change of the cluster.
type changeAnswer nodestatus.Change

// layoutAnswer is the answer of /v1/layout.
type layoutAnswer nodestatus.Progress

// text returns the answer as text.
func (a *changeAnswer) text(coloured bool) string {
	b := cli.Page{Coloured: coloured}
	b.Paint(cli.Yellow, a.Notes...)
	if len(a.Moves) == 0 {
		return b.String()
	}
	rows := [][]string{{"NODE", "GETS", "GIVES", "TO COPY"}}
	for _, m := range a.Moves {
		size := "-"
		if m.Gets > 0 && a.LeastBytes != nil {
			size = storage.Size(uint64(m.Bytes))
		}
		rows = append(rows, []string{m.Node, strconv.Itoa(m.Gets), strconv.Itoa(m.Gives), size})
	}
	b.Table(rows)
	b.Linef("")
	switch took := a.duration(); {
	case a.LeastBytes == nil:
	case *a.LeastBytes == 0:
		b.Linef("to copy: nothing")
	case took == 0:
		b.Linef("to copy: at least %s", storage.Size(uint64(*a.LeastBytes)))
	default:
		b.Linef("to copy: at least %s, about %v at the current rate", storage.Size(uint64(*a.LeastBytes)), took)
	}
	return b.String()
}

// losesCopies reports whether the nodes give away more partitions than they get.
func (a *changeAnswer) losesCopies() bool {
	lost := 0
	for _, m := range a.Moves {
		lost += m.Gives - m.Gets
	}
	return lost > 0
}

// duration returns how long the copying takes, or 0 if that is not known.
func (a *changeAnswer) duration() time.Duration {
	if a.Seconds == nil {
		return 0
	}
	return time.Duration(*a.Seconds) * time.Second
}

// text returns the layouts as text.
func (l *layoutAnswer) text(coloured bool) string {
	b := cli.Page{Coloured: coloured}
	b.Linef("layout %d, %s: %s of each key, R = %d, W = %d%s", l.Version, l.Phase, cli.Plural(l.Replicas, "replica"), l.R, l.W, fallbacksSuffix(l.Fallbacks))
	b.Paint(cli.Yellow, l.notes()...)
	b.Linef("")
	if len(l.Datacentres) > 0 {
		rows := [][]string{{"DATACENTRE", "LAYOUT", "REPLICAS", "NODES"}}
		for _, d := range l.Datacentres {
			rows = append(rows, []string{d.Name, d.Phase, strconv.Itoa(d.Replicas), strconv.Itoa(d.Nodes)})
		}
		b.Table(rows)
		b.Linef("")
	}
	b.Table(l.rows())
	return b.String()
}

// rows returns the table of the nodes. It has the columns about a change only if there is one.
func (l *layoutAnswer) rows() [][]string {
	replaces := slices.ContainsFunc(l.Nodes, func(n nodestatus.Node) bool { return n.Replacement != "" })
	rows := [][]string{{"NODE", "DATACENTRE", "STATUS", "STATE", "PARTITIONS", "NEXT", "COPIED", "REPLACED BY"}}
	for i := range l.Nodes {
		n, next := &l.Nodes[i], "-"
		if n.NextPartitions != nil {
			next = strconv.Itoa(*n.NextPartitions)
		}
		rows = append(rows, []string{
			n.ID, n.Datacentre, shownStatus(n.Status), n.State, strconv.Itoa(n.Partitions), next, l.copiedBy(n), cmp.Or(n.Replacement, "-"),
		})
	}
	onlyIf(l.Datacentre != "", rows, "DATACENTRE")
	onlyIf(l.hasNext(), rows, "NEXT")
	onlyIf(l.hasNext(), rows, "COPIED")
	onlyIf(replaces, rows, "REPLACED BY")
	return rows
}

// hasNext reports whether partitions move to the owners of a next layout.
func (l *layoutAnswer) hasNext() bool {
	return slices.ContainsFunc(l.Nodes, func(n nodestatus.Node) bool { return n.NextPartitions != nil })
}

// movesOnlyGuarded reports whether ordinary keys are with their owners, and guarded keys are not.
func (l *layoutAnswer) movesOnlyGuarded() bool {
	return l.Guarded != nil && l.Guarded.Changing && !l.hasNext()
}

// copiedBy returns how many of the partitions that a node gets it has copied. The answer has
// numbers only for nodes that still copy and can be asked.
func (l *layoutAnswer) copiedBy(n *nodestatus.Node) string {
	switch {
	case n.Copying > 0:
		return fmt.Sprintf("%d of %d", n.Copying-n.Left, n.Copying)
	case n.NextPartitions == nil || *n.NextPartitions == 0:
		return "-"
	case l.Phase == "copying" && l.awaits(n.ID):
		return "?"
	}
	return "all"
}

// notes returns who is waited for, who refills, and which nodes may stop.
func (l *layoutAnswer) notes() (notes []string) {
	for _, w := range l.WaitsFor {
		notes = append(notes, "the cluster is waiting for "+w.Node+": "+w.Why+l.advice(w.Node))
	}
	if len(l.WaitsFor) > 0 {
		notes = append(notes, l.Advice.ByForce()...)
	}
	for _, n := range l.Nodes {
		if n.Refill != nil {
			notes = append(notes, n.ID+" "+n.Refill.Doing())
		}
		if n.State == "left" && n.Status != "dead" {
			notes = append(notes, n.ID+" has left and may be stopped")
		}
	}
	if l.MayStop.Node != "" {
		notes = append(notes, stopText(l.MayStop))
	}
	return notes
}

// advice returns what to do about a node that is waited for. It is empty for a node that
// answers, because that goes on by itself.
func (l *layoutAnswer) advice(node string) string {
	switch n := l.node(node); {
	case n == nil:
	case n.Status != "dead":
		return ""
	case l.Advice.IsDrained(n.Datacentre):
		return "; its datacentre is drained, and is waiting to be removed"
	}
	return "; " + l.Advice.ForDead(node)
}

// missing returns a line for each dead node that is waited for.
func (l *layoutAnswer) missing() []string {
	var lines []string
	for _, w := range l.WaitsFor {
		if advice := l.advice(w.Node); advice != "" {
			lines = append(lines, "waiting for "+w.Node+": "+w.Why+advice)
		}
	}
	return lines
}

// stuckRefills returns a line for each node that does not serve yet, and for each refill that cannot go on.
func (l *layoutAnswer) stuckRefills() (lines []string) {
	for _, n := range l.Nodes {
		switch r := n.Refill; {
		case n.Health == "waiting":
			lines = append(lines, "waiting for "+n.ID+": it is not serving yet")
		case r == nil:
		case n.Status == "dead" && n.Health != "serving":
			lines = append(lines, "waiting for "+n.ID+": it does not answer, and has not refilled its disk"+l.advice(n.ID))
		case r.WaitsFor != "":
			lines = append(lines, "waiting for "+r.WaitsFor+": it does not answer, and the refill of "+n.ID+" needs it"+l.advice(r.WaitsFor))
		}
	}
	return lines
}

// refills returns the nodes that refill, and the sum of their progress. Its time is that of the slowest one.
func (l *layoutAnswer) refills() (nodes []string, sum nodestatus.Refill) {
	for _, n := range l.Nodes {
		if r := n.Refill; r != nil {
			nodes = append(nodes, n.ID)
			sum.Partitions, sum.Left, sum.BytesLeft = sum.Partitions+r.Partitions, sum.Left+r.Left, sum.BytesLeft+r.BytesLeft
			sum.BytesPerSecond, sum.SecondsLeft = sum.BytesPerSecond+r.BytesPerSecond, max(sum.SecondsLeft, r.SecondsLeft)
		}
	}
	return nodes, sum
}

// withHealth returns the nodes whose answer to /health had this status.
func (l *layoutAnswer) withHealth(status string) (nodes []string) {
	for _, n := range l.Nodes {
		if n.Health == status {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// count returns the number of nodes in a state.
func (l *layoutAnswer) count(state string) (nodes int) {
	for _, n := range l.Nodes {
		if n.State == state {
			nodes++
		}
	}
	return nodes
}

// awaits reports whether a node is waited for.
func (l *layoutAnswer) awaits(node string) bool {
	return slices.ContainsFunc(l.WaitsFor, func(w nodestatus.Wait) bool { return w.Node == node })
}

// settled reports whether the layout is stable and no other one is planned. In a stable layout
// the cluster waits for owners before it plans the next one. A leaving node without partitions
// only delivers what it stores for others.
func (l *layoutAnswer) settled() bool {
	return l.Phase == "stable" && !slices.ContainsFunc(l.WaitsFor, func(w nodestatus.Wait) bool {
		n := l.node(w.Node)
		return n == nil || n.Partitions > 0
	})
}

// node returns a node, or nil if the node is not listed.
func (l *layoutAnswer) node(name string) *nodestatus.Node {
	if i := slices.IndexFunc(l.Nodes, func(n nodestatus.Node) bool { return n.ID == name }); i >= 0 {
		return &l.Nodes[i]
	}
	return nil
}

// stopText returns the permission to stop as text.
func stopText(p nodestatus.Stop) string {
	return fmt.Sprintf("%s may stop until %s", p.Node, p.Until.Format(time.RFC3339))
}
