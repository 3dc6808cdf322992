package redis_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// DBSIZE follows each kind of write at once, at all nodes, and also while a node is down.
func TestDBSizeHasAllAcknowledgedWrites(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		writer, other := connect(t, nodes[0].Addr()), connect(t, nodes[1].Addr())
		writer.play([]step{{"SELECT 2", "+OK"}, {"SET elsewhere v", "+OK"}, {"SELECT 0", "+OK"}})
		for i := range 20 {
			if i == 10 {
				if err := nodes[2].Stop(); err != nil {
					t.Fatal(err)
				}
			}
			key := strconv.Itoa(i)
			writer.want("+OK", "MSET", "a"+key, "v", "b"+key, "v", "c"+key, "v")
			other.want(fmt.Sprint(":", 2*i+3), "DBSIZE")
			writer.want(":1", "DEL", "b"+key)
			other.want(fmt.Sprint(":", 2*i+2), "DBSIZE")
		}
		writer.want("+OK", "FLUSHDB")
		other.play([]step{{"DBSIZE", ":0"}, {"SELECT 2", "+OK"}, {"DBSIZE", ":1"}})
	})
}
