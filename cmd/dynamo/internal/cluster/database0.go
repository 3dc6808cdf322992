package cluster

import (
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// setDatabase0 returns the change for dynamo layout set --redis-database-0.
func setDatabase0(cmd *cobra.Command, text string) (*change, error) {
	if slices.ContainsFunc([]string{"replicas", "r", "w", "fallbacks"}, cmd.Flags().Changed) {
		return nil, cli.Usagef(cmd, "--redis-database-0 cannot be combined with --replicas, --r, --w or --fallbacks; use two commands")
	}
	meaning, err := rules.ParseDatabase0(text)
	if err != nil {
		return nil, cli.Usage(cmd, err)
	}
	done := "Redis database 0 is " + meaning.String()
	return &change{path: layoutPath + "/redis-database-0", query: url.Values{"meaning": {text}}, begun: done, done: done}, nil
}
