package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/dynamo-kv/dynamo/internal/osutil/oserr"
	"github.com/dynamo-kv/dynamo/internal/storage/keyfile"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Cost says what damage means for a node that starts from the directory.
type Cost uint8

const (
	// CostNothing means that no data is lost, because there is a second copy or the
	// bytes are unused. It is still reported, because a disk that damages one byte may
	// damage others.
	CostNothing Cost = iota
	// CostRecord means that one record is lost. The node starts, and gets the record
	// from the other owners.
	CostRecord
	// CostStore means that the node cannot start, or that it stops when it reads the
	// damaged data.
	CostStore
)

// Fault is a damaged place in a store.
type Fault struct {
	File   string // in the engine's folder; empty if the file is not the engine's
	Offset int64  // in the file; -1 if unknown
	Key    []byte // the key whose value is lost; nil if there is none or it is unknown
	What   string // description of the damage
	Cost   Cost
}

// Examiner receives the results of a check. One goroutine calls all its methods. The
// byte slices are only valid during the call.
type Examiner interface {
	// Fault reports damage.
	Fault(Fault)
	// Note reports something worth knowing that is not damage, such as a torn write.
	Note(file, what string)
	// Pair reports a stored key and its value. Each key comes once, in any order.
	Pair(key, value []byte)
	// Progress reports how many bytes of the store's files were checked, and their total.
	Progress(done, total int64)
}

// Directory describes a data directory that was checked.
type Directory struct {
	Identity Identity
	Aside    []string // files and folders that were set aside
	Unlocked bool     // there is no lock file, so another process could open the directory
	// Migration is an unfinished migration, or nil.
	Migration *Migration
}

// Check verifies the data directory o.Dir, which no node has open. It changes nothing.
// Damage is reported to x; an error means that something could not be checked. If o.FS is
// nil, Check uses the file system of the operating system. The lock then keeps out other
// processes, but not a node in this process. Of the other options, Check uses only KeyFile.
func Check(o Options, x Examiner, drivers ...Driver) (Directory, error) {
	if err := o.readKeys(); err != nil {
		return Directory{}, err
	}
	own := o.FS == nil
	d, err := o.directory(drivers)
	if err != nil {
		return Directory{}, err
	}
	found, err := d.check(own, o, x)
	if err != nil {
		return found, fmt.Errorf("%s: %w", o.Dir, err)
	}
	return found, nil
}

func (d directory) check(own bool, o Options, x Examiner) (found Directory, err error) {
	driver, found, err := d.identify()
	if err != nil {
		return found, err
	}
	if err := found.Identity.checkKeyFile(o); err != nil {
		return found, err
	}
	found.Migration, err = d.readMigration(found.Identity)
	switch {
	case errors.Is(err, ErrDamaged):
		x.Fault(Fault{Offset: -1, Cost: CostStore, What: fmt.Sprintf("%v; the engine %q has the data, and the node starts if the file is removed", err, driver.Name)})
	case err != nil:
		return found, err
	}
	lock, err := d.lockToRead(own)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		found.Unlocked = true
	case err != nil:
		return found, err
	default:
		defer func() { err = errors.Join(err, lock.Close()) }()
	}
	sorted := &faultSorter{Examiner: x}
	err = driver.Check(d.join(driver.Name), CheckOptions{FS: vfs.ReadOnly(d.fs), Own: own, Keys: o.Keys}, sorted)
	return found, cmp.Or(sorted.failure, err)
}

// faultSorter passes on damage, and keeps back the faults that come from the rights or limits of this process. Nobody
// may discard data because of these. Errors of the disk are damage.
type faultSorter struct {
	Examiner
	failure error // the first such fault
}

// Fault implements Examiner. It looks at the text, because the libraries of engines do not wrap all errors.
func (s *faultSorter) Fault(f Fault) {
	own := []syscall.Errno{syscall.EACCES, syscall.EPERM, syscall.EROFS, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM}
	if slices.ContainsFunc(own, func(e syscall.Errno) bool { return oserr.InText(f.What, e) }) {
		s.failure = cmp.Or(s.failure, fmt.Errorf("the check has failed, which says nothing about the data: %s; "+
			"run it as the node's user, with the node's limits of memory and open files", f.What))
		return
	}
	s.Examiner.Fault(f)
}

// identify reads the identity of the directory, and returns the driver of its engine.
func (d directory) identify() (Driver, Directory, error) {
	const advice = "name the directory that the node was started with"
	info, err := d.fs.Stat(d.path)
	if err != nil {
		return Driver{}, Directory{}, fmt.Errorf("data directory: %w; %s", err, advice)
	}
	if !info.IsDir() {
		return Driver{}, Directory{}, fmt.Errorf("%w: it is not a directory; %s", ErrForeign, advice)
	}
	names, err := d.fs.List(d.path)
	if err != nil {
		return Driver{}, Directory{}, fmt.Errorf("data directory: %w", err)
	}
	var found Directory
	for _, name := range names {
		if strings.HasPrefix(name, asidePrefix) {
			found.Aside = append(found.Aside, name)
		}
	}
	slices.Sort(found.Aside)
	if !slices.Contains(names, identityName) {
		return Driver{}, found, d.noIdentityError(names, advice)
	}
	if found.Identity, err = d.read(identityName); err != nil {
		return Driver{}, found, err
	}
	driver, err := FindDriver(found.Identity.Engine, d.drivers)
	switch {
	case err != nil:
		return Driver{}, found, fmt.Errorf("%w: %w; use the program that wrote it", ErrForeign, err)
	case !driver.Durable:
		return Driver{}, found, fmt.Errorf("%w: the engine %q keeps nothing on disk; there is nothing to check", ErrForeign, driver.Name)
	case !slices.Contains(names, driver.Name):
		return Driver{}, found, fmt.Errorf("%w: the engine's folder %q is missing; put it back, or start the node with another directory as one whose disk was lost", ErrDamaged, driver.Name)
	}
	return driver, found, nil
}

// noIdentityError returns the error for a directory without an identity.
func (d directory) noIdentityError(names []string, advice string) error {
	if slices.Contains(names, unfinishedIdentityName) {
		return fmt.Errorf("%w: the first start of a node did not finish, and nothing is stored yet; start the node again", ErrForeign)
	}
	if len(names) == 0 {
		return fmt.Errorf("%w: it is empty; %s", ErrForeign, advice)
	}
	return fmt.Errorf("%w: it has no %s; %s", ErrForeign, identityName, advice)
}

// lockToRead locks the directory against nodes. It fails if a node has it open.
func (d directory) lockToRead(own bool) (io.Closer, error) {
	name := d.join(lockName)
	if _, err := d.fs.Stat(name); err != nil {
		return nil, err
	}
	lock, err := lockShared(d.fs, own, name)
	if err == nil {
		return lock, nil
	}
	if path := (*fs.PathError)(nil); errors.As(err, &path) {
		return nil, fmt.Errorf("cannot read the data directory: %w", err) // if the lock is taken, the error has no path
	}
	return nil, fmt.Errorf("%w by a node; stop that, and check again: %w", ErrInUse, err)
}

// CheckOptions are the options of a driver's Check function.
type CheckOptions struct {
	// FS is a file system that refuses all changes.
	FS vfs.FS
	// Own reports whether FS is the file system of the operating system.
	Own bool
	// Keys decrypt the store, if it is encrypted.
	Keys []keyfile.Key
}
