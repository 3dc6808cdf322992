package runtime_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A node works while all its loops make steps, also without its peers. A loop that its disk blocks
// makes none.
func TestWorking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := blockedEngine{reads: make(chan struct{}, 1), release: make(chan struct{})}
		c := h.alone(t, nil)
		n := c.nodes[0]
		working := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return n.Working(ctx)
		}
		if err := working(); err != nil {
			t.Error(err)
		}
		written := make(chan struct{})
		go func() {
			defer close(written)
			c.put(0, "k", "v")
		}()
		<-h.reads
		for range 3 { // the later calls wait for the same step as the first one
			if err := working(); err == nil || !strings.Contains(err.Error(), "of 5 is making no progress") {
				t.Errorf("a loop is blocked, and the result is %v", err)
			}
		}
		close(h.release)
		<-written
		if err := working(); err != nil {
			t.Errorf("after the loop has continued: %v", err)
		}
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
		if err := working(); err != nil {
			t.Errorf("after the stop: %v", err)
		}
	})
}
