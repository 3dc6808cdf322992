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
	rows := [][]string{{"NODE", "ADDRESS", "DATACENTRE", "ZONE", "STATUS", "STATE", "PARTITIONS"}}
	named := false
	for _, m := range st.Members {
		named = named || m.Datacentre != ""
		rows = append(rows, []string{
			m.ID, m.Address, cmp.Or(m.Datacentre, "-"), cmp.Or(m.Zone, "-"), shownStatus(m.Status), m.State, strconv.Itoa(m.Partitions),
		})
	}
	onlyIf(named, rows, "DATACENTRE")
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

// onlyIf removes the column with this heading from a table, unless it is needed.
func onlyIf(needed bool, rows [][]string, heading string) {
	if needed {
		return
	}
	column := slices.Index(rows[0], heading)
	for i := range rows {
		rows[i] = slices.Delete(rows[i], column, column+1)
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

// noteList has the lines about what needs attention.
type noteList []string

// when adds a note if its condition holds.
func (n *noteList) when(holds bool, format string, args ...any) {
	if holds {
		*n = append(*n, fmt.Sprintf(format, args...))
	}
}

// notes returns what needs attention.
func (st *status) notes() (n noteList) {
	t, h, b, room, blocker := &st.Transition, &st.Hints, &st.Background, &st.Room, &st.Forgetting.BlockedBy
	n.when(!st.Serving, "this node is not ready; it waits for %s", st.WaitsFor)
	n.when(st.RemovedBy != "",
		"%s and others have removed this node with --force, and refuse its messages; to join them, start it with an empty data directory", st.RemovedBy)
	n.when(st.NotJoined != "", "%s", st.NotJoined)
	n.when(st.UnderReplicated, "under-replicated: fewer than %s", cli.Plural(st.Layout.Replicas, "node"))
	n.when(t.Left > 0, "this node copies partitions of the new layout: %d of %s left", t.Left, cli.Plural(t.Pulls, "partition"))
	n.when(len(t.Blocked) > 0, "the layout change waits for these nodes: %s", strings.Join(t.Blocked, ", "))
	for _, m := range st.Members {
		n.when(m.State == "left" && m.Status == "alive", "%s has left and may be stopped", m.ID)
		n.when(m.TooOld, "%s runs a release that is too old for this cluster, and is refused; install the release of the other nodes", m.ID)
	}
	n = append(n, st.clock()...)
	n.when(st.UnownedPartitions > 0, "this node has unowned keys in %s", cli.Plural(st.UnownedPartitions, "partition"))
	for _, m := range st.Members {
		n.when(m.Breaker == "open" || m.Breaker == "half-open",
			"this node does not call %s after repeated failures: the circuit breaker is %s", m.ID, m.Breaker)
	}
	for _, p := range h.Pending {
		n = append(n, fmt.Sprintf("this node has hints with %s for %s", cli.Plural(p.Keys, "key"), p.Target))
	}
	n.when(h.Refused > 0, "the space for hints is or was full: %s of %s, %d refused", storage.Size(h.Bytes), storage.Size(h.MaxBytes), h.Refused)
	n.when(st.ReadRepair.Dropped > 0, "the memory for read repair was full: %d repairs are left to anti-entropy", st.ReadRepair.Dropped)
	n.when(b.Throttled, "background work is reduced because requests are slow: p99 %.0f ms, threshold %.0f ms, %d of %s",
		b.P99, b.Threshold, b.Slots, cli.Plural(b.MaxSlots, "slot"))
	free := fmt.Sprintf("%s of %s are free, and below %s", storage.Size(room.Free), storage.Size(room.Total), storage.Size(room.FullAt))
	n.when(room.State == "full", "this node is full: %s it refuses writes except deletes", free)
	n.when(room.State == "low", "this node has little space left: %s it is full", free)
	n.when(blocker.ID != "", "tombstones are not removed: since %s node %s has not confirmed them", blocker.Since.Format(time.RFC3339), blocker.ID)
	return n
}

// certificate returns notes about the certificate of the node, and about connections without TLS.
func (st *status) certificate() (n noteList) {
	const soon = 14 * 24 * time.Hour // as in the alert DynamoCertificateEnds
	t := &st.TLS
	n.when(!t.Until.IsZero() && time.Until(t.Until) < soon,
		"the certificate ends soon or has ended; renew it with 'dynamo cert', or with the authority that has issued it")
	n.when(t.Fault != "", "the certificate files have changed and cannot be used, so the node keeps its certificate: %s", t.Fault)
	last := "there was none since the start"
	if !t.LastPlain.IsZero() {
		last = "the last one was open at " + t.LastPlain.Format(time.RFC3339)
	}
	n.when(t.Optional, "this node also accepts connections without TLS; %s", last)
	return n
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
