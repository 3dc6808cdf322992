package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const layoutPath = "/v1/layout"

// newLayout returns the command dynamo layout with its subcommands.
func newLayout() *cobra.Command {
	var o operation
	var nodes int
	cmd := &cobra.Command{
		Use:   "layout",
		Short: "Show and change how partitions are spread over the nodes",
		Long: `Show how many partitions each node has. While the layout changes, the table also
shows how many the node will have (NEXT), and how many of its new partitions it
has copied (COPIED). Above the table are the nodes that the change waits for,
with the reason, and the nodes that are refilling an empty disk.

STATE is 'joining', 'active', 'leaving', 'left' (the node may be stopped) or
'spare' (it has no partitions until it replaces another node).

The layout is also stable before a new node has joined. So after you start a
node, use --wait together with --nodes, the number of nodes that you expect.`,
		Example: `  dynamo layout
  dynamo layout --wait --nodes 4
  dynamo layout --json | jq -r '.waits_for[]?.node'`,
		Args: cli.Arguments(0, 0),
	}
	o.Register(cmd, "print the node's response as JSON")
	o.wait.register(cmd, "wait until the layout is stable and empty disks are refilled")
	cmd.Flags().IntVar(&nodes, "nodes", 0, "with --wait: also wait until at least this many nodes are active, across all datacentres")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return o.showLayout(cmd, nodes) }
	cmd.AddCommand(newLayoutSet(), newLayoutCancel(), newLayoutAcceptLoss())
	return cmd
}

// showLayout prints the layout, with --wait as soon as it is stable, has so many nodes, and all disks are filled.
func (o *operation) showLayout(cmd *cobra.Command, nodes int) error {
	if err := cmp.Or(cli.Require(o.wait.on, "--nodes needs --wait"), cli.Between("nodes", nodes, 1, id.MaxMembers)); err != nil && cmd.Flags().Changed("nodes") {
		return cli.Usage(cmd, err)
	}
	if err := o.wait.check(cmd); err != nil {
		return err
	}
	var l layoutAnswer
	if !o.wait.on {
		return o.Show(cmd, &nodehttp.Request{Path: layoutPath}, &l, l.text)
	}
	l, a, err := o.awaitLayout(cmd, &goal{stable: true, filled: true, nodes: nodes, startBy: time.Now().Add(startTime)}, 0)
	if err != nil {
		return err
	}
	if silent := l.withHealth("silent"); len(silent) > 0 {
		cmd.PrintErrf("these nodes do not answer, so it is not known whether their disks are filled: %s\n", strings.Join(silent, ", "))
	}
	return o.Print(cmd, a, l.text)
}

// layout returns the layout, and the answer of the node with it. With all, the node asks all owners for their health.
func (o *operation) layout(ctx context.Context, all bool) (l layoutAnswer, a nodehttp.Answer, err error) {
	r := &nodehttp.Request{Path: layoutPath}
	if all {
		r.Query = "all=true"
	}
	a, err = o.Fetch(ctx, r, &l)
	return l, a, err
}

// newLayoutSet returns the command dynamo layout set.
func newLayoutSet() *cobra.Command {
	var o operation
	var replicas, fallbacks, database0 string
	cmd := &cobra.Command{
		Use:   "set --replicas N|--fallbacks N|--redis-database-0 KEYS",
		Short: "Change the replicas or fallbacks per key, or Redis database 0",
		Long: `Change the number of replicas per key, and how many of them a request needs. The
nodes copy what they lack, without interrupting clients. R and W then apply to
all nodes, regardless of their own settings. Requests can still choose their own
R and W.

With a number for each datacentre, every datacentre gets its own copies of all
keys, and serves its clients from these copies; docs/datacentres.md has more.
If the guarded Redis database 0 has keys, this needs --force, because their
commands then wait for the link between the datacentres.

--fallbacks limits the nodes that may store a write for unreachable owners, in
the datacentre that receives the command. A node that is down then delays the
removal of deleted and expired keys only in the partitions that it may store. In
exchange, a write needs W of its key's owners and fallbacks, instead of any W
nodes. Large clusters should choose 3.

--redis-database-0 changes which keys Redis clients find in database 0. All
nodes must be running. It is refused while that database has keys, unless you
add --force. No key is moved or deleted.`,
		Example: `  dynamo layout set --replicas 5 --dry-run
  dynamo layout set --replicas 5 --wait
  dynamo layout set --replicas 3 --r 1 --w 3
  dynamo layout set --replicas eu=3,us=3 --wait
  dynamo layout set --fallbacks 3 --wait
  dynamo layout set --redis-database-0 ordinary`,
		Args: cli.Arguments(0, 0),
	}
	o.register(cmd, "the layout is stable")
	f := cmd.Flags()
	f.StringVar(&replicas, "replicas", "", fmt.Sprintf("replicas per key, between 1 and %d, or per datacentre", ring.MaxReplicas))
	f.StringVar(&fallbacks, "fallbacks", "", fmt.Sprintf("fallbacks per partition, between 1 and %d, or all", ring.MaxFallbacks))
	f.StringVar(&database0, "redis-database-0", "", "keys of Redis database 0: guarded, ordinary, or a database between 1 and 15")
	f.BoolVar(&o.force, "force", false, "change Redis database 0, or divide the cluster, although that database has keys")
	f.Int("r", 0, "replicas that must answer a read, at least 1 and at most replicas (default: more than half)")
	f.Int("w", 0, "replicas that must store a write, at least 1 and at most replicas (default: more than half)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		set, text := setReplicas, replicas
		if f.Changed("fallbacks") {
			set, text = setFallbacks, fallbacks
		}
		if f.Changed("redis-database-0") {
			set, text = setDatabase0, database0
		}
		c, err := set(cmd, text)
		if err != nil {
			return err
		}
		return o.run(cmd, c)
	}
	return cmd
}

// setReplicas returns the change for the flags of dynamo layout set.
func setReplicas(cmd *cobra.Command, text string) (*change, error) {
	if !cmd.Flags().Changed("replicas") {
		return nil, cli.Usagef(cmd, "set the number of replicas, such as --replicas 3")
	}
	if strings.Contains(text, "=") {
		return setCopies(cmd, text)
	}
	replicas, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil || replicas < 1 || replicas > ring.MaxReplicas {
		return nil, cli.Usagef(cmd, "replicas is %s; it must be between 1 and %d, or a number for each datacentre, such as eu=3,us=3", text, ring.MaxReplicas)
	}
	query := url.Values{"replicas": {strconv.Itoa(replicas)}}
	quorums := ring.Majority(replicas)
	for i, quorum := range []*int{&quorums.R, &quorums.W} {
		name := []string{"r", "w"}[i]
		if !cmd.Flags().Changed(name) {
			continue
		}
		*quorum, _ = cmd.Flags().GetInt(name) // fails only for an unknown flag
		if *quorum < 1 || *quorum > replicas {
			return nil, cli.Usagef(cmd, "%s is %d; it must be at least 1 and at most replicas, which is %d", name, *quorum, replicas)
		}
		query.Set(name, strconv.Itoa(*quorum))
	}
	text = fmt.Sprintf("%s of each key, R = %d, W = %d", cli.Plural(replicas, "replica"), quorums.R, quorums.W)
	return &change{
		path: layoutPath, query: query,
		goal:  goal{stable: true, replicas: replicas, quorums: quorums},
		begun: "the layout is changing to " + text + "; 'dynamo layout' shows the progress",
		done:  "the layout is stable: " + text,
	}, nil
}

// setCopies returns the change that gives each datacentre its own copies.
func setCopies(cmd *cobra.Command, text string) (*change, error) {
	copies, err := rules.ParseDatacentreCopies(text)
	switch {
	case err != nil:
		return nil, cli.Usage(cmd, err)
	case cmd.Flags().Changed("r") || cmd.Flags().Changed("w"):
		return nil, cli.Usagef(cmd, "R and W are more than half of the copies in each datacentre; omit --r and --w")
	}
	return &change{
		path: layoutPath, query: url.Values{"replicas": {text}},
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
		Long: `Cancel the current layout change. Nodes that are leaving stay, and the numbers
of replicas and fallbacks are restored. While the phase is 'copying', this takes
effect at once. In a later phase, the partitions must be copied back.

You cannot cancel a removal, a change of a node's weight or zone, or the change
that gives a datacentre its own replicas.`,
		Example: `  dynamo layout cancel
  dynamo layout cancel --wait`,
		Args: cli.Arguments(0, 0),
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

// newLayoutAcceptLoss returns the command dynamo layout accept-loss.
func newLayoutAcceptLoss() *cobra.Command {
	var o operation
	cmd := &cobra.Command{
		Use:   "accept-loss",
		Short: "Continue with the remaining data after losing too many disks",
		Long: `If a partition has lost too many disks, such as two of three, its guarded keys
stay unavailable, because the latest changes may have been on these disks alone.
This command makes them available with the remaining data. A guarded key may
then have an older value or be missing, so a lock can have two holders.

If all voters have lost their disks, it also lets the new disks vote. First
check that 'dynamo status' lists all members: if others run elsewhere, the
command creates a second cluster.

Without --force it only reports what would be lost. Stop the lock holders first,
or wait until their locks have expired.`,
		Example: `  dynamo layout accept-loss
  dynamo layout accept-loss --force`,
		Args: cli.Arguments(0, 0),
	}
	o.Register(cmd, "print the node's response as JSON")
	cmd.Flags().BoolVar(&o.force, "force", false, "accept that the latest changes may be lost")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		const text = "'dynamo status' shows when all guarded keys are available"
		return o.run(cmd, &change{path: layoutPath + "/accept-loss", query: url.Values{}, begun: text, done: text})
	}
	return cmd
}
