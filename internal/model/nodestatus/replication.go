package nodestatus

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// longLag is the lag from which an operator must act, as in the alert DynamoReplicationLag.
const longLag = 15 * time.Minute

// Replication says how far one datacentre is behind another one.
type Replication struct {
	From string `json:"from"` // the datacentre that has acknowledged the writes
	To   string `json:"to"`   // the datacentre that gets them
	// Lag is an upper bound: all owners in the receiving datacentre have the writes that were acknowledged more than this many
	// seconds ago. It is absent until it has been measured since this node started.
	Lag float64 `json:"lag_seconds,omitzero"`
	// Skipped has the nodes that were dead during the measurement. The lag does not cover writes stored by or for them.
	Skipped []string `json:"skipped,omitempty"`
	// Progress describes what the next measurement does or waits for. It is absent between two measurements.
	Progress string `json:"progress,omitempty"`
	Leaving  bool   `json:"leaving,omitzero"` // the sending datacentre refuses clients, to leave the cluster
}

// Drain is the progress of a datacentre that leaves the cluster.
type Drain struct {
	Datacentre string `json:"datacentre"`
	Drained    bool   `json:"drained"`            // all other datacentres have all its writes, so its nodes may be stopped
	Progress   string `json:"progress,omitempty"` // what the drain does or waits for, in words; absent when it is complete
}

// ReplicationOf returns the lag to and from each other datacentre.
func ReplicationOf(st *telemetry.ClusterStatus) (all []Replication) {
	for i := range st.Links {
		l := &st.Links[i]
		source, target := st.DecisionsOf(l.Source), st.DecisionsOf(l.Target)
		if source == nil || target == nil || source.Home == "" || target.Home == "" {
			continue
		}
		r := Replication{From: source.Home, To: target.Home, Skipped: namesOf(l.Skipped), Progress: progressOf(st, l), Leaving: source.Drain != 0}
		if l.Measured {
			r.Lag = max(1, math.Ceil((st.Mono - l.Through).Seconds()))
		}
		// Two datacentres have the same name until the removal of the earlier one is known.
		all = slices.DeleteFunc(all, func(o Replication) bool { return o.From == r.From && o.To == r.To })
		all = append(all, r)
	}
	return all
}

// progressOf says what the next barrier of a link does or waits for, or returns "".
func progressOf(st *telemetry.ClusterStatus, l *core.Link) string {
	from, to := st.DecisionsOf(l.Source).Home, st.DecisionsOf(l.Target).Home
	for _, d := range DatacentresOf(st) {
		if (d.Name == from || d.Name == to) && d.Phase != core.PhaseDone.String() {
			return "waiting for the layout of " + d.Name + " to become stable"
		}
	}
	var dead []string
	for i := range st.Members {
		m := &st.Members[i]
		skipped := slices.Contains(l.Skipped, m.ID) && st.DecisionsOf(l.Source).Drain == 0
		if (m.HomeID == l.Source || m.HomeID == l.Target) && m.Status == core.Dead && !skipped {
			dead = append(dead, string(m.ID))
		}
	}
	if len(dead) > 0 {
		return "waiting for dead nodes: " + strings.Join(dead, ", ")
	}
	return describeStep(l.Progress, from, to)
}

func describeStep(p core.BarrierProgress, from, to string) string {
	var text string
	switch p.Step {
	case core.NoBarrier, core.StepPassed:
		return ""
	case core.StepBegin:
		text = "contacting the nodes of " + from + " and " + to
	case core.StepHints:
		text = "delivering hints in " + from
	case core.StepCross:
		text = "comparing " + from + " with " + to
	case core.StepSpread:
		text = "comparing the replicas in " + to
	case core.StepSync:
		text = "writing to disk in " + to
	}
	text = fmt.Sprintf("step %d of %d, %s", p.Step, core.StepSync, text)
	if p.Left > 0 && p.Step != core.StepBegin {
		text += ", " + plural(int(p.Left), "partition replica") + " left"
	}
	if p.WaitsFor != "" {
		text += ", waiting for " + string(p.WaitsFor)
	}
	return text
}

// DrainObstacle says why the cluster cannot be without this node's datacentre, or returns "".
func DrainObstacle(st *telemetry.ClusterStatus) string {
	home := st.Decisions.Home
	if len(st.OtherDatacentres) == 0 {
		return home + " is the only datacentre with its own copies; its data would be lost"
	}
	for i := range st.OtherDatacentres {
		if s := &st.OtherDatacentres[i]; s.Decisions.Drain != 0 {
			return fmt.Sprintf("%s is leaving too; remove it first, or keep it with 'dynamo layout cancel' at one of its nodes", s.Name())
		}
	}
	for _, s := range st.Decisions.Datacentres {
		if len(s.Founders) > 0 && st.DatacentreNamed(s.Name) == nil && !st.IsRemovedDatacentre(s.ID()) {
			return s.Name + " has not copied its first data yet; wait until 'dynamo layout' shows it as stable"
		}
	}
	if lost := st.GuardedLostWithDatacentre(); lost > 0 {
		return fmt.Sprintf("the guarded keys of %s would be lost with %s; with 'dynamo layout set --replicas', give the other datacentres "+
			"at least half of all replicas, and wait until the layout is stable", plural(lost, "partition"), home)
	}
	return ""
}

// DrainOf returns how far this node's datacentre is drained, or nil if it does not leave.
func DrainOf(st *telemetry.ClusterStatus) *Drain {
	if st.Decisions.Drain == 0 {
		return nil
	}
	progress := DrainObstacle(st)
	for i := range st.OtherDatacentres {
		l := core.Link{Source: st.Member(st.Self).HomeID, Target: st.OtherDatacentres[i].ID}
		if at := slices.IndexFunc(st.Links, func(o core.Link) bool { return o.Source == l.Source && o.Target == l.Target }); at >= 0 {
			l = st.Links[at]
		}
		if l.Drained != st.Decisions.Drain {
			progress = cmp.Or(progress, progressOf(st, &l), "starting")
		}
	}
	return &Drain{Datacentre: st.Decisions.Home, Drained: progress == "", Progress: progress}
}

// DrainedDatacentres returns Advice.Drained. A restart of a node in either datacentre ends what this node knows of a drain.
func DrainedDatacentres(st *telemetry.ClusterStatus) (names []string) {
	if own := DrainOf(st); own != nil && own.Drained {
		names = append(names, own.Datacentre)
	}
	for i := range st.OtherDatacentres {
		dc := &st.OtherDatacentres[i]
		confirms := func(l core.Link) bool { return l.Source == dc.ID && l.Drained == dc.Decisions.Drain }
		isLatest := st.DatacentreNamed(dc.Name()) == dc
		if dc.Decisions.Drain != 0 && isLatest && slices.ContainsFunc(st.Links, confirms) {
			names = append(names, dc.Name())
		}
	}
	return names
}

// String says how far the drain is, and what to do next.
func (d *Drain) String() string {
	if d.Drained {
		return fmt.Sprintf("%s is drained; stop its nodes, and then use 'dynamo remove --datacentre %[1]s --force' in another datacentre", d.Datacentre)
	}
	return fmt.Sprintf("%s is leaving and refuses clients; do not stop its nodes yet: %s", d.Datacentre, d.Progress)
}

// Duration returns the lag, or 0 if it is not known.
func (r *Replication) Duration() time.Duration { return time.Duration(r.Lag) * time.Second }

// String returns the lag as a line for people.
func (r *Replication) String() string {
	text := fmt.Sprintf("replication lag from %s to %s: ", r.From, r.To)
	if r.Lag == 0 {
		return text + "not measured yet; " + cmp.Or(r.Progress, "starting")
	}
	text += "at most " + r.Duration().String()
	if len(r.Skipped) > 0 {
		text += ", not counting " + strings.Join(r.Skipped, ", ")
	}
	return text
}

// addReplication adds the notes about datacentres that leave or are far behind.
func (n *noteList) addReplication(st *Status) {
	if d := st.Drain; d != nil {
		*n = append(*n, Note{Text: d.String(), Urgent: d.Drained})
	}
	for _, r := range st.Replication {
		otherLeaves := r.Leaving && st.Drain == nil
		answers := slices.ContainsFunc(st.Members, func(m Member) bool { return m.Home() == r.From && m.Status != "dead" })
		drained := st.Advice.IsDrained(r.From) || st.Advice.IsDrained(r.To)
		n.urgentWhen(otherLeaves && !answers && !drained, "%s is leaving, but this node cannot confirm that it is drained; "+
			"when its nodes answer again, repeat 'dynamo leave --datacentre %[1]s --wait' at one of them", r.From)
		n.when(otherLeaves && answers, "%s is leaving and refuses clients; 'dynamo status' at one of its nodes says whether it is drained", r.From)
		n.urgentWhen(r.Duration() >= longLag && !drained, "%s may lack writes that %s acknowledged more than %.0f minutes ago: %s",
			r.To, r.From, longLag.Minutes(), cmp.Or(r.Progress, "the next measurement has not begun"))
	}
}
