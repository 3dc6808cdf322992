//go:build long || race || simbugs

package library

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// A network partition divides a cluster into halves, and sloppy writes continue on both sides.
// Afterwards each key has the siblings of both sides and no others.
func TestVirtualHalves(t *testing.T) {
	long.Only(t)
	inLab(t, 6, 1, nil, func(t *testing.T, l *lab) {
		stop := l.work()
		l.pass(5 * time.Second)
		l.split(0, 1, 2)
		l.await("each side to suspect all of the other", func() bool {
			for i := range 3 {
				for j := 3; j < 6; j++ {
					if l.statusAt(i, j) == "alive" || l.statusAt(j, i) == "alive" {
						return false
					}
				}
			}
			return true
		})
		u := l.user(virtualClients)
		for round := range 3 {
			for i := range l.hosts {
				if err := u.put(i, fmt.Sprint("both-", round), false); err != nil {
					t.Errorf("a put through n%d: %v", i+1, err)
				}
			}
		}
		l.pass(20 * time.Second)
		l.net.Heal()
		l.pass(5 * time.Second)
		stop()
		l.check()
	})
}

// One node of three is partitioned from the others. With strict quorums the other two continue, and
// it completes no requests until the partition ends.
func TestVirtualMinority(t *testing.T) {
	inLab(t, 3, 2, func(c *dynamo.Config) { c.Quorum = dynamo.QuorumStrict }, func(t *testing.T, l *lab) {
		stop := l.work()
		l.pass(5 * time.Second)
		l.split(2)
		u := l.user(virtualClients)
		for i := range 5 {
			if err := u.put(2, "strict", true); err == nil {
				t.Errorf("try %d: the partitioned node acknowledges a strict put", i)
			}
			if err := u.read(2, "strict", true); err == nil {
				t.Errorf("try %d: the partitioned node answers a strict read", i)
			}
			for _, through := range []int{0, 1} {
				if err := u.put(through, "strict", true); err != nil {
					t.Errorf("a put through the majority: %v", err)
				}
			}
		}
		l.net.Heal()
		l.await("a strict put through the node that was partitioned", func() bool { return u.put(2, "strict", true) == nil })
		l.pass(5 * time.Second)
		stop()
		l.check()
	})
}

// Messages from one node to two others are lost, but not in the other direction. Requests still
// succeed, and afterwards all replicas are equal.
func TestVirtualOneWay(t *testing.T) {
	long.Only(t)
	inLab(t, 5, 3, nil, func(t *testing.T, l *lab) {
		stop := l.work()
		l.pass(5 * time.Second)
		l.net.Cut("n1", "n2")
		l.net.Cut("n1", "n3")
		l.await("n2 and n3 to notice", func() bool { return l.statusAt(1, 0) != "alive" && l.statusAt(2, 0) != "alive" })
		u := l.user(virtualClients)
		for i := range l.hosts {
			if err := u.put(i, "one-way", false); err != nil {
				t.Errorf("a put through n%d: %v", i+1, err)
			}
		}
		l.pass(20 * time.Second)
		l.net.Heal()
		l.pass(5 * time.Second)
		stop()
		l.check()
	})
}
