//go:build long || race || simbugs

package library

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// The disk of one node of three is nearly full. Only writes that need all three nodes fail. The full
// node still serves reads, and gets the writes that it has missed when there is space again.
func TestVirtualFullDisk(t *testing.T) {
	inLab(t, 3, 32, nil, func(t *testing.T, l *lab) {
		const plenty, full = 900, 10
		h := l.hosts[1]
		h.left.Store(plenty)
		l.powerOff(1)
		l.powerOn(1)
		l.await("the node to measure its disk", func() bool { return h.node.Status().Room.State == "plenty" })
		u := l.user(0)
		for i := range 20 {
			if err := u.put(i%3, fmt.Sprint("before-", i), false); err != nil {
				t.Fatal(err)
			}
		}
		stop := l.work()
		l.pass(5 * time.Second)
		h.left.Store(full)
		l.await("the node to be full", func() bool { return h.node.Status().Room.State == "full" })
		l.pass(2 * time.Second) // for running requests
		for i := range 60 {
			if err := u.put(i%3, fmt.Sprint("meanwhile-", i), false); err != nil {
				t.Errorf("put through n%d: %v", i%3+1, err)
			}
			if err := u.read(1, fmt.Sprint("before-", i%20), false); err != nil {
				t.Errorf("get through the full node: %v", err)
			}
		}
		var e *dynamo.Error
		all := []dynamo.Option{dynamo.Strict(), dynamo.WithW(3)}
		if _, err := h.node.Put(t.Context(), "all", []byte("v"), nil, all...); !errors.Is(err, dynamo.ErrStorageFull) || !errors.As(err, &e) {
			t.Errorf("a put that all three must store: %v", err)
		}
		refused := func() bool {
			_, err := h.node.Put(t.Context(), "all", []byte("v"), nil, all...)
			return errors.As(err, &e) && e.Outcome == dynamo.NotWritten
		}
		if first, second := refused(), refused(); !first && !second { // each of the two other owners may have to learn it
			t.Errorf("the same when its coordinator knows that the node is full: %v", e)
		}
		if h.node.Err() != nil {
			t.Errorf("the full node has failed: %v", h.node.Err())
		}
		before := h.node.Status().Room
		for range 100 { // the failures above do not affect other writes
			if err := u.put(1, "after", true); err != nil {
				t.Errorf("a strict put through the full node: %v", err)
			}
		}
		if before.State != "full" {
			t.Errorf("the space is %+v, want full", before)
		}
		l.pass(10 * time.Second)
		stop()
		h.left.Store(plenty)
		l.await("the node to have space", func() bool { return h.node.Status().Room.State == "plenty" })
		l.check()
	})
}

// A node with the memory engine refuses writes at its memory limit, except deletes, which free
// memory.
func TestMemoryLimit(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(1)
		c.StorageEngine, c.MaxMemoryBytes = "memory", 4<<20 // also if the environment sets another engine
		n := testnode.Start(t, "n1", c)
		testnode.AwaitReady(t, n)
		value := bytes.Repeat([]byte("v"), 10_000)
		contexts := map[string]*dynamo.Context{}
		var err error
		deadline := time.Now().Add(patience)
		// If a measurement of the space is late, the node refuses writes until the next one.
		for len(contexts) < 1000 && (err == nil || n.Status().Room.State == "plenty") && time.Now().Before(deadline) {
			key := fmt.Sprint("key-", len(contexts))
			var context *dynamo.Context
			if context, err = n.Put(t.Context(), key, value, nil); err == nil {
				contexts[key] = context
			}
		}
		var e *dynamo.Error
		if !errors.Is(err, dynamo.ErrStorageFull) || !errors.As(err, &e) || e.Outcome != dynamo.NotWritten {
			t.Fatalf("after %d values of 10 kB the error is %v", len(contexts), err)
		}
		if least := int(c.MaxMemoryBytes) / len(value) / 2; len(contexts) < least {
			t.Errorf("only %d values were accepted, want at least %d", len(contexts), least)
		}
		for key, context := range contexts {
			wantValues(t, get(t, n, key), string(value))
			if _, err := n.Delete(t.Context(), key, context); err != nil {
				t.Fatalf("a delete on the full node: %v", err)
			}
		}
		deadline = time.Now().Add(patience)
		for {
			if _, err = n.Put(t.Context(), "again", value, nil); err == nil || time.Now().After(deadline) {
				break
			}
		}
		if err != nil || n.Err() != nil {
			t.Errorf("a put after the deletes: %v, and the node's failure is %v", err, n.Err())
		}
	})
}

// The limits in RoomConfig decide the state of a disk of 1 GiB with 400 MiB of free space.
func TestVirtualSpaceLimits(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*dynamo.RoomConfig)
		state  string
	}{
		"by default":  {func(*dynamo.RoomConfig) {}, "plenty"},
		"low share":   {func(r *dynamo.RoomConfig) { r.LowShare = 0.5 }, "low"},
		"low bytes":   {func(r *dynamo.RoomConfig) { r.LowShare, r.LowBytes, r.FullBytes = 0.5, 1<<20, 1<<20 }, "plenty"},
		"full share":  {func(r *dynamo.RoomConfig) { r.FullShare, r.LowShare = 0.5, 0.5 }, "full"},
		"full bytes":  {func(r *dynamo.RoomConfig) { r.FullShare, r.LowShare, r.FullBytes = 0.5, 0.5, 1<<20 }, "low"},
		"engine need": {func(r *dynamo.RoomConfig) { *r = dynamo.RoomConfig{Enabled: true} }, "plenty"},
		"off":         {func(r *dynamo.RoomConfig) { r.Enabled = false }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			change := func(c *dynamo.Config) {
				c.N, c.R, c.W = 1, 1, 1
				test.change(&c.Room)
			}
			inLab(t, 1, 1, change, func(t *testing.T, l *lab) {
				l.hosts[0].left.Store(400)
				l.restart(0)
				got := l.hosts[0].node.Status().Room
				if test.state == "" {
					if got != (dynamo.Room{}) {
						t.Errorf("the space is %+v, want none", got)
					}
					return
				}
				if got.State != test.state || got.Free != 400<<20 || got.Total != 1<<30 || got.FullAt == 0 {
					t.Errorf("the space is %+v, want %s", got, test.state)
				}
			})
		})
	}
}

// When all disks are full, the status says that writes fail. Load balancers must still send reads and deletes.
func TestVirtualFullCluster(t *testing.T) {
	inLab(t, 3, 1, nil, func(_ *testing.T, l *lab) {
		setFree := func(mebibytes uint64) {
			for _, h := range l.hosts {
				h.left.Store(mebibytes)
			}
		}
		setFree(900)
		for i := range l.hosts {
			l.restart(i) // so that it measures its disk
		}
		availability := func() dynamo.Availability { return l.hosts[0].node.Status().Availability }
		setFree(10)
		l.await("the status to show all full disks", func() bool {
			a := availability()
			return !a.Available && a.Summary == "clients can read, but writes fail in all partitions; no disk space on 3 nodes"
		})
		l.wantAnswer(0, http.MethodGet, "/v1/overview", http.StatusOK, "n2 is full")
		l.wantAnswer(0, http.MethodGet, "/health?available=all", http.StatusOK, `"room":"full"`)
		setFree(900)
		l.await("the status to show that writes work", func() bool { return availability().Available })
	})
}
