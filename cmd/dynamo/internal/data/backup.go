package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newBackup(), newRestore(), newExport(), newImport(), newDoctor(), newSalvage(), newMigrate(), newDiscard()}
}

// stdStream is the name of standard input and output in place of a file.
const stdStream = "-"

// files is the value of a flag that can be repeated. Unlike a list it keeps commas in names.
type files []string

func (f *files) String() string { return strings.Join(*f, " ") }

func (f *files) Set(name string) error {
	*f = append(*f, name)
	return nil
}

// Type returns the name of the type in the help.
func (f *files) Type() string { return "file" }

// newBackup returns the command dynamo backup.
func newBackup() *cobra.Command {
	var q remote.Node
	var since files
	var check, skipGuarded, resume, partial bool
	cmd := &cobra.Command{
		Use:   "backup FILE|- | --check FILE...|-",
		Short: "Copy all the cluster's data into a file",
		Long: `Copy all the cluster's data into a file, without interrupting clients. Each key
is read from a quorum, with all siblings and their times. Guarded keys of all
databases are included. With - the backup goes to standard output.

If datacentres have their own replicas, only that of the node in --addr is read.

The command fails if too many owners of some keys stay down or refilling for two
minutes. --partial then saves what the other nodes have, and says which
partitions may lack keys.

The command replaces an interrupted backup in FILE. --resume continues it, and
keeps the keys in it as they were then; pass the same other flags as before.

With --since the backup has only what has changed since an earlier one. Specify
that earlier backup and all backups that it is based on, oldest first.

--check reads backups completely, without a cluster, and checks that each is
based on the one before. With - it reads one backup from standard input. It
also fails if the last backup may lack keys because too many nodes were down.`,
		Example: `  dynamo backup full.bak --addr 10.0.0.1:7171
  dynamo backup monday.bak --since full.bak
  dynamo backup tuesday.bak --since full.bak --since monday.bak
  dynamo backup --check full.bak monday.bak tuesday.bak
  dynamo backup - | ssh store 'umask 077; cat > full.bak'`,
		Args: cli.Arguments(1, backup.MaxFiles),
	}
	q.Register(cmd, "print a description of the backup as JSON")
	cmd.Flags().Var(&since, "since", "earlier backup; can be repeated")
	cmd.Flags().BoolVar(&check, "check", false, "check files")
	cmd.Flags().BoolVar(&skipGuarded, "skip-guarded", false, "omit guarded keys, for example while they are unavailable")
	cmd.Flags().BoolVar(&resume, "resume", false, "continue the interrupted backup in FILE, however old it is")
	registerPartial(cmd, &partial)
	remote.NoProfileWith(cmd, "check")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case slices.Contains(slices.Concat(args, since), ""):
			return cli.Usagef(cmd, "a file name is empty")
		case check && len(since) > 0:
			return cli.Usagef(cmd, "--check and --since cannot be used together; name all files after --check")
		case check:
			if err := checkStdin(cmd, args); err != nil {
				return err
			}
			return checkBackups(cmd, args, q.JSON)
		case len(args) > 1:
			return cli.Usagef(cmd, "there are %d files; name one for the backup, and earlier ones with --since", len(args))
		case partial && len(since) > 0:
			return cli.Usagef(cmd, "--partial and --since cannot be used together, because keys that cannot be read would count as deleted; leave out --since")
		case resume && args[0] == stdStream:
			return cli.Usagef(cmd, "--resume needs a file; a backup to standard output cannot be continued")
		case args[0] == stdStream && cli.IsTerminal(cmd.OutOrStdout()):
			return cli.Usagef(cmd, "standard output is a terminal; name a file, or redirect the output")
		}
		return takeBackup(cmd, &q, partial, &backup.TakeOptions{Path: args[0], Resume: resume, Since: since, SkipGuarded: skipGuarded})
	}
	return cmd
}

// registerPartial adds the flag --partial.
func registerPartial(cmd *cobra.Command, partial *bool) {
	cmd.Flags().BoolVar(partial, "partial", false, "if too many nodes are down or refilling, save the keys that can be read, and say what may be missing")
}

// checkPrefix refuses a --prefix that is given but empty, as from a variable that is not set.
func checkPrefix(cmd *cobra.Command) error {
	if f := cmd.Flag("prefix"); f.Changed && f.Value.String() == "" {
		return cli.Usagef(cmd, "the prefix is empty, which would select all keys; specify a non-empty prefix, or leave out --prefix")
	}
	return nil
}

// takeBackup makes a backup.
func takeBackup(cmd *cobra.Command, q *remote.Node, partial bool, o *backup.TakeOptions) error {
	path := o.Path
	p := cli.NewProgress(cmd.ErrOrStderr())
	defer p.End()
	st, nodes, err := nodesOf(cmd.Context(), q, p)
	if err != nil {
		return err
	}
	defer nodes.Close()
	nodes.Partial = partial
	o.Nodes, o.Status, o.Progress = nodes, st, func(now backup.Progress) { ofBackup(p, now) }
	var info backup.Info
	take := func() (err error) {
		info, err = backup.Take(cmd.Context(), o)
		return err
	}
	if path == stdStream {
		o.Path, o.Out = "", cmd.OutOrStdout()
		err = cli.PrintSecret(cmd, take)
	} else {
		err = take()
	}
	p.End()
	if err != nil && path == stdStream {
		return transferError(err, "the backup is not complete")
	}
	if err != nil {
		return transferError(err, "run the command again, with --resume to keep what the file has")
	}
	if path == stdStream { // which has the backup
		cmd.SetOut(cmd.ErrOrStderr())
		info.File = "standard output"
	}
	return cli.PrintResult(cmd, q.JSON, &info, infoText(&info)+"\n")
}

// infoText describes a complete backup.
func infoText(i *backup.Info) string {
	keys, id := keysText(i.Keys, i.Guarded), i.ID
	if i.Since != "" {
		keys = fmt.Sprintf("%s changed, %d gone", keys, i.Gone)
		id += ", based on " + i.Since
	}
	if i.Partial > 0 {
		keys += fmt.Sprintf(", possibly incomplete in %d of %d partitions", i.Partial, i.Partitions)
	}
	return fmt.Sprintf("%s: %s, %s, read from %s to %s%s\n  cluster %s, backup %s", i.File, keys, storage.Size(uint64(i.Bytes)),
		i.Began.Format(time.RFC3339), i.Ended.Format(time.RFC3339), inDatacentre(i.Datacentre), i.Cluster, id)
}

// inDatacentre returns the end of a summary that names the datacentre, if there is one.
func inDatacentre(name string) string {
	if name == "" {
		return ""
	}
	return " in datacentre " + cli.Visible(name)
}

// keysText returns a number of keys, with that of the guarded ones among them.
func keysText(keys, guarded uint64) string {
	if guarded == 0 {
		return cli.Plural(keys, "key")
	}
	return fmt.Sprintf("%s (%d guarded)", cli.Plural(keys, "key"), guarded)
}

// checkStdin returns an error if a command that reads backups cannot use standard input as its arguments say.
func checkStdin(cmd *cobra.Command, paths []string) error {
	switch {
	case len(paths) > 1 && slices.Contains(paths, stdStream):
		return cli.Usagef(cmd, "- reads one backup from standard input; name no other files")
	case paths[0] == stdStream && cli.IsTerminal(cmd.InOrStdin()):
		return cli.Usagef(cmd, "standard input is a terminal; name a file, or redirect the input")
	}
	return nil
}

// checkBackups checks files.
func checkBackups(cmd *cobra.Command, paths []string, asJSON bool) error {
	p := cli.NewProgress(cmd.ErrOrStderr())
	p.Begin("checking")
	progress := func(done, total int64) {
		if !p.Due() {
			return
		}
		text := "checking: " + storage.Size(uint64(done))
		if total > 0 {
			text += " of " + storage.Size(uint64(total))
		}
		p.Show(cli.ShareOf(done, total), text)
	}
	var report *backup.Report
	var err error
	if paths[0] == stdStream {
		report, err = backup.CheckStream(cmd.Context(), cmd.InOrStdin(), progress)
	} else {
		report, err = backup.Check(cmd.Context(), paths, progress)
	}
	p.End()
	switch unread, ok := errors.AsType[*os.PathError](err); {
	case errors.Is(err, context.Canceled):
		return cli.Exitf(cli.ExitNotDone, "interrupted")
	case ok && unread.Op == "open": // which says nothing about the content
		return cli.Exit(cli.ExitUsage, err)
	case err != nil:
		return cli.Exit(cli.ExitDamaged, err)
	}
	var b cli.Page
	for i := range report.Files {
		b.Linef("%s", infoText(&report.Files[i]))
	}
	listDamage(&b, &report.Damages)
	var failure error
	switch damaged := len(report.Damage) + report.MoreDamage; {
	case damaged > 0:
		failure = cli.Exitf(cli.ExitDamaged, "%s damaged", cli.Plural(damaged, "part"))
	case report.MayBeIncomplete():
		failure = cli.Exitf(cli.ExitDamaged, "%s; keep the older backups, and make another one when the cluster is healthy", backup.PartialWarning)
	default:
		b.Linef("%s passed the check", cli.Plural(len(report.Files), "file"))
	}
	return cmp.Or(cli.PrintResult(cmd, asJSON, report, b.String()), failure)
}

// listSome adds a line for each of the first items. more is the number of further ones, and most is the limit
// of the items in JSON.
func listSome[T any](b *cli.Page, items []T, more, most int, add func(*T)) {
	for i := range items[:min(len(items), maxShown)] {
		add(&items[i])
	}
	if more += max(0, len(items)-maxShown); more > 0 {
		b.Linef("and %d more; --json lists up to %d", more, most)
	}
}

// listDamage adds a line for each damaged part.
func listDamage(b *cli.Page, s *backup.Damages) {
	listSome(b, s.Damage, s.MoreDamage, backup.MaxDamage, func(d *backup.Damage) {
		b.Linef("%s: %s at %d: %s", d.File, storage.Size(uint64(d.Bytes)), d.Offset, d.Why)
	})
}

// nodesOf asks a node for the others in its datacentre.
func nodesOf(ctx context.Context, q *remote.Node, p *cli.Progress) (*nodestatus.Status, *backup.Nodes, error) {
	var st nodestatus.Status
	if _, err := q.Fetch(ctx, &nodehttp.Request{Path: "/v1/status"}, &st); err != nil {
		return nil, nil, err
	}
	if st.Drain != nil {
		return nil, nil, cli.Exitf(cli.ExitNotDone, "%s is leaving and refuses clients; use --addr with a node of another datacentre", st.Drain.Datacentre)
	}
	o, err := q.Access.Options()
	if err != nil {
		return nil, nil, cli.Exit(cli.ExitUsage, err)
	}
	return &st, backup.NewNodes(&st, q.Addr(), o, p.Say), nil
}

// transferError returns the error of a command that copies keys with its exit code.
func transferError(err error, hint string) error {
	switch {
	case errors.Is(err, backup.ErrInvalid):
		return cli.Exit(cli.ExitUsage, err)
	case errors.Is(err, context.Canceled):
		return cli.Exitf(cli.ExitNotDone, "interrupted; %s", hint)
	case backup.IsDenied(err):
		return &cli.Error{Code: cli.ExitNotDone, Err: err, Hint: "Use another user. With --prefix, export, import and restore need rights only for that prefix."}
	}
	return cli.Exitf(cli.ExitNotDone, "%w; %s", err, hint)
}

// ofBackup shows the progress of a backup or an export. It is called often.
func ofBackup(p *cli.Progress, q backup.Progress) {
	part := "reading"
	if q.Resuming {
		part = "checking the interrupted backup"
	}
	p.Update(part, cli.ShareOf(q.Partitions, q.TotalPartitions), func() string {
		return fmt.Sprintf("%d of %d partitions, %s, %s", q.Partitions, q.TotalPartitions, cli.Plural(q.Keys, "key"), storage.Size(uint64(q.Bytes)))
	})
}
