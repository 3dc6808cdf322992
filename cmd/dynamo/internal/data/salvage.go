package data

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/ops/salvage"
	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// newSalvage returns the command dynamo salvage.
func newSalvage() *cobra.Command {
	var o storage.Options
	var log cli.Logging
	cmd := &cobra.Command{
		Use:   "salvage DIR",
		Short: "Recover data from the damaged tables of a stopped node",
		Long: `Recover what can be read from the damaged tables of a stopped node with the
pebble engine. DIR is the node's data directory.

Use it when 'dynamo status' asks for it, or when a node that has the only copy
stops because of damage. If other owners have the data, a node repairs itself.

A key whose newest record is in a damaged block may get an older value back,
even if it was deleted, or may be missing. A salvaged version never replaces a
newer one that any node still has.

If the node keeps tables from a repair, the command salvages these. Otherwise it
first reads all tables to find the damage. It removes no damaged table, and you
can run it again if it is interrupted. Run it as the node's user, or as root,
which gives the new files to that user.`,
		Example: `  dynamo salvage /var/lib/dynamo
  dynamo salvage /var/lib/dynamo --encryption-key-file disk.key`,
		Args: cli.Arguments(1, 1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.Dir = args[0]
			if o.Logger, err = log.Logger(cmd); err != nil {
				return err
			}
			return safefile.KeepOwnerIn(o.Dir, "identity.json", func() error { return runSalvage(cmd, o) })
		},
	}
	cmd.Flags().StringVar(&o.KeyFile, "encryption-key-file", "", "key file for encrypted data")
	log.Register(cmd)
	return cmd
}

// runSalvage salvages a directory, and prints the result.
func runSalvage(cmd *cobra.Command, o storage.Options) error {
	p := cli.NewProgress(cmd.ErrOrStderr())
	r, err := salvage.Run(cmd.Context(), o, func(q salvage.Progress) {
		if q.Records > 0 {
			p.Update("salvaging", 0, func() string { return fmt.Sprintf("%d records read", q.Records) })
			return
		}
		p.Update("verifying", cli.ShareOf(q.Verified, q.Tables), func() string { return fmt.Sprintf("%d of %d tables", q.Verified, q.Tables) })
	})
	p.End()
	switch {
	case errors.Is(err, context.Canceled):
		return &cli.Error{Code: cli.ExitNotDone, Err: errors.New("interrupted"), Hint: "Run the same command again."}
	case errors.Is(err, storage.ErrInUse):
		return &cli.Error{Code: cli.ExitNotDone, Err: err, Hint: "Stop the node before you salvage its data."}
	case err != nil:
		return &cli.Error{Code: cli.ExitNotDone, Err: err}
	case r.Folder == "":
		return cli.Printf(cmd, "No table of node %s is damaged; there is nothing to salvage.\n", r.Node)
	}
	return cli.Printf(cmd, `Salvaged for node %s:
  keys and rows  %d
  hints          %d
  guarded keys   %d
Keys of the damaged blocks may be missing, or have older values.
The damaged tables are in %s; remove them when you no longer need them.
Start the node, and check 'dynamo status'.
`, r.Node, r.Keys, r.Hints, r.Guarded, r.Folder)
}
