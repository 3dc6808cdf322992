package store

import (
	"context"
	"time"
)

// LockWithWallClock is Lock on a machine whose wall clock is ahead by what the function returns.
func (g *Guarded) LockWithWallClock(ctx context.Context, ahead func() time.Duration) (*Lock, error) {
	return g.lock(ctx, true, nil, func() instant {
		now := readClocks()
		return instant{now.monotonic, now.wall.Add(ahead())}
	})
}
