package cluster

import (
	"context"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/nodestatus"
)

// mayStop asks whether a node may stop, and prints the answer. With --wait it asks until the
// answer is yes.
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
		if refusal != err.Error() {
			refusal = err.Error()
			p.Say(refusal)
		}
		return false, nil
	})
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
