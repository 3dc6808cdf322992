package storage_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

func setAside(o storage.Options) (string, error) { return storage.SetAside(o, drivers()...) }

// TestSetAside checks that the renamed files are a complete data directory, and that
// the next start creates an empty one.
func TestSetAside(t *testing.T) {
	o := storage.Options{Engine: "red", Node: "n1", Dir: t.TempDir()}
	before := start(t, o)
	folder, err := setAside(o)
	if err != nil {
		t.Fatal(err)
	}
	after := start(t, o)
	if after.Instance == before.Instance {
		t.Errorf("the instance is still %x", after.Instance)
	}
	dir, err := filepath.EvalSymlinks(o.Dir) // on macOS, the temporary directory is behind a link
	if err != nil {
		t.Fatal(err)
	}
	if want := filepath.Join(dir, fmt.Sprintf("aside-%016x-red", before.Instance)); folder != want {
		t.Errorf("the data is in %s; want %s", folder, want)
	}
	checkAside(t, vfs.OS(), o.Dir, before)
}

// checkAside checks that the data of this instance was set aside and can be opened
// under its old names.
func checkAside(t *testing.T, fs vfs.FS, dir string, want storage.Identity) {
	t.Helper()
	name := fs.PathJoin(dir, fmt.Sprintf("aside-%016x", want.Instance))
	back := fs.PathJoin(dir, "back")
	if err := errors.Join(
		fs.MkdirAll(back, 0o700),
		fs.Rename(name+".json", fs.PathJoin(back, "identity.json")),
		fs.Rename(name+"-"+want.Engine, fs.PathJoin(back, want.Engine)),
	); err != nil {
		t.Error(err)
		return
	}
	if got := start(t, storage.Options{Engine: want.Engine, Node: want.Node, Dir: back, FS: fs}); got != want {
		t.Errorf("the data set aside has the identity %+v, want %+v", got, want)
	}
}

func TestSetAsideOfNothing(t *testing.T) {
	for _, o := range []storage.Options{
		{Engine: "red", Node: "n1", Dir: t.TempDir()},
		{Engine: "memory", Node: "n1"},
	} {
		if folder, err := setAside(o); folder != "" || err != nil {
			t.Errorf("%s: %q, %v", o.Engine, folder, err)
		}
	}
}

func TestSetAsideInUse(t *testing.T) {
	o := storage.Options{Engine: "red", Node: "n1", Dir: t.TempDir()}
	e, _, err := open(o)
	if err != nil {
		t.Fatal(err)
	}
	if folder, err := setAside(o); !errors.Is(err, storage.ErrInUse) {
		t.Errorf("SetAside of an open directory: %q, %v", folder, err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestSetAsideFailures makes each file operation of SetAside fail, and then cuts the
// power. The next start must open the old data, or an empty store with the old data set
// aside.
func TestSetAsideFailures(t *testing.T) {
	for at := int64(1); ; at++ {
		disk := faultfs.NewDisk()
		o := storage.Options{Engine: "red", Node: "n1", Dir: "data", FS: disk.FS()}
		before := start(t, o)
		var count atomic.Int64
		o.FS = faultfs.SplitWrites(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
			if faultfs.Mutates(op) && count.Add(1) == at {
				return faultfs.ErrInjected
			}
			return nil
		}))
		folder, err := setAside(o)
		if count.Load() < at {
			if err != nil {
				t.Fatalf("no operation failed, but SetAside did: %v", err)
			}
			t.Logf("each of %d operations failed once", at-1)
			return
		}
		if !errors.Is(err, faultfs.ErrInjected) {
			t.Errorf("operation %d failed, but SetAside returned %q, %v", at, folder, err)
		}
		for _, keep := range []int{0, 50, 100} {
			o.FS = disk.PowerCut(rand.New(rand.NewPCG(uint64(at), 9)), keep).FS()
			// After a power cut, the simulated disk may have both names of a renamed folder.
			if _, err := o.FS.Stat(fmt.Sprintf("data/aside-%016x-red", before.Instance)); err == nil {
				if err := o.FS.RemoveAll("data/red"); err != nil {
					t.Fatal(err)
				}
			}
			if after := start(t, o); after == before {
				continue
			}
			checkAside(t, o.FS, o.Dir, before)
		}
	}
}
