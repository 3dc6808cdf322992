package cluster

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// mayStop asks whether a node may stop, and prints the answer. With --wait it asks until the
// answer is yes, unless the cluster is too small for that.
func (o *operation) mayStop(cmd *cobra.Command, node string) error {
	if _, err := id.ParseNode(node); err != nil {
		return cli.Usagef(cmd, "--may-stop: %w", err)
	}
	if !o.wait.on {
		return o.askToStop(cmd.Context(), cmd, node)
	}
	o.Silence = waitSilence
	p := cli.NewProgress(cmd.ErrOrStderr())
	refusal := ""
	return o.wait.until(cmd.Context(), p, node+" must not stop yet", func(ctx context.Context) (bool, error) {
		err := o.askToStop(ctx, cmd, node)
		if cli.CodeOf(err) != cli.ExitMustRun {
			return err == nil, err
		}
		if l, _, failed := o.layout(ctx, false); failed == nil {
			if err := l.checkSpare(node); err != nil {
				return true, err
			}
		}
		if refusal != err.Error() {
			refusal = err.Error()
			p.Say(refusal)
		}
		return false, nil
	})
}

// checkSpare returns an error if requests need every owner of a node's keys, and no change of the cluster is under way.
func (l *layoutAnswer) checkSpare(node string) error {
	if n := l.node(node); n == nil || n.Partitions == 0 || n.Datacentre != l.Datacentre ||
		l.Phase != "stable" || len(l.WaitsFor) > 0 || l.count("joining") > 0 {
		return nil
	}
	owners := 0
	for _, n := range l.Nodes {
		if n.Partitions > 0 && n.Datacentre == l.Datacentre {
			owners++
		}
	}
	owners = min(owners, l.Replicas)
	need := max(l.R, l.W)
	if l.Guarded != nil && l.Datacentre == "" {
		need = max(need, owners/2+1)
	}
	if owners > need {
		return nil
	}
	return &cli.Error{
		Code: cli.ExitMustRun,
		Err:  fmt.Errorf("waiting cannot help: each key has %s, so requests fail without %s", cli.Plural(owners, "owner"), node),
		Hint: "Stop it without this check when its clients can do without it, or first add nodes or replicas.",
	}
}

// askToStop asks once. A refusal has the code cli.ExitMustRun.
func (o *operation) askToStop(ctx context.Context, cmd *cobra.Command, node string) error {
	var p nodestatus.Stop
	a, err := o.Fetch(ctx, post("/v1/may-stop", url.Values{"node": {node}}), &p)
	if a.Status == http.StatusConflict {
		return cli.Exitf(cli.ExitMustRun, "%s must not stop yet: %w", node, err)
	}
	if err != nil {
		return err
	}
	return o.Print(cmd, a, func(bool) string { return stopText(p) + "\n" })
}
