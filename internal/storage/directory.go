package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Files of a data directory that do not belong to an engine.
const (
	identityName = "identity.json"
	// unfinishedIdentityName is the identity of a directory that is not complete yet.
	unfinishedIdentityName = "identity.json.tmp"
	lockName               = "LOCK"
)

// IsSystemEntry reports whether a name is hidden, or is one that an operating system or a file server adds to
// directories. A directory with only such entries counts as empty, and nodes never touch them.
func IsSystemEntry(name string) bool {
	switch strings.ToLower(name) {
	case "lost+found", // Unix
		"system volume information", "$recycle.bin", "desktop.ini", "thumbs.db", // Windows
		"~snapshot", "#snapshot", "#recycle", "@eadir": // file servers
		return true
	}
	return strings.HasPrefix(name, ".")
}

// maxIdentityBytes limits how much of an identity file is read. A node ID has at most
// 64 characters, and the other fields are short.
const maxIdentityBytes = 4 << 10

// directory is a data directory.
type directory struct {
	fs      vfs.FS
	path    string
	drivers []Driver // the engines that may have a folder in it
}

// directory returns the data directory of the options. If they have no file system, it sets
// that of the operating system, and resolves the path: within a process, locks are compared
// by path, so each directory must have only one.
func (o *Options) directory(drivers []Driver) (d directory, err error) {
	if o.FS == nil {
		o.FS = vfs.OS()
		o.Dir, err = realPath(o.Dir)
	}
	return directory{fs: o.FS, path: o.Dir, drivers: drivers}, err
}

// contents is what inspect finds in a data directory.
type contents struct {
	// complete reports whether the directory has an identity.
	complete bool
	identity Identity
	folders  map[string]bool // names of the engines that have a folder
	// interrupted is the identity of data whose folder SetAside did not rename because
	// of a crash, or nil.
	interrupted *Identity
	// migration is an unfinished migration, or nil.
	migration *Migration
}

func (d directory) join(name string) string { return d.fs.PathJoin(d.path, name) }

// lacks reports whether the directory certainly has no file or folder with this name.
func (d directory) lacks(name string) bool {
	_, err := d.fs.Stat(d.join(name))
	return errors.Is(err, fs.ErrNotExist)
}

// make creates the directory and missing parents, and makes them durable.
func (d directory) make() error {
	var missing []string // deepest first
	for path := d.path; ; path = d.fs.PathDir(path) {
		info, err := d.fs.Stat(path)
		if err == nil {
			if !info.IsDir() {
				return fmt.Errorf("data directory: %s is not a directory", path)
			}
			break
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("data directory: %w", err)
		}
		missing = append(missing, path)
		if path == d.fs.PathDir(path) {
			break
		}
	}
	if len(missing) == 0 {
		return nil
	}
	if err := d.fs.MkdirAll(d.path, 0o700); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	for _, path := range missing {
		if err := d.sync(d.fs.PathDir(path)); err != nil {
			return err
		}
	}
	return nil
}

// inspect returns the contents of the directory. It returns ErrForeign if there are
// unknown files, and ErrDamaged if the identity is missing or unreadable.
func (d directory) inspect() (contents, error) {
	names, err := d.fs.List(d.path)
	if err != nil {
		return contents{}, fmt.Errorf("data directory: %w", err)
	}
	found := contents{folders: make(map[string]bool)}
	var unfinished bool
	var other, aside []string
	for _, name := range names {
		switch {
		case name == identityName:
			found.complete = true
		case name == unfinishedIdentityName:
			unfinished = true
		case name == lockName, name == unfinishedMigrationName, IsSystemEntry(name):
		case strings.HasPrefix(name, asidePrefix):
			aside = append(aside, name)
		case isEngine(name, d.drivers):
			found.folders[name] = true
		default:
			other = append(other, name)
		}
	}
	if found.complete {
		found.identity, err = d.read(identityName)
		if err == nil && slices.Contains(other, migrationName) {
			found.migration, err = d.readMigration(found.identity)
		}
		return found, err
	}
	if len(other) > 0 {
		return contents{}, fmt.Errorf("%w: it has no %s and is not empty: it holds %q; give the node an empty directory, or one that does not exist", ErrForeign, identityName, other[0])
	}
	found.interrupted = d.interruptedSetAside(aside, found.folders)
	if found.interrupted != nil || len(found.folders) == 0 || unfinished && d.isUnfinishedStart(found.folders) {
		return found, nil
	}
	return contents{}, fmt.Errorf("%w: it holds an engine's folder, but no %s; put that back, or give the node another directory", ErrDamaged, identityName)
}

// isUnfinishedStart reports whether the folders were created by a first start that did
// not finish. Such a start first writes the unfinished identity, with the engine whose
// folder it will create. An interrupted migration leaves the same file, but beside data
// of another engine. An interrupted formatRaiser leaves it with a format that no new directory has.
func (d directory) isUnfinishedStart(folders map[string]bool) bool {
	i, err := d.read(unfinishedIdentityName)
	return err == nil && len(folders) == 1 && folders[i.Engine] && i.Format < FormatLogged
}

func isEngine(name string, drivers []Driver) bool {
	_, err := FindDriver(name, drivers)
	return err == nil
}

// acquire locks the directory, and returns what inspect finds under the lock. It also calls
// inspect before, so that no lock file is created in a foreign directory.
func (d directory) acquire(inspect func() (contents, error)) (contents, io.Closer, error) {
	if _, err := inspect(); err != nil {
		return contents{}, nil, err
	}
	lock, err := d.lock()
	if err != nil {
		return contents{}, nil, err
	}
	found, err := inspect()
	if err != nil {
		return contents{}, nil, errors.Join(err, lock.Close())
	}
	return found, lock, nil
}

// lock locks the directory.
func (d directory) lock() (io.Closer, error) {
	lock, err := d.fs.Lock(d.join(lockName))
	if err == nil {
		return lock, nil
	}
	// If the lock file cannot be created, the error has a path. If the lock is taken, it
	// has none.
	if path := (*fs.PathError)(nil); errors.As(err, &path) {
		return nil, fmt.Errorf("data directory cannot be written to: %w", err)
	}
	return nil, fmt.Errorf("%w by another process or node; stop that, or give this one another directory: %w", ErrInUse, err)
}

// read reads an identity from the file with this name.
func (d directory) read(name string) (Identity, error) {
	b, err := d.readFile(name)
	if err != nil {
		return Identity{}, fmt.Errorf("identity of the data directory: %w", err)
	}
	i, err := decodeIdentity(b)
	if errors.Is(err, ErrDamaged) {
		return i, fmt.Errorf("%w; put back a copy of %s, or %s", err, name, ReplaceDirectory)
	}
	return i, err
}

// NodeOf returns the node whose data is in a directory, or "" if the directory has no readable identity.
func NodeOf(dir string) id.Node {
	i, _ := directory{fs: vfs.OS(), path: dir}.read(identityName)
	return i.Node
}

// readFile reads a small file of the directory.
func (d directory) readFile(name string) ([]byte, error) {
	f, err := d.fs.Open(d.join(name))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	return io.ReadAll(io.LimitReader(f, maxIdentityBytes))
}

// markUnfinished removes the folders of an unfinished start, and then writes the
// unfinished identity i. The order matters, because a folder without an identity counts
// as damage.
func (d directory) markUnfinished(found contents, i Identity) error {
	for name := range found.folders {
		if err := d.fs.RemoveAll(d.join(name)); err != nil {
			return fmt.Errorf("data directory: cannot remove the files of an unfinished start: %w", err)
		}
	}
	if len(found.folders) > 0 {
		if err := d.sync(d.path); err != nil {
			return err
		}
	}
	return d.write(unfinishedIdentityName, i)
}

// complete gives the directory its identity. It syncs the directory first, because
// otherwise the file system may keep the identity and lose the engine's folder in a
// crash.
func (d directory) complete() error {
	if err := d.sync(d.path); err != nil {
		return err
	}
	if err := d.fs.Rename(d.join(unfinishedIdentityName), d.join(identityName)); err != nil {
		return fmt.Errorf("identity of the data directory: %w", err)
	}
	return d.sync(d.path)
}

// replaceIdentity replaces the identity of a complete directory in one atomic step.
func (d directory) replaceIdentity(i Identity) error {
	if err := d.write(unfinishedIdentityName, i); err != nil {
		return err
	}
	return d.complete()
}

// formatRaiser raises the format of an open directory, so that older programs refuse it.
type formatRaiser struct {
	dir directory

	mu       sync.Mutex
	identity Identity // as it is on the disk
}

// setFormatHooks gives the options the functions that raise the format of a directory with this identity.
func (d directory) setFormatHooks(i Identity, o *Options) {
	r := &formatRaiser{dir: d, identity: i}
	o.MarkLogged = func() error { return r.raise(FormatLogged) }
	if o.OnFence != nil {
		o.OnFence(func() error { return r.raise(FormatFenced) })
	}
}

// raise returns when the directory durably has at least this format.
func (r *formatRaiser) raise(format int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.identity.Format >= format {
		return nil
	}
	raised := r.identity
	raised.Format = format
	if err := r.dir.replaceIdentity(raised); err != nil {
		return err
	}
	r.identity = raised
	return nil
}

// write writes an identity to the file with this name, and makes it durable.
func (d directory) write(name string, i Identity) error {
	if err := vfs.WriteFile(d.fs, d.join(name), i.encode()); err != nil {
		return fmt.Errorf("data directory cannot be written to: %w", err)
	}
	return d.sync(d.path)
}

// remove removes a file, and makes this durable.
func (d directory) remove(name string) error {
	if err := d.fs.Remove(d.join(name)); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return d.sync(d.path)
}

// sync makes the entries of the directory path durable.
func (d directory) sync(path string) error {
	if err := vfs.SyncDir(d.fs, path); err != nil {
		return fmt.Errorf("data directory: sync %s: %w", path, err)
	}
	return nil
}
