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
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// A node stops when its data directory is emptied, and can start there again.
func TestEmptiedDirectoryStopsTheNode(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not delete open files")
	}
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := map[*dynamo.Config]*dynamo.Node{}
		for _, engine := range []string{"pebble", "lss", "bolt", "badger"} {
			c := testnode.Config(1)
			c.StorageEngine, c.StoragePath = engine, filepath.Join(t.TempDir(), "data")
			n, err := testnode.New(t, "n1", testnode.AnyPort, c)
			if err == nil {
				err = n.Start()
			}
			if err != nil {
				t.Fatal(err)
			}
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
			put(t, testnode.Start(t, "n1", c), "k", "v", nil)
		}
	})
}

// The first node has no seeds. With an empty disk at its old address, it returns to its cluster.
func TestFirstNodeReturnsWithoutSeeds(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		put(t, nodes[1], "k", "v", nil)
		stop(t, nodes[0])

		c := testnode.Config(3)
		first, err := testnode.New(t, "n1", nodes[0].Addr(), c)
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
	})
}
