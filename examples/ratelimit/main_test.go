//go:build long

package main

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/examples/internal/demo"
	"github.com/dynamo-kv/dynamo/examples/internal/demotest"
)

func Example() {
	if err := demo.Run("", run); err != nil {
		fmt.Println(err)
	}
	// Output:
	// ada: allowed
	// ada: allowed
	// ada: allowed
	// ada: refused
	// bob: allowed
	// a minute later
	// ada: allowed
}

type allowFunc func(ctx context.Context, user string, now time.Time) (bool, error)

func TestLimiter(t *testing.T) {
	nodes := demotest.Cluster(t)
	t.Run("node", func(t *testing.T) { checkLimiter(t, nodes[0], Limiter{nodes[0], 3, time.Hour}.Allow) })
	t.Run("client", func(t *testing.T) {
		checkLimiter(t, nodes[0], Limiter{demotest.Client(t, nodes[1]), 3, time.Hour}.Allow)
	})
}

// checkLimiter checks a limiter that allows three requests in each hour.
func checkLimiter(t *testing.T, db demo.DB, allow allowFunc) {
	ada, bob := t.Name()+" ada?#/../", t.Name()+" bob"
	start := time.Unix(1000*3600, 0)
	for i, r := range []struct {
		user    string
		after   time.Duration
		allowed bool
	}{
		{ada, 0, true},
		{ada, 0, true},
		{ada, time.Minute, true},
		{ada, time.Minute, false},
		{bob, time.Minute, true},
		{ada, time.Hour - time.Second, false},
		{ada, time.Hour, true}, // although she has never paused
	} {
		if allowed, err := allow(t.Context(), r.user, start.Add(r.after)); err != nil || allowed != r.allowed {
			t.Fatalf("request %d: allowed is %v (%v); want %v", i+1, allowed, err, r.allowed)
		}
	}
	expires, err := db.Expiry("rate:" + ada + ":1000").Time(t.Context())
	if left := time.Until(expires); err != nil || left <= time.Hour || left > 2*time.Hour {
		t.Errorf("the counter expires in %v (%v); want one to two windows", left, err)
	}
}

func TestOnlyOwnKeysChange(t *testing.T) {
	demotest.CheckOwnKeys(t, func(addr string) error { return demo.Run(addr, run) })
}
