package released

import (
	"context"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// patience is the time limit for waiting. It is much longer than any wait should take.
const patience = 5 * time.Minute

// withLowThresholds adds free-space thresholds to a node's arguments, so that its answers do not depend on the machine's disk.
func withLowThresholds(args []string) []string {
	return append([]string{"--room-low-bytes", "67108864", "--room-full-bytes", "33554432"}, args...)
}

// NewCluster returns three nodes with N=2, so that there is a fallback for each key.
func NewCluster(program, folder string, args ...string) procs.Cluster {
	return procs.NewCluster(program, folder, 3, append([]string{
		"--n", "2", "--r", "2", "--w", "2", "--partitions", "16", "--shards", "2",
		"--layout-delay", "0s", "--anti-entropy-interval", "300ms", "--request-timeout", "1m",
	}, withLowThresholds(args)...)...)
}

// Start starts a cluster and waits until it is stable. The caller must close it, also after an error.
func Start(ctx context.Context, c procs.Cluster, listen string) error {
	if err := c.Start(ctx, listen); err != nil {
		return err
	}
	return AwaitStable(ctx, c)
}

// StartAlone starts a cluster of one node, n1, and waits until it serves.
func StartAlone(ctx context.Context, program, folder string, args ...string) (*procs.Node, error) {
	n := procs.NewCluster(program, folder, 1, append([]string{
		"--n", "1", "--r", "1", "--w", "1", "--partitions", "16", "--layout-delay", "0s", "--request-timeout", "1m",
	}, withLowThresholds(args)...)...)[0]
	if err := n.Start(ctx, procs.AnyPort); err != nil {
		return nil, err
	}
	if err := AwaitServing(ctx, n); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// AwaitServing waits until a node serves.
func AwaitServing(ctx context.Context, n *procs.Node) error {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("still waiting for %s to serve", n.ID))
	defer cancel()
	return n.Serves(ctx)
}

// AwaitStable waits until the cluster is stable in the view of every node.
func AwaitStable(ctx context.Context, c procs.Cluster) error {
	return AwaitStatus(ctx, c, "to see a stable cluster", func(s *nodestatus.Status) bool { return Stable(s, len(c)) })
}

// Stable reports whether a node sees a settled cluster of that many members, and has no hints and no unowned keys. If
// the cluster has guarded keys, all must be available and stay with their owners.
func Stable(s *nodestatus.Status, members int) bool {
	if g := s.Guarded; g != nil && (g.Changing || g.Unavailable > 0) {
		return false
	}
	return testclient.Unsettled(s, members) == nil && s.UnownedPartitions == 0 && len(s.Hints.Pending) == 0
}

// AwaitStatus waits until the status of each of these nodes is as it should be.
func AwaitStatus(ctx context.Context, nodes procs.Cluster, what string, ok func(*nodestatus.Status) bool) error {
	for _, n := range nodes {
		if err := Await(ctx, n.ID+" "+what, func() error {
			s, err := testclient.At(n.Addr).Status(ctx)
			if err == nil && !ok(&s) {
				err = fmt.Errorf("its status is %+v", s)
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// Await repeats a step until it returns nil.
func Await(ctx context.Context, what string, step func() error) error {
	if err := eventually.Within(ctx, patience, eventually.Pause, step); err != nil {
		return fmt.Errorf("still waiting for %s: %w", what, err)
	}
	return nil
}
