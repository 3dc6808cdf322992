//go:build long || race || simbugs

package library

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/store"
)

// The limit is that of the node which gets the write. Another owner stores the value and returns it, whatever its own limit is.
func TestLargeGuardedValue(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		raised := testnode.Config(2)
		raised.MaxValueBytes = clientop.MaxGuardedBytes
		n1, n2 := testnode.Start(t, "n1", raised), testnode.Start(t, "n2", testnode.Config(2))
		if err := n2.Join([]string{n1.Addr()}); err != nil {
			t.Fatal(err)
		}
		testnode.AwaitReady(t, n1)
		testnode.AwaitReady(t, n2)

		ctx, largest := t.Context(), strings.Repeat("v", clientop.MaxGuardedBytes)
		version := must(connect(t, n1).Guarded("k").Put(ctx, []byte(largest)))(t)
		wantGuarded(t, connect(t, n2).Guarded("k"), largest, version)
		wantError(t, errorOf(n1.Guarded("k").Put(ctx, []byte(largest+"v"))), store.ErrTooLarge)
		wantError(t, errorOf(n2.Guarded("k").Put(ctx, []byte(largest))), store.ErrTooLarge)
	})
}
