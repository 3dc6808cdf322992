package data

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// restoration has the flags of dynamo restore.
type restoration struct {
	remote.Node
	choice
	prefix      string
	database0   string
	database    int
	dryRun      bool
	skipGuarded bool
}

// newRestore returns the command dynamo restore.
func newRestore() *cobra.Command {
	var r restoration
	cmd := &cobra.Command{
		Use:   "restore FILE...|-",
		Short: "Restore a backup into a cluster",
		Long: `Restore a backup into a cluster, without interrupting clients. The cluster may
differ from the original in size, nodes and storage engine. Name a backup and
the later ones that are based on it, in the order in which they were made. With
- a single full backup is read from standard input.

Keys that do not exist are written. If a key exists with other values or another
expiry, the command leaves it, names it, and exits with 9. Repeat the command
with --replace to give such keys the values of the backup, or with --keep to
accept them. Counters, sets and maps are not merged. Keys that are not in the
backup stay, and values that have expired are skipped. In another cluster, the
versions of all guarded keys continue far above those of the backup's cluster.
--replace also replaces locks that clients hold, unless you add --skip-guarded.

The restore is refused if Redis database 0 had other keys in the backup's
cluster than in this one, because Redis clients would not find them. A backup of
release 0.9 does not record this, so it is refused by a new cluster whose
database 0 has never been set. The error says what to do.

If the command is interrupted, run it again to continue.`,
		Example: `  dynamo restore full.bak --addr 10.0.0.1:7171
  dynamo restore full.bak monday.bak --prefix cart/ --dry-run
  dynamo restore full.bak --db 2
  dynamo restore full.bak --replace`,
		Args: cli.Arguments(1, backup.MaxFiles),
	}
	r.Register(cmd, "print the result as JSON")
	cmd.Flags().StringVar(&r.prefix, "prefix", "", "restore only keys that begin with this text")
	cmd.Flags().IntVar(&r.database, "db", 0, "restore only this database; 100 has the ordinary keys and the rows, and so has 0 if the backup has no guarded keys there (default: all)")
	registerDatabase0(cmd, &r.database0)
	r.register(cmd)
	cmd.Flags().BoolVar(&r.dryRun, "dry-run", false, "only count the keys, and change nothing")
	cmd.Flags().BoolVar(&r.skipGuarded, "skip-guarded", false, "omit guarded keys")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := r.check(); err != nil {
			return cli.Usage(cmd, err)
		}
		switch {
		case slices.Contains(args, ""):
			return cli.Usagef(cmd, "a file name is empty")
		case r.database != 0 && r.database != int(kvstore.RedisOrdinary) && r.skipGuarded:
			return cli.Usagef(cmd, "database %d has only guarded keys; omit --skip-guarded", r.database)
		}
		if err := cmp.Or(checkPrefix(cmd), checkDatabases(cmd, r.database, r.database0), checkStdin(cmd, args)); err != nil {
			return err
		}
		return r.run(cmd, args)
	}
	return cmd
}

// run restores files and prints the result.
func (r *restoration) run(cmd *cobra.Command, paths []string) error {
	p := cli.NewProgress(cmd.ErrOrStderr())
	defer p.End()
	_, nodes, err := nodesOf(cmd.Context(), &r.Node, p)
	if err != nil {
		return err
	}
	defer nodes.Close()
	o := &backup.RestoreOptions{
		Nodes: nodes, Paths: paths, Prefix: []byte(r.prefix), Replace: r.replace, DryRun: r.dryRun, SkipGuarded: r.skipGuarded,
		Database0: r.database0, Progress: ofWriting(p, "restoring", r.dryRun),
	}
	if cmd.Flags().Changed("db") {
		o.Database = new(kvstore.DatabaseNumber(r.database))
	}
	if paths[0] == stdStream {
		o.Paths, o.In = nil, cmd.InOrStdin()
	}
	result, err := backup.Restore(cmd.Context(), o)
	p.End()
	if errors.Is(err, backup.ErrInvalid) {
		return transferError(err, "")
	}
	err = errors.Join(err, cli.PrintResult(cmd, r.JSON, result, r.text(result)))
	switch damaged, failed := len(result.Damage)+result.MoreDamage, len(result.Failed)+result.MoreFailed; {
	case errors.Is(err, backup.ErrJoined):
		return &cli.Error{
			Code: cli.ExitUsage, Err: fmt.Errorf("standard input: %w, and was not read", err),
			Hint: "Name the files as arguments, and add --replace. Keys that only the first backup has remain in the cluster.",
		}
	case err != nil:
		return transferError(err, "run the same command again to continue")
	case damaged > 0:
		return cli.Exitf(cli.ExitDamaged, "%s of the backup damaged; the keys there are missing", cli.Plural(damaged, "part"))
	case failed > 0:
		return cli.Exitf(cli.ExitNotDone, "%s not restored", cli.Plural(failed, "key"))
	case result.Different > 0:
		return r.judge(result.Different, result.DifferentKeys)
	case r.JSON || result.Written+result.Present+result.Expired > 0:
	case o.Database != nil:
		return cli.Printf(cmd, "the backup has no matching keys in database %d\n", r.database)
	case r.prefix != "":
		return cli.Printf(cmd, "the backup has no keys that begin with %q\n", r.prefix)
	}
	return nil
}

// ofWriting returns the function that shows the progress of a restoration or an import. It is called often.
func ofWriting(p *cli.Progress, part string, dryRun bool) func(keys uint64, read, total int64) {
	if dryRun {
		part = "comparing"
	}
	return func(keys uint64, read, total int64) {
		p.Update(part, cli.ShareOf(read, total), func() string {
			return fmt.Sprintf("%s, %s read", cli.Plural(keys, "key"), storage.Size(uint64(read)))
		})
	}
}

// text returns the result as text.
func (r *restoration) text(result *backup.Restoration) string {
	var b cli.Page
	listWritten(&b, result.Written, r.dryRun, result.Datacentre)
	listCount(&b, result.Present-result.Different, "not changed: same values as in the backup")
	listDifferent(&b, result.Different, result.DifferentKeys)
	listCount(&b, result.Expired, "left out: all values have expired since the backup")
	listSome(&b, result.Failed, result.MoreFailed, backup.MaxFailed, func(f *backup.FailedKey) {
		b.Linef("%s: %s", keyText(&f.ListedKey), f.Message)
	})
	listDamage(&b, &result.Damages)
	return b.String()
}

// listWritten adds the line for the keys that were written.
func listWritten(b *cli.Page, n uint64, dryRun bool, datacentre string) {
	verb := "written"
	if dryRun {
		verb = "would be written"
	}
	b.Linef("%s %s%s", cli.Plural(n, "key"), verb, inDatacentre(datacentre))
}

// listCount adds a line that says what became of some keys, unless there are none.
func listCount(b *cli.Page, n uint64, what string) {
	if n > 0 {
		b.Linef("%s %s", cli.Plural(n, "key"), what)
	}
}
