package cluster

import (
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// setFallbacks returns the change for dynamo layout set --fallbacks.
func setFallbacks(cmd *cobra.Command, text string) (*change, error) {
	if slices.ContainsFunc([]string{"replicas", "r", "w"}, cmd.Flags().Changed) {
		return nil, cli.Usagef(cmd, "--fallbacks cannot be combined with --replicas, --r or --w; use two commands")
	}
	limit, err := rules.ParseFallbacks(text)
	if err != nil {
		return nil, cli.Usage(cmd, err)
	}
	return &change{
		path: layoutPath + "/fallbacks", query: url.Values{"limit": {text}},
		goal:  goal{stable: true, fallbacks: &limit},
		begun: "the layout is changing to " + describeFallbacks(limit) + "; 'dynamo layout' shows the progress",
		done:  "the layout is stable: " + describeFallbacks(limit),
	}, nil
}

func describeFallbacks(limit int) string {
	if limit == ring.AllFallbacks {
		return "all nodes as fallbacks"
	}
	return "at most " + cli.Plural(limit, "fallback")
}

// fallbacksSuffix returns the end of a line about a layout. It is empty without a limit.
func fallbacksSuffix(limit int) string {
	if limit == ring.AllFallbacks {
		return ""
	}
	return ", " + describeFallbacks(limit)
}
