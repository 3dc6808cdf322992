package main

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/access"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/benchmark"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/busiest"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/checkredis"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cluster"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/data"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/keys"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/lock"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/serve"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/sizing"
	"github.com/dynamo-kv/dynamo/internal/osutil/self"
)

func main() {
	self.AbortOnCrash()
	os.Exit(run())
}

// run executes the command line and returns the exit code. The first interrupt or
// termination signal cancels ctx, so that the command can stop cleanly. The second one ends
// the process at once.
func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	root := newRoot()
	root.SetArgs(cli.ProtectNumbers(root, os.Args[1:]))
	cmd, err := root.ExecuteContextC(ctx)
	code := cli.Report(cmd.ErrOrStderr(), remote.MentionProfile(cmd, err))
	cli.FlushOutputs(cmd)
	return code
}

// newRoot returns the command dynamo with all subcommands.
func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "dynamo",
		Short: "A leaderless, always-writable, replicated key-value database",
		Long: `Dynamo stores each key on several nodes. It accepts writes while enough nodes
can be reached. With three nodes and the default settings, an acknowledged write
survives a power failure or the loss of one disk; docs/guarantees.md has the
limits.

Start with a cluster on this machine:

  dynamo dev`,
		Version:       versionLine(),
		SilenceErrors: true, // cli.Report prints them
		SilenceUsage:  true,

		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := remote.UseProfile(cmd); err != nil {
				return err
			}
			remote.WarnOfExpiry(cmd)
			return nil
		},
	}
	root.Flags().Bool("version", false, "print the version of this program") // cobra would also take -v
	root.SetVersionTemplate("{{.Version}}")
	root.SetFlagErrorFunc(cli.FlagError)
	root.SetUsageFunc(showUsage)
	root.SetHelpCommand(newHelp())
	root.AddCommand(newVersion(), newExitCodes())
	root.AddCommand(slices.Concat(
		serve.Commands(), keys.Commands(), cluster.Commands(), data.Commands(), access.Commands(), benchmark.Commands(),
		sizing.Commands(), lock.Commands(), checkredis.Commands(), busiest.Commands(),
	)...)
	root.InitDefaultCompletionCmd()
	refuseUnknownShells(root)
	return root
}
