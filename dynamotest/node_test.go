package dynamotest_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/dynamotest"
)

const ttl = time.Minute

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestKeysExpireInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		node := dynamotest.StartNode(t)
		_, err := node.Put(ctx, "value", []byte("v"), nil, dynamo.WithTTL(ttl))
		must(t, err)
		_, err = node.Collection("inbox").Put(ctx, "row", []byte("v"), nil, dynamo.WithTTL(ttl))
		must(t, err)
		_, err = node.Counter("counter", dynamo.WithTTL(ttl)).Add(ctx, 1)
		must(t, err)
		_, err = node.Guarded("guarded").Put(ctx, []byte("v"), dynamo.WithTTL(ttl))
		must(t, err)

		wantReads := func(want error) {
			t.Helper()
			got := make(map[string]error)
			_, got["value"] = node.Get(ctx, "value")
			_, got["row"] = node.Collection("inbox").Get(ctx, "row")
			_, got["counter"] = node.Expiry("counter").Time(ctx)
			_, got["guarded"] = node.Guarded("guarded").Get(ctx)
			for key, err := range got {
				if !errors.Is(err, want) {
					t.Errorf("%s: got %v, want %v", key, err, want)
				}
			}
		}
		time.Sleep(ttl - time.Second)
		wantReads(nil)
		time.Sleep(2 * time.Second)
		wantReads(dynamo.ErrKeyNotFound)
	})
}

func TestLockIsRenewedInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock, err := dynamotest.StartNode(t).Guarded("lock").Lock(t.Context(), dynamo.WithTTL(ttl))
		must(t, err)
		time.Sleep(3 * ttl)
		must(t, lock.Context().Err())
		must(t, lock.Unlock())
	})
}

func TestConfiguredNodeInRealTime(t *testing.T) {
	node := dynamotest.StartNode(t, func(cfg *dynamo.Config) { cfg.MaxValueBytes = 4 })
	_, err := node.Put(t.Context(), "key", []byte("fits"), nil)
	must(t, err)
	if _, err := node.Put(t.Context(), "key", []byte("too large"), nil); !errors.Is(err, dynamo.ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
}
