package main

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/host/metrics"
)

// newVersion returns the command dynamo version.
func newVersion() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this program",
		Args:  cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Write(cmd, versionLine())
		},
	}
}

// versionLine returns what dynamo version and dynamo --version print.
func versionLine() string {
	return fmt.Sprintf("dynamo %s, %s, %s/%s\n", version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// version returns the version of the module. It adds the commit if that is known and not
// part of the version.
func version() string {
	b := metrics.ReadBuild()
	if commit := b.Revision[:min(12, len(b.Revision))]; !strings.Contains(b.Version, commit) {
		return b.Version + " " + commit
	}
	return b.Version
}
