package dynamo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// ChangeResult says what a change of the cluster does.
type ChangeResult struct {
	Notes []string // what an operator should know about the change
	// Moves says which nodes get or give partitions, sorted by node. It is nil if the layout stays.
	Moves []Move
	// LeastBytes is what the nodes must copy together. It is an estimate from the data of the node
	// that was asked, and 0 if that has no partitions.
	LeastBytes int64
	// Duration is an estimate for the copying, at the present rate of background work. 0 means
	// that nothing is copied, or that the rate is not known.
	Duration time.Duration
}

// Move says how many partitions a node gets and gives in a change.
type Move struct {
	Node        string
	Gets, Gives int
	Bytes       int64 // an estimate of the bytes that the node must copy
}

// ChangeOption changes how the cluster is changed.
type ChangeOption func(*clusterChange)

// clusterChange is a change of the cluster with its options.
type clusterChange struct {
	clientop.Change
	dryRun bool
	err    error // the first error of an argument or option
}

// DryRun changes nothing. The result, or the error, is the one that the change would have.
func DryRun() ChangeOption { return func(c *clusterChange) { c.dryRun = true } }

// Force is for Remove and Replace. It removes nodes although acknowledged writes may be lost with
// them, or although half of the nodes or more are lost and cannot agree. [Node.SetRedisDatabase0] and
// [Node.SetDatacentreReplicas] need it if Redis database 0 has keys.
func Force() ChangeOption {
	return func(c *clusterChange) {
		if c.Kind != clientop.RemoveNodes && c.Kind != clientop.ReplaceNode && c.Kind != clientop.SetDatabase0 && len(c.Copies) == 0 {
			c.setErr(errors.New("the Force option is only for Remove and Replace, and for SetRedisDatabase0 and SetDatacentreReplicas"))
		}
		c.Force = true
	}
}

// Quorums is for SetReplicas. It sets the number of replicas that must answer a read, and of those
// that must store a write, for requests that do not choose their own.
func Quorums(r, w int) ChangeOption {
	return func(c *clusterChange) {
		if c.Kind != clientop.SetReplicas {
			c.setErr(errors.New("the Quorums option is only for SetReplicas"))
		}
		if r < 1 || w < 1 {
			c.setErr(errors.New("the quorums R and W must be at least 1"))
		}
		c.Quorums = ring.Quorums{R: r, W: w}
	}
}

// setErr stores the first error.
func (c *clusterChange) setErr(err error) { c.err = cmp.Or(c.err, err) }

// node returns the ID of a node that an argument names.
func (c *clusterChange) node(name string) id.Node {
	n, err := id.ParseNode(name)
	c.setErr(err)
	return n
}

// changeOf returns a change that is about these nodes.
func changeOf(kind clientop.ChangeKind, nodes ...string) *clusterChange {
	c := &clusterChange{Kind: kind}
	for _, name := range nodes {
		c.Nodes = append(c.Nodes, c.node(name))
	}
	return c
}

// Leave makes a node, which may be this one, give its data to the others. After it, and after
// [Node.AwaitLayout], the node can be stopped for good. So can a [Member] whose State is "left".
//
// Leave and the other methods that change the cluster return when more than half of the nodes have
// agreed, and the work goes on. They wait for 10 seconds, or until the deadline of ctx. Each of
// them can be repeated. The error is ErrChangeRefused if the change is not possible, ErrQuorum if
// too few nodes have agreed, ErrInvalidRequest, ErrNotReady or ErrStopped.
func (n *Node) Leave(ctx context.Context, node string, options ...ChangeOption) (*ChangeResult, error) {
	return n.change(ctx, changeOf(clientop.LeaveNode, node), options)
}

// Remove removes nodes that are lost for good. The others make new copies of their data. Their data
// directories never become part of the cluster again, but nodes with empty ones can join under the
// same IDs.
//
// It is refused if acknowledged writes may be lost, unless [Force] is set. If half of the nodes or
// more are lost, name all of them, with Force.
func (n *Node) Remove(ctx context.Context, nodes []string, options ...ChangeOption) (*ChangeResult, error) {
	return n.change(ctx, changeOf(clientop.RemoveNodes, nodes...), options)
}

// Replace gives all partitions of a node to another one, which must have none: start it with
// Config.Spare. Nothing else moves. The old node leaves, or is removed if it is dead.
func (n *Node) Replace(ctx context.Context, old, replacement string, options ...ChangeOption) (*ChangeResult, error) {
	c := changeOf(clientop.ReplaceNode, old)
	c.Replacement = c.node(replacement)
	return n.change(ctx, c, options)
}

// SetReplicas changes the number of copies of each key, N. R and W become majorities, unless
// [Quorums] sets them. From then on these numbers apply to all nodes, whatever their Config says.
func (n *Node) SetReplicas(ctx context.Context, replicas int, options ...ChangeOption) (*ChangeResult, error) {
	return n.change(ctx, &clusterChange{Kind: clientop.SetReplicas, Replicas: replicas}, options)
}

// SetDatacentreReplicas gives each datacentre its own copies of all keys, as many as replicas says for its name.
// R and W are majorities of the copies in a datacentre.
//
// Guarded keys then wait for the link between the datacentres. So if the guarded Redis database 0 has keys, the first call needs [Force].
func (n *Node) SetDatacentreReplicas(ctx context.Context, replicas map[string]int, options ...ChangeOption) (*ChangeResult, error) {
	c := changeOf(clientop.SetReplicas)
	if len(replicas) == 0 {
		c.setErr(errors.New("no datacentre is specified"))
	}
	for _, name := range slices.Sorted(maps.Keys(replicas)) {
		c.Copies = append(c.Copies, clientop.Copies{Datacentre: name, Replicas: replicas[name]})
	}
	return n.change(ctx, c, options)
}

// AllFallbacks is the default of [Node.SetFallbacks]: every node may be a fallback of every key.
const AllFallbacks = ring.AllFallbacks

// SetFallbacks gives each partition a fixed number of fallbacks, from 1 to 16, or lifts this limit with [AllFallbacks].
// With a limit, a node that is down delays the removal of deleted and expired keys only in the partitions that it may
// store. In exchange, a write needs W of its key's owners and fallbacks, instead of any W nodes.
//
// If datacentres have their own copies, it applies to that of this node.
func (n *Node) SetFallbacks(ctx context.Context, limit int, options ...ChangeOption) (*ChangeResult, error) {
	return n.change(ctx, &clusterChange{Kind: clientop.SetFallbacks, Fallbacks: limit}, options)
}

// SetRedisDatabase0 changes which keys Redis clients find in database 0, in the whole cluster: [RedisDatabase0Guarded],
// [RedisDatabase0Ordinary], or a database from 1 to 15. All members must be running. It is refused while the present database 0
// has keys, unless [Force] is set. No key is moved or deleted.
func (n *Node) SetRedisDatabase0(ctx context.Context, meaning int, options ...ChangeOption) (*ChangeResult, error) {
	c := changeOf(clientop.SetDatabase0)
	if meaning != RedisDatabase0Ordinary && (meaning < 1 || meaning > RedisDatabase0Guarded) {
		c.setErr(fmt.Errorf("the meaning is %d; it must be RedisDatabase0Guarded, RedisDatabase0Ordinary, or between 1 and 15", meaning))
	}
	c.Database0 = settings.Database0Of(meaning).Meaning
	return n.change(ctx, c, options)
}

// CancelChange goes back to the owners from before the present change, and keeps nodes that are
// leaving. What was removed stays removed. If all partitions are copied already, they move back as
// in any other change. While this node's datacentre is leaving, it cancels only that.
func (n *Node) CancelChange(ctx context.Context, options ...ChangeOption) (*ChangeResult, error) {
	return n.change(ctx, changeOf(clientop.CancelChange), options)
}

// MayStop asks whether a node can stop for a while, so that every key keeps its quorums, and no
// write is only on that node. If so, the permission is reserved for that node until the returned
// time, and until it is back. Otherwise the error is ErrChangeRefused and says why.
//
// To restart all nodes, one after the other, call MayStop before each of them until it succeeds.
func (n *Node) MayStop(ctx context.Context, node string) (until time.Time, err error) {
	c := changeOf(clientop.StopNode, node)
	if _, err := n.change(ctx, c, nil); err != nil {
		return time.Time{}, err
	}
	st, err := n.service.Status()
	if err != nil {
		return time.Time{}, n.unavailable(c.Kind.String(), err)
	}
	return nodestatus.StopOf(st.Decisions.Stop, time.Local).Until, nil
}

// change checks a change, and carries it out.
func (n *Node) change(ctx context.Context, c *clusterChange, options []ChangeOption) (*ChangeResult, error) {
	for _, o := range options {
		o(c)
	}
	op := c.Kind.String()
	c.setErr(rules.CheckChange(&c.Change))
	if c.err != nil {
		return nil, &Error{Op: op, Kind: ErrInvalidRequest, Detail: c.err.Error()}
	}
	timeout := rules.ChangeTimeout
	if _, ok := ctx.Deadline(); ok {
		timeout = within(ctx, rules.MaxTimeout)
	}
	reply, plan, err := n.service.Change(ctx, &c.Change, c.dryRun, timeout)
	if err != nil {
		return nil, n.unavailable(op, err)
	}
	if reply.Result.Code != contract.CodeOK {
		return nil, notChanged(ctx, op, &reply)
	}
	out := &ChangeResult{Notes: reply.Notes}
	if plan.LeastBytes != nil {
		out.LeastBytes = *plan.LeastBytes
	}
	if plan.Seconds != nil {
		out.Duration = time.Duration(*plan.Seconds) * time.Second
	}
	for _, m := range plan.Moves {
		out.Moves = append(out.Moves, Move(m))
	}
	return out, nil
}

// notChanged returns the error of a change that was not made.
func notChanged(ctx context.Context, op string, reply *clientop.Reply) *Error {
	e := &Error{Op: op, Kind: reply.Result.Code.Info().Err, Detail: rules.ExplainChange(reply)}
	switch {
	case reply.Result.Code == contract.CodeRefused:
		e.Kind = ErrChangeRefused
	case reply.Result.Code == contract.CodeTimeout && calls.ContextErr(ctx) != nil:
		e.Kind, e.Cause = endOf(ctx), calls.ContextErr(ctx)
	}
	return e
}

// LayoutProgress says how far a layout change is.
type LayoutProgress struct {
	Version uint64 // of the newest layout
	// Phase is "copying" while new owners copy their partitions or guarded keys, "moved" while the last nodes
	// begin to use the new layout, and "stable" otherwise.
	Phase    string
	WaitsFor []LayoutWait // the nodes that the change waits for, and those that refill
}

// LayoutWait is a node that a layout change waits for.
type LayoutWait struct {
	Node string
	Why  string // a text that follows the node's name
}

// AwaitLayout waits until all changes of the cluster are complete, as far as this node knows: the
// layout has the nodes and replicas that were asked for, all partitions are copied in all datacentres,
// guarded keys have moved, empty disks are refilled, and nodes that leave have delivered everything, so that
// they can be stopped.
// Call it on the node that made the change or has the empty disk, because the others learn of it a little
// later.
//
// It calls progress, which may be nil, at the beginning and when something has changed. If ctx ends
// before, the error says what is missing.
func (n *Node) AwaitLayout(ctx context.Context, progress func(LayoutProgress)) error {
	var last LayoutProgress
	return n.await(ctx, "await layout", func(st telemetry.ClusterStatus) string {
		p := progressOf(&st)
		if progress != nil && (p.Version != last.Version || p.Phase != last.Phase || !slices.Equal(p.WaitsFor, last.WaitsFor)) {
			progress(p)
		}
		last = p
		switch {
		case len(p.WaitsFor) > 1:
			return "waiting for " + p.WaitsFor[0].Node + ": " + p.WaitsFor[0].Why + ", and for others"
		case len(p.WaitsFor) == 1:
			return "waiting for " + p.WaitsFor[0].Node + ": " + p.WaitsFor[0].Why
		case st.ShownPhase() != core.PhaseDone:
			return "the phase of the layout is " + p.Phase
		}
		return unstableDatacentre(&st)
	})
}

// unstableDatacentre names a datacentre whose own copies are not complete, or returns "".
func unstableDatacentre(st *telemetry.ClusterStatus) string {
	if st.Decisions.Home == "" {
		return ""
	}
	for _, d := range nodestatus.DatacentresOf(st) {
		if d.Phase != core.PhaseDone.String() {
			return "the phase of datacentre " + d.Name + " is " + d.Phase
		}
	}
	return ""
}

func progressOf(st *telemetry.ClusterStatus) LayoutProgress {
	p := LayoutProgress{Phase: st.ShownPhase().String()}
	if newest := st.Layouts.Newest(); newest != nil {
		p.Version = newest.Name().Number
	}
	for _, w := range operator.Waits(st) {
		p.WaitsFor = append(p.WaitsFor, LayoutWait{string(w.Node), w.Why})
	}
	for i := range st.Members {
		if m := &st.Members[i]; m.Fill.IsFilling() {
			p.WaitsFor = append(p.WaitsFor, LayoutWait{string(m.ID), "it " + nodestatus.RefillOf(m).Doing()})
		}
	}
	return p
}

// LeaveDatacentre drains the datacentre of this node, which must have its own copies. Its nodes answer clients with
// ErrNotReady, also after a restart, and give all their writes to the other datacentres. After [Node.AwaitDrained], stop them,
// and remove the datacentre with the command dynamo remove. [Node.CancelChange] lets it serve again.
//
// It is refused if guarded keys would be lost with the datacentre.
func (n *Node) LeaveDatacentre(ctx context.Context, datacentre string, options ...ChangeOption) (*ChangeResult, error) {
	c := changeOf(clientop.DrainDatacentre)
	c.Datacentre = datacentre
	if datacentre == "" {
		c.setErr(errors.New("no datacentre is specified"))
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
	err := n.await(ctx, op, func(st telemetry.ClusterStatus) string {
		d := convertDrain(nodestatus.DrainOf(&st))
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
