package runtime_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

func TestSilentPeerIsSoonNotAskedForScripts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute) // the members agree on the format
		go c.nodes[1].AnswerScriptAsks(t.Context(), func(ask *core.ScriptAsk) *core.ScriptReply {
			return &core.ScriptReply{Found: true, Source: ask.SHA[:1]}
		})
		ask := func(peer id.Node) *core.ScriptReply {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return c.nodes[0].AskForScript(ctx, peer, &core.ScriptAsk{SHA: [20]byte{'x'}})
		}
		if peers := c.nodes[0].ScriptPeers(); len(peers) != 2 {
			t.Fatalf("the peers are %v", peers)
		}
		c.network.Isolate("n3")
		if reply := ask("n2"); reply == nil || string(reply.Source) != "x" {
			t.Errorf("the reply is %+v", reply)
		}
		if reply := ask("n3"); reply != nil {
			t.Errorf("the silent peer has answered %+v", reply)
		}
		time.Sleep(3 * time.Second)
		if peers := c.nodes[0].ScriptPeers(); !slices.Equal(peers, []id.Node{"n2"}) {
			t.Errorf("the peers are %v", peers)
		}
	})
}
