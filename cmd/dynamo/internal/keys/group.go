package keys

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// group adds subcommands to a command that does nothing itself. If somebody types a key in place of a subcommand, as
// in Redis, the error has the hint.
func group(cmd *cobra.Command, hint string, subcommands ...*cobra.Command) *cobra.Command {
	var names []string
	for _, sub := range subcommands {
		names = append(names, sub.Name())
	}
	cmd.AddCommand(subcommands...)
	cmd.FParseErrWhitelist.UnknownFlags = true // so that they do not hide the hint
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		last := len(names) - 1
		return &cli.Error{
			Code: cli.ExitUsage, Hint: hint,
			Err: fmt.Errorf("%s has no command %q; it must be %s or %s", cmd.Name(), args[0], strings.Join(names[:last], ", "), names[last]),
		}
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	return cmd
}
