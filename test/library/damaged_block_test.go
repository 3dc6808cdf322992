//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// blockKeys is the number of keys in these tests. With their values, a block of pebble has about four.
const blockKeys = 600

// blockValue returns a value that no compression hides.
func blockValue(key, round int) string {
	b := make([]byte, 2000)
	_, _ = rand.NewChaCha8([32]byte{byte(key), byte(key >> 8), byte(round)}).Read(b) // never fails
	return string(b)
}

// writeTwoTables gives each key two versions in different tables of the first node. The second one of every third key is a
// tombstone.
func (l *lab) writeTwoTables() {
	l.t.Helper()
	h := l.hosts[0]
	restart := func() {
		l.stop(h.node, h.slow)
		l.start(0) // it writes the log to a table
		testnode.AwaitReady(l.t, h.node)
		l.pass(time.Second)
	}
	for restart(); testaccess.Service(h.node).Parts().Engine.Stats().Level0 > 0; { // so that no compaction is due afterwards
		restart()
	}
	for round := range 2 {
		h.slow.Store(false)
		for i := range blockKeys {
			key, all := fmt.Sprint("k", i), dynamo.WithW(len(l.hosts))
			if round == 0 || i%3 != 0 {
				put(l.t, h.node, key, blockValue(i, round), nil, dynamo.Overwrite(), all)
			} else if _, err := h.node.Delete(l.t.Context(), key, nil, dynamo.Overwrite(), all); err != nil {
				l.t.Fatal(err)
			}
		}
		l.pass(time.Second)
		restart()
	}
}

// secondValues returns the values that writeTwoTables leaves for a key.
func secondValues(key int) []string {
	if key%3 == 0 {
		return nil
	}
	return []string{blockValue(key, 1)}
}

// pebbleFolders returns the folders of a plain and of an encrypted store, with their key files.
func pebbleFolders() map[string]string {
	return map[string]string{"pebble": "", "pebble-encrypted/pebble": "../../internal/storage/engines/testdata/disk.key"}
}

// inData and inFooter return offsets in a table of some size.
func inData(size int) int   { return size / 3 }
func inFooter(size int) int { return size - 20 }

// flipTable changes a byte of the first node's newest large table. folder is that of the engine.
func (l *lab) flipTable(folder string, at func(size int) int) {
	l.t.Helper()
	fs, dir := l.hosts[0].disk.FS(), filepath.Join("dynamo-data", "n1", folder)
	names, err := fs.List(dir)
	if err != nil {
		l.t.Fatal(err)
	}
	slices.Sort(names)
	for _, name := range slices.Backward(names) {
		f, err := fs.OpenReadWrite(fs.PathJoin(dir, name), "")
		if err != nil {
			l.t.Fatal(err)
		}
		b, err := io.ReadAll(f)
		found := strings.HasSuffix(name, ".sst") && len(b) > 500<<10
		if found {
			_, err = f.WriteAt([]byte{b[at(len(b))] ^ 1}, int64(at(len(b))))
		}
		if err = errors.Join(err, f.Close()); err != nil {
			l.t.Fatal(err)
		}
		if found {
			return
		}
	}
	l.t.Fatalf("%s has no large table: %v", dir, names)
}

// A disk changes a byte in a table of a running node. Scrubbing finds it, and the node starts again by itself and copies a few
// partitions. No value is lost, and none that was replaced or deleted returns.
func TestDamagedBlockCostsFewPartitions(t *testing.T) {
	long.Only(t)
	for folder, keyFile := range pebbleFolders() {
		t.Run(folder, func(t *testing.T) {
			log := new(output)
			change := func(c *dynamo.Config) {
				c.ScrubInterval, c.EncryptionKeyFile, c.Logger = time.Minute, keyFile, slog.New(slog.NewTextHandler(log, nil))
				c.AntiEntropyInterval = time.Hour // so that only the copy restores the keys
			}
			inLab(t, 3, 1, change, func(t *testing.T, l *lab) {
				l.writeTwoTables()
				n := l.hosts[0].node
				l.hosts[0].slow.Store(false)
				before := testaccess.Service(n).Parts()
				l.flipTable(folder, inData)
				l.pass(3 * time.Minute)
				after := testaccess.Service(n).Parts()
				status := after.Runtime.Status()
				if f := status.Member(status.Self).Fill; after == before || n.Err() != nil || f.Left > 0 || f.Partitions == 0 || f.Partitions > 3 {
					t.Fatalf("the node has copied %+v: %v\n%s", f, n.Err(), log)
				}
				for i := range blockKeys {
					want := secondValues(i)
					if got := own(t, n, fmt.Sprint("k", i)); !slices.Equal(got, want) {
						t.Errorf("key %d has %d values, want %d others", i, len(got), len(want))
					}
				}
				if _, err := l.hosts[0].disk.FS().Stat(filepath.Join("dynamo-data", "n1", folder, "kept")); err == nil || fillOf(n).Kept != core.KeptNone {
					t.Errorf("the tables are still kept:\n%s", log)
				}
				if n := strings.Count(log.String(), "the node discards"); n != 1 || after.Engine.Stats().Scrub.Passes == 0 {
					t.Errorf("the node has discarded %d times, want once before a whole scrub:\n%s", n, log)
				}
			})
		})
	}
}

// A node without peers discards nothing. It serves until it reads the damage, and then says what to do.
func TestDamagedBlockOfOnlyCopy(t *testing.T) {
	log := new(output)
	change := func(c *dynamo.Config) {
		c.N, c.R, c.W = 1, 1, 1
		c.ScrubInterval, c.Logger = time.Minute, slog.New(slog.NewTextHandler(log, nil))
	}
	inLab(t, 1, 1, change, func(t *testing.T, l *lab) {
		l.writeTwoTables()
		h := l.hosts[0]
		h.slow.Store(false)
		l.flipTable("pebble", inData)
		l.pass(3 * time.Minute)
		for i := range blockKeys {
			_, _ = h.node.Get(t.Context(), fmt.Sprint("k", i))
		}
		l.await("the node to stop", func() bool { return h.node.Err() != nil })
		if text := log.String(); !strings.Contains(h.node.Err().Error(), "restore a backup") || strings.Count(text, "the node is restarting") != 1 || strings.Contains(text, "the node discards") {
			t.Errorf("the node ends with %v:\n%s", h.node.Err(), text)
		}
		_ = h.node.Stop() // it has failed
		h.node = nil
	})
}
