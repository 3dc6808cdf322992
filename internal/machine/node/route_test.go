package node_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Requests go to the shard of their partition, and replies to the event loop that has sent the request.
func TestRoute(t *testing.T) {
	const shards = 4
	of := func(shard int) core.ReqID { return core.NewReqID(shard, core.MachineCoordinator, 1, 1) }
	for _, c := range []struct {
		name string
		e    core.Envelope
		want int
	}{
		{"request", core.Envelope{Req: of(1), Partition: 10, Msg: &core.Read{}}, 2},
		{"reply", core.Envelope{Req: of(3), Partition: 10, Reply: true, Msg: &core.ReadReply{}}, 3},
		{"reply to an unknown shard", core.Envelope{Req: of(shards), Reply: true, Msg: &core.ReadReply{}}, -1},
		{"gossip", core.Envelope{Req: of(1), Partition: 10, Msg: &core.Gossip{}}, -1},
		{"gossip reply", core.Envelope{Req: of(1), Reply: true, Msg: &core.GossipReply{}}, -1},
	} {
		if got := node.Route(&c.e, shards); got != c.want {
			t.Errorf("%s: goes to %d; want %d", c.name, got, c.want)
		}
	}
}
