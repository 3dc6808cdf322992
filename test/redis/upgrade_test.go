package redis

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// TestUpgrade upgrades a cluster of release 0.4 node by node. Sorted sets and channels are refused until the last node can read them.
func TestUpgrade(t *testing.T) {
	ctx := t.Context()
	older, err := released.Cached(ctx, released.FourthCommit)
	must(t, err)
	nodes := procs.NewCluster(older, t.TempDir(), 3, "--partitions", "8", "--request-timeout", "20s")
	t.Cleanup(nodes.Close)
	must(t, released.Start(ctx, nodes, procs.AnyPort))
	db := connect(t, "tcp", nodes[0].Addr, 2)
	for i, n := range nodes {
		if i > 0 {
			for _, command := range [][]any{{"ZADD", "z", 1, "a"}, {"PUBLISH", "news", "a"}, {"SUBSCRIBE", "news"}} {
				await(t, "the command is refused", func() error {
					err := db.Do(ctx, command...).Err()
					if err == nil {
						t.Fatalf("%v works beside an older release", command)
					}
					if redis.HasErrorPrefix(err, "unsupported") {
						return nil
					}
					return err
				})
			}
		}
		must(t, n.Stop(ctx))
		n.Program = program
		restart(t, n)
	}
	if shown := refusalsInStatus(t, nodes[0].Addr); len(shown) != 3 {
		t.Errorf("the status shows %q", shown)
	}
	await(t, "the first sorted set makes the members agree", func() error { return db.Do(ctx, "ZADD", "z", 1, "a").Err() })
	must(t, db.Publish(ctx, "news", "a").Err())
}
