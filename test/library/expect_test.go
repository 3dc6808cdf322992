//go:build long || race || simbugs

package library

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// Three nodes with the same configuration start at the same time and form one cluster, whenever one
// of them restarts meanwhile.
func TestVirtualFirstStart(t *testing.T) {
	for _, pause := range []time.Duration{time.Second, 5100 * time.Millisecond, 6 * time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			testnode.Run(t, func(t *testing.T) { firstStart(t, pause) })
		})
	}
}

func firstStart(t *testing.T, pause time.Duration) {
	l := &lab{t: t, net: testnode.Network(t), rng: rand.New(rand.NewPCG(8, 0)), log: audit.NewLog(3, 8)}
	for range 3 {
		c := dynamo.DefaultConfig()
		c.Partitions, c.Shards = 32, 4
		c.Seeds, c.Expect = []string{"n1:7171", "n2:7171", "n3:7171"}, 3
		l.add(c)
	}
	l.pass(pause)
	l.restart(1)
	for _, h := range l.hosts {
		testnode.AwaitReady(t, h.node)
	}
	first := l.hosts[0].node.Status()
	for _, h := range l.hosts {
		if s := h.node.Status(); s.Cluster != first.Cluster || len(s.Members) != 3 || s.Layout.Version != 1 {
			t.Errorf("%s is in cluster %v with %d members and layout %d; %s is in cluster %v", h.name, s.Cluster, len(s.Members), s.Layout.Version, l.hosts[0].name, first.Cluster)
		}
		put(t, h.node, h.name, "v", nil)
	}
	for _, h := range l.hosts {
		wantValues(t, get(t, l.hosts[0].node, h.name), "v")
	}
	for _, h := range l.hosts {
		l.stop(h.node, h.slow)
	}
}

// Two nodes were started once without seeds. When they get seeds, the empty one joins, although its own cluster has
// other partitions. The one with a key stays, and says why.
func TestVirtualSeedsTooLate(t *testing.T) {
	inLab(t, 3, 1, nil, func(t *testing.T, l *lab) {
		put(t, l.hosts[0].node, "old", "v", nil)
		cluster := l.hosts[0].node.Status().Cluster
		var log bytes.Buffer // the handler serializes the writes, and synctest.Wait the read
		logger := slog.New(slog.NewTextHandler(&log, nil))
		for range 2 {
			c := dynamo.DefaultConfig()
			c.Partitions, c.Shards, c.Logger = 8, 2, logger
			c.N, c.R, c.W = 1, 1, 1
			l.add(c)
			c.Seeds = []string{"n1:7171"}
		}
		empty, full := l.hosts[3], l.hosts[4]
		put(t, full.node, "own", "v", nil)
		l.restart(3)
		l.restart(4)
		l.await("the empty node to join", func() bool {
			s := empty.node.Status()
			return s.Cluster == cluster && s.Layout.Stable && len(s.Members) == 4
		})
		wantValues(t, get(t, empty.node, "old"), "v")
		l.pass(time.Minute)
		s := full.node.Status()
		if s.Cluster == cluster || !strings.Contains(s.NotJoined, "seed n1:7171 is in cluster") || !strings.Contains(s.NotJoined, "dynamo backup") {
			t.Errorf("the node with a key is in cluster %v, and says %q", s.Cluster, s.NotJoined)
		}
		wantValues(t, get(t, full.node, "own"), "v")
		synctest.Wait()
		for _, line := range []string{"has left its own empty cluster", s.NotJoined} {
			if n := strings.Count(log.String(), line); n != 1 {
				t.Errorf("the log has %q %d times; want once", line, n)
			}
		}
	})
}
