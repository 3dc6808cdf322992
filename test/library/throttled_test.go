//go:build long || race || simbugs

package library

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
)

// The storage engine learns that requests are slow, and that they are fast again.
func TestVirtualThrottledEngine(t *testing.T) {
	slow := func(c *dynamo.Config) {
		c.N, c.R, c.W = 1, 1, 1
		c.Admission.LatencyThreshold = time.Millisecond // a fifth of what the disk takes
		c.Admission.Window = 10
	}
	inLab(t, 1, 1, slow, func(t *testing.T, l *lab) {
		h := l.hosts[0]
		throttled := testaccess.Service(h.node).Throttled
		for range 20 {
			put(t, h.node, "k", "v", nil, dynamo.Overwrite())
		}
		l.await("the engine to hear that requests are slow", throttled)
		h.slow.Store(false)
		for range 20 {
			put(t, h.node, "k", "v", nil, dynamo.Overwrite())
		}
		l.await("the engine to hear that they are not", func() bool { return !throttled() })
	})
}
