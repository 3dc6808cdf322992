//go:build long || race

package engines_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

// TestMain ignores the goroutines that badger leaves behind when its Open fails.
func TestMain(m *testing.M) {
	leaks.Main(m,
		goleak.IgnoreTopFunction("github.com/dgraph-io/badger/v4.(*DB).monitorCache"),
		goleak.IgnoreTopFunction("github.com/dgraph-io/ristretto/v2/z.(*AllocatorPool).freeupAllocators"))
}

// put commits one pair with a sync.
func put(t *testing.T, e storage.Engine, key, value string) {
	t.Helper()
	done := make(chan error, 1)
	e.Commit([]kvstore.Write{{Key: []byte(key), Value: []byte(value)}}, kvstore.Sync, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// TestRestart starts each engine several times. A durable engine must keep its data and
// its identity. Others must be empty and have a new instance.
func TestRestart(t *testing.T) {
	for _, driver := range engines.Drivers() {
		t.Run(driver.Name, func(t *testing.T) {
			o := storage.Options{Engine: driver.Name, Dir: t.TempDir(), Node: "n1"}
			var last storage.Identity
			for start := range 3 {
				e, identity, err := engines.Open(o)
				if err != nil {
					t.Fatal(err)
				}
				if same := identity == last; start > 0 && same != driver.Durable {
					t.Errorf("start %d: the identity is %+v, and was %+v before", start, identity, last)
				}
				last = identity
				for before := range start {
					_, err := e.Get([]byte(fmt.Sprint(before)))
					if driver.Durable && err != nil || !driver.Durable && !errors.Is(err, kvstore.ErrNotFound) {
						t.Errorf("start %d: reading the key of start %d: %v", start, before, err)
					}
				}
				put(t, e, fmt.Sprint(start), "value")
				if err := e.Close(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestUnknownEngine(t *testing.T) {
	_, _, err := engines.Open(storage.Options{Engine: "papyrus", Dir: "unused", Node: "n1"})
	if err == nil || !strings.Contains(err.Error(), `"papyrus" is unknown; the engines are pebble, lss, bolt, badger, memory`) {
		t.Errorf("error %v does not list the engines", err)
	}
}

// TestMissingStore removes the engine's files, or its whole folder. Open must fail, and
// must not create a new store.
func TestMissingStore(t *testing.T) {
	for _, lost := range []string{"data/pebble", "data/pebble/*"} {
		fs := faultfs.NewDisk().FS()
		o := storage.Options{Engine: "pebble", Dir: "data", Node: "n1", FS: fs}
		e, _, err := engines.Open(o)
		if err != nil {
			t.Fatal(err)
		}
		put(t, e, "key", "value")
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		if err := fs.RemoveAll("data/pebble"); err != nil {
			t.Fatal(err)
		}
		if lost == "data/pebble/*" {
			if err := fs.MkdirAll("data/pebble", 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if e, _, err := engines.Open(o); err == nil {
			t.Errorf("Open succeeded without %s; close: %v", lost, e.Close())
		}
	}
}

// TestOnFailure makes the disk of a running engine fail.
func TestOnFailure(t *testing.T) {
	var broken atomic.Bool
	reported := make(chan error, 1)
	o := storage.Options{
		Engine: "pebble", Dir: "data", Node: "n1",
		FS: faultfs.Watch(faultfs.NewDisk().FS(), func(op faultfs.Op) error {
			if broken.Load() && faultfs.Syncs(op) {
				return faultfs.ErrInjected
			}
			return nil
		}),
		OnFailure: func(err error) { reported <- err },
	}
	e, _, err := engines.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	put(t, e, "key", "value")
	broken.Store(true)
	done := make(chan error, 1)
	e.Commit([]kvstore.Write{{Key: []byte("key"), Value: []byte("new")}}, kvstore.Sync, func(err error) { done <- err })
	for _, err := range []error{<-done, <-reported, e.Close()} {
		if !errors.Is(err, storage.ErrFailed) || !errors.Is(err, faultfs.ErrInjected) {
			t.Errorf("error %v, want ErrFailed and its cause", err)
		}
	}
	broken.Store(false)
	if e, _, err = engines.Open(o); err != nil {
		t.Fatalf("next start: %v", err)
	}
	if v, err := e.Get([]byte("key")); err != nil || string(v) != "value" && string(v) != "new" {
		t.Errorf("after the failure the key reads %q, %v", v, err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestWhichEnginesScrub checks that engines other than lss and pebble accept the options for scrubbing, but
// do not scrub. All engines must reject a negative interval.
func TestWhichEnginesScrub(t *testing.T) {
	for _, driver := range engines.Drivers() {
		o := storage.Options{
			Engine: driver.Name, Dir: t.TempDir(), Node: "n1", ScrubInterval: time.Nanosecond,
			OnDamage: func(key []byte) { t.Errorf("%s reports that %q is lost", driver.Name, key) },
		}
		e, _, err := engines.Open(o)
		if err != nil {
			t.Fatal(err)
		}
		put(t, e, "key", "value")
		if s := e.Stats().Scrub; driver.Name != "lss" && driver.Name != "pebble" && s != (storage.Scrub{}) {
			t.Errorf("%s scrubs: %+v", driver.Name, s)
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		o.ScrubInterval = -1
		if e, _, err := engines.Open(o); err == nil || !strings.Contains(err.Error(), "scrub interval is -1ns") {
			t.Errorf("%s opens with a negative interval: %v, %v", driver.Name, e, err)
		}
	}
}
