package storage

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Data that is set aside is renamed to asidePrefix and its instance. Then follows asideSuffix
// for the identity file, or a dash and the engine's name for its folder. The files stay in the
// data directory, because a rename is atomic only within one file system.
const (
	asidePrefix = "aside-"
	asideSuffix = ".json"
)

// ErrNotAside means that a path does not name data that SetAside has renamed.
var ErrNotAside = errors.New("is not a folder with data that was set aside")

func asideIdentity(instance uint64) string {
	return fmt.Sprintf("%s%016x%s", asidePrefix, instance, asideSuffix)
}

func asideFolder(i Identity) string {
	return fmt.Sprintf("%s%016x-%s", asidePrefix, i.Instance, i.Engine)
}

// SetAside renames the data of a node, so that the next start creates an empty store
// with a new instance. The directory must not be open. It returns the path of the
// folder with the data, or an empty string if there was no data. After a crash, the
// data is either still in use, or the next Open completes the renames.
func SetAside(o Options, drivers ...Driver) (folder string, err error) {
	o = o.WithDefaults()
	driver, err := o.validate(drivers)
	if err != nil || !driver.Durable {
		return "", err // an engine that is not durable starts empty anyway
	}
	d, err := o.directory(drivers)
	if err != nil {
		return "", err
	}
	if folder, err = d.setAside(); err != nil {
		return "", fmt.Errorf("%s: setting the data aside: %w", o.Dir, err)
	}
	return folder, nil
}

// ListAside returns the folders with data that SetAside has renamed, sorted. It does not lock the directory.
func ListAside(o Options, drivers ...Driver) (folders []string, err error) {
	if driver, err := o.WithDefaults().driver(drivers); err != nil || !driver.Durable {
		return nil, err
	}
	d, err := o.directory(drivers)
	if err != nil {
		return nil, err
	}
	names, err := d.fs.List(d.path)
	for _, name := range names {
		if _, engine, ok := parseAsideFolder(name); ok && isEngine(engine, drivers) {
			folders = append(folders, d.join(name))
		}
	}
	slices.Sort(folders)
	return folders, err
}

// parseAsideFolder is the inverse of asideFolder.
func parseAsideFolder(name string) (instance uint64, engine string, ok bool) {
	rest, isAside := strings.CutPrefix(name, asidePrefix)
	digits, engine, _ := strings.Cut(rest, "-")
	instance, err := strconv.ParseUint(digits, 16, 64)
	return instance, engine, isAside && err == nil
}

// OpenAside opens a folder with data that SetAside has renamed. It takes the engine and the node from the identity file beside
// that folder. A node may run in the same data directory meanwhile.
func OpenAside(o Options, folder string, drivers ...Driver) (Engine, error) {
	o = o.WithDefaults()
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	folder = filepath.Clean(folder)
	d, identity, err := findAside(o.FS, folder, drivers)
	if err != nil {
		return nil, err
	}
	i, err := d.read(identity)
	if err != nil {
		return nil, err
	}
	driver, err := FindDriver(i.Engine, drivers)
	if err = cmp.Or(err, i.checkKeyFile(o), o.readKeys()); err != nil {
		return nil, err
	}
	o.Engine, o.Node, o.Compress = i.Engine, i.Node, i.Format >= FormatLayered
	return driver.Open(folder, false, o)
}

// RemoveAside removes a folder with data that SetAside has renamed, and its identity file. A node may run meanwhile.
func RemoveAside(fs vfs.FS, folder string, drivers ...Driver) error {
	folder = filepath.Clean(folder)
	d, identity, err := findAside(fs, folder, drivers)
	if err != nil {
		return err
	}
	// An identity without its folder would look like an interrupted SetAside. A folder without it can still be removed.
	if !d.lacks(identity) {
		if err := d.remove(identity); err != nil {
			return err
		}
	}
	return fs.RemoveAll(folder)
}

// findAside returns the data directory of a folder that SetAside has renamed, and the name of the folder's identity file.
func findAside(fs vfs.FS, folder string, drivers []Driver) (d directory, identity string, err error) {
	d = directory{fs: fs, path: fs.PathDir(folder), drivers: drivers}
	instance, engine, ok := parseAsideFolder(fs.PathBase(folder))
	if !ok || !isEngine(engine, drivers) || d.lacks(fs.PathBase(folder)) {
		return d, "", fmt.Errorf("%s %w; such a folder is in the data directory, and its name is %sINSTANCE-ENGINE", folder, ErrNotAside, asidePrefix)
	}
	return d, asideIdentity(instance), nil
}

func (d directory) setAside() (folder string, err error) {
	found, lock, err := d.acquire(d.inspect)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if !found.complete {
		return "", nil
	}
	// A migration is only valid together with the identity, so it must end first.
	if err := d.endMigration(&found); err != nil {
		return "", err
	}
	// First copy the identity to its new name, and then remove the old one. From then on, the
	// engine's folder is no longer in use.
	if err := d.write(asideIdentity(found.identity.Instance), found.identity); err != nil {
		return "", err
	}
	if err := d.remove(identityName); err != nil {
		return "", err
	}
	return d.join(asideFolder(found.identity)), d.renameAside(found.identity)
}

// renameAside renames the folder of an engine whose identity was already set aside.
func (d directory) renameAside(i Identity) error {
	if err := d.fs.Rename(d.join(i.Engine), d.join(asideFolder(i))); err != nil {
		return err
	}
	return d.sync(d.path)
}

// interruptedSetAside returns the identity of data that a crash left partly set aside:
// the identity was renamed, but not the folder. names are the files and folders that
// are set aside.
func (d directory) interruptedSetAside(names []string, folders map[string]bool) *Identity {
	for _, name := range names {
		if !strings.HasSuffix(name, asideSuffix) {
			continue
		}
		if i, err := d.read(name); err == nil && folders[i.Engine] && d.lacks(asideFolder(i)) {
			return &i
		}
	}
	return nil
}
