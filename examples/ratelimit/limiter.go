package main

import (
	"context"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

// Limiter allows each user Limit requests in each Window.
//
// The limit is approximate. Concurrent requests can get the same count, and each side of a divided
// cluster counts on its own. Do not use it for a quota that must never be exceeded.
type Limiter struct {
	DB     store.Store // an embedded node or a client
	Limit  int64
	Window time.Duration // whole seconds
}

// Allow counts a request, and reports whether it is within the limit. If the cluster cannot count it,
// the caller decides whether to serve it.
func (l Limiter) Allow(ctx context.Context, user string, now time.Time) (bool, error) {
	// The window is a part of the key. The TTL only removes old counters: each request sets it
	// anew, so it would never end the window of a user who keeps trying.
	key := fmt.Sprintf("rate:%s:%d", user, now.Unix()/int64(l.Window.Seconds()))
	count, err := l.DB.Counter(key, store.WithTTL(2*l.Window)).Add(ctx, 1)
	return err == nil && count <= l.Limit, err
}
