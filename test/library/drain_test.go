//go:build long || race || simbugs

package library

import (
	"context"
	"errors"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestLeaveDatacentre(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		start := func(datacentre string, seeds ...string) *dynamo.Node {
			cfg := testnode.Config(1)
			cfg.Datacentre, cfg.Seeds = datacentre, seeds
			return testnode.Start(t, datacentre, cfg)
		}
		eu := start("eu")
		us := start("us", eu.Addr())
		testnode.AwaitReady(t, us)
		awaitLayout(t, eu)
		if _, err := us.SetDatacentreReplicas(ctx, map[string]int{"eu": 1, "us": 1}); err != nil {
			t.Fatal(err)
		}
		awaitLayout(t, us)
		fill(t, us)
		for name, want := range map[string]error{"": dynamo.ErrInvalidRequest, "eu": dynamo.ErrChangeRefused, "ap": dynamo.ErrChangeRefused} {
			if _, err := us.LeaveDatacentre(ctx, name); !errors.Is(err, want) {
				t.Errorf("LeaveDatacentre(%q): %v; want %v", name, err, want)
			}
		}
		if _, err := us.LeaveDatacentre(ctx, "us"); err != nil {
			t.Fatal(err)
		}
		var last dynamo.Drain
		if err := us.AwaitDrained(ctx, func(d dynamo.Drain) { last = d }); err != nil {
			t.Fatal(err)
		}
		if st := us.Status(); st.Serving || !last.Drained || st.Drain != last || !st.Replication[0].Measured {
			t.Errorf("the last progress is %+v, and the status %+v", last, st)
		}
		wantKeys(t, eu)
		if _, err := us.Get(ctx, "k"); !errors.Is(err, dynamo.ErrNotReady) {
			t.Errorf("a get in the drained datacentre: %v", err)
		}
		if _, err := us.CancelChange(ctx); err != nil {
			t.Fatal(err)
		}
		testnode.AwaitReady(t, us)
		wantKeys(t, us)
		if err := us.AwaitDrained(ctx, nil); !errors.Is(err, dynamo.ErrChangeRefused) {
			t.Errorf("AwaitDrained after the cancellation: %v", err)
		}
	})
}
