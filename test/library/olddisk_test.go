//go:build long || race || simbugs

package library

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// ageDisk sets the disk stamp of a data directory back by an hour.
func ageDisk(t *testing.T, o storage.Options) {
	t.Helper()
	stamp := binary.AppendUvarint([]byte{1}, uint64(time.Now().Add(-time.Hour).UnixNano()))
	writeStamps(t, o, append(stamp, 0)) // format 1, the stamp, no stamps of others
}

// rememberDisk stores a disk stamp for another node that is an hour in the future.
func rememberDisk(t *testing.T, o storage.Options, other string) {
	t.Helper()
	record := binary.AppendUvarint([]byte{1}, uint64(time.Now().UnixNano()))
	record = append(append(record, 1, byte(len(other))), other...)
	writeStamps(t, o, binary.AppendUvarint(record, uint64(time.Now().Add(time.Hour).UnixNano())))
}

func writeStamps(t *testing.T, o storage.Options, record []byte) {
	t.Helper()
	engine, _, err := engines.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	engine.Commit([]kvstore.Write{{Key: kvstore.ControlKey("stamps"), Value: record}}, kvstore.Sync, func(err error) { done <- err })
	if err := errors.Join(<-done, engine.Close()); err != nil {
		t.Fatal(err)
	}
}

// until waits until the status of a node fulfils a condition.
func until(t *testing.T, n *dynamo.Node, what string, ok func(dynamo.Status) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := testaccess.Service(n).Await(ctx, func(telemetry.ClusterStatus) bool { return ok(n.Status()) }); err != nil {
		t.Fatalf("the node does not %s: %v, %v: %+v", what, err, n.Err(), n.Status())
	}
}

// storageOf returns the options of a node's storage.
func storageOf(n *dynamo.Node) storage.Options { return testaccess.Options(n).Storage }

// diskCluster returns three nodes with data on the disk, and the configuration of n3.
func diskCluster(t *testing.T) (nodes []*dynamo.Node, third *dynamo.Config) {
	t.Helper()
	dir := t.TempDir()
	config := func(id string) *dynamo.Config {
		c := testnode.Config(3)
		c.StorageEngine, c.StoragePath = durableOr("pebble"), filepath.Join(dir, id)
		return c
	}
	nodes = []*dynamo.Node{testnode.Start(t, "n1", config("n1")), testnode.Start(t, "n2", config("n2")), testnode.Start(t, "n3", config("n3"))}
	for _, n := range nodes[1:] {
		if err := n.Join([]string{nodes[0].Addr()}); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range nodes {
		testnode.AwaitReady(t, n)
	}
	return nodes, config("n3")
}

func stop(t *testing.T, n *dynamo.Node) {
	t.Helper()
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
}

// If a node starts with an old copy of its data, it sets the data aside, restarts without data, and
// gets the present data from the others.
func TestOldDiskIsSetAside(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes, c := diskCluster(t)
		put(t, nodes[0], "k", "old", nil, dynamo.Overwrite(), dynamo.WithW(3))
		stop(t, nodes[2])
		saved := filepath.Join(t.TempDir(), "copy")
		if err := os.CopyFS(saved, os.DirFS(c.StoragePath)); err != nil {
			t.Fatal(err)
		}
		again := testnode.Start(t, "n3", c)
		testnode.AwaitReady(t, again)
		put(t, nodes[0], "k", "new", nil, dynamo.Overwrite(), dynamo.WithW(3))
		stop(t, again)
		if err := errors.Join(os.RemoveAll(c.StoragePath), os.Rename(saved, c.StoragePath)); err != nil {
			t.Fatal(err)
		}
		restored, err := testnode.New(t, "n3", testnode.AnyPort, c)
		if err != nil {
			t.Fatal(err)
		}
		ageDisk(t, storageOf(restored))
		restored = testnode.Start(t, "n3", c) // it restarts at any moment from now on
		addr := restored.Addr()
		changes, err := restored.Subscribe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		// Join and the calls below continue after the restart.
		join := func() error { return restored.Join([]string{nodes[0].Addr()}) }
		if join() != nil { // n1 still has the old address of n3
			until(t, nodes[0], "accept the new address of n3", func(s dynamo.Status) bool {
				return slices.ContainsFunc(s.Members, func(m dynamo.Member) bool { return m.Address == addr })
			})
			if err := join(); err != nil {
				t.Errorf("join during the restart: %v", err)
			}
		}
		testnode.AwaitReady(t, restored)
		aside := func() []string {
			found, err := filepath.Glob(filepath.Join(c.StoragePath, "aside-*-"+c.StorageEngine))
			if err != nil {
				t.Fatal(err)
			}
			return found
		}
		until(t, restored, "restart with new data", func(s dynamo.Status) bool { return s.Serving && len(aside()) > 0 })
		if restored.Addr() != addr {
			t.Errorf("the address has changed from %s to %s", addr, restored.Addr())
		}
		if found := aside(); len(found) != 1 {
			t.Errorf("the directories with old data are %v, want one", found)
		}
		own := testaccess.Service(restored).Parts().Runtime.Do(t.Context(), &clientop.Request{Op: clientop.OpInspect, Key: kvstore.NewKey("k")}, time.Minute)
		for _, v := range own.Set.Live() {
			if string(v.Data) == "old" {
				t.Error("the node still has a value of its old disk")
			}
		}
		for range 3 {
			wantValues(t, get(t, restored, "k"), "new")
		}
		stop(t, nodes[1])
		for change := range changes { // the subscription continues after the restart
			if change.Member == "n2" && change.To == "dead" {
				break
			}
		}
	})
}

// A node serves old data if its stamp looks recent and no other member can be asked. When the others
// return and know a newer stamp, the node sets the data aside, but keeps the keys that it has
// written meanwhile. A sibling beside an older value stays in the folder, which the status names.
func TestOldDiskIsFoundLater(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes, c := diskCluster(t)
		put(t, nodes[0], "k", "v", nil, dynamo.Overwrite(), dynamo.WithW(3))
		for _, n := range nodes {
			stop(t, n)
		}
		n := testnode.Start(t, "n3", c)
		until(t, n, "serve alone", func(s dynamo.Status) bool { return s.Serving })
		before := testaccess.Service(n).Parts()
		put(t, n, "meanwhile", "v", nil, dynamo.WithW(1))
		put(t, n, "k", "sibling", nil, dynamo.WithW(1))
		for _, other := range nodes[:2] {
			rememberDisk(t, storageOf(other), "n3")
			cfg := clone(c)
			cfg.StoragePath = storageOf(other).Dir
			cfg.Seeds = []string{n.Addr()}
			testnode.Start(t, other.ID(), cfg)
		}
		until(t, n, "restart with new data", func(dynamo.Status) bool { return testaccess.Service(n).Parts() != before })
		found, err := filepath.Glob(filepath.Join(c.StoragePath, "aside-*-"+c.StorageEngine))
		if named := n.Status().SetAside; len(found) != 1 || len(named) != 1 || filepath.Base(named[0]) != filepath.Base(found[0]) {
			t.Fatalf("the directories with old data are %v, %v, and the status names %v; want one", found, err, named)
		}
		awaitLayout(t, n) // the new disk has no vote until it is refilled
		wantValues(t, get(t, n, "k"), "v")
		wantValues(t, get(t, n, "meanwhile"), "v")
		if err := os.RemoveAll(found[0]); err != nil {
			t.Fatal(err)
		}
		eventually.Reaches(t, "the status names no folder", n.Status, func(s dynamo.Status) bool { return len(s.SetAside) == 0 })
	})
}

// A node with old data does not serve before other members have answered, unless ForceServe is on.
func TestOldDiskWaitsForMembers(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes, c := diskCluster(t)
		put(t, nodes[0], "k", "v", nil, dynamo.Overwrite(), dynamo.WithW(3))
		for _, n := range nodes {
			stop(t, n)
		}
		ageDisk(t, storageOf(nodes[2]))
		n := testnode.Start(t, "n3", c)
		if s := n.Status(); s.Serving || !strings.Contains(s.WaitsFor, "0 of 2 other members have answered") {
			t.Errorf("status %+v", s)
		}
		if _, err := n.Get(t.Context(), "k"); !errors.Is(err, dynamo.ErrNotReady) {
			t.Errorf("a get: %v", err)
		}
		stop(t, n)
		c.ForceServe = true
		n = testnode.Start(t, "n3", c)
		if s := n.Status(); !s.Serving {
			t.Errorf("status %+v", s)
		}
		r, err := n.Get(t.Context(), "k", dynamo.WithR(1))
		if err != nil {
			t.Fatal(err)
		}
		wantValues(t, r, "v")
	})
}
