//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// A value that is put through any node can be read through every node, until it is deleted.
func TestVirtualPutAndGet(t *testing.T) {
	inLab(t, 5, 4, nil, func(t *testing.T, l *lab) {
		for i, through := range l.hosts {
			key := fmt.Sprint("key-", i)
			seen := put(t, through.node, key, "v", nil)
			for _, h := range l.hosts {
				wantValues(t, get(t, h.node, key), "v")
			}
			if _, err := through.node.Delete(t.Context(), key, seen); err != nil {
				t.Fatal(err)
			}
			for _, h := range l.hosts {
				if _, err := h.node.Get(t.Context(), key); !errors.Is(err, dynamo.ErrKeyNotFound) {
					t.Errorf("%s through %s after the delete: %v", key, h.name, err)
				}
			}
		}
	})
}

// Each machine in turn loses its power while clients work, and returns with the data that its disk
// has synced.
func TestVirtualPowerCuts(t *testing.T) {
	long.Only(t)
	inLab(t, 5, 5, nil, func(t *testing.T, l *lab) {
		stop := l.work()
		for i := range l.hosts {
			l.pass(3 * time.Second)
			l.awaitSync(i)
			l.powerOff(i)
			l.pass(time.Duration(l.rng.IntN(15_000)) * time.Millisecond)
			l.powerOn(i)
		}
		l.pass(3 * time.Second)
		stop()
		l.check()
	})
}

// All machines lose their power at the same moment.
func TestVirtualBlackout(t *testing.T) {
	inLab(t, 4, 6, nil, func(_ *testing.T, l *lab) {
		l.blackouts()
		l.check()
	})
}

// blackouts cuts the power of all machines at the same moment, a few times, while clients work.
func (l *lab) blackouts() {
	stop := l.work()
	for range 3 {
		l.pass(5 * time.Second)
		l.awaitSync(l.rng.IntN(len(l.hosts)))
		for i := range l.hosts {
			l.powerOff(i)
		}
		for i := range l.hosts {
			l.powerOn(i)
		}
	}
	l.pass(15 * time.Second)
	stop()
}

// Nodes restart cleanly, one after the other, as for an upgrade.
func TestVirtualRollingRestart(t *testing.T) {
	inLab(t, 4, 7, nil, func(t *testing.T, l *lab) {
		stop := l.work()
		for i := range l.hosts {
			l.pass(3 * time.Second)
			l.restart(i)
		}
		l.pass(3 * time.Second)
		stop()
		l.check()
	})
}
