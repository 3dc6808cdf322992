package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// Offline is the locked data directory of a stopped node. No node can start from it
// until Close. Only one goroutine at a time may call its methods.
//
// A migration calls Begin, fills and verifies the copy, and calls Switch. End gives it up.
type Offline struct {
	dir   directory
	o     Options
	found contents
	lock  io.Closer
}

// HoldOffline locks the data directory o.Dir. It takes the engine and the node from the
// directory, and ignores those of o. The directory must exist, and a node must have
// created it completely. Other errors are ErrInUse, ErrForeign and ErrDamaged.
func HoldOffline(o Options, drivers ...Driver) (*Offline, error) {
	o = o.WithDefaults()
	if o.Dir == "" {
		return nil, errors.New("no data directory is specified")
	}
	d, err := o.directory(drivers)
	if err = cmp.Or(err, o.readKeys()); err != nil {
		return nil, err
	}
	found, lock, err := d.acquire(d.inspectComplete)
	if err != nil {
		return nil, fmt.Errorf("%s: %w%s", o.Dir, err, advice(err))
	}
	return &Offline{dir: d, o: o, found: found, lock: lock}, nil
}

// inspectComplete is like inspect, but the directory must have the data of a known engine.
func (d directory) inspectComplete() (found contents, err error) {
	switch info, err := d.fs.Stat(d.path); {
	case errors.Is(err, fs.ErrNotExist):
		return found, fmt.Errorf("there is no such data directory: %w", err)
	case err != nil:
		return found, fmt.Errorf("data directory: %w", err)
	case !info.IsDir():
		return found, fmt.Errorf("%w: it is not a directory", ErrForeign)
	}
	if found, err = d.inspect(); err != nil {
		return found, err
	}
	name := found.identity.Engine
	switch driver, err := FindDriver(name, d.drivers); {
	case !found.complete:
		return found, fmt.Errorf("%w: it has no %s: no node has started from it, or its data was set aside; start the node once", ErrForeign, identityName)
	case err != nil || !driver.Durable:
		return found, fmt.Errorf("%w: it was written by the engine %q, which this program does not know; use the program that wrote it", ErrForeign, name)
	case !found.folders[name]:
		return found, fmt.Errorf("%w: the engine's folder %q is missing", ErrDamaged, name)
	}
	return found, nil
}

// Identity returns the identity of the directory.
func (h *Offline) Identity() Identity { return h.found.identity }

// Path returns the path of the directory, without symbolic links.
func (h *Offline) Path() string { return h.dir.path }

// Unlock returns an ErrKeyFile if the data is encrypted and Options.KeyFile does not have
// its key.
func (h *Offline) Unlock() error {
	i := h.found.identity
	if _, encrypted := PlainName(i.Engine); !encrypted {
		return nil
	}
	if err := i.checkKeyFile(h.o); err != nil {
		return err
	}
	driver, err := FindDriver(i.Engine, h.dir.drivers)
	if err != nil {
		return err
	}
	return h.dir.unlock(driver, h.o)
}

// Open opens the engine that has the data, or the copy that Begin has created. The caller
// must close it before the directory.
func (h *Offline) Open(engine string) (Engine, error) { return h.open(engine, false) }

// open opens or creates the folder of an engine.
func (h *Offline) open(name string, create bool) (Engine, error) {
	driver, err := FindDriver(name, h.dir.drivers)
	if err != nil {
		return nil, err
	}
	o := h.o
	o.Engine, o.Node = name, h.found.identity.Node
	// The copy of a migration gets the format of its engine.
	o.Compress = name != h.found.identity.Engine || h.found.identity.Format >= FormatLayered
	return driver.Open(h.dir.join(name), create, o)
}

// Migration returns the unfinished migration, or nil. The caller must not change it.
func (h *Offline) Migration() *Migration { return h.found.migration }

// Begin begins or continues the migration to the engine to, and returns that engine. It is
// empty, or has the data that an earlier attempt copied. An unfinished migration to another
// engine must be ended first.
func (h *Offline) Begin(to string, keep bool) (Engine, error) {
	m := &Migration{From: h.found.identity.Engine, To: to, Keep: keep}
	switch found := h.found.migration; {
	case found != nil && (found.From != m.From || found.To != to):
		panic("storage: another migration is unfinished")
	case found != nil:
		m.Made = found.Made
	case h.found.folders[to]:
		return nil, fmt.Errorf("%w: there is a folder %q that no migration has created; move it away or remove it", ErrForeign, to)
	}
	if kept := migratedFolder(h.found.identity, m.From); keep && !h.dir.lacks(kept) {
		return nil, fmt.Errorf("%w: an earlier migration has kept %q; move it away or remove it, or do not keep the files this time", ErrForeign, kept)
	}
	h.found.migration = m
	if !m.Made {
		return h.createCopy(m)
	}
	if err := h.dir.saveMigration(m); err != nil { // Keep may have changed
		return nil, err
	}
	e, err := h.Open(to)
	if err == nil || errors.Is(err, ErrInUse) || advice(err) != "" {
		return e, err
	}
	h.o.Logger.Warn("cannot open the copy of an earlier migration; creating it again", "engine", to, "error", err)
	return h.createCopy(m)
}

// createCopy creates the new engine's folder, after removing that of an earlier attempt.
func (h *Offline) createCopy(m *Migration) (Engine, error) {
	if err := h.dir.removeCopy(m); err != nil {
		return nil, err
	}
	e, err := h.open(m.To, true)
	if err != nil {
		return nil, err
	}
	if err = h.dir.sync(h.dir.path); err == nil {
		m.Made = true
		err = h.dir.saveMigration(m)
	}
	if err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// Switch gives the data to the new engine, by one rename of the identity file. Then it ends
// the migration. Both engines must be closed. If the files of the old engine are kept,
// Switch returns their path.
//
// After an error, the identity file names the engine that has the data. If that is the new
// one, the next start ends the migration.
func (h *Offline) Switch() (kept string, err error) {
	m, i := h.found.migration, h.found.identity
	driver, err := FindDriver(m.To, h.dir.drivers)
	if err != nil {
		return "", err
	}
	i.Engine = m.To
	if i.Format < FormatFirstFence { // a fence is about the records, which the copy has too
		i.Format = driver.format()
	}
	if err := h.dir.replaceIdentity(i); err != nil {
		return "", err
	}
	h.found.identity = i
	if m.Keep {
		kept = h.dir.join(migratedFolder(i, m.From))
	}
	return kept, h.End()
}

// End ends the unfinished migration. Before its switch it removes the copy, and afterwards
// the files of the old engine.
func (h *Offline) End() error { return h.dir.endMigration(&h.found) }

// Available returns the free disk space in bytes. ok is false if the system does not
// report it.
func (h *Offline) Available() (bytes uint64, ok bool) {
	usage, err := h.dir.fs.GetDiskUsage(h.dir.path)
	return usage.AvailBytes, err == nil
}

// Close unlocks the directory.
func (h *Offline) Close() error { return h.lock.Close() }
