package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// finishDrain waits until a datacentre is drained if the flags say so, and says what to do next.
func (o *operation) finishDrain(cmd *cobra.Command, datacentre string) error {
	if !o.wait.on {
		return cli.Printf(cmd, "%s is leaving and refuses clients; do not stop its nodes before 'dynamo status' shows it as drained\n", datacentre)
	}
	o.Silence = waitSilence
	p := cli.NewProgress(cmd.ErrOrStderr())
	stays := 0 // answers in a row without the drain
	err := o.wait.until(cmd.Context(), p, datacentre+" is not drained yet, and still refuses clients", func(ctx context.Context) (bool, error) {
		var st status
		if _, err := o.Fetch(ctx, &nodehttp.Request{Path: "/v1/status"}, &st); err != nil {
			return false, err
		}
		switch {
		case st.Drain != nil && st.Drain.Datacentre == datacentre:
			stays = 0
			showDrain(p, st.Drain)
			return st.Drain.Drained, nil
		case st.Serving:
			stays++
		}
		if stays == cancelledAfter {
			return true, cli.Exitf(cli.ExitNotDone, "%s stays in the cluster, because the change was cancelled", datacentre)
		}
		return false, nil
	})
	if err != nil || o.JSON {
		return err
	}
	return cli.Printf(cmd, "%v\n", &nodestatus.Drain{Datacentre: datacentre, Drained: true})
}

func showDrain(p *cli.Progress, d *nodestatus.Drain) {
	stage := "draining " + d.Datacentre
	p.Enter(stage)
	if !d.Drained && p.Due() {
		p.Show(0, stage+": "+d.Progress)
	}
}
