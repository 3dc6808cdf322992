//go:build curl

package main

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/examples/internal/demotest"
)

func TestLimiterOverHTTP(t *testing.T) {
	nodes := demotest.Cluster(t)
	script := demotest.Shell(t, "limiter.sh", nodes[2], "LIMIT=3", "WINDOW=3600")
	checkLimiter(t, nodes[0], func(ctx context.Context, user string, now time.Time) (bool, error) {
		_, code, err := script(ctx, "allow", user, fmt.Sprint(now.Unix()))
		return code == 0, err
	})
}
