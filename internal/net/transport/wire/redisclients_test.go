package wire

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

func TestMalformedMessagesAboutRedisClients(t *testing.T) {
	for name, counts := range map[string][]byte{
		"an unknown kind": {2, 1, 0},
		"a short name":    {0, 1, 5, 'a'},
		"a long name":     encodeSubscriberCounts([]core.SubscriberCount{{Name: strings.Repeat("a", id.MaxKeyBytes+1)}}),
		"a large count":   encodeSubscriberCounts([]core.SubscriberCount{{Count: maxSubscriberCount + 1}}),
		"too many counts": encodeSubscriberCounts(make([]core.SubscriberCount, core.MaxSubscribersBytes)),
	} {
		if _, err := subscribers(&peerpb.Subscribers{Counts: counts}); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
	for _, in := range []*peerpb.ClientsAsk{{User: strings.Repeat("a", maxUserBytes+1)}, {After: 1 << 63}} {
		if _, err := clientsAsk(in); err == nil {
			t.Errorf("a user of %d bytes with the ID %d is accepted", len(in.User), in.After)
		}
	}
	for _, in := range []*peerpb.ClientsReply{{Lines: make([]byte, core.MaxClientLinesBytes+1)}, {Next: 1 << 63}} {
		if _, err := clientsReply(in); err == nil {
			t.Errorf("%d bytes with the ID %d are accepted", len(in.Lines), in.Next)
		}
	}
}
