package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// status prints the answer of /v1/status.
type status nodestatus.Status

// newStatus returns the command dynamo status.
func newStatus() *cobra.Command {
	var o operation
	var leaver string
	var check bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show a node's view of its cluster",
		Long: `Show a node's view of its cluster: the members, their health as seen by the node
(STATUS: alive, suspected or dead), their membership (STATE), and the number of
partitions that they own. The second line says whether clients of the node can
read and write, and how many more nodes may fail. Above the table are notes
about what needs attention, such as a node that is refilling an empty disk. The
notes about overdue removal of keys, client certificates and refused Redis
commands cover all members that answer within a second.

With --check the exit code is 10 if reads, writes or guarded keys fail in any
partition.

--may-stop asks whether a node can be stopped now, for example to restart it:
whether all keys keep enough filled replicas that answer. Only one node at a
time gets permission, for a short time. Without permission the exit code is 8.
Even --wait exits with 8 if the cluster is too small to spare any node.`,
		Example: `  dynamo status --addr 10.0.0.1:7171
  dynamo status --check >/dev/null || echo "requests fail"
  dynamo status --may-stop n2 --wait && ssh n2 systemctl restart dynamo
  dynamo status --json | jq -r '.members[] | select(.status == "dead") | .id'`,
		Args: cli.Arguments(0, 0),
	}
	o.Register(cmd, "print the node's response as JSON")
	cmd.Flags().StringVar(&leaver, "may-stop", "", "ask whether the node with this ID may stop now")
	cmd.Flags().BoolVar(&check, "check", false, "exit with 10 if clients cannot read or write all keys")
	o.wait.register(cmd, "with --may-stop: wait until the node may stop")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := o.wait.check(cmd); err != nil {
			return err
		}
		if cmd.Flags().Changed("may-stop") {
			if check {
				return cli.Usagef(cmd, "--check and --may-stop cannot be used together")
			}
			return o.mayStop(cmd, leaver)
		}
		if o.wait.on {
			return cli.Usagef(cmd, "--wait needs --may-stop; 'dynamo layout --wait' waits for the layout")
		}
		var st status
		a, err := o.Fetch(cmd.Context(), &nodehttp.Request{Path: "/v1/status", Query: "all=true"}, &st)
		if err == nil {
			err = o.Print(cmd, a, st.text)
		}
		if err != nil || !check {
			return err
		}
		return st.check()
	}
	return cmd
}

// check returns an error unless clients can read and write all keys.
func (st *status) check() error {
	switch a := st.Availability; {
	case a == nil:
		return cli.Exitf(cli.ExitUsage, "%s runs a release that cannot answer --check; upgrade it", st.Node)
	case !a.Available:
		return cli.Exitf(cli.ExitUnavailable, "%s", a.Summary)
	}
	return nil
}

// colourOf returns the colour for the summary: yellow if strict quorums cannot lose another node.
func colourOf(a *nodestatus.Availability) string {
	switch {
	case !a.Available:
		return cli.Red
	case a.Strict.MayFail == 0:
		return cli.Yellow
	}
	return cli.Green
}

// text returns the status as text.
func (st *status) text(coloured bool) string {
	b := cli.Page{Coloured: coloured}
	b.Linef("node %s, cluster %s", st.Node, cmp.Or(st.Cluster, "none yet"))
	if a := st.Availability; a != nil {
		b.Paint(colourOf(a), a.Summary)
	}
	b.Linef("layout %d, %s: %s, %s of each key%s", st.Layout.Version, st.Layout.Phase,
		cli.Plural(st.Layout.Partitions, "partition"), cli.Plural(st.Layout.Replicas, "replica"), fallbacksSuffix(st.Layout.Fallbacks))
	if line := st.antiEntropy(); line != "" {
		b.Linef("%s", line)
	}
	if st.Disk != (nodestatus.Disk{}) {
		b.Linef("disk latency: read %s, sync %s", latencyText(st.Disk.Read), latencyText(st.Disk.Sync))
	}
	for i := range st.Replication {
		b.Linef("%v", &st.Replication[i])
	}
	if g := st.Guarded; g != nil {
		b.Linef("guarded keys: available in %d of %s", g.Partitions-g.Unavailable, cli.Plural(g.Partitions, "partition"))
	}
	if d := st.RedisDatabase0; d.Explicit && (d.Decided || d.Meaning != decision.Ordinary.String()) {
		b.Linef("Redis database 0: %s", d.Meaning)
	}
	for i := range st.Caches {
		b.Linef("%v", &st.Caches[i])
	}
	if t := &st.TLS; !t.Until.IsZero() {
		b.Linef("the certificate expires at %s", t.Until.Format(time.RFC3339))
	}
	for _, note := range (*nodestatus.Status)(st).Notes(time.Now()) {
		colour := cli.Yellow
		if note.Urgent {
			colour = cli.Red
		} else if note.Topic == nodestatus.RefusalsTopic { // it needs no attention
			colour = ""
		}
		b.Paint(colour, note.Text)
	}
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

func latencyText(ms float64) string {
	if ms == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f ms", ms)
}
