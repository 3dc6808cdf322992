package busiest

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

const (
	// refreshInterval is the time between two reports in a terminal.
	refreshInterval = 2 * time.Second
	// answerTimeout limits the wait for a report, so that a node that hangs does not leave old figures on the screen. The node
	// waits for at most 2 s for its turn, and as long for its peers.
	answerTimeout = 10 * time.Second
)

// The escape codes with which a page replaces the previous one without flicker.
const (
	beginPage = "\x1b[H\x1b[?7l" // go to the top left corner, and cut long lines
	endLine   = "\x1b[K\n"       // clear the rest of the line
	endPage   = "\x1b[J\x1b[?7h" // clear the rest of the screen, and wrap lines again
)

// command has the flags of dynamo top.
type command struct {
	remote.Node
	slow, once bool
	limit      int
}

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	c := &command{Silence: answerTimeout}
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show the busiest keys and clients, and slow requests",
		Long: `Show the busiest keys and clients of the last minute, by requests and by bytes,
for all nodes and interfaces together. Above them are the nodes, the slowest
disk first, with their background work. Nodes that do not answer are named.

--slow shows requests that took 10 ms or more, and what each mostly waited for:
the queue, CPU or disk of its node, a peer, or a held key.

In a terminal the page refreshes every 2 seconds until you press Ctrl-C. Piped
output is printed once. You see the names of the keys that you may read.`,
		Example: `  dynamo top
  dynamo top --slow --once --limit 50
  dynamo top --json | jq '.keys_by_bytes[0]'`,
		Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	c.Register(cmd, "print all tables once as JSON")
	cmd.Flags().BoolVar(&c.slow, "slow", false, "show slow requests instead of keys and clients")
	cmd.Flags().IntVar(&c.limit, "limit", top.DefaultRows, "maximum rows per table, up to "+strconv.Itoa(top.MaxRows))
	cmd.Flags().BoolVar(&c.once, "once", false, "print once, even in a terminal")
	return []*cobra.Command{cmd}
}

func (c *command) run(cmd *cobra.Command) error {
	if c.limit < 1 || c.limit > top.MaxRows {
		return cli.Usagef(cmd, "--limit is %d; it must be between 1 and %d", c.limit, top.MaxRows)
	}
	report, answer, err := c.fetch(cmd.Context())
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	v := view{Report: report, slow: c.slow, rows: c.limit, coloured: cli.Colours(out)}
	switch {
	case c.JSON:
		return cli.Write(cmd, answer.Body)
	case c.once || !cli.IsTerminal(out):
		return cli.Write(cmd, strings.Join(v.lines(), "\n")+"\n")
	}
	return refresh(cmd, v, c.fetch)
}

// fetch returns the report of the cluster.
func (c *command) fetch(ctx context.Context) (*top.Report, nodehttp.Answer, error) {
	limit := c.limit
	if c.slow && !c.JSON { // the table of causes also counts the requests that are not shown
		limit = top.MaxRows
	}
	report := new(top.Report)
	a, err := c.Fetch(ctx, &nodehttp.Request{Path: "/v1/top", Query: "limit=" + strconv.Itoa(limit)}, report)
	return report, a, err
}

// refresh shows one report after the other, until the user interrupts it. The last one stays on the screen.
func refresh(cmd *cobra.Command, v view, fetch func(context.Context) (*top.Report, nodehttp.Answer, error)) error {
	ctx := cmd.Context()
	ticker := time.NewTicker(refreshInterval)
	defer ticker.Stop()
	for {
		lines := v.linesWithin(cli.Height(cmd.OutOrStdout()) - 1) // the cursor needs the last line
		if err := cli.Write(cmd, beginPage+strings.Join(lines, endLine)+endLine+endPage); err != nil {
			return err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
		switch report, _, err := fetch(ctx); {
		case err == nil:
			v.Report = report
			v.failure = nil
		case ctx.Err() == nil: // the operator may be watching a restart, so the command goes on
			v.failure = err
		}
	}
}
