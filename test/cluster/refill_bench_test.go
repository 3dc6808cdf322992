//go:build upgrade

package cluster

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	remote "github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

var speedKeys = flag.Int("refill.keys", 20_000, "number of keys of 1 KiB that TestRefillSpeed copies to an empty disk")

// TestRefillSpeed, which `make refill` runs, measures how long the last release without refills and the present program need
// to copy all keys to an empty disk. Both start from the same data, with the default settings.
func TestRefillSpeed(t *testing.T) {
	both, keys := build(t, thirdProgram, presentProgram), *speedKeys
	dir, copied := t.TempDir(), t.TempDir()
	nodes := startDefault(t, both[0], dir, nil)
	loadRefill(t, nodes, keys)
	for _, p := range nodes {
		p.stop()
	}
	// The present program gets the copy, which has reached the disk by then.
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}

	nodes = startDefault(t, both[0], dir, nodes)
	old := timeRefill(t, both[0], nodes[2], keys, repairedAll(nodes, keys))
	for _, p := range nodes {
		p.kill()
	}

	nodes = startDefault(t, both[1], copied, nodes)
	present := timeRefill(t, both[1], nodes[2], keys, nodes[2].unfilled)
	t.Logf("the present program is %.1f times as fast", old.Seconds()/present.Seconds())
	nodes[0].kill()
	nodes[1].kill()
	checkRefill(t, nodes[2], keys)
}

// startDefault starts three nodes with the default settings, at the addresses of earlier ones if there are some. It waits
// until they have their hash trees.
func startDefault(t *testing.T, run program, dir string, earlier []*process) (nodes []*process) {
	for i := range replicas {
		id, listen := fmt.Sprint("n", i+1), ownHost()+":0"
		p := newProcess(t, id, filepath.Join(dir, id), "--engine", "pebble")
		if i > 0 {
			p.Args = append(p.Args, "--join", nodes[0].Addr)
		}
		if earlier != nil {
			listen = earlier[i].Addr
		}
		p.Program = run.path
		p.start(listen)
		nodes = append(nodes, p)
	}
	awaitSettled(nodes)
	for _, p := range nodes {
		untilRarely(t, "the hash trees of "+p.ID, func() error {
			s, err := p.status()
			if err != nil {
				return err
			}
			return unless(s.AntiEntropy.TreesBuilding == 0, "%d are missing", s.AntiEntropy.TreesBuilding)
		})
	}
	return nodes
}

// loadRefill writes each key to all owners, so that no hint helps a new disk.
func loadRefill(t *testing.T, nodes []*process, keys int) {
	c, began := newClient(t, nodes...), time.Now()
	defer c.Close()
	eachBy(t, 512, keys, func(i int) error {
		return eventually.Within(t.Context(), patience, eventually.Pause, func() error { // an overloaded node may refuse
			_, err := c.Put(t.Context(), refillKey(i), refillValue(i), nil, remote.WithW(replicas), remote.Strict())
			return err
		})
	})
	t.Logf("%d keys are written in %.1f s", keys, time.Since(began).Seconds())
}

// timeRefill gives a node an empty disk, and returns the time from its start until missing returns nil.
func timeRefill(t *testing.T, run program, p *process, keys int, missing func() error) time.Duration {
	p.stop()
	if err := os.RemoveAll(p.data); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	p.restart()
	limit := patience + time.Duration(keys)*time.Millisecond // enough for 1 MB a second
	eventually.SucceedsWithin(t, limit, 10*eventually.Pause, p.ID+" to have all keys", missing)
	took := time.Since(began)
	t.Logf("%s: %.1f s, %.1f MB/s", run.release, took.Seconds(), float64(keys)*refillValueBytes/1e6/took.Seconds())
	return took
}

// repairedAll returns a step that fails until anti-entropy has copied the keys to the last node. A key that both other nodes
// have sent is counted twice, so the node must also have a sample of the keys. Reading all would add to the time.
func repairedAll(nodes []*process, keys int) func() error {
	const sample = 2000
	next := 0
	return func() error {
		for ; next < min(sample, keys); next++ {
			if err := nodes[2].lacks(refillKey(next), string(refillValue(next))); err != nil {
				return err
			}
		}
		n := nodes[0].repaired() + nodes[1].repaired() + nodes[2].repaired()
		return unless(n >= uint64(keys), "%d keys are repaired", n)
	}
}

// checkRefill reads all keys from the only node that runs.
func checkRefill(t *testing.T, p *process, keys int) {
	c, began := newClient(t, p), time.Now()
	eachBy(t, 128, keys, func(i int) error {
		got, err := c.Get(t.Context(), refillKey(i), remote.WithR(1))
		if err != nil {
			return err
		}
		return unless(bytes.Equal(got.Values[0].Data, refillValue(i)), "%s has another value", p.ID)
	})
	t.Logf("%s has all keys; reading them took %.1f s", p.ID, time.Since(began).Seconds())
}
