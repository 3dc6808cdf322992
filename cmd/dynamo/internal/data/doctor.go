package data

import (
	"cmp"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/ops/doctor"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// newDoctor returns the command dynamo doctor.
func newDoctor() *cobra.Command {
	var asJSON bool
	var keyFile string
	cmd := &cobra.Command{
		Use:   "doctor DIR [--encryption-key-file FILE]",
		Short: "Check the data directory of a stopped node",
		Long: `Check the data directory of a stopped node: all checksums, all records, and the
consistency between records, such as hash trees and data. The report shows the
node, the contents, the damage with the lost keys, and what to do. The command
does not change the directory. It locks it, so that no node can use it
meanwhile, and fails if a node has it open.

The exit code is 0 if nothing is damaged, 1 if something is damaged, and 2 if
the check failed.`,
		Example: `  dynamo doctor /var/lib/dynamo
  dynamo doctor /var/lib/dynamo --json | jq -r '.damage[] | .key'`,
		Args: cli.Arguments(1, 1),
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&keyFile, "encryption-key-file", "", "key file, if the data is encrypted")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the report as JSON")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		signal.Reset(os.Interrupt, syscall.SIGTERM) // so they end the process at once: there is nothing to clean up
		return examine(cmd, doctor.Options{Dir: args[0], KeyFile: keyFile}, asJSON)
	}
	return cmd
}

// examine checks a directory and prints the report.
func examine(cmd *cobra.Command, o doctor.Options, asJSON bool) error {
	p := cli.NewProgress(cmd.ErrOrStderr())
	p.Begin("checking")
	o.Progress = func(q doctor.Progress) { ofCheck(p, q) }
	report, err := doctor.Check(o)
	p.End()
	if err != nil {
		return cli.Exit(cli.ExitUsage, err)
	}
	err = cli.PrintResult(cmd, asJSON, report, diagnosis{report}.text(cli.Colours(cmd.OutOrStdout())))
	if err == nil && !report.Healthy {
		return cli.Exitf(cli.ExitDamaged, "%s: %s damaged", o.Dir, cli.Plural(len(report.Damage)+report.MoreDamage, "place"))
	}
	return err
}

// diagnosis is a report as text.
type diagnosis struct{ *doctor.Report }

// maxShown limits the damage in the text. The JSON has more.
const maxShown = 20

// text returns the report as text.
func (d diagnosis) text(coloured bool) string {
	b := cli.Page{Coloured: coloured}
	fmt.Fprintf(&b.Builder, "node %s, cluster %s, engine %s", d.Node, cmp.Or(d.Cluster, "none yet"), d.Engine)
	if d.Encrypted {
		b.WriteString(", encrypted")
	}
	b.Linef("")
	if l := d.Layout; l != nil {
		b.Linef("layout %s, %s: owns %d of %s, %s of each key",
			l.Name, l.Phase, l.Owned, cli.Plural(l.Partitions, "partition"), cli.Plural(l.Replicas, "replica"))
	}
	if g := &d.Guarded; g.Guard != "" {
		b.Linef("guarded keys: %d with a value, %d without, %s", g.Keys, g.Deleted, storage.Size(g.Bytes))
	}
	if d.Stamped != nil {
		b.Linef("last in use at %s", d.Stamped.Format(time.RFC3339))
	}
	b.Paint(cli.Yellow, d.Notes...)
	if d.MoreNotes > 0 {
		b.Paint(cli.Yellow, fmt.Sprintf("and %d more notes", d.MoreNotes))
	}
	b.Section(d.counts())
	b.Section(d.siblings())
	b.Section(d.pending())
	b.Linef("")
	d.verdict(&b)
	return b.String()
}

// counts returns the table with the contents of the directory.
func (d diagnosis) counts() [][]string {
	keys := number(d.Data.Keys)
	if d.Data.Rows > 0 {
		keys += " (" + cli.Plural(d.Data.Rows, "row") + ")"
	}
	return [][]string{
		{"KEYS", "DELETED", "TOMBSTONES", "BYTES", "HINTS", "HASH TREES"},
		{
			keys, number(d.Data.Deleted), number(d.Data.Tombstones), storage.Size(d.Data.Bytes),
			number(d.Hints.Records), fmt.Sprintf("%d of %d correct", d.Trees.Equal, d.Trees.Saved),
		},
	}
}

func number(n uint64) string { return strconv.FormatUint(n, 10) }

// siblings returns a table with the numbers of keys by their number of siblings, or nil if
// no key has several.
func (d diagnosis) siblings() [][]string {
	if len(d.Data.Siblings) == 1 && d.Data.Siblings[0].To == 1 {
		return nil
	}
	rows := [][]string{{"SIBLINGS", "KEYS"}}
	for _, s := range d.Data.Siblings {
		of := strconv.Itoa(s.From)
		if s.To > s.From {
			of += " to " + strconv.Itoa(s.To)
		}
		rows = append(rows, []string{of, number(s.Keys)})
	}
	return rows
}

// pending returns a table with the owners that the hints are for.
func (d diagnosis) pending() [][]string {
	rows := [][]string{{"HINTS FOR", "KEYS", "MARKERS ONLY"}}
	for _, p := range d.Hints.Pending {
		rows = append(rows, []string{p.Target, number(p.Keys), number(p.Marked)})
	}
	return rows
}

// verdict writes the damage and what to do.
func (d diagnosis) verdict(b *cli.Page) {
	if d.Healthy {
		b.Paint(cli.Green, "healthy: nothing is damaged")
		return
	}
	colour := cli.Red
	if d.Worst == doctor.CostNothing {
		colour = cli.Yellow
	}
	listSome(b, d.Damage, d.MoreDamage, doctor.MaxDamage, func(one *doctor.Damage) { b.Paint(colour, damageText(one)) })
	b.Linef("\n%s", advice(d.Worst))
}

// damageText returns a line about damage: its cost, its place, and a description.
func damageText(d *doctor.Damage) string {
	costs := map[doctor.Cost]string{
		doctor.CostNothing: "costs nothing", doctor.CostRecord: "record lost", doctor.CostStore: "node stops",
	}
	line := costs[d.Cost] + ": "
	if d.Record != "" {
		line += d.Record
		if d.Key != "" && d.Partition != nil {
			line += fmt.Sprintf(", partition %d", *d.Partition)
		}
		line += ": "
	}
	line += d.What
	if d.File != "" {
		line += " (" + d.File
		if d.Offset != nil {
			line += " at " + strconv.FormatInt(*d.Offset, 10)
		}
		line += ")"
	}
	return line
}

// advice returns what to do about the damage.
func advice(worst doctor.Cost) string {
	switch worst {
	case doctor.CostStore:
		return `The node cannot start with this directory, or fails when it reads the damage.
Move the directory away and start the node with an empty one, as after the loss
of a disk. The other owners copy the data back. The node's hints are lost. If no
other node has the data, 'dynamo salvage' recovers what pebble can read. See
docs/runbook.md.`
	case doctor.CostRecord:
		return `Start the node. When it reads a lost record, it gets the record from the other
owners. 'dynamo explain KEY' reads a key. See docs/runbook.md.`
	case doctor.CostNothing:
	}
	return `Nothing is lost, and the node can start. But the data on the disk has changed,
so check the disk.`
}

// ofCheck shows the progress of the check of a directory. It is called often.
func ofCheck(p *cli.Progress, q doctor.Progress) {
	if !p.Due() {
		return
	}
	text := "checking"
	if q.TotalBytes > 0 {
		text += fmt.Sprintf(": %s of %s", storage.Size(uint64(q.Bytes)), storage.Size(uint64(q.TotalBytes)))
	}
	if q.Records > 0 {
		text += fmt.Sprintf(", %d records", q.Records)
	}
	p.Show(cli.ShareOf(q.Bytes, q.TotalBytes), text)
}
