//go:build long || race

package migrate_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/ops/migrate"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// routes returns the migrations that can use a disk in memory, as pairs of engines.
func routes() [][2]string { return [][2]string{{"lss", "pebble"}, {"pebble", "lss"}} }

// isMigrationFile reports whether an operation changes a file of the data directory or
// the directory itself. These are the steps of the migration, and the tests interrupt
// each of them.
func isMigrationFile(op faultfs.Op) bool {
	name := path.Base(op.Path)
	return strings.HasPrefix(name, "identity") || strings.HasPrefix(name, "migration") || name == "data" || name == "lss" || name == "pebble"
}

// crashPoint is a disk after a power cut.
type crashPoint struct {
	name   string
	number int
	disk   *faultfs.Disk
}

// powerCutter cuts the power before operations of a migration.
type powerCutter struct {
	disk      *faultfs.Disk
	every     int // interval of operations of the engines
	cutPoints chan crashPoint

	mu     sync.Mutex // held while the disks of an operation are created, so that they have the same number
	rng    *rand.Rand
	number int
	count  int // number of crash points
	steps  int // crash points at steps of the migration
}

func (c *powerCutter) onOperation(op faultfs.Op) error {
	if !faultfs.Mutates(op) {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.number++; isMigrationFile(op) {
		c.steps++
	} else if c.number%c.every != 0 {
		return nil
	}
	c.count++
	for _, keep := range []int{0, 50, 100} {
		c.cutPoints <- crashPoint{
			name:   fmt.Sprintf("before operation %d, %v of %s, keeping %d %%", c.number, op.Kind, op.Path, keep),
			number: c.number,
			disk:   c.disk.PowerCut(c.rng, keep),
		}
	}
	return nil
}

// TestCrashEverywhere cuts the power before each step of a migration, and before some
// operations of the engines. It keeps none, some and all of the unsynced data. A node
// must start with all its data, and the migration must continue.
func TestCrashEverywhere(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	for _, route := range routes() {
		for _, keep := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s-%s-keep=%v", route[0], route[1], keep), func(t *testing.T) { crashEverywhere(t, route[0], route[1], keep) })
		}
	}
}

func crashEverywhere(t *testing.T, from, to string, keep bool) {
	c := &powerCutter{disk: faultfs.NewDisk(), every: 2, cutPoints: make(chan crashPoint), rng: rand.New(rand.NewPCG(1, 2))}
	n, identity := memNode(t, c.disk.FS(), from)
	var checkers sync.WaitGroup
	var moved, stayed atomic.Int64
	for range 2 {
		checkers.Go(func() {
			for p := range c.cutPoints {
				after := *n
				after.fs = p.disk.FS()
				was, err := after.recover(t, from, to, identity, p.number%2 == 0)
				if err != nil {
					t.Errorf("%s: %v", p.name, err)
				}
				if was == to {
					moved.Add(1)
				} else {
					stayed.Add(1)
				}
			}
		})
	}
	o := n.options(to)
	o.Keep = keep
	o.FS = faultfs.SplitWrites(faultfs.Watch(c.disk.FS(), c.onOperation))
	_, err := migrate.Run(t.Context(), o, n.drivers...)
	close(c.cutPoints)
	checkers.Wait()
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d crash points with three disks each, %d of them at steps of the migration; the data was with %s on %d disks, with %s on %d",
		c.count, c.steps, from, stayed.Load(), to, moved.Load())
	if moved.Load() == 0 || stayed.Load() == 0 || c.steps < 10 {
		t.Error("want crashes before and after the switch")
	}
}

// recover starts a node after a crash, if start is true, and then runs the migration
// again. was is the engine that had the data.
func (n *node) recover(t testing.TB, from, to string, identity storage.Identity, start bool) (was string, err error) {
	if was, err = n.owner(from, to); err != nil {
		return was, err
	}
	if start {
		if err := n.check(was, identity); err != nil {
			return was, fmt.Errorf("a node with %s: %w", was, err)
		}
	}
	if _, err := migrate.Run(t.Context(), n.options(to), n.drivers...); err != nil {
		return was, fmt.Errorf("resumed: %w", err)
	}
	if err := n.check(to, identity); err != nil {
		return was, fmt.Errorf("after the migration: %w", err)
	}
	if names := n.names(t); strings.Contains(names, "migration.json") && !strings.Contains(names, "migration.json.tmp") {
		return was, fmt.Errorf("after the migration there are %s", names)
	}
	return was, nil
}

// owner returns the engine that has the data, by the identity of the directory.
func (n *node) owner(from, to string) (string, error) {
	hold, err := storage.HoldOffline(storage.Options{Dir: n.dir, FS: n.fs}, n.drivers...)
	if err != nil {
		return "", err
	}
	name := hold.Identity().Engine
	if err := hold.Close(); err != nil {
		return "", err
	}
	if name != from && name != to {
		return "", fmt.Errorf("the directory belongs to %q", name)
	}
	return name, nil
}

// fault makes operations of a disk fail.
type fault struct {
	at         int64
	persistent bool // all later operations fail too
	err        error
	stepsOnly  bool // only steps of the migration fail

	count atomic.Int64
	mu    sync.Mutex
	op    faultfs.Op
}

func (f *fault) onOperation(op faultfs.Op) error {
	if !faultfs.Mutates(op) || f.stepsOnly && !isMigrationFile(op) {
		if f.persistent && f.count.Load() >= f.at && faultfs.Mutates(op) {
			return f.error(op)
		}
		return nil
	}
	n := f.count.Add(1)
	if n == f.at {
		f.mu.Lock()
		f.op = op
		f.mu.Unlock()
	}
	if n == f.at || f.persistent && n > f.at {
		return f.error(op)
	}
	return nil
}

// error returns the error of an operation. On a full disk, files can still be removed.
func (f *fault) error(op faultfs.Op) error {
	if errors.Is(f.err, syscall.ENOSPC) && (op.Kind == errorfs.OpRemove || op.Kind == errorfs.OpRemoveAll) {
		return nil
	}
	return &os.PathError{Op: "write", Path: op.Path, Err: f.err}
}

func (f *fault) reached() bool { return f.count.Load() >= f.at }

// TestFailEverywhere makes the steps of a migration and some operations of the engines
// fail, once, or with a full disk from then on. The migration must return the error,
// unless only the removal of an unused file failed. The node must still have its data,
// and with a repaired disk the migration must be completed or aborted.
func TestFailEverywhere(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	for _, route := range routes() {
		for _, kind := range []struct {
			name  string
			err   error
			after bool
			own   bool
			step  int64
		}{
			{"one step", faultfs.ErrInjected, false, true, 1},
			{"full from a step on", syscall.ENOSPC, true, true, 1},
			{"one operation", faultfs.ErrInjected, false, false, 3},
			{"full from an operation on", syscall.ENOSPC, true, false, 4},
		} {
			t.Run(fmt.Sprintf("%s-%s/%s", route[0], route[1], kind.name), func(t *testing.T) {
				runs := 0
				for at := int64(1); ; at += kind.step {
					f := &fault{at: at, persistent: kind.after, err: kind.err, stepsOnly: kind.own}
					if err := migrateWithFault(t, route[0], route[1], f); err != nil {
						t.Errorf("failure of operation %d, %v of %s: %v", at, f.op.Kind, f.op.Path, err)
					}
					if !f.reached() {
						break
					}
					runs++
				}
				if t.Logf("%d failures", runs); runs < 10 {
					t.Error("fewer than 10 operations failed")
				}
			})
		}
	}
}

func migrateWithFault(t *testing.T, from, to string, f *fault) error {
	disk := faultfs.NewDisk()
	n, identity := memNode(t, disk.FS(), from)
	o := n.options(to)
	o.FS = faultfs.Watch(disk.FS(), f.onOperation)
	_, err := migrate.Run(t.Context(), o, n.drivers...)
	switch {
	case !f.reached() && err != nil:
		return fmt.Errorf("no operation failed, but the migration did: %w", err)
	case err != nil && !errors.Is(err, f.err):
		return fmt.Errorf("the error is %w, which is not the injected one", err)
	case errors.Is(err, syscall.ENOSPC) && !strings.Contains(err.Error(), "free some disk space"):
		return fmt.Errorf("error without advice: %w", err)
	}
	was, ownerErr := n.owner(from, to)
	if ownerErr != nil {
		return ownerErr
	}
	if err == nil && was != to {
		return errors.New("the migration succeeded, but the old engine has the data")
	}
	if f.at%2 == 0 && was == from {
		return n.checkAbort(was, identity)
	}
	_, err = n.recover(t, from, to, identity, f.at%4 == 1)
	return err
}

// checkAbort aborts a failed migration, if it had begun.
func (n *node) checkAbort(was string, identity storage.Identity) error {
	if _, err := migrate.Abort(n.options(""), n.drivers...); err != nil && !errors.Is(err, migrate.ErrInvalid) {
		return fmt.Errorf("abort: %w", err)
	}
	return n.check(was, identity)
}
