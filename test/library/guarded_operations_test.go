//go:build long || race || simbugs

package library

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// The backup finds the lock released. The old cluster then changes its owners, and issues another token.
func TestTokensGrowAfterRestore(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		ctx, from, to := t.Context(), testnode.StartAlone(t), testnode.Start(t, "n9", testnode.Config(1))
		token := func(n *dynamo.Node) uint64 {
			t.Helper()
			version := must(n.Guarded("lock").Put(ctx, nil, dynamo.IfMissing()))(t)
			must(n.Guarded("lock").Delete(ctx, dynamo.IfVersion(version)))(t)
			return version
		}
		first, path := token(from), filepath.Join(t.TempDir(), "full.bak")
		nodes, st := nodesOf(t, from)
		must(backup.Take(ctx, &backup.TakeOptions{Nodes: nodes, Status: st, Path: path, Progress: func(backup.Progress) {}}))(t)
		joins := testnode.Config(1)
		joins.Seeds = []string{from.Addr()}
		testnode.Start(t, "n2", joins)
		until(t, from, "second owner", func(s dynamo.Status) bool { return memberOf(s, "n2").State == "active" && s.Layout.Stable })
		last := token(from)

		nodes, _ = nodesOf(t, to)
		restore := func() uint64 { // returns the next token
			t.Helper()
			must(backup.Restore(ctx, &backup.RestoreOptions{Nodes: nodes, Paths: []string{path}, Progress: func(uint64, int64, int64) {}}))(t)
			return token(to)
		}
		next := restore()
		wantGrowing(t, first, last, next)
		if again := restore(); core.Ballot(again).Guard() != core.Ballot(next).Guard() {
			t.Errorf("a second restore has skipped from %d to %d", next, again)
		}
	})
}

// A node with guarded keys gets two more nodes, which copy slowly. When the wait has ended, it may be lost.
func TestVirtualWaitsIncludeGuardedKeys(t *testing.T) {
	for name, wait := range map[string]func(context.Context, *dynamo.Node) error{
		"AwaitLayout": func(ctx context.Context, n *dynamo.Node) error { return n.AwaitLayout(ctx, nil) },
		"Ready":       func(ctx context.Context, n *dynamo.Node) error { return n.Ready(ctx) },
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, 0, 6, nil, func(t *testing.T, l *lab) {
				c := dynamo.DefaultConfig()
				c.Partitions, c.Shards, c.Admission.MaxSlots, c.Admission.BytesPerSecond = 4, 1, 1, 64<<10
				l.add(clone(c))
				ctx, first, value := t.Context(), l.hosts[0].node, strings.Repeat("v", 16<<10)
				l.awaitGuarded(first, "key-0")
				versions := make([]uint64, guardedKeys)
				for i := range versions {
					versions[i] = must(first.Guarded(fmt.Sprint("key-", i)).Put(ctx, []byte(value)))(t)
				}
				c.Seeds = []string{"n1:7171"}
				l.add(clone(c))
				l.add(clone(c))
				l.await("three owners", func() bool { return first.Status().Layout.Owners == 3 })
				if err := wait(ctx, first); err != nil {
					t.Fatal(err)
				}
				l.powerOff(0)
				l.awaitGuarded(l.hosts[1].node, "key-0")
				for i, version := range versions {
					wantGuarded(t, l.hosts[1].node.Guarded(fmt.Sprint("key-", i)), value, version)
				}
				<-l.hosts[0].ended
			})
		})
	}
}

// During a cut, one node may leave each of two datacentres. A second one stays, so that guarded keys have a majority
// when the cut ends.
func TestVirtualLeaveDuringCut(t *testing.T) {
	long.Only(t)
	const eu, machines = 6, 11 // the larger datacentre becomes the first one, which decides on the owners
	started := 0
	inLab(t, machines, 7, func(c *dynamo.Config) {
		c.Datacentre, c.Shards = "eu", 1
		if started++; started > eu {
			c.Datacentre = "us"
		}
	}, func(t *testing.T, l *lab) {
		ctx, versions := t.Context(), map[string]uint64{}
		must(l.hosts[0].node.SetDatacentreReplicas(ctx, map[string]int{"eu": 3, "us": 3}))(t)
		awaitLayout(t, l.hosts[0].node)
		l.pass(time.Minute) // the other nodes of us join its founders
		l.await("a stable cluster", l.rests)
		incrementAll(t, l.hosts[0].node, 1, versions)
		l.split(0, 1, 2, 3, 4, 5)
		l.await("both sides to see the cut", func() bool { return l.statusAt(0, machines-1) == "dead" && l.statusAt(eu, 0) == "dead" })

		hasLeft := func(i int) bool { return memberOf(l.hosts[i].node.Status(), l.hosts[i].name).State == "left" }
		stop := func(i int) {
			l.await(l.hosts[i].name+" to leave", func() bool { return hasLeft(i) })
			l.stop(l.hosts[i].node, l.hosts[i].slow)
			l.hosts[i].node = nil
		}
		for _, i := range []int{eu - 1, machines - 1} {
			must(l.hosts[i].node.Leave(ctx, l.hosts[i].name))(t)
			stop(i)
		}
		second := l.hosts[machines-2]
		must(second.node.Leave(ctx, second.name))(t)
		limited, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		if err := second.node.AwaitLayout(limited, nil); hasLeft(machines-2) || !strings.Contains(fmt.Sprint(err), "guarded keys have no majority") {
			t.Errorf("the second node has left, or waits with %v", err)
		}

		l.net.Heal()
		stop(machines - 2)
		awaitLayout(t, l.hosts[0].node)
		incrementAll(t, l.hosts[0].node, 2, versions)
	})
}
