//go:build long || race || simbugs

package library

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
)

// Two nodes of five are down, so many keys lack two owners. All puts and gets succeed. When the two
// nodes return, hints alone deliver the writes that they have missed, although a node with hints
// loses its power meanwhile.
func TestVirtualHints(t *testing.T) {
	inLab(t, 5, 10, func(c *dynamo.Config) { c.AntiEntropyInterval = 0 }, func(t *testing.T, l *lab) {
		const keys = 200
		l.powerOff(3)
		l.powerOff(4)
		l.await("all others to consider n4 and n5 dead", func() bool {
			for i := range 3 {
				if l.statusAt(i, 3) != "dead" || l.statusAt(i, 4) != "dead" {
					return false
				}
			}
			return true
		})
		u := l.user(0)
		for i := range keys {
			key := fmt.Sprint("missed-", i)
			if err := u.put(i%3, key, false); err != nil {
				t.Errorf("put of %s: %v", key, err)
			}
			if err := u.read((i+1)%3, key, false); err != nil {
				t.Errorf("get of %s: %v", key, err)
			}
		}
		stop := l.work() // because the checks need some operations of each kind
		l.pass(20 * time.Second)
		stop()
		hints := func(i int) (n uint64) {
			for _, pending := range l.hosts[i].node.Status().Hints.Pending {
				n += pending
			}
			return n
		}
		before := hints(0)
		if before == 0 {
			t.Fatal("n1 has no hints, so the test is void")
		}
		l.powerOn(3)
		l.powerOn(4)
		for hints(0) == before {
			l.pass(time.Millisecond)
		}
		left := hints(0)
		l.powerOff(0)
		t.Logf("n1 loses its power when %d of %d hints are left", left, before)
		l.powerOn(0)
		l.check()
	})
}
