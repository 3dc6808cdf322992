package faultfs

import (
	"cmp"
	"math/rand/v2"
	"os"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Disk is a disk in memory. It knows what was synced, so that a test can cut the power:
// PowerCut returns the disk that the machine would find at its next start.
type Disk struct {
	mem *vfs.MemFS
	// PowerCut holds cut for writing. Operations that change a directory, or that lock
	// mem twice, hold it for reading. Otherwise a power cut between the two locks would
	// cause a deadlock.
	cut sync.RWMutex

	mu sync.Mutex // guards changes
	// changes are the changes of directories since their last sync. A power cut of mem
	// undoes all removals, but on a real disk some may survive.
	changes []dirChange
}

// dirChange is a change of a directory: the full names of the added and the removed
// entry. A rename has both.
type dirChange struct{ added, removed string }

// NewDisk returns an empty disk.
func NewDisk() *Disk { return &Disk{mem: vfs.NewCrashableMem()} }

// FS returns the disk's file system.
func (d *Disk) FS() vfs.FS { return diskFS{d.mem, d} }

// PowerCut returns the disk as it is after a power cut. It has everything that was
// synced. Each unsynced block of 4 KiB and each unsynced change of a directory survives
// with a probability of keepPercent. A removal survives only if all earlier additions
// to the directory do, because file systems keep this order, and pebble relies on it.
// The original disk stays unchanged, and can still be used. rng may be nil if
// keepPercent is 0.
func (d *Disk) PowerCut(rng *rand.Rand, keepPercent int) *Disk {
	d.cut.Lock()
	defer d.cut.Unlock()
	after := &Disk{mem: d.mem.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: keepPercent,
		RNG:                 rng,
	})}
	if keepPercent > 0 {
		d.applyRemovals(after.mem, rng, keepPercent)
	}
	return after
}

// applyRemovals applies some of the unsynced removals to the disk after a power cut.
func (d *Disk) applyRemovals(after *vfs.MemFS, rng *rand.Rand, percent int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, c := range d.changes {
		if c.removed == "" || rng.IntN(100) >= percent || !d.isPossible(after, i) {
			continue
		}
		// In memory, these fail only if the entry does not exist.
		_ = after.RemoveAll(c.removed)
		if dir, err := after.OpenDir(after.PathDir(c.removed)); err == nil {
			_ = dir.Sync()
			_ = dir.Close()
		}
	}
}

// isPossible reports whether the removal of change i may survive a power cut: the name
// was not added again, and all entries that were added earlier exist, unless they were
// removed again.
func (d *Disk) isPossible(after *vfs.MemFS, i int) bool {
	removal := d.changes[i].removed
	for k, c := range d.changes {
		switch {
		case k > i && c.added == removal:
			return false
		case k <= i && c.added != "" && d.dir(c.added) == d.dir(removal) && !d.removedAfter(k, c.added):
			if _, err := after.Stat(c.added); err != nil {
				return false
			}
		}
	}
	return true
}

func (d *Disk) removedAfter(i int, name string) bool {
	return slices.ContainsFunc(d.changes[i+1:], func(c dirChange) bool { return c.removed == name })
}

func (d *Disk) dir(path string) string { return d.mem.PathDir(path) }

// changeDir calls do, which changes a directory, and records the change c.
func (d *Disk) changeDir(c dirChange, do func() error) error {
	d.cut.RLock()
	defer d.cut.RUnlock()
	if err := do(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range []*string{&c.added, &c.removed} {
		if *name != "" {
			*name = d.absolute(*name)
		}
	}
	d.changes = append(d.changes, c)
	return nil
}

// absolute returns the path in the form that changes uses.
func (d *Disk) absolute(path string) string { return d.mem.PathJoin("/", path) }

// dirSynced forgets the changes of a directory that was synced.
func (d *Disk) dirSynced(dir string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	dir = d.absolute(dir)
	d.changes = slices.DeleteFunc(d.changes, func(c dirChange) bool {
		return d.dir(cmp.Or(c.removed, c.added)) == dir
	})
}

type diskFS struct {
	vfs.FS
	disk *Disk
}

// Create implements FS.
func (f diskFS) Create(name string, c vfs.DiskWriteCategory) (file vfs.File, err error) {
	err = f.disk.changeDir(dirChange{added: name}, func() (err error) {
		file, err = f.FS.Create(name, c)
		return err
	})
	return file, err
}

// OpenReadWrite implements FS. It creates the file if it does not exist.
func (f diskFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (file vfs.File, err error) {
	err = f.disk.changeDir(dirChange{added: name}, func() (err error) {
		file, err = f.FS.OpenReadWrite(name, c, opts...)
		return err
	})
	return file, err
}

// Link implements FS.
func (f diskFS) Link(oldname, newname string) error {
	return f.disk.changeDir(dirChange{added: newname}, func() error { return f.FS.Link(oldname, newname) })
}

// Rename implements FS.
func (f diskFS) Rename(oldname, newname string) error {
	return f.disk.changeDir(dirChange{added: newname, removed: oldname}, func() error { return f.FS.Rename(oldname, newname) })
}

// Remove implements FS.
func (f diskFS) Remove(name string) error {
	return f.disk.changeDir(dirChange{removed: name}, func() error { return f.FS.Remove(name) })
}

// RemoveAll implements FS.
func (f diskFS) RemoveAll(name string) error {
	return f.disk.changeDir(dirChange{removed: name}, func() error { return f.FS.RemoveAll(name) })
}

// MkdirAll implements FS.
func (f diskFS) MkdirAll(name string, perm os.FileMode) error {
	return f.disk.changeDir(dirChange{added: name}, func() error { return f.FS.MkdirAll(name, perm) })
}

// ReuseForWrite implements FS.
func (f diskFS) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (file vfs.File, err error) {
	err = f.disk.changeDir(dirChange{added: newname, removed: oldname}, func() (err error) {
		file, err = f.FS.ReuseForWrite(oldname, newname, c)
		return err
	})
	return file, err
}

// OpenDir implements FS.
func (f diskFS) OpenDir(name string) (vfs.File, error) {
	dir, err := f.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return diskDir{File: dir, disk: f.disk, name: name}, nil
}

// Unwrap returns the underlying file system.
func (f diskFS) Unwrap() vfs.FS { return f.FS }

// diskDir is an open directory.
type diskDir struct {
	vfs.File
	disk *Disk
	name string
}

// Sync implements File. It prevents a power cut between its two steps.
func (d diskDir) Sync() error {
	d.disk.cut.RLock()
	defer d.disk.cut.RUnlock()
	err := d.File.Sync()
	if err == nil {
		d.disk.dirSynced(d.name)
	}
	return err
}
