package data

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// newDiscard returns the command dynamo discard.
func newDiscard() *cobra.Command {
	return &cobra.Command{
		Use:   "discard FOLDER",
		Short: "Remove data that a node has set aside",
		Long: `Remove a folder with data that a node has set aside, as 'dynamo status' names
it. The command removes no other folder, and the node can keep running. Run it
on the node's machine, as the node's user.

The folder may have the only copy of some writes. Check it first, with
'dynamo export --set-aside FOLDER'.`,
		Example: `  dynamo discard /var/lib/dynamo/aside-5f0c2a91d4e7b386-pebble`,
		Args:    cli.Arguments(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch err := engines.RemoveAside(args[0]); {
			case errors.Is(err, storage.ErrNotAside):
				return cli.Exit(cli.ExitUsage, err)
			case err != nil:
				return cli.Exit(cli.ExitNotDone, err)
			}
			return cli.Printf(cmd, "removed %s\n", shell.Word(args[0]))
		},
	}
}
