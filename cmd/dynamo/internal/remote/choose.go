package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

const (
	// probeTimeout limits the time without data from a node that is asked for its health.
	probeTimeout = 5 * time.Second
	// probeLead is the time for which a node is waited for before the next one is asked too.
	probeLead = 250 * time.Millisecond
)

// probe is what a node has answered about its health.
type probe struct {
	index    int // in Node.Addrs
	serving  bool
	answered bool
	err      error // why it has not answered
}

// Choose asks the nodes for their health, one after the other, and returns the index of the first that serves and is not
// isolated. If none does, it takes the first that answers, which can say why. So no write goes to a node that hangs, where its
// outcome would be unknown. The error has a line for each address.
func (n *Node) Choose(ctx context.Context, o nodehttp.Options) (int, error) {
	o.Silence = probeTimeout
	probing, cancel := context.WithCancel(ctx)
	defer cancel()
	results, probes := make(chan probe, len(n.Addrs)), make([]probe, len(n.Addrs))
	for asked, ended := 0, 0; ended < len(n.Addrs); {
		var lead <-chan time.Time
		if asked < len(n.Addrs) {
			go func(i int) { results <- n.probe(probing, o, i) }(asked)
			asked, lead = asked+1, time.After(probeLead)
		}
		select {
		case <-lead:
		case p := <-results:
			if p.serving {
				return p.index, nil
			}
			probes[p.index], ended = p, ended+1
		}
	}
	if ctx.Err() != nil {
		return 0, cli.Exitf(cli.ExitNotDone, "interrupted")
	}
	if i := slices.IndexFunc(probes, func(p probe) bool { return p.answered }); i >= 0 {
		return i, nil
	}
	all := new(cli.Error)
	for _, p := range probes {
		e, _ := errors.AsType[*cli.Error](p.err)
		all.Code, all.Hint, all.Err = cmp.Or(all.Code, e.Code), cmp.Or(all.Hint, e.Hint), errors.Join(all.Err, e.Err)
	}
	return 0, all
}

// probe asks the node at an address for its health, which needs no user.
func (n *Node) probe(ctx context.Context, o nodehttp.Options, index int) probe {
	r := &nodehttp.Request{Method: http.MethodGet, Addr: n.Addrs[index], Path: "/health"}
	a, err := n.send(ctx, o, r, nil)
	var health struct {
		Status   string
		Isolated bool
	}
	if json.Unmarshal(a.Body, &health) != nil || health.Status == "" {
		return probe{index: index, err: cmp.Or(err, cli.Exitf(cli.ExitUnreachable, "the server at %s is not a node of this database", r.Addr))}
	}
	return probe{index: index, answered: true, serving: a.Status == http.StatusOK && !health.Isolated}
}
