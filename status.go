package dynamo

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/layouts"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// convertEach converts the elements of a list for status_gen.go. It returns nil for an empty list.
func convertEach[From, To any](all []From, convert func(*From) To) (out []To) {
	for i := range all {
		out = append(out, convert(&all[i]))
	}
	return out
}

// notReady returns what Ready waits for, or nothing if the node is ready.
func notReady(st telemetry.ClusterStatus) string {
	if !st.Serving {
		return st.WaitsFor
	}
	owners, version := 0, uint64(0)
	if l := st.Layouts.Newest(); l != nil {
		owners, version = l.OwnerCount(), l.Name().Number
	}
	switch {
	case owners < st.Replicas:
		return fmt.Sprintf("%d of %d nodes are in the layout", owners, st.Replicas)
	case st.Layouts.Phase != core.PhaseDone:
		return fmt.Sprintf("layout %d is being filled", version)
	case guardedKeysAdvance(&st):
		return "guarded keys are moving to new owners"
	}
	return ""
}

// guardedKeysAdvance reports whether guarded keys move, and need no operator for it. A program that starts during a cut or
// after a loss must get ready for its ordinary keys.
func guardedKeysAdvance(st *telemetry.ClusterStatus) bool {
	waits := layouts.GuardedWaits(st)
	return len(waits) > 0 && st.Guarded().Lost == 0 &&
		!slices.ContainsFunc(waits, func(w core.Wait) bool { return st.Member(w.Node).Status != core.Alive })
}

// StatusChange is a change of the health of another node, as this node sees it.
type StatusChange struct {
	Member string // ID of the other node
	// From and To are alive, suspected or dead, as in [Member]. From is none for a new member,
	// and To is none for a member that has left.
	From, To string
	Time     time.Time // when this node noticed the change
	// Missed is the number of changes that were dropped before this one, because the caller was
	// too slow. [Node.Status] has the present state.
	Missed int
}

// Subscribe returns the changes of the health of other nodes from now on. Nodes can see this
// differently.
//
//	changes, err := node.Subscribe(ctx)
//	if err != nil {
//		return err
//	}
//	for change := range changes {
//		log.Print(change.Member, " is ", change.To)
//	}
//
// The loop waits for the next change. It ends with ctx, or when the node has stopped and all
// earlier changes are returned. After a break, another loop can continue. The node never waits for
// the loop: it keeps up to 1024 changes and then drops the oldest ones, which StatusChange.Missed
// counts. For the state at the beginning, call [Node.Status] after Subscribe; a change may be in
// both.
//
// Each call is a separate subscription. End its ctx when you no longer need it. The error is
// ErrNotReady before Start, and ErrStopped after Stop.
func (n *Node) Subscribe(ctx context.Context) (iter.Seq[StatusChange], error) {
	changes, err := n.service.Watch(ctx)
	if err != nil {
		return nil, n.unavailable("subscribe", err)
	}
	return func(yield func(StatusChange) bool) {
		for c, missed := range changes {
			if !yield(StatusChange{
				Member: string(c.Peer), From: c.From.String(), To: c.To.String(), Time: c.Time, Missed: missed,
			}) {
				return
			}
		}
	}, nil
}
