//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// guardedKeys is enough for most partitions of a lab to have a key.
const guardedKeys = 48

// incrementAll adds one to each of some guarded keys through a node, and checks that they then have a number. It stores
// their versions, which must grow.
func incrementAll(t *testing.T, n *dynamo.Node, want int, versions map[string]uint64) {
	t.Helper()
	for i := range guardedKeys {
		key := fmt.Sprint("key-", i)
		version := must(n.Guarded(key).Change(t.Context(), increment))(t)
		wantGrowing(t, versions[key], version)
		wantGuarded(t, n.Guarded(key), strconv.Itoa(want), version)
		versions[key] = version
	}
}

// awaitGuarded waits until a node can read a guarded key.
func (l *lab) awaitGuarded(n *dynamo.Node, key string) {
	l.t.Helper()
	l.await("a majority for "+key, func() bool { return !dynamo.IsTemporary(errorOf(n.Guarded(key).Get(l.t.Context()))) })
}

// A lock expires by itself. The next token is higher, also when the owners have had the time to remove the key.
func TestVirtualTokensGrow(t *testing.T) {
	long.Only(t)
	inLab(t, 3, 1, nil, func(t *testing.T, l *lab) {
		ctx := t.Context()
		lock := func(i int) *dynamo.Guarded { return l.hosts[i].node.Guarded("lock", dynamo.WithTTL(5*time.Second)) }
		first := must(lock(0).Put(ctx, nil, dynamo.IfMissing()))(t)
		l.pass(4 * time.Second)
		wantLost(t, errorOf(lock(1).Put(ctx, nil, dynamo.IfMissing())), first)
		l.pass(2 * time.Second)
		second := must(lock(1).Put(ctx, nil, dynamo.IfMissing()))(t)
		wantLost(t, errorOf(lock(0).Delete(ctx, dynamo.IfVersion(first))), second)
		released := must(lock(1).Delete(ctx, dynamo.IfVersion(second)))(t)
		l.pass(5 * time.Minute)
		wantGrowing(t, first, second, released, must(lock(2).Put(ctx, nil, dynamo.IfMissing()))(t))
	})
}

// The smaller side of a cut refuses at once, and a client that reaches both sides goes on with the larger one.
func TestVirtualGuardedCut(t *testing.T) {
	inLab(t, 3, 2, nil, func(t *testing.T, l *lab) {
		ctx, alone := t.Context(), l.hosts[0].node
		cfg := client.DefaultConfig()
		cfg.Dial = l.net.Dialer("outside")
		c := must(client.New(ctx, []string{alone.Addr()}, cfg))(t)
		defer c.Close()
		before := must(alone.Guarded("key-0").Put(ctx, []byte("before")))(t)
		l.split(0)
		l.await("both sides to see the cut", func() bool {
			return l.statusAt(0, 1) == "dead" && l.statusAt(0, 2) == "dead" && l.statusAt(1, 0) == "dead" && l.statusAt(2, 0) == "dead"
		})

		began := time.Now()
		wantError(t, errorOf(alone.Guarded("key-0").Get(ctx)), dynamo.ErrNoMajority)
		err := errorOf(alone.Guarded("key-0").Put(ctx, []byte("alone")))
		wantError(t, err, dynamo.ErrNoMajority, "nothing was written")
		if took := time.Since(began); !dynamo.IsRetryable(err) || took > 10*time.Millisecond {
			t.Errorf("the refusal %v took %v", err, took)
		}
		put(t, alone, "key-0", "ordinary", nil, dynamo.WithW(1))

		after := must(c.Guarded("key-0").Put(ctx, []byte("after"), dynamo.IfVersion(before)))(t)
		for i := 1; i < 8; i++ { // some of them have the node that is alone as their first owner
			must(c.Guarded(fmt.Sprint("key-", i)).Put(ctx, nil, dynamo.IfMissing()))(t)
		}
		l.net.Heal()
		l.awaitGuarded(alone, "key-0")
		wantGuarded(t, alone.Guarded("key-0"), "after", after)
	})
}

// All machines lose their power right after a write. It stays, although ordinary writes are not synced at once.
func TestVirtualGuardedBlackout(t *testing.T) {
	inLab(t, 3, 3, func(c *dynamo.Config) { c.Sync = dynamo.SyncInterval }, func(t *testing.T, l *lab) {
		var version uint64
		for round := range 4 {
			value := strconv.Itoa(round)
			version = must(l.hosts[round%3].node.Guarded("k").Put(t.Context(), []byte(value), dynamo.IfVersion(version)))(t)
			for i := range l.hosts {
				l.powerOff(i)
			}
			for i := range l.hosts {
				l.powerOn(i)
			}
			for _, h := range l.hosts {
				l.awaitGuarded(h.node, "k")
				wantGuarded(t, h.node.Guarded("k"), value, version)
			}
		}
	})
}

// Guarded keys keep their values while a node is added, another one leaves, and a third one is lost and removed.
func TestVirtualGuardedKeysMove(t *testing.T) {
	inLab(t, 4, 4, nil, func(t *testing.T, l *lab) {
		ctx, n, versions := t.Context(), l.hosts[0].node, map[string]uint64{}
		stable := func(members int) func() bool {
			return func() bool {
				s := n.Status()
				return s.Layout.Stable && len(s.Members) == members
			}
		}
		incrementAll(t, n, 1, versions)

		l.add(clone(l.hosts[1].config))
		testnode.AwaitReady(t, l.hosts[4].node)
		incrementAll(t, l.hosts[4].node, 2, versions)
		l.await("five members", stable(5))

		must(n.Leave(ctx, "n2"))(t)
		incrementAll(t, n, 3, versions)
		awaitLayout(t, n)
		l.stop(l.hosts[1].node, l.hosts[1].slow)
		l.hosts[1].node = nil
		l.await("four members", stable(4))

		l.powerOff(2)
		l.await("n3 to be dead", func() bool { return l.statusAt(0, 2) == "dead" })
		incrementAll(t, n, 4, versions)
		l.await("the removal of n3", func() bool { return !errors.Is(errorOf(n.Remove(ctx, []string{"n3"})), dynamo.ErrChangeRefused) })
		l.await("three members", stable(3))
		awaitLayout(t, n)
		incrementAll(t, l.hosts[4].node, 5, versions)
		<-l.hosts[2].ended
	})
}

// A client on the smaller side of a cut tries the other owners too. Once it knows that they are silent, it refuses at once.
func TestVirtualClientIsCutOff(t *testing.T) {
	inLab(t, 3, 5, nil, func(t *testing.T, l *lab) {
		ctx, cfg := t.Context(), client.DefaultConfig()
		cfg.Dial = l.net.Dialer("n1")
		c := must(client.New(ctx, []string{"n1:7171"}, cfg))(t)
		defer c.Close()
		for i := range 8 { // connects to all nodes
			must(c.Guarded(fmt.Sprint("key-", i)).Put(ctx, nil))(t)
		}
		l.split(0)
		l.await("n1 to see the cut", func() bool { return l.statusAt(0, 1) == "dead" && l.statusAt(0, 2) == "dead" })
		for range 2 { // one for each silent node
			if _, err := c.Guarded("key-0").Put(ctx, nil); !dynamo.IsTemporary(err) {
				t.Fatalf("a write ends with %v", err)
			}
		}
		began := time.Now()
		err := errorOf(c.Guarded("key-0").Put(ctx, nil))
		if took := time.Since(began); !errors.Is(err, client.ErrNoMajority) || !client.IsRetryable(err) || took > 10*time.Millisecond {
			t.Errorf("the third write ends with %v after %v", err, took)
		}
		l.net.Heal()
	})
}
