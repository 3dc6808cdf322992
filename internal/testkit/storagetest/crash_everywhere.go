package storagetest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// OpenOn opens a data directory on a file system, as a node does.
type OpenOn func(fs vfs.FS) (storage.Engine, storage.Identity, error)

// crashPoint is the disk after a power cut, and what must be on it.
type crashPoint struct {
	number     int
	op         faultfs.Op // the next operation, which was not executed
	keep       int        // percentage of unsynced data that was kept
	disk       *faultfs.Disk
	minBatches int              // number of durable batches
	maxBatches int              // number of committed batches
	identity   storage.Identity // zero if no start had returned yet
}

func (p crashPoint) String() string {
	return fmt.Sprintf("crash point %d, before operation %v of %s, keeping %d %% of the unsynced data",
		p.number, p.op.Kind, p.op.Path, p.keep)
}

// check opens the engine after the power cut, and verifies its data.
func (p crashPoint) check(open OpenOn, h *History) error {
	e, identity, err := open(p.disk.FS())
	if err != nil {
		return err
	}
	identity.Format = min(identity.Format, p.identity.Format) // it grows when a log begins
	if p.identity != (storage.Identity{}) && identity != p.identity {
		return fmt.Errorf("the identity is %+v, and was %+v before", identity, p.identity)
	}
	if _, err := h.Check(e, p.minBatches, p.maxBatches); err != nil {
		return err
	}
	return e.Close()
}

// powerCutter cuts the power before each operation that changes the disk.
type powerCutter struct {
	disk      *faultfs.Disk
	history   *History
	cutPoints chan crashPoint
	fileKind  func(op faultfs.Op) string

	mu       sync.Mutex // held while the cut points of an operation are created, so that they have the same number
	rng      *rand.Rand
	number   int
	starts   int            // number of disks of all cut points
	seen     map[string]int // number of cut points by the kind of the changed file
	identity storage.Identity
}

// onOperation is called before each operation on the disk.
func (c *powerCutter) onOperation(op faultfs.Op) error {
	if !faultfs.Mutates(op) {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.number++
	c.seen[c.fileKind(op)]++
	// Keep no unsynced data, a part of it with gaps, or all of it.
	keeps := []int{0, 50, 100}
	if c.syncsDirectory(op) {
		keeps = append(keeps, directoryCuts[:]...)
	}
	c.starts += len(keeps)
	for _, keep := range keeps {
		p := crashPoint{number: c.number, op: op, keep: keep, identity: c.identity}
		p.minBatches = c.history.Synced()
		p.disk = c.disk.PowerCut(c.rng, keep)
		p.maxBatches = c.history.Committed()
		c.cutPoints <- p
	}
	return nil
}

// directoryCuts are additional power cuts before a directory is synced, because any
// combination of its changes may survive.
var directoryCuts = [...]int{50, 50, 50, 50} //nolint:gochecknoglobals // a constant table

// syncsDirectory reports whether op syncs a directory.
func (c *powerCutter) syncsDirectory(op faultfs.Op) bool {
	if !faultfs.Syncs(op) {
		return false
	}
	info, err := c.disk.FS().Stat(op.Path)
	return err == nil && info.IsDir()
}

func (c *powerCutter) setIdentity(i storage.Identity) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.identity = i
}

// CrashEverywhere runs a script on an engine, stops it, and runs the script again.
// Before each operation on the disk it cuts the power, and starts the engine on what is
// left: without unsynced data, with a part of it, and with all of it, which may include
// half a write. fileKind returns the kind of file that an operation changes. The script
// must reach each of kinds.
func CrashEverywhere(t *testing.T, open OpenOn, fileKind func(op faultfs.Op) string, kinds ...string) {
	t.Helper()
	c := &powerCutter{
		disk:      faultfs.NewDisk(),
		history:   NewHistory(),
		cutPoints: make(chan crashPoint),
		rng:       rand.New(rand.NewPCG(1, 2)),
		seen:      make(map[string]int),
		fileKind:  fileKind,
	}
	var checkers sync.WaitGroup
	for range 2 {
		checkers.Go(func() {
			for p := range c.cutPoints {
				check(t, p.String(), p.check(open, c.history))
			}
		})
	}
	fs := faultfs.SplitWrites(faultfs.Watch(c.disk.FS(), c.onOperation))
	rng := rand.New(rand.NewPCG(3, 4))
	for range 2 {
		e, identity, err := open(fs)
		must(t, "open", err)
		c.setIdentity(identity)
		script(t, e, c.history, rng)
	}
	close(c.cutPoints)
	checkers.Wait()
	t.Logf("%d crash points with three to seven disks each: %d starts; %d batches committed; %v",
		c.number, c.starts, c.history.Committed(), c.seen)
	for _, fileKind := range kinds {
		if c.seen[fileKind] == 0 {
			t.Errorf("no crash point at a %s; the script must be changed to reach one", fileKind)
		}
	}
}

// commitInGroups commits batches with values of up to size bytes, some of them without a sync. It
// waits for the completions after each group of batches, and returns them.
func commitInGroups(e storage.Engine, h *History, rng *rand.Rand, groups, perGroup, size int) (outcomes []error) {
	done := make(chan error, groups*perGroup)
	for i := range cap(done) {
		d := kvstore.Sync
		if i%5 == 1 {
			d = kvstore.NoSync
		}
		h.Commit(e, rng, d, size, done)
		for (i+1)%perGroup == 0 && len(outcomes) <= i {
			outcomes = append(outcomes, <-done)
		}
	}
	return outcomes
}

// script commits batches, which must succeed, and closes the engine.
func script(t *testing.T, e storage.Engine, h *History, rng *rand.Rand) {
	t.Helper()
	must(t, "commit", cmp.Or(commitInGroups(e, h, rng, 11, 4, 3000)...))
	mustClose(t, e)
}
