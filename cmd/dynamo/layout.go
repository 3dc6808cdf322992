package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/rules"
)

// newLayout returns the command dynamo layout with its subcommands.
func newLayout() *cobra.Command {
	var o operation
	cmd := &cobra.Command{
		Use:   "layout",
		Short: "Show and change how partitions are spread over the nodes",
		Long: `Show how many partitions each node has. While the layout changes, the table also
shows how many the node will have (NEXT), and how many of those that it gets it
has copied (COPIED). Above the table are the nodes that the change waits for,
with the reason.

STATE is 'joining', 'active', 'leaving', 'left' (the node may be stopped) or
'spare' (it has no partitions until it replaces another node).`,
		Example: `  dynamo layout
  dynamo layout --json | jq -r '.waits_for[]?.node'`,
		Args: arguments(0, 0),
	}
	o.registerAddr(cmd, "print the answer of the node as JSON")
	o.wait.register(cmd, "wait until the layout is stable")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return o.showLayout(cmd) }
	cmd.AddCommand(newLayoutSet(), newLayoutCancel())
	return cmd
}

// showLayout prints the layout, with --wait as soon as it is stable.
func (o *operation) showLayout(cmd *cobra.Command) error {
	if err := o.wait.check(cmd); err != nil {
		return err
	}
	var l layoutAnswer
	if !o.wait.on {
		return o.show(cmd, o.layoutURL(), &l, l.text)
	}
	l, body, err := o.awaitLayout(cmd, &goal{stable: true}, 0)
	switch {
	case err != nil:
		return err
	case o.json:
		return write(cmd, body)
	}
	return write(cmd, []byte(l.text(colours(cmd.OutOrStdout()))))
}

func (q *request) layoutURL() *url.URL {
	return &url.URL{Scheme: "http", Host: q.addr, Path: "/v1/layout"}
}

// layout returns the layout, and the answer of the node with it.
func (q *request) layout(ctx context.Context) (l layoutAnswer, body []byte, err error) {
	a, err := q.do(ctx, http.MethodGet, q.layoutURL(), nil)
	if err == nil {
		err = q.decode(a, &l)
	}
	return l, a.body, err
}

// newLayoutSet returns the command dynamo layout set.
func newLayoutSet() *cobra.Command {
	var o operation
	var replicas string
	cmd := &cobra.Command{
		Use:   "set --replicas N [--r N] [--w N]",
		Short: "Change the number of replicas of each key",
		Long: `Change the number of replicas of each key, and how many of them a request needs.
The nodes copy what they lack, and clients continue meanwhile. R and W then hold
for all nodes, whatever their own settings are. Requests can still choose their
own R and W.

With a number for each datacentre, each gets its own copies of every key, and
serves its clients alone; docs/datacentres.md has more.`,
		Example: `  dynamo layout set --replicas 5 --dry-run
  dynamo layout set --replicas 5 --wait
  dynamo layout set --replicas 3 --r 1 --w 3
  dynamo layout set --replicas eu=3,us=3 --wait`,
		Args: arguments(0, 0),
	}
	o.register(cmd, "the layout is stable")
	f := cmd.Flags()
	f.StringVar(&replicas, "replicas", "", fmt.Sprintf("replicas of each key, between 1 and %d, or of each datacentre (required)", ring.MaxReplicas))
	f.IntVar(&o.r, "r", 0, "replicas that must answer a read, at least 1 and at most replicas (default: more than half)")
	f.IntVar(&o.w, "w", 0, "replicas that must store a write, at least 1 and at most replicas (default: more than half)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := o.setReplicas(cmd, replicas)
		if err != nil {
			return err
		}
		return o.run(cmd, c)
	}
	return cmd
}

// setReplicas returns the change for the flags of dynamo layout set.
func (o *operation) setReplicas(cmd *cobra.Command, text string) (*change, error) {
	if !cmd.Flags().Changed("replicas") {
		return nil, usagef(cmd, "set the number of replicas, such as --replicas 3")
	}
	if strings.Contains(text, "=") {
		return o.setCopies(cmd, text)
	}
	replicas, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil || replicas < 1 || replicas > ring.MaxReplicas {
		return nil, usagef(cmd, "replicas is %s; it must be between 1 and %d, or a number for each datacentre, such as eu=3,us=3", text, ring.MaxReplicas)
	}
	query := url.Values{"replicas": {strconv.Itoa(replicas)}}
	quorums := ring.Majority(replicas)
	for _, flag := range []struct {
		name          string
		value, quorum *int
	}{{"r", &o.r, &quorums.R}, {"w", &o.w, &quorums.W}} {
		if !cmd.Flags().Changed(flag.name) {
			continue
		}
		if *flag.value < 1 || *flag.value > replicas {
			return nil, usagef(cmd, "%s is %d; it must be at least 1 and at most replicas, which is %d", flag.name, *flag.value, replicas)
		}
		*flag.quorum = *flag.value
		query.Set(flag.name, strconv.Itoa(*flag.value))
	}
	text = fmt.Sprintf("%s of each key, R = %d, W = %d", plural(replicas, "replica"), quorums.R, quorums.W)
	return &change{
		path: "/v1/layout", query: query,
		goal:  goal{stable: true, replicas: replicas, quorums: quorums},
		begun: "the layout changes to " + text + "; 'dynamo layout' shows the progress",
		done:  "the layout is stable: " + text,
	}, nil
}

// setCopies returns the change that gives each datacentre its own copies.
func (o *operation) setCopies(cmd *cobra.Command, text string) (*change, error) {
	copies, err := rules.ParseDatacentreCopies(text)
	switch {
	case err != nil:
		return nil, usagef(cmd, "%v", err)
	case cmd.Flags().Changed("r") || cmd.Flags().Changed("w"):
		return nil, usagef(cmd, "R and W are more than half of the copies in each datacentre; leave out --r and --w")
	}
	return &change{
		path: "/v1/layout", query: url.Values{"replicas": {text}},
		goal:  goal{stable: true, copies: copies},
		begun: "each datacentre gets its own copies; 'dynamo layout' shows the progress",
		done:  "each datacentre has its own copies: " + text,
	}, nil
}

// newLayoutCancel returns the command dynamo layout cancel.
func newLayoutCancel() *cobra.Command {
	var o operation
	cmd := &cobra.Command{
		Use:   "cancel",
		Short: "Go back to the layout before the current change",
		Long: `Cancel the current layout change. Nodes that are leaving stay, and the number of
replicas is the one from before. While the phase is 'copying', this takes effect
at once. Later the partitions are copied back.

A removal cannot be cancelled.`,
		Example: `  dynamo layout cancel
  dynamo layout cancel --wait`,
		Args: arguments(0, 0),
	}
	o.register(cmd, "the layout is stable")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return o.run(cmd, &change{
			path: "/v1/layout/cancel", query: url.Values{},
			goal:  goal{stable: true},
			begun: "'dynamo layout' shows when the layout is stable again",
			done:  "the layout is stable",
		})
	}
	return cmd
}
