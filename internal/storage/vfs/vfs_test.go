package vfs_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// must fails the test if err is not nil.
func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write creates a file. If sync is true, it syncs the file and the root directory.
func write(t *testing.T, fs vfs.FS, name, text string, sync bool) {
	t.Helper()
	f, err := fs.Create(name, "")
	must(t, err)
	_, err = f.Write([]byte(text))
	must(t, err)
	if sync {
		must(t, f.Sync())
		d, err := fs.OpenDir("/")
		must(t, err)
		must(t, errors.Join(d.Sync(), d.Close()))
	}
	must(t, f.Close())
}

// read returns the content of a file, or "none" if it does not exist.
func read(t *testing.T, fs vfs.FS, name string) string {
	t.Helper()
	f, err := fs.Open(name)
	if err != nil {
		return "none"
	}
	b, err := io.ReadAll(f)
	must(t, errors.Join(err, f.Close()))
	return string(b)
}

func TestPowerCut(t *testing.T) {
	disk := faultfs.NewDisk()
	write(t, disk.FS(), "synced", "text", true)
	write(t, disk.FS(), "other", "text", false)
	for _, test := range []struct {
		keep  int
		other string
	}{{0, "none"}, {100, "text"}} {
		after := disk.PowerCut(rand.New(rand.NewPCG(1, 1)), test.keep).FS()
		if got := read(t, after, "synced"); got != "text" {
			t.Errorf("keeping %d %%: the synced file reads %q", test.keep, got)
		}
		if got := read(t, after, "other"); got != test.other {
			t.Errorf("keeping %d %%: the other file reads %q, want %q", test.keep, got, test.other)
		}
	}
	if got := read(t, disk.FS(), "other"); got != "text" {
		t.Errorf("on the original disk the file reads %q", got)
	}
}

// TestPowerCutOfDirectories cuts the power before a directory is synced. Each added,
// removed and renamed entry may survive or not, but a removal survives only if all
// earlier additions do. After a sync, all changes survive.
func TestPowerCutOfDirectories(t *testing.T) {
	disk := faultfs.NewDisk()
	fs := disk.FS()
	for _, name := range []string{"stays", "removed", "renamed"} {
		write(t, fs, name, name, true)
	}
	write(t, fs, "made", "made", false)
	must(t, fs.Remove("removed"))
	must(t, fs.Rename("renamed", "new name"))
	rng := rand.New(rand.NewPCG(1, 1))
	found := func(keep int) string {
		after := disk.PowerCut(rng, keep).FS()
		names, err := after.List("/")
		must(t, err)
		slices.Sort(names)
		return strings.Join(names, ", ")
	}
	if got, want := found(0), "removed, renamed, stays"; got != want {
		t.Errorf("without unsynced changes: %s; want %s", got, want)
	}
	if got, want := found(100), "made, new name, stays"; got != want {
		t.Errorf("with all changes: %s; want %s", got, want)
	}
	seen := make(map[string]bool)
	for range 1000 {
		seen[found(50)] = true
	}
	// If the first change survives: "removed" exists or not, and one or both names of the
	// renamed file exist. If not: nothing is removed, and the new name exists or not.
	if len(seen) != 2*3+2 {
		t.Errorf("%d outcomes, want 8: %v", len(seen), seen)
	}
	for names := range seen {
		if !strings.Contains(names, "stays") || !strings.Contains(names, "rename") && !strings.Contains(names, "new name") {
			t.Errorf("a synced file is missing that was not removed: %s", names)
		}
	}
	d, err := fs.OpenDir("/")
	must(t, err)
	must(t, errors.Join(d.Sync(), d.Close()))
	if got, want := found(50), "made, new name, stays"; got != want {
		t.Errorf("after a sync of the directory: %s; want %s", got, want)
	}
}

// TestSplitWrites cuts the power between the halves of a write.
func TestSplitWrites(t *testing.T) {
	disk := faultfs.NewDisk()
	var torn []string
	fs := faultfs.SplitWrites(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if faultfs.Mutates(op) && !faultfs.Syncs(op) {
			torn = append(torn, read(t, disk.PowerCut(rand.New(rand.NewPCG(1, 1)), 100).FS(), "file"))
		}
		return nil
	}))
	write(t, fs, "file", "abcdefg", true)
	if want := []string{"none", "", "abc"}; len(torn) != 3 || torn[0] != want[0] || torn[1] != want[1] || torn[2] != want[2] {
		t.Errorf("before each operation the file reads %q, want %q", torn, want)
	}
	if got := read(t, disk.FS(), "file"); got != "abcdefg" {
		t.Errorf("at the end the file reads %q", got)
	}
}

// newFailStop returns a file system whose next change fails when fail is set. changes
// counts the changes that reach the disk.
func newFailStop(onFail func(error)) (fs *vfs.FailStop, disk *faultfs.Disk, fail *atomic.Bool, changes *atomic.Int64) {
	disk, fail, changes = faultfs.NewDisk(), new(atomic.Bool), new(atomic.Int64)
	base := faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if !faultfs.Mutates(op) {
			return nil
		}
		if fail.Load() {
			return faultfs.ErrInjected
		}
		changes.Add(1)
		return nil
	})
	return vfs.NewFailStop(base, onFail), disk, fail, changes
}

// TestFailStop makes each kind of change fail. The change must report success, the
// failure must be reported once, and no later change may reach the disk.
func TestFailStop(t *testing.T) {
	for name, change := range map[string]func(fs vfs.FS, open, dir vfs.File) error{
		"write":  func(_ vfs.FS, f, _ vfs.File) error { _, err := f.Write([]byte("more")); return err },
		"sync":   func(_ vfs.FS, f, _ vfs.File) error { return f.Sync() },
		"data":   func(_ vfs.FS, f, _ vfs.File) error { return f.SyncData() },
		"to":     func(_ vfs.FS, f, _ vfs.File) error { _, err := f.SyncTo(1); return err },
		"dir":    func(_ vfs.FS, _, d vfs.File) error { return d.Sync() },
		"create": func(fs vfs.FS, _, _ vfs.File) error { return closeFile(fs.Create("new", "")) },
		"reuse":  func(fs vfs.FS, _, _ vfs.File) error { return closeFile(fs.ReuseForWrite("other", "new", "")) },
		"rename": func(fs vfs.FS, _, _ vfs.File) error { return fs.Rename("other", "new") },
		"link":   func(fs vfs.FS, _, _ vfs.File) error { return fs.Link("other", "new") },
		"mkdir":  func(fs vfs.FS, _, _ vfs.File) error { return fs.MkdirAll("new", 0o700) },
	} {
		t.Run(name, func(t *testing.T) {
			var reported atomic.Int64
			fs, disk, fail, changes := newFailStop(func(error) { reported.Add(1) })
			write(t, fs, "other", "text", true)
			open, err := fs.Create("open", "")
			must(t, err)
			dir, err := fs.OpenDir("/")
			must(t, err)
			must(t, fs.Err())

			fail.Store(true)
			must(t, change(fs, open, dir))
			if !errors.Is(fs.Err(), faultfs.ErrInjected) {
				t.Fatalf("the failure is %v", fs.Err())
			}
			fail.Store(false)
			before := changes.Load()
			checkStopped(t, fs, open, dir)
			if n := changes.Load() - before; n != 0 {
				t.Errorf("%d changes reached the disk after the failure", n)
			}
			if n := reported.Load(); n != 1 {
				t.Errorf("onFail was called %d times, want once", n)
			}
			if got := read(t, disk.FS(), "other"); got != "text" {
				t.Errorf("the existing file reads %q", got)
			}
		})
	}
}

func closeFile(f vfs.File, err error) error {
	if err != nil {
		return err
	}
	return f.Close()
}

// checkStopped tries all changes on a file system that has stopped.
func checkStopped(t *testing.T, fs vfs.FS, open, dir vfs.File) {
	t.Helper()
	for _, f := range []vfs.File{open, createDropped(t, fs)} {
		n, err := f.Write([]byte("text"))
		if must(t, err); n != 4 {
			t.Errorf("wrote %d bytes, want 4", n)
		}
		must(t, errors.Join(f.Sync(), f.SyncData(), f.Preallocate(0, 10)))
		if _, err := f.SyncTo(2); err != nil {
			t.Error(err)
		}
		info, err := f.Stat()
		if must(t, err); info.Size() != 0 || info.IsDir() {
			t.Errorf("Stat returns %v", info)
		}
		must(t, f.Close())
	}
	must(t, errors.Join(dir.Sync(), dir.Close()))
	must(t, closeFile(fs.OpenReadWrite("third", "")))
	must(t, closeFile(fs.ReuseForWrite("other", "fourth", "")))
	must(t, errors.Join(fs.Rename("other", "x"), fs.Link("other", "x"), fs.MkdirAll("x", 0o700)))
	must(t, errors.Join(fs.Remove("other"), fs.RemoveAll("other")))
}

func createDropped(t *testing.T, fs vfs.FS) vfs.File {
	t.Helper()
	f, err := fs.Create("second", "")
	must(t, err)
	if b, err := io.ReadAll(f); err != nil || len(b) != 0 {
		t.Errorf("a dropped file reads %q, %v", b, err)
	}
	return f
}

// TestFailStopReturnsErrors checks that errors which are no failure of the disk are
// returned to the caller.
func TestFailStopReturnsErrors(t *testing.T) {
	disk := faultfs.NewDisk()
	fs := vfs.NewFailStop(disk.FS(), nil)
	if err := fs.Remove("absent"); err == nil {
		t.Error("removing a missing file succeeded")
	}
	if _, err := fs.Open("absent"); err == nil {
		t.Error("opening a missing file succeeded")
	}
	write(t, fs, "file", "text", true)
	must(t, fs.Err())
	if got := read(t, disk.FS(), "file"); got != "text" {
		t.Errorf("the written file reads %q", got)
	}
	if n := fs.Syncs(); n != 2 {
		t.Errorf("%d syncs counted, want 2", n)
	}
	fs.Fail(faultfs.ErrInjected)
	fs.Fail(errors.New("another"))
	if err := fs.Err(); !errors.Is(err, faultfs.ErrInjected) {
		t.Errorf("the first failure is %v", err)
	}
}

// failingClose is a file system that reports failed writes only when a file is closed.
type failingClose struct{ vfs.FS }

func (s failingClose) Create(name string, c vfs.Category) (vfs.File, error) {
	f, err := s.FS.Create(name, c)
	return failingCloseFile{f}, err
}

type failingCloseFile struct{ vfs.File }

func (f failingCloseFile) Close() error { return errors.Join(f.File.Close(), faultfs.ErrInjected) }

func TestFailStopClose(t *testing.T) {
	fs := vfs.NewFailStop(failingClose{faultfs.NewDisk().FS()}, nil)
	must(t, closeFile(fs.Create("file", "")))
	if !errors.Is(fs.Err(), faultfs.ErrInjected) {
		t.Errorf("the failure is %v", fs.Err())
	}
}

// TestLieAboutSyncs checks that a power cut removes data whose sync was a lie.
func TestLieAboutSyncs(t *testing.T) {
	for _, lies := range []bool{false, true} {
		disk := faultfs.NewDisk()
		write(t, faultfs.LieAboutSyncs(disk.FS(), func() bool { return lies }), "file", "text", true)
		want := "text"
		if lies {
			want = "none"
		}
		if got := read(t, disk.PowerCut(nil, 0).FS(), "file"); got != want {
			t.Errorf("lies: %v: the file reads %q after a power cut, want %q", lies, got, want)
		}
		if got := read(t, disk.FS(), "file"); got != "text" {
			t.Errorf("lies: %v: before the power cut, the file reads %q", lies, got)
		}
	}
}

// TestDropCache checks that reads come from the cache until it is dropped, also through
// a FailStop and after a rename.
func TestDropCache(t *testing.T) {
	disk := faultfs.NewDisk().FS()
	fs := vfs.NewFailStop(faultfs.PageCache(disk), nil)
	write := func(fs vfs.FS, name string, b byte) vfs.File {
		f, err := fs.OpenReadWrite(name, "")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(bytes.Repeat([]byte{b}, 10_000), 0); err != nil {
			t.Fatal(err)
		}
		return f
	}
	f := write(fs, "a", 'a')
	defer func() { must(t, f.Close()) }()
	shows := func(want string) {
		t.Helper()
		got := ""
		for _, off := range []int64{0, 4096, 9999} {
			b := make([]byte, 1)
			if _, err := f.ReadAt(b, off); err != nil {
				t.Fatal(err)
			}
			got += string(b)
		}
		if got != want {
			t.Errorf("the pages have %q; want %q", got, want)
		}
	}
	shows("aaa")
	if err := write(disk, "a", 'b').Close(); err != nil {
		t.Fatal(err)
	}
	shows("aaa")
	vfs.DropCache(f, 4097, 1)
	shows("aba")
	if err := fs.Rename("a", "c"); err != nil {
		t.Fatal(err)
	}
	vfs.DropCache(f, 0, 10_000)
	shows("bbb")
}

// TestDropCacheOfOS drops different ranges of a real file. No data may be lost.
func TestDropCacheOfOS(t *testing.T) {
	fs := vfs.OS()
	f, err := fs.Create(fs.PathJoin(t.TempDir(), "f"), "")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { must(t, f.Close()) }()
	want := bytes.Repeat([]byte("0123456789"), 5000)
	if _, err := f.Write(want); err != nil {
		t.Fatal(err)
	}
	for _, r := range [][2]int64{{0, 0}, {1, 1}, {4095, 2}, {0, 50_000}, {49_999, 1 << 20}} {
		vfs.DropCache(f, r[0], r[1])
	}
	got := make([]byte, len(want))
	if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file has changed: %v", err)
	}
}
