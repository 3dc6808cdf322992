package redis

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// onePeer is a cluster with the peer n2, which only answers requests for its clients.
type onePeer struct {
	Cluster

	agreed core.Format
	answer func(*core.ClientsAsk) *core.ClientsReply
}

func (p onePeer) Agreed() core.Format { return p.agreed }

func (p onePeer) RedisPeers() []core.RedisPeer {
	if p.agreed < core.FormatRedisClients {
		return nil
	}
	return []core.RedisPeer{{ID: "n2", Responsive: true}}
}

func (p onePeer) AskForClients(_ context.Context, _ id.Node, ask *core.ClientsAsk) *core.ClientsReply {
	return p.answer(ask)
}

func TestClientListFailsIfARunningNodeIsSilent(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.server.Cluster = onePeer{agreed: core.FormatRedisClients, answer: func(*core.ClientsAsk) *core.ClientsReply { return nil }}
		b.send("CLIENT LIST")
		b.wantReply("-TRYAGAIN the node n2 ")
	})
}

func TestRepliesBeforeTheAgreement(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.server.Cluster = onePeer{agreed: core.FormatRedisClients - 1}
		b.send("PUBSUB NUMSUB news")
		b.wantReply("-ERR PUBSUB is not supported until the upgrade")
		b.send("CLIENT LIST")
		b.wantReply("id=")
	})
}

func TestManyClientsComeInPages(t *testing.T) {
	withStepper(t, func(b *stepper) {
		const clients = 5000
		for range clients - 1 {
			here, there := net.Pipe()
			b.t.Cleanup(func() { _ = here.Close() })
			go b.server.serve(there, func() {})
		}
		synctest.Wait()
		pages := 0
		b.server.Cluster = onePeer{agreed: core.FormatRedisClients, answer: func(ask *core.ClientsAsk) *core.ClientsReply {
			pages++
			return b.server.answerClientsAsk(ask) // so each client is listed twice
		}}
		b.send("CLIENT LIST")
		listed := map[int64]int{}
		for line := ""; line != "\r\n"; {
			var err error
			if line, err = b.replies.ReadString('\n'); err != nil || strings.HasPrefix(line, "-") {
				b.t.Fatal(line, err)
			}
			var number int64
			if _, err := fmt.Sscanf(line, "id=%d", &number); err == nil {
				listed[number]++
			}
		}
		for number, times := range listed {
			if times != 2 {
				b.t.Errorf("the client %d is listed %d times", number, times)
			}
		}
		if len(listed) != clients || pages < 2 {
			b.t.Errorf("%d pages have %d clients", pages, len(listed))
		}
	})
}
