package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/osutil/oserr"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
)

// Open opens the engine that the options name. drivers are the known engines. If Open
// returns an error, nothing stays open, and existing data is unchanged.
func Open(o Options, drivers ...Driver) (Engine, Identity, error) {
	o = o.WithDefaults()
	driver, err := o.validate(drivers)
	if err != nil {
		return nil, Identity{}, err
	}
	if !driver.Durable {
		engine, err := driver.Open("", true, o)
		if err != nil {
			return nil, Identity{}, err
		}
		return engine, newIdentity(&driver, o.Node), nil
	}
	if err := o.readKeys(); err != nil {
		return nil, Identity{}, err
	}
	dir, err := o.directory(drivers)
	if err != nil {
		return nil, Identity{}, err
	}
	engine, identity, err := dir.open(driver, o)
	if err != nil {
		return nil, Identity{}, fmt.Errorf("%s: %w%s", o.Dir, err, advice(err))
	}
	return engine, identity, nil
}

// advice returns what the user can do about an error of the operating system.
func advice(err error) string {
	switch {
	case oserr.Is(err, syscall.ENOSPC), oserr.Is(err, syscall.EDQUOT):
		return "; the disk is full: free some disk space, or give the node another directory"
	case oserr.Is(err, syscall.EROFS):
		return "; the file system is read-only: mount it for writing, or give the node another directory"
	case errors.Is(err, fs.ErrPermission):
		return "; let this user write there, or give the node another directory"
	}
	return ""
}

// realPath returns the absolute path and resolves symbolic links. The last parts of the
// path need not exist.
func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", fmt.Errorf("data directory: %w", err)
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved, nil
	}
	parent := filepath.Dir(path)
	if parent == path {
		return path, nil
	}
	parent, err = realPath(parent)
	return filepath.Join(parent, filepath.Base(path)), err
}

// open locks the directory, and opens or creates its engine.
func (d directory) open(driver Driver, o Options) (engine Engine, identity Identity, err error) {
	if err := d.make(); err != nil {
		return nil, Identity{}, err
	}
	found, lock, err := d.acquire(d.inspect)
	if err != nil {
		return nil, Identity{}, err
	}
	defer func() {
		if err != nil {
			_ = lock.Close()
		}
	}()
	if i := found.interrupted; i != nil {
		if err := d.renameAside(*i); err != nil {
			return nil, Identity{}, err
		}
		if found, err = d.inspect(); err != nil {
			return nil, Identity{}, err
		}
	}
	if found.complete {
		engine, err = d.reopen(found, driver, o)
		identity = found.identity
	} else {
		identity = newIdentity(&driver, o.Node)
		engine, err = d.create(found, identity, driver, o)
	}
	if err != nil {
		return nil, Identity{}, err
	}
	if o.OnOpen != nil {
		o.OnOpen(d.presenceCheck(driver.Name))
	}
	return newLockedEngine(engine, lock), identity, nil
}

// reopen opens the engine of a complete directory.
func (d directory) reopen(found contents, driver Driver, o Options) (Engine, error) {
	i := found.identity
	if m := found.migration; m != nil && i.Engine == m.From && m.To == driver.Name {
		return nil, m.halfDoneError()
	}
	wrote, _ := PlainName(i.Engine)
	if configured, _ := PlainName(driver.Name); wrote != configured {
		return nil, fmt.Errorf("%w: it was written by the engine %q, and %q is configured; configure that engine, or another directory (see %s)", ErrForeign, wrote, configured, identityName)
	}
	if err := i.checkKeyFile(o); err != nil {
		return nil, err
	}
	if i.Node != o.Node {
		return nil, fmt.Errorf("%w: it belongs to the node %q, and this is %q; start the node under that ID, or give it another directory (see %s)", ErrForeign, i.Node, o.Node, identityName)
	}
	if !found.folders[driver.Name] {
		return nil, fmt.Errorf("%w: the engine's folder %q is missing; put it back, or start with another directory as a node whose disk was lost", ErrDamaged, driver.Name)
	}
	if err := d.unlock(driver, o); err != nil {
		return nil, err
	}
	if err := d.resumeMigration(found, o.Logger); err != nil {
		return nil, err
	}
	o.Compress = i.Format >= FormatLayered
	d.setFormatHooks(i, &o)
	if i.Format >= FormatLogged {
		o.MayLog = func() bool { return true }
	}
	return driver.Open(d.join(driver.Name), false, o)
}

// checkKeyFile returns an error if the data is encrypted and there is no key file, or the
// other way round.
func (i Identity) checkKeyFile(o Options) error {
	name, encrypted := PlainName(i.Engine)
	switch {
	case encrypted && o.KeyFile == "":
		return fmt.Errorf("%w: the data is encrypted, but there is no key file; set encryption-key-file", ErrKeyFile)
	case !encrypted && o.KeyFile != "":
		return fmt.Errorf("%w: the data is not encrypted; encrypt it with dynamo migrate DIR --to %s --encryption-key-file %s, or do not set encryption-key-file", ErrKeyFile, name, shell.Word(o.KeyFile))
	}
	return nil
}

// unlock returns an error if the keys do not open the engine's folder. It changes nothing.
func (d directory) unlock(driver Driver, o Options) error {
	if driver.Unlock == nil {
		return nil
	}
	return driver.Unlock(d.join(driver.Name), o)
}

// create creates the engine's folder in a directory without an identity, and then the
// identity.
func (d directory) create(found contents, identity Identity, driver Driver, o Options) (Engine, error) {
	if err := d.markUnfinished(found, identity); err != nil {
		return nil, err
	}
	o.Compress = identity.Format >= FormatLayered
	d.setFormatHooks(identity, &o)
	engine, err := driver.Open(d.join(driver.Name), true, o)
	if err != nil {
		return nil, err
	}
	if err := d.complete(); err != nil {
		_ = engine.Close() // it is empty; the next start creates or opens it
		return nil, err
	}
	return engine, nil
}

// lockedEngine is an engine with the lock of its data directory.
type lockedEngine struct {
	Engine
	close func() error
}

func newLockedEngine(e Engine, lock io.Closer) Engine {
	return &lockedEngine{Engine: e, close: sync.OnceValue(func() error { return cmp.Or(e.Close(), lock.Close()) })}
}

// GetEach implements kvstore.EachGetter.
func (l *lockedEngine) GetEach(keys [][]byte, f func(i int, value []byte, err error) bool) {
	kvstore.GetEach(l.Engine, keys, f)
}

// Close closes the engine, and then unlocks the directory.
func (l *lockedEngine) Close() error { return l.close() }
