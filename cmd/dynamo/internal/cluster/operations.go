package cluster

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newStatus(), newLayout(), newLeave(), newRemove(), newReplace()}
}

// operation has the flags of the commands that change the cluster.
type operation struct {
	remote.Node
	wait   waiting
	dryRun bool
	force  bool
	yes    bool // do not ask
}

// change is a change of the cluster.
type change struct {
	path  string // of the request
	query url.Values
	goal  goal
	begun string // said when the change has begun
	done  string // said when it is complete
	// doneRunning is said instead of done if a node that leaves still runs.
	doneRunning string
	// question is asked on a terminal if the change lowers the number of copies; empty: none.
	question string
	// drains is the datacentre that leaves. Such a change has no goal and no texts, because no layout changes.
	drains string
}

// register adds the flags of all these commands.
func (o *operation) register(cmd *cobra.Command, until string) {
	o.Register(cmd, "print the node's response as JSON")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "only show what would move, and change nothing")
	o.wait.register(cmd, "wait until "+until)
}

// registerForce adds the flag --force.
func (o *operation) registerForce(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.force, "force", false, "also remove nodes that may have the only copies of some writes; these writes are lost")
}

// newLeave returns the command dynamo leave.
func newLeave() *cobra.Command {
	var o operation
	var datacentre string
	cmd := &cobra.Command{
		Use:   "leave NODE",
		Short: "Move a node's data to other nodes to decommission it",
		Long: `Move a node's data to the other nodes to decommission it. Clients are not
interrupted. The node must run until its state is 'left': --wait waits for this.
For a lost node, use 'dynamo remove'.

If too few nodes remain for all copies of a key, the command asks first, but
only on a terminal and without --yes or --json.

With --datacentre, a datacentre with its own copies is drained: it refuses
clients, and hands over all its writes to the other datacentres. Send the
command to one of its nodes. When it is drained, stop its nodes, and use 'dynamo
remove --datacentre'. The command is refused if guarded keys would be lost.

The command can be repeated. 'dynamo layout cancel' keeps the node or the
datacentre.`,
		Example: `  dynamo leave n4 --dry-run
  dynamo leave n4 --wait
  dynamo leave --datacentre us --wait --addr 10.1.0.4:7171`,
		Args: func(cmd *cobra.Command, args []string) error {
			if datacentre == "" {
				return cli.Arguments(1, 1)(cmd, args)
			}
			if len(args) > 0 {
				return cli.Usagef(cmd, "name either a node or --datacentre")
			}
			return nil
		},
	}
	o.register(cmd, "the node or datacentre may be stopped")
	cmd.Flags().StringVar(&datacentre, "datacentre", "", "drain this datacentre instead of a node")
	cmd.Flags().BoolVar(&o.yes, "yes", false, "do not ask before keys get fewer copies")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if datacentre != "" {
			return o.run(cmd, &change{path: "/v1/leave", query: url.Values{"datacentre": {datacentre}}, drains: datacentre})
		}
		if err := checkNodes(cmd, args); err != nil {
			return err
		}
		return o.run(cmd, &change{
			path: "/v1/leave", query: url.Values{"node": args},
			goal:  goal{leaving: args[0]},
			begun: args[0] + " is leaving; do not stop it before 'dynamo layout' shows it as left",
			done:  args[0] + " has left", doneRunning: args[0] + " has left and may be stopped",

			question: fmt.Sprintf("Let %s leave, and keep fewer copies of each key?", args[0]),
		})
	}
	return cmd
}

// newRemove returns the command dynamo remove.
func newRemove() *cobra.Command {
	var o operation
	var datacentre string
	cmd := &cobra.Command{
		Use:   "remove NODE...",
		Short: "Remove lost nodes from the cluster",
		Long: `Remove nodes that are permanently lost. Other nodes copy their partitions from
the remaining owners. For a running node, use 'dynamo leave'. Name nodes that
are lost together in one command.

The command is refused if acknowledged writes may have been on the lost nodes
alone. Start one of them again, or accept the loss with --force.

The data of a removed node is never used again. If the node starts again, it
sets this data aside and joins as an empty one.

With --datacentre, all nodes of a datacentre with its own copies are removed.`,
		Example: `  dynamo remove n3 --wait
  dynamo remove n3 n4 --dry-run
  dynamo remove --datacentre us --force`,
		Args: cli.Arguments(0, id.MaxMembers),
	}
	o.register(cmd, "other nodes have copied the partitions")
	o.registerForce(cmd)
	cmd.Flags().StringVar(&datacentre, "datacentre", "", "remove all nodes of this datacentre")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		query := url.Values{"node": args}
		switch err := checkNodes(cmd, args); {
		case err != nil:
			return err
		case datacentre != "" && len(args) > 0:
			return cli.Usagef(cmd, "name either nodes or --datacentre")
		case datacentre != "":
			query = url.Values{"datacentre": {datacentre}}
		case len(args) == 0:
			return cli.Usagef(cmd, "name the nodes that are lost, or --datacentre")
		}
		return o.run(cmd, &change{
			path: "/v1/remove", query: query,
			goal:  goal{stable: true},
			begun: "removed; other nodes copy the partitions, and 'dynamo layout' shows the progress",
			done:  "removed; the layout is stable",
		})
	}
	return cmd
}

// newReplace returns the command dynamo replace.
func newReplace() *cobra.Command {
	var o operation
	cmd := &cobra.Command{
		Use:   "replace OLD NEW",
		Short: "Give all partitions of a node to a new one",
		Long: `Give all partitions of a node to a new one. Nothing else moves. Start the new
node with --spare first, so that it has no partitions yet. The old node may be
running or lost. If it is running, do not stop it before its state is 'left':
--wait waits for this.

For a lost node the command is refused if acknowledged writes may have been on
lost nodes alone. Start one of them again, or accept the loss with --force.`,
		Example: `  dynamo serve --id n9 --spare --join 10.0.0.1:7171
  dynamo replace n4 n9 --wait`,
		Args: cli.Arguments(2, 2),
	}
	o.register(cmd, "the new node has copied everything and the old one may be stopped")
	o.registerForce(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := checkNodes(cmd, args); err != nil {
			return err
		}
		return o.run(cmd, &change{
			path: "/v1/replace", query: url.Values{"node": args[:1], "with": args[1:]},
			goal:  goal{leaving: args[0], stable: true},
			begun: fmt.Sprintf("%s is replacing %s; if %s runs, do not stop it before 'dynamo layout' shows it as left", args[1], args[0], args[0]),
			done:  fmt.Sprintf("%s has replaced %s", args[1], args[0]),

			doneRunning: fmt.Sprintf("%s has replaced %s, which may be stopped", args[1], args[0]),
		})
	}
	return cmd
}

// checkNodes returns an error if the arguments of a command are not the IDs of different
// nodes.
func checkNodes(cmd *cobra.Command, names []string) error {
	for i, name := range names {
		if _, err := id.ParseNode(name); err != nil {
			return cli.Usage(cmd, err)
		}
		if slices.Contains(names[:i], name) {
			return cli.Usagef(cmd, "%s is named twice; name different nodes", name)
		}
	}
	return nil
}

// run asks a node for the change, prints what moves, and waits if the flags say so.
func (o *operation) run(cmd *cobra.Command, c *change) error {
	if err := o.wait.check(cmd); err != nil {
		return err
	}
	if o.dryRun && o.wait.on {
		return cli.Usagef(cmd, "--dry-run and --wait cannot be used together, because a dry run changes nothing")
	}
	if o.force {
		c.query.Set("force", "true")
	}
	if o.dryRun {
		c.query.Set("dry_run", "true")
	}
	if err := o.confirm(cmd, c); err != nil {
		return err
	}
	var answer changeAnswer
	a, err := o.Fetch(cmd.Context(), post(c.path, c.query), &answer)
	if err == nil {
		err = o.Print(cmd, a, answer.text)
	}
	switch {
	case err != nil || o.JSON && !o.wait.on:
		return err
	case o.dryRun:
		return cli.Printf(cmd, "dry run: nothing has changed\n")
	case c.drains != "":
		return o.finishDrain(cmd, c.drains)
	}
	return o.finish(cmd, c, answer.duration())
}

// confirm asks the person at the terminal if a dry run shows that the change lowers the number of
// copies. It returns an error unless the change may go on.
func (o *operation) confirm(cmd *cobra.Command, c *change) error {
	if c.question == "" || o.yes || o.dryRun || o.JSON || !cli.IsInteractive(cmd) {
		return nil
	}
	query := maps.Clone(c.query)
	query.Set("dry_run", "true")
	var answer changeAnswer
	if _, err := o.Fetch(cmd.Context(), post(c.path, query), &answer); err != nil || !answer.losesCopies() {
		return err
	}
	notes := cli.Page{Coloured: cli.Colours(cmd.ErrOrStderr())}
	notes.Paint(cli.Yellow, answer.Notes...)
	cmd.PrintErr(notes.String())
	if !cli.Agrees(cmd, c.question) {
		return cli.Exitf(cli.ExitNotDone, "nothing has changed")
	}
	return nil
}

// post returns the request for a change.
func post(path string, query url.Values) *nodehttp.Request {
	return &nodehttp.Request{Method: http.MethodPost, Path: path, Query: query.Encode()}
}

// finish waits for the end of the change if the flags say so, and prints how far it is.
func (o *operation) finish(cmd *cobra.Command, c *change, estimate time.Duration) (err error) {
	var l layoutAnswer
	done := o.wait.on
	if o.wait.on {
		if l, _, err = o.awaitLayout(cmd, &c.goal, estimate); err != nil || o.JSON {
			return err
		}
	} else if l, _, err = o.layout(cmd.Context(), false); err == nil { // otherwise the change runs all the same
		done, _ = c.goal.reached(&l)
	}
	text := c.done
	if !done {
		text = c.begun
	} else if n := l.node(c.goal.leaving); n != nil && n.Status != "dead" {
		text = c.doneRunning
	}
	return cli.Printf(cmd, "%s\n", text)
}
