package transport

import (
	"context"
	"sync"
	"time"
)

// watchInterval is the time between two checks of watch. It must be much shorter than Silence.
const watchInterval = time.Second

// Pauses counts how often this process was suspended for longer than Silence, by SIGSTOP
// or with its machine. Messages that it had received or was about to send may then be older
// than their deadlines show, because the remaining time is converted only when a message is
// decoded.
type Pauses struct {
	mono func() time.Duration

	mu    sync.Mutex
	last  time.Duration // time of the latest call of Now
	count uint64
}

// NewPauses returns a counter that uses the clock mono.
func NewPauses(mono func() time.Duration) *Pauses { return &Pauses{mono: mono, last: mono()} }

// Now returns the number of pauses so far. It measures the time between its calls, so it
// must be called at least every watchInterval, by any goroutine.
func (c *Pauses) Now() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.mono()
	if now-c.last > Silence {
		c.count++
	}
	c.last = max(c.last, now)
	return c.count
}

// watch calls Now regularly until ctx ends, so that pauses are also detected without
// messages.
func (c *Pauses) watch(ctx context.Context) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			c.Now()
		}
	}
}
