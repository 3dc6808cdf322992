//go:build long || race || simbugs

package library

import (
	"context"
	"errors"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// A stopped node is first suspected, then dead, and alive when it starts again with another address.
func TestSubscribe(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(2)
		nodes := testnode.StartCluster(t, 2, c)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		changes, err := nodes[0].Subscribe(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if err := nodes[1].Stop(); err != nil {
			t.Fatal(err)
		}
		seen := map[string]bool{}
		for change := range changes {
			if change.Member != "n2" || change.Missed != 0 || change.Time.IsZero() {
				t.Fatalf("change %+v", change)
			}
			seen[change.To] = true
			if change.To == "dead" {
				break
			}
		}
		if !seen["dead"] {
			t.Fatalf("n2 is not dead; it was %v", seen)
		}
		if got := nodes[0].Status().Members[1].Status; got != "dead" {
			t.Errorf("the status says that n2 is %s", got)
		}
		c.Seeds = []string{nodes[0].Addr()}
		testnode.Start(t, "n2", c)
		for change := range changes { // continues after the changes of the first loop
			if change.From == "dead" && change.To == "alive" {
				return
			}
		}
		t.Error("n2 has returned and is not alive")
	})
}

func TestSubscriptionEndsWithTheNode(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, err := testnode.New(t, "n1", testnode.AnyPort, testnode.Config(1))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := n.Subscribe(t.Context()); !errors.Is(err, dynamo.ErrNotReady) {
			t.Errorf("before the start: %v", err)
		}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		changes, err := n.Subscribe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		for change := range changes {
			t.Errorf("a single node reports %+v", change)
		}
		if _, err := n.Subscribe(t.Context()); !errors.Is(err, dynamo.ErrStopped) {
			t.Errorf("after the stop: %v", err)
		}
	})
}
