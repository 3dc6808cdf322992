package client_test

import (
	"context"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// connect returns a client that gets the addresses of these nodes. It is closed at the end
// of the test. A nil cfg means patient.
func connect(tb testing.TB, cfg *client.Config, nodes ...*dynamo.Node) *client.Client {
	tb.Helper()
	if cfg == nil {
		cfg = patient()
	}
	if cfg.Dial == nil && testnode.Network(tb) != nil {
		cfg.Dial = testnode.Dialer(tb)
	}
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addr())
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	c, err := client.New(ctx, addrs, cfg)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(c.Close)
	return c
}
