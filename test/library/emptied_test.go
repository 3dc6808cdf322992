//go:build long || race || simbugs

package library

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// A node stops when its data directory is emptied, and can start there again.
func TestEmptiedDirectoryStopsTheNode(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not delete open files")
	}
	t.Parallel()
	nodes := map[*dynamo.Config]*dynamo.Node{}
	for _, engine := range []string{"pebble", "lss", "bolt", "badger"} {
		c := memoryConfig(1)
		c.StorageEngine, c.StoragePath = engine, filepath.Join(t.TempDir(), "data")
		n, err := dynamo.NewNode("n1", "127.0.0.1:0", c)
		if err == nil {
			err = n.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Stop() }) // an engine may miss its files
		put(t, n, "k", "v", nil)
		if err := errors.Join(os.RemoveAll(c.StoragePath), os.Mkdir(c.StoragePath, 0o700)); err != nil {
			t.Fatal(err)
		}
		nodes[c] = n
	}
	for c, n := range nodes {
		select {
		case <-n.Done():
		case <-time.After(time.Minute):
			t.Fatalf("%s: the node keeps running", c.StorageEngine)
		}
		if err := n.Err(); !errors.Is(err, storage.ErrEmptied) && !errors.Is(err, storage.ErrFailed) {
			t.Errorf("%s: the node has stopped with %v", c.StorageEngine, err)
		}
		put(t, startNode(t, "n1", c), "k", "v", nil)
	}
}

// The first node has no seeds. With an empty disk at its old address, it returns to its cluster.
func TestFirstNodeReturnsWithoutSeeds(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, memoryConfig(3))
	put(t, nodes[1], "k", "v", nil)
	stop(t, nodes[0])

	c := memoryConfig(3)
	c.GossipInterval = time.Minute // it waits for a call even on a slow machine
	first, err := dynamo.NewNode("n1", nodes[0].Addr(), inDirectory(t, c))
	if err == nil {
		err = first.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer stop(t, first)
	if got, want := first.Status().Cluster, nodes[1].Status().Cluster; got != want {
		t.Fatalf("the first node is in the cluster %q, want %q", got, want)
	}
}
