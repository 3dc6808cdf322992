package redis_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestOperatorSeesOrderWaits(t *testing.T) {
	long.Only(t)
	testnode.UseSockets(t, "the poller reads only sockets")
	nodes := testnode.StartCluster(t, 3, testnode.Config(3, func(c *dynamo.Config) { c.RedisUnordered = "2-15" }))
	c := connectGuarded(t, nodes[1])
	const keys = 5 // too few for a block
	var pipeline strings.Builder
	for i := range keys {
		pipeline.WriteString(encode("INCR", fmt.Sprint(i)))
	}
	for _, database := range []string{"1", "2"} {
		c.want("+OK", "SELECT", database)
		for round := range 80 {
			c.send(pipeline.String())
			for range keys {
				if got := c.reply(); got != fmt.Sprint(":", round+1) {
					t.Fatalf("INCR in database %s gets %s", database, got)
				}
			}
		}
	}
	if waits := nodes[1].Status().RedisOrderWaits; len(waits) != 1 || waits[0].Database != 1 || waits[0].Client != c.conn.LocalAddr().String() {
		t.Errorf("the status has %v; want this client in database 1", waits)
	}
	wantInPage(t, nodes[0], "/v1/status?all=true", `"redis_order_waits":[{"database":1,`)
	wantInPage(t, nodes[0], "/v1/overview", "add it to --redis-unordered", "an unlock can then overtake")
}
