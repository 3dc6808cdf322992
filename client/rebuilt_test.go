package client_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// If only another cluster answers at the addresses of a client, its calls fail with a final error. They work again if its own
// cluster returns.
func TestRebuiltCluster(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		own, rebuilt := testnode.StartCluster(t, 1, testnode.Config(1))[0], testnode.StartCluster(t, 1, testnode.Config(1))[0]
		var target atomic.Value
		target.Store(own.Addr())
		cut, cfg := newCutter(t), patient()
		cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) { return cut.dial(ctx, target.Load().(string)) }
		c := connect(t, cfg, own)
		put := func() error {
			_, err := c.Put(t.Context(), key, nil, nil, client.Overwrite())
			return err
		}
		if err := put(); err != nil {
			t.Fatal(err)
		}

		target.Store(rebuilt.Addr())
		cut.all()
		if err := put(); !errors.Is(err, client.ErrOtherCluster) || client.IsTemporary(err) {
			t.Fatalf("a put ends with %v", err)
		}
		for event, err := range c.Collection("c").Watch(t.Context(), "") {
			if !errors.Is(err, client.ErrOtherCluster) {
				t.Fatalf("a watch yields %+v, %v", event, err)
			}
		}
		if _, err := rebuilt.Get(t.Context(), key); !errors.Is(err, client.ErrKeyNotFound) {
			t.Errorf("the other cluster has got the put: %v", err)
		}

		target.Store(own.Addr())
		eventually.True(t, "a put succeeds", func() bool { return put() == nil })
	})
}
