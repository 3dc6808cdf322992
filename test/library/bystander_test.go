//go:build long || race || simbugs

package library

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
)

// The machines of TestVirtualBystander. The bystander and the node that is replaced share a zone, and so no partition.
const (
	bystanderHost = 3
	replacedHost  = 2
	spareHost     = 4
	remoteHost    = 5 // in another datacentre
)

// bystanderKeys is the number of keys of each kind. About half of them are in partitions that move.
const bystanderKeys = 16

// TestVirtualBystander replaces a node while a bystander is cut off, and takes keys and rows by its old layout. The replaced
// node stops, and the bystander is off for so long that it must ask its peers about its disk. All writes reach the new owner and
// the other datacentre, and guarded keys move too.
func TestVirtualBystander(t *testing.T) {
	t.Parallel()
	zones := []string{"a", "b", "c", "c"}
	inLab(t, len(zones), 1, func(c *dynamo.Config) {
		c.Datacentre, c.Shards, c.AntiEntropyInterval = "eu", 1, time.Minute
		c.Zone, zones = zones[0], zones[1:]
	}, func(t *testing.T, l *lab) {
		l.addSpareAndDatacentre()
		first, cutOff := l.hosts[0].node, l.hosts[bystanderHost].node
		forBystanderKeys(t, "a guarded put", func(key string) error {
			_, err := first.Guarded(key).Put(t.Context(), []byte("x"))
			return err
		})
		l.split(bystanderHost)
		l.pass(time.Minute)
		l.awaitChange(first.Replace(t.Context(), l.hosts[replacedHost].name, l.hosts[spareHost].name))
		l.powerOff(replacedHost)
		forBystanderKeys(t, "a put by the old layout", func(key string) error {
			if _, err := cutOff.Put(t.Context(), key, []byte("x"), nil, dynamo.WithW(1)); err != nil {
				return err
			}
			_, err := cutOff.Collection(key).Put(t.Context(), "row", []byte("x"), nil, dynamo.WithW(1))
			return err
		})
		l.powerOff(bystanderHost)
		l.net.Heal()
		l.pass(6 * time.Minute)
		l.powerOn(bystanderHost)
		l.hosts[bystanderHost].slow.Store(false)
		l.pass(time.Minute)
		for _, i := range []int{spareHost, bystanderHost, remoteHost} {
			forBystanderKeys(t, "a read at "+l.hosts[i].name, func(key string) error { return findAllKinds(t.Context(), l.hosts[i].node, key) })
		}
	})
}

// addSpareAndDatacentre adds the machines spareHost and remoteHost.
func (l *lab) addSpareAndDatacentre() {
	l.t.Helper()
	spare, remote := *l.hosts[replacedHost].config, *l.hosts[replacedHost].config
	spare.Spare, remote.Datacentre = true, "us"
	l.add(&spare)
	l.add(&remote)
	for _, h := range l.hosts {
		h.slow.Store(false) // a slow sync can stop virtual time
	}
	l.pass(time.Minute)
	l.awaitChange(l.hosts[0].node.SetDatacentreReplicas(l.t.Context(), map[string]int{"eu": 3, "us": 1}))
}

// awaitChange waits for the end of a change that the first node has accepted.
func (l *lab) awaitChange(_ *dynamo.ChangeResult, err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(l.t.Context(), 5*time.Minute)
	defer cancel()
	if err := l.hosts[0].node.AwaitLayout(ctx, nil); err != nil {
		l.t.Fatal(err)
	}
}

func forBystanderKeys(t *testing.T, what string, do func(key string) error) {
	t.Helper()
	for i := range bystanderKeys {
		if err := do(fmt.Sprint("key", i)); err != nil {
			t.Errorf("%s, of key%d: %v", what, i, err)
		}
	}
}

// findAllKinds returns an error unless the key, the row and the guarded key of a name exist. An owner reads only its own replica.
func findAllKinds(ctx context.Context, n *dynamo.Node, key string) error {
	if r, err := n.Get(ctx, key, dynamo.WithR(1)); err != nil || len(r.Values) != 1 {
		return fmt.Errorf("the key has %+v: %w", r, err)
	}
	if r, err := n.Collection(key).Get(ctx, "row", dynamo.WithR(1)); err != nil || len(r.Values) != 1 {
		return fmt.Errorf("the row has %+v: %w", r, err)
	}
	if v, err := n.Guarded(key).Get(ctx); err != nil || string(v.Data) != "x" {
		return fmt.Errorf("the guarded key has %+v: %w", v, err)
	}
	return nil
}
