package storage

import (
	"errors"
	"fmt"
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

// OpenAside opens data that SetAside renamed. folder is the result of SetAside.
func OpenAside(o Options, folder string, drivers ...Driver) (Engine, error) {
	o = o.WithDefaults()
	driver, err := o.validate(drivers)
	if err != nil {
		return nil, err
	}
	if err := o.readKeys(); err != nil {
		return nil, err
	}
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	return driver.Open(folder, false, o)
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
