package storage_test

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// hold locks the directory of a stopped node.
func hold(t *testing.T, o storage.Options) *storage.Offline {
	t.Helper()
	h, err := storage.HoldOffline(o, drivers()...)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// interruptMigration begins a migration from red to blue, and leaves it unfinished.
func interruptMigration(t *testing.T, o storage.Options) {
	t.Helper()
	h := hold(t, o)
	e, err := h.Begin("blue", false)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(e.Close(), h.Close()); err != nil {
		t.Fatal(err)
	}
}

func list(t *testing.T, o storage.Options) []string {
	t.Helper()
	names, err := o.FS.List(o.Dir)
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	return names
}

// TestOffline checks that an Offline opens the data of a stopped node, and keeps others
// out.
func TestOffline(t *testing.T) {
	o := storage.Options{Engine: "red", Node: "n1", Dir: "data", FS: faultfs.NewDisk().FS()}
	identity := start(t, o)
	h := hold(t, storage.Options{Dir: "data", FS: o.FS})
	if h.Identity() != identity || h.Path() != "data" {
		t.Errorf("the identity is %+v and the path %s, want %+v in data", h.Identity(), h.Path(), identity)
	}
	for range 2 { // the engine can be opened again under the same lock
		e, err := h.Open("red")
		if err != nil {
			t.Fatal(err)
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := open(o); !errors.Is(err, storage.ErrInUse) {
		t.Errorf("a node started while the directory is locked: %v, want ErrInUse", err)
	}
	if _, err := storage.HoldOffline(o, drivers()...); !errors.Is(err, storage.ErrInUse) {
		t.Errorf("locked twice: %v, want ErrInUse", err)
	}
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	start(t, o)
}

// TestOfflineRefuses checks that HoldOffline rejects directories that are not a node's,
// and creates no lock file in them.
func TestOfflineRefuses(t *testing.T) {
	fs := faultfs.NewDisk().FS()
	o := storage.Options{Engine: "red", Node: "n1", Dir: "lost", FS: fs}
	start(t, o)
	if err := errors.Join(fs.RemoveAll("lost/red"), fs.MkdirAll("empty", 0o700), fs.MkdirAll("other/things", 0o700)); err != nil {
		t.Fatal(err)
	}
	green := storage.Options{Engine: "green", Node: "n1", Dir: "green", FS: fs}
	e, _, err := storage.Open(green, durable("green"))
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{
		"":      "no data directory is specified",
		"none":  "no such data directory",
		"empty": "it has no identity.json",
		"other": `it holds "things"`,
		"lost":  `folder "red" is missing`,
		"green": `the engine "green", which this program does not know`,
	} {
		h, err := storage.HoldOffline(storage.Options{Dir: dir, FS: fs}, drivers()...)
		if err == nil {
			t.Fatalf("%q was locked; close: %v", dir, h.Close())
		}
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", dir, err, want)
		}
	}
	for _, dir := range []string{"empty", "other"} {
		if names, err := fs.List(dir); err != nil || slices.Contains(names, "LOCK") {
			t.Errorf("%s has %q, %v", dir, names, err)
		}
	}
}

// TestInterruptedMigration checks that a node starts with the engine that has the data,
// logs a warning about the unfinished migration, and does not start with the other
// engine.
func TestInterruptedMigration(t *testing.T) {
	var log bytes.Buffer
	o := storage.Options{Engine: "red", Node: "n1", Dir: "data", FS: faultfs.NewDisk().FS(), Logger: slog.New(slog.NewTextHandler(&log, nil))}
	identity := start(t, o)
	interruptMigration(t, o)
	log.Reset()
	if got := start(t, o); got != identity {
		t.Errorf("the identity is %+v, want %+v as before", got, identity)
	}
	if !strings.Contains(log.String(), "an unfinished migration uses disk space") {
		t.Errorf("the log is %q", &log)
	}
	blue := o
	blue.Engine = "blue"
	if _, _, err := open(blue); !errors.Is(err, storage.ErrForeign) || !strings.Contains(err.Error(), `configure "red" until then`) {
		t.Errorf("start with the new engine: %v", err)
	}
	if want := []string{"LOCK", "blue", "identity.json", "migration.json", "red"}; !slices.Equal(list(t, o), want) {
		t.Errorf("the directory has %q, want %q", list(t, o), want)
	}
}

// TestStrayMigration checks that a migration file that names other engines is reported
// as damage.
func TestStrayMigration(t *testing.T) {
	o := storage.Options{Engine: "blue", Node: "n1", Dir: "data", FS: faultfs.NewDisk().FS()}
	start(t, o)
	f, err := o.FS.Create("data/migration.json", "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write([]byte(`{"format": 1, "from": "red", "to": "green"}`))
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := open(o); !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("Open: %v, want ErrDamaged", err)
	}
	if _, err := setAside(o); !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("SetAside: %v, want ErrDamaged", err)
	}
	if _, err := storage.HoldOffline(o, drivers()...); !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("HoldOffline: %v, want ErrDamaged", err)
	}
}

// TestMigrationFailures makes each file operation fail, in a migration, in one that
// keeps the old files, and in one that is abandoned. Then it cuts the power. The next
// start must find the data with the engine that the identity names, and finish or keep
// the migration.
func TestMigrationFailures(t *testing.T) {
	for name, act := range map[string]func(o storage.Options) error{
		"switch": func(o storage.Options) error { return migrateOn(o, false) },
		"keep":   func(o storage.Options) error { return migrateOn(o, true) },
		"abandon": func(o storage.Options) error {
			h, err := storage.HoldOffline(o, drivers()...)
			if err != nil {
				return err
			}
			return errors.Join(h.End(), h.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			for at := int64(1); ; at++ {
				disk := faultfs.NewDisk()
				o := storage.Options{Engine: "red", Node: "n1", Dir: "data", FS: disk.FS()}
				before := start(t, o)
				interruptMigration(t, o)
				var count atomic.Int64
				o.FS = faultfs.SplitWrites(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
					if faultfs.Mutates(op) && count.Add(1) == at {
						return faultfs.ErrInjected
					}
					return nil
				}))
				err := act(o)
				if count.Load() < at {
					if err != nil {
						t.Fatalf("no operation failed, but the migration did: %v", err)
					}
					t.Logf("each of %d operations failed once", at-1)
					return
				}
				if !errors.Is(err, faultfs.ErrInjected) {
					t.Errorf("operation %d failed, but the migration returned %v", at, err)
				}
				for _, keep := range []int{0, 50, 100} {
					o.FS = disk.PowerCut(rand.New(rand.NewPCG(uint64(at), 9)), keep).FS()
					checkAfterInterruption(t, o, before)
				}
			}
		})
	}
}

// migrateOn completes a migration from red to blue.
func migrateOn(o storage.Options, keep bool) (err error) {
	h, err := storage.HoldOffline(o, drivers()...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	e, err := h.Begin("blue", keep)
	if err != nil {
		return err
	}
	if err := e.Close(); err != nil {
		return err
	}
	_, err = h.Switch()
	return err
}

// checkAfterInterruption starts a node after a failed migration and a power cut, and
// then sets its data aside.
func checkAfterInterruption(t *testing.T, o storage.Options, before storage.Identity) {
	t.Helper()
	h := hold(t, o)
	o.Engine = h.Identity().Engine
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	want := before
	want.Engine = o.Engine
	if got := start(t, o); got != want {
		t.Errorf("the identity is %+v, want %+v", got, want)
	}
	names := list(t, o)
	if o.Engine == "blue" && (slices.Contains(names, "red") || slices.Contains(names, "migration.json")) {
		t.Errorf("after a start with the new engine the directory has %q", names)
	}
	if _, err := setAside(o); err != nil {
		t.Errorf("SetAside: %v", err)
	}
	if fresh := start(t, o); fresh.Instance == before.Instance {
		t.Error("the instance is the same after SetAside")
	}
	checkAside(t, o.FS, o.Dir, want)
}

// TestLostIdentityAfterFailedSwitch checks a rare case. A failed switch leaves the new
// identity in a temporary file, also when the migration is abandoned. If the real
// identity is lost later, the data must not be removed as the rest of an unfinished
// first start.
func TestLostIdentityAfterFailedSwitch(t *testing.T) {
	disk := faultfs.NewDisk()
	o := storage.Options{Engine: "red", Node: "n1", Dir: "data", FS: disk.FS()}
	start(t, o)
	failing := o
	failing.FS = faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if op.Kind == errorfs.OpRename && strings.HasSuffix(op.Path, "identity.json.tmp") {
			return faultfs.ErrInjected
		}
		return nil
	})
	h := hold(t, failing)
	e, err := h.Begin("blue", false)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Switch(); !errors.Is(err, faultfs.ErrInjected) {
		t.Fatalf("Switch: %v, want the error of the rename", err)
	}
	if err := errors.Join(h.End(), h.Close()); err != nil {
		t.Fatal(err)
	}
	if err := o.FS.Remove("data/identity.json"); err != nil {
		t.Fatal(err)
	}
	for _, engine := range []string{"red", "blue"} {
		o.Engine = engine
		if e, _, err := open(o); !errors.Is(err, storage.ErrDamaged) {
			t.Errorf("%s: %v, %v, want ErrDamaged", engine, e, err)
		}
	}
	if _, err := o.FS.Stat("data/red/store"); err != nil {
		t.Errorf("the data is missing: %v", err)
	}
}
