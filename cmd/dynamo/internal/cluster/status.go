package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// status prints the answer of /v1/status.
type status nodestatus.Status

// newStatus returns the command dynamo status.
func newStatus() *cobra.Command {
	var o operation
	var leaver string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show a node's view of its cluster",
		Long: `Show a node's view of its cluster: the members, their health in the opinion of
the node (STATUS: alive, suspected or dead), their membership (STATE), and the
number of partitions that they own. Above the table are notes about what needs
attention, such as hints for members that missed writes.

--may-stop asks whether a node can be stopped now, for example to restart it:
whether all keys keep enough replicas that answer. Only one node at a time gets
permission, for a short time. Otherwise the exit code is 8.`,
		Example: `  dynamo status --addr 10.0.0.1:7171
  dynamo status --may-stop n2 --wait && ssh n2 systemctl restart dynamo
  dynamo status --json | jq -r '.members[] | select(.status == "dead") | .id'`,
		Args: cli.Arguments(0, 0),
	}
	o.Register(cmd, "print the answer of the node as JSON")
	cmd.Flags().StringVar(&leaver, "may-stop", "", "ask whether the node with this ID may stop now")
	o.wait.register(cmd, "with --may-stop: wait until the node may stop")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := o.wait.check(cmd); err != nil {
			return err
		}
		if cmd.Flags().Changed("may-stop") {
			return o.mayStop(cmd, leaver)
		}
		if o.wait.on {
			return cli.Usagef(cmd, "--wait needs --may-stop; 'dynamo layout --wait' waits for the layout")
		}
		var st status
		return o.Show(cmd, &nodehttp.Request{Path: "/v1/status"}, &st, st.text)
	}
	return cmd
}

// text returns the status as text.
func (st *status) text(coloured bool) string {
	b := cli.Page{Coloured: coloured}
	b.Linef("node %s, cluster %s", st.Node, cmp.Or(st.Cluster, "none yet"))
	b.Linef("layout %d, %s: %s, %s of each key", st.Layout.Version, st.Layout.Phase,
		cli.Plural(st.Layout.Partitions, "partition"), cli.Plural(st.Layout.Replicas, "replica"))
	if line := st.antiEntropy(); line != "" {
		b.Linef("%s", line)
	}
	if t := &st.TLS; !t.Until.IsZero() {
		b.Linef("the certificate ends at %s", t.Until.Format(time.RFC3339))
	}
	b.Paint(cli.Yellow, append(st.notes(), st.certificate()...)...)
	b.Linef("")
	rows := [][]string{{"NODE", "ADDRESS", "ZONE", "STATUS", "STATE", "PARTITIONS"}}
	for _, m := range st.Members {
		rows = append(rows, []string{m.ID, m.Address, cmp.Or(m.Zone, "-"), shownStatus(m.Status), m.State, strconv.Itoa(m.Partitions)})
	}
	st.addDatacentres(rows)
	b.Table(rows)
	return b.String()
}

// shownStatus returns the status of a member as it is shown in tables.
func shownStatus(status string) string {
	if status == "none" {
		return "-"
	}
	return status
}

// addDatacentres adds a column for the data centres, if a member has one.
func (st *status) addDatacentres(rows [][]string) {
	named := false
	for _, m := range st.Members {
		named = named || m.Datacentre != ""
	}
	if !named {
		return
	}
	const column = 2 // before the zone, which is part of the data centre
	rows[0] = slices.Insert(rows[0], column, "DATACENTRE")
	for i, m := range st.Members {
		rows[i+1] = slices.Insert(rows[i+1], column, cmp.Or(m.Datacentre, "-"))
	}
}

// antiEntropy returns a line about the progress of anti-entropy.
func (st *status) antiEntropy() string {
	a := &st.AntiEntropy
	if a.Pairs == 0 {
		return ""
	}
	line := fmt.Sprintf("anti-entropy: %d of %s compared", a.Compared, cli.Plural(a.Pairs, "pair"))
	if !a.Since.IsZero() {
		line += ", each since " + a.Since.Format(time.RFC3339)
	}
	line += "; " + cli.Plural(a.Repaired, "key") + " repaired"
	if a.TreesBuilding > 0 {
		line += "; " + cli.Plural(a.TreesBuilding, "hash tree") + " to build"
	}
	return line
}

// notes returns what needs attention.
func (st *status) notes() []string {
	var notes []string
	if !st.Serving {
		notes = append(notes, "this node is not ready; it waits for "+st.WaitsFor)
	}
	if st.RemovedBy != "" {
		notes = append(notes, fmt.Sprintf("%s and others have removed this node with --force, and refuse its messages; to join them, start it with an empty data directory", st.RemovedBy))
	}
	if st.NotJoined != "" {
		notes = append(notes, st.NotJoined)
	}
	if st.UnderReplicated {
		notes = append(notes, fmt.Sprintf("under-replicated: fewer than %s", cli.Plural(st.Layout.Replicas, "node")))
	}
	if st.Transition.Left > 0 {
		notes = append(notes, fmt.Sprintf("this node copies partitions of the new layout: %d of %s left",
			st.Transition.Left, cli.Plural(st.Transition.Pulls, "partition")))
	}
	if len(st.Transition.Blocked) > 0 {
		notes = append(notes, "the layout change waits for these nodes: "+strings.Join(st.Transition.Blocked, ", "))
	}
	for _, m := range st.Members {
		if m.State == "left" && m.Status == "alive" {
			notes = append(notes, m.ID+" has left and may be stopped")
		}
		if m.TooOld {
			notes = append(notes, m.ID+" runs a release that is too old for this cluster, and is refused; install the release of the other nodes")
		}
	}
	notes = append(notes, st.clock()...)
	if st.UnownedPartitions > 0 {
		notes = append(notes, fmt.Sprintf("this node has unowned keys in %s", cli.Plural(st.UnownedPartitions, "partition")))
	}
	for _, m := range st.Members {
		if m.Breaker == "open" || m.Breaker == "half-open" {
			notes = append(notes, fmt.Sprintf("this node does not call %s after repeated failures: the circuit breaker is %s", m.ID, m.Breaker))
		}
	}
	for _, p := range st.Hints.Pending {
		notes = append(notes, fmt.Sprintf("this node has hints with %s for %s", cli.Plural(p.Keys, "key"), p.Target))
	}
	if st.Hints.Refused > 0 {
		notes = append(notes, fmt.Sprintf("the space for hints is or was full: %s of %s, %d refused",
			storage.Size(st.Hints.Bytes), storage.Size(st.Hints.MaxBytes), st.Hints.Refused))
	}
	if n := st.ReadRepair.Dropped; n > 0 {
		notes = append(notes, fmt.Sprintf("the memory for read repair was full: %d repairs are left to anti-entropy", n))
	}
	if b := &st.Background; b.Throttled {
		notes = append(notes, fmt.Sprintf("background work is reduced because requests are slow: p99 %.0f ms, threshold %.0f ms, %d of %s",
			b.P99, b.Threshold, b.Slots, cli.Plural(b.MaxSlots, "slot")))
	}
	switch r := &st.Room; r.State {
	case "full":
		notes = append(notes, fmt.Sprintf("this node is full: %s of %s are free, and below %s it refuses writes except deletes",
			storage.Size(r.Free), storage.Size(r.Total), storage.Size(r.FullAt)))
	case "low":
		notes = append(notes, fmt.Sprintf("this node has little space left: %s of %s are free, and below %s it is full",
			storage.Size(r.Free), storage.Size(r.Total), storage.Size(r.FullAt)))
	}
	if by := st.Forgetting.BlockedBy; by.ID != "" {
		notes = append(notes, fmt.Sprintf("tombstones are not removed: since %s node %s has not confirmed them",
			by.Since.Format(time.RFC3339), by.ID))
	}
	return notes
}

// certificate returns notes about the certificate of the node, and about connections without TLS.
func (st *status) certificate() (notes []string) {
	const soon = 14 * 24 * time.Hour // as in the alert DynamoCertificateEnds
	t := &st.TLS
	if !t.Until.IsZero() && time.Until(t.Until) < soon {
		notes = append(notes, "the certificate ends soon or has ended; renew it with 'dynamo cert', or with the authority that has issued it")
	}
	if t.Fault != "" {
		notes = append(notes, "the certificate files have changed and cannot be used, so the node keeps its certificate: "+t.Fault)
	}
	if t.Optional {
		last := "there was none since the start"
		if !t.LastPlain.IsZero() {
			last = "the last one was open at " + t.LastPlain.Format(time.RFC3339)
		}
		notes = append(notes, "this node also accepts connections without TLS; "+last)
	}
	return notes
}

// clock returns a note about a wrong clock, or none.
func (st *status) clock() []string {
	off := time.Duration(st.ClockOffset * float64(time.Second))
	if off == 0 {
		return nil
	}
	direction, effect := "ahead of", ""
	if off < 0 {
		direction = "behind"
	}
	if off.Abs() > core.MaxClockError {
		effect = ", so it refuses values with an expiry"
	}
	return []string{fmt.Sprintf("this node's clock is %v %s those of other nodes%s; check the time services",
		off.Abs().Round(100*time.Millisecond), direction, effect)}
}
