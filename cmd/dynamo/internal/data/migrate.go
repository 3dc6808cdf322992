package data

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/ops/migrate"
	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// migration has the flags of dynamo migrate.
type migration struct {
	options migrate.Options
	abort   bool
	log     cli.Logging
}

// newMigrate returns the command dynamo migrate.
func newMigrate() *cobra.Command {
	var m migration
	cmd := &cobra.Command{
		Use:   "migrate DIR --to ENGINE [--from ENGINE] [--keep] | DIR --abort",
		Short: "Move a stopped node's data to another engine, or encrypt it",
		Long: `Move a stopped node's data to another storage engine: pebble, lss, bolt or
badger. DIR is the node's data directory. The command copies everything that the
old engine stores, so the node keeps its identity, its hints and its place in
the cluster. Start it with the new engine afterwards.

The copy needs additional disk space. It is compared with the old data, byte by
byte. Then one atomic step switches to the new engine, and the old files are
removed. With --keep they remain in DIR, under another name.

If the command is interrupted by Ctrl-C, a crash or a full disk, the old engine
still has the data. Run the same command again to continue, or use --abort to
remove the copy. You may start the node with the old engine in between. The next
run then also copies what has changed.

With --encryption-key-file the copy is encrypted, and --to may name the old
engine. To remove the encryption, pass both the key file and --decrypt.

Run the command as the node's user, or as root, which gives the new files to
that user.`,
		Example: `  dynamo migrate /var/lib/dynamo --from lss --to pebble
  dynamo migrate dynamo-data/n1 --to bolt --keep
  dynamo migrate /var/lib/dynamo --to pebble --encryption-key-file disk.key
  dynamo migrate dynamo-data/n1 --abort`,
		Args: cli.Arguments(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return safefile.KeepOwnerIn(args[0], "identity.json", func() error { return m.run(cmd, args[0]) })
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&m.options.To, "to", "", "new engine")
	cmd.Flags().StringVar(&m.options.From, "from", "", "old engine; the command fails if the directory has another one (default: any)")
	cmd.Flags().StringVar(&m.options.KeyFile, "encryption-key-file", "", "key file for encrypted data; encrypts the copy")
	cmd.Flags().BoolVar(&m.options.Decrypt, "decrypt", false, "do not encrypt the copy of encrypted data")
	cmd.Flags().BoolVar(&m.options.Keep, "keep", false, "keep the files of the old engine, as aside-INSTANCE-ENGINE-migrated in DIR")
	cmd.Flags().BoolVar(&m.abort, "abort", false, "cancel an interrupted migration and remove its copy")
	m.log.Register(cmd)
	return cmd
}

// run runs or cancels a migration.
func (m *migration) run(cmd *cobra.Command, dir string) error {
	logger, err := m.log.Logger(cmd)
	if err != nil {
		return err
	}
	o := m.options
	o.Dir, o.Logger = dir, logger
	o.From, o.To = engines.Canonical(o.From), engines.Canonical(o.To)
	switch {
	case m.abort && (o.From != "" || o.To != "" || o.Keep || o.Decrypt):
		return cli.Usagef(cmd, "--abort cannot be used with --from, --to, --decrypt or --keep")
	case m.abort:
		return abortMigration(cmd, o)
	case o.To == "":
		return cli.Usagef(cmd, "set the new engine with --to, such as --to pebble")
	}
	p := cli.NewProgress(cmd.ErrOrStderr())
	o.Progress = func(q migrate.Progress) { ofMigration(p, q) }
	result, err := migrate.Run(cmd.Context(), o, engines.Drivers()...)
	p.End()
	if err != nil {
		return migrationError(err)
	}
	return cli.Write(cmd, migrationReport(result, o.KeyFile))
}

// abortMigration cancels an interrupted migration.
func abortMigration(cmd *cobra.Command, o migrate.Options) error {
	was, err := migrate.Abort(o, engines.Drivers()...)
	if err != nil {
		return migrationError(err)
	}
	return cli.Printf(cmd, "The migration to %s was cancelled and its copy removed. The data remains in %s.\n", storage.EngineTitle(was.To), storage.EngineTitle(was.From))
}

// migrationError returns an error of a migration with its exit code and a hint.
func migrationError(err error) error {
	e := &cli.Error{Code: cli.ExitNotDone, Err: err}
	switch {
	case errors.Is(err, migrate.ErrInvalid):
		e.Code = cli.ExitUsage
	case errors.Is(err, context.Canceled):
		e.Err = errors.New("interrupted; the node's data remains in the old engine")
		e.Hint = "Run the same command again to continue, or 'dynamo migrate DIR --abort' to remove the copy."
	case errors.Is(err, storage.ErrInUse):
		e.Hint = "Stop the node before you migrate its data."
	}
	return e
}

// migrationReport returns a text with the result and the next step.
func migrationReport(r migrate.Result, keyFile string) string {
	node, engine := r.Identity.Node, storage.EngineTitle(r.Identity.Engine)
	name, encrypted := storage.PlainName(r.Identity.Engine)
	next := fmt.Sprintf("Start the node with --engine %s.\n", name)
	if encrypted {
		next = fmt.Sprintf("Start the node with --engine %s --encryption-key-file %s.\n", name, shell.Word(keyFile))
	}
	switch {
	case r.Nothing:
		return fmt.Sprintf("The data of node %s is already in %s; there is nothing to do.\n", node, engine)
	case r.Hash == "":
		return fmt.Sprintf("The data of node %s had already moved to %s. The interrupted migration is now complete.\n%s", node, engine, next)
	}
	text := fmt.Sprintf("The data of node %s has moved from %s to %s: %d keys, %s, SHA-256 %s, compared byte by byte.\n",
		node, storage.EngineTitle(r.From), engine, r.Keys, storage.Size(r.Bytes), r.Hash)
	if r.Kept != "" {
		text += fmt.Sprintf("The files of %s are kept in %s; remove them when you no longer need them.\n", storage.EngineTitle(r.From), r.Kept)
	}
	return text + next
}

// ofMigration shows the progress of a migration. It is called often, and at the start and
// the end of each phase.
func ofMigration(p *cli.Progress, q migrate.Progress) {
	if p.Enter(q.Phase.String()) {
		return
	}
	if last := q.TotalKeys > 0 && q.Keys == q.TotalKeys; last || p.Due() {
		p.Show(cli.ShareOf(q.Bytes, q.TotalBytes), copiedText(q, p.Took()))
	}
}

// copiedText returns the progress of a phase that has run for took.
func copiedText(q migrate.Progress, took time.Duration) string {
	rate := float64(q.Bytes) / max(took.Seconds(), 1e-3)
	if q.TotalKeys == 0 {
		return fmt.Sprintf("%v: %s, %d keys, %s/s", q.Phase, storage.Size(q.Bytes), q.Keys, storage.Size(uint64(rate)))
	}
	left := "?"
	if rate > 0 {
		rest := float64(q.TotalBytes-min(q.Bytes, q.TotalBytes)) / rate
		left = time.Duration(rest * float64(time.Second)).Round(time.Second).String()
	}
	return fmt.Sprintf("%v: %.0f %%, %s of %s, %d of %d keys, %s/s, %s left",
		q.Phase, 100*cli.ShareOf(q.Bytes, q.TotalBytes), storage.Size(q.Bytes), storage.Size(q.TotalBytes), q.Keys, q.TotalKeys, storage.Size(uint64(rate)), left)
}
