package antientropy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// slowLinks delays large messages. Each node receives them one after another. Small messages are not
// delayed.
type slowLinks struct {
	*cluster
	rate    int                      // bytes per second
	free    map[string]time.Duration // by receiver, when it has received the last large message
	delayed []arrival
	bytes   int // of all large messages
}

type arrival struct {
	at time.Duration
	e  core.Envelope
}

func newSlowLinks(c *cluster, rate int) *slowLinks {
	l := &slowLinks{cluster: c, rate: rate, free: map[string]time.Duration{}}
	c.drop = func(e *core.Envelope) bool {
		size := wire.Size(e)
		if size <= id.LargeBytes {
			return false
		}
		l.bytes += size
		at := max(c.Now, l.free[string(e.To)]) + time.Duration(size)*time.Second/time.Duration(rate)
		l.free[string(e.To)] = at
		l.delayed = append(l.delayed, arrival{at, *e})
		return true
	}
	return l
}

func (l *slowLinks) run(d time.Duration) {
	const step = 100 * time.Millisecond
	for end := l.Now + d; l.Now < end; l.cluster.run(step) {
		waiting := l.delayed[:0]
		for _, a := range l.delayed {
			if a.at <= l.Now {
				l.Queue = append(l.Queue, a.e)
			} else {
				waiting = append(waiting, a)
			}
		}
		l.delayed = waiting
	}
}

// Large sets are exchanged even if they take much longer than the usual timeout. Small sets do not wait
// for them.
func TestLargeSetsOverSlowLinks(t *testing.T) {
	const large, size = 12, 2 << 20
	for _, tt := range []struct {
		rate, most int // bytes per second, and how often each set may be sent on average
	}{{1 << 20, 2}, {256 << 10, 3}} {
		c := newCluster(t, 16, 2, 1, 1)
		for i := range large {
			c.put(i%2, fmt.Sprintf("large-%d", i), strings.Repeat("x", size))
		}
		c.put(0, "both", strings.Repeat("a", size))
		c.put(1, "both", strings.Repeat("b", size))
		const small = 200
		for i := range small {
			c.put(i%2, fmt.Sprintf("small-%d", i), "v")
		}
		l := newSlowLinks(c, tt.rate)
		l.run(20 * time.Minute)
		c.requireEqual(large + 1 + small)
		if most := tt.most * (large + 3) * size; l.bytes > most {
			t.Errorf("%d bytes of large sets are sent at %d bytes per second; want at most %d", l.bytes, tt.rate, most)
		}
	}
}
