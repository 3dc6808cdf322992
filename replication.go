package dynamo

import (
	"context"
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// Replication says how far one datacentre is behind another one.
type Replication struct {
	From, To string // datacentres
	// Lag is an upper limit: all owners in To have the writes that From has acknowledged longer ago than this. It is valid
	// only if Measured is set, which takes a moment after the start of the node.
	Lag      time.Duration
	Measured bool
	// Skipped has the nodes that were dead during the measurement. Lag does not cover writes stored by or for them.
	Skipped  []string
	Progress string // what the next measurement does or waits for, for people; empty between two measurements
	Leaving  bool   // From refuses clients, to leave the cluster
}

// Drain is the progress of [Node.LeaveDatacentre].
type Drain struct {
	Datacentre string
	Drained    bool   // all other datacentres have all its writes, so its nodes may be stopped
	Progress   string // what the drain does or waits for, for people; empty when it is complete
}

// LeaveDatacentre drains the datacentre of this node, which must have its own copies. Its nodes answer clients with
// ErrNotReady, also after a restart, and give all their writes to the other datacentres. After [Node.AwaitDrained], stop them,
// and remove the datacentre with the command dynamo remove. [Node.CancelChange] lets it serve again.
//
// It is refused if guarded keys would be lost with the datacentre. The error is ErrUnsupported while a member may run an
// older release.
func (n *Node) LeaveDatacentre(ctx context.Context, datacentre string, options ...ChangeOption) (*ChangeResult, error) {
	c := changeOf(core.DrainSite)
	c.Datacentre = datacentre
	if datacentre == "" {
		c.setErr(errors.New("no datacentre is named"))
	}
	return n.change(ctx, c, options)
}

// AwaitDrained waits until the other datacentres have all writes of this node's datacentre. Call it on the node that has
// run [Node.LeaveDatacentre]. It calls progress, which may be nil, at the beginning and when something has changed.
//
// The error is ErrChangeRefused if the datacentre is not leaving, for example because the drain was cancelled. If ctx ends
// before, the error says what is missing.
func (n *Node) AwaitDrained(ctx context.Context, progress func(Drain)) error {
	const op = "await drained"
	var last Drain
	err := n.await(ctx, op, func(st core.ClusterStatus) string {
		d := drainOf(nodestatus.DrainOf(&st))
		if progress != nil && d != last {
			progress(d)
		}
		last = d
		return d.Progress
	})
	if err == nil && !last.Drained {
		return &Error{Op: op, Kind: ErrChangeRefused, Detail: "this node's datacentre is not leaving"}
	}
	return err
}

func drainOf(d *nodestatus.Drain) Drain {
	if d == nil {
		return Drain{}
	}
	return Drain(*d)
}

func replicationOf(links []nodestatus.Replication) (all []Replication) {
	for _, r := range links {
		all = append(all, Replication{
			From: r.From, To: r.To, Lag: r.Duration(), Measured: r.Lag > 0, Skipped: r.Skipped, Progress: r.Progress, Leaving: r.Leaving,
		})
	}
	return all
}
