package badger

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"

	badger "github.com/dgraph-io/badger/v4"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

// checkCacheBytes is the block cache of a check. A check reads each block once, so a
// larger one would not help.
const checkCacheBytes = 8 << 20

// sharedMemory is the folder for temporary files in containers, whose images may have no /tmp, or are read-only.
const sharedMemory = "/dev/shm"

// Check verifies a store that is not open: the checksums of all blocks of all tables,
// the manifest, and all pairs with their checksums in the value log. It changes
// nothing.
//
// badger can read a log whose data is not in tables yet only if it may write. So after
// a crash, the store must be started and stopped before it can be checked. Garbage in
// the value log is not verified.
func Check(dir string, o storage.CheckOptions, x storage.Examiner) error {
	if !o.Own {
		return errors.New("badger: only the file system of the operating system is supported")
	}
	c := &checker{dir: dir, x: x, log: &badgerLogger{log: slog.New(slog.DiscardHandler)}}
	if err := c.checkFiles(); err != nil {
		return fmt.Errorf("badger: %w", err)
	}
	links, err := c.linkFiles()
	if err != nil {
		return fmt.Errorf("badger: the check needs a temporary folder; set TMPDIR to one that this user can write to: %w", err)
	}
	defer func() { _ = os.RemoveAll(links) }() // it has only links
	err = c.checkStore(links)
	if err != nil && strings.Contains(err.Error(), badger.ErrTruncateNeeded.Error()) { // badger does not wrap this error
		return errors.New("badger: the node had no clean shutdown, so its log must be recovered first; start the node, stop it, and check again")
	}
	if err != nil {
		x.Fault(storage.Fault{File: ".", Offset: -1, What: "cannot read the whole store: " + err.Error(), Cost: storage.CostStore})
	}
	return nil
}

type checker struct {
	dir   string
	x     storage.Examiner
	log   *badgerLogger
	total int64
}

// checkFiles checks that there is a manifest, which badger would otherwise create, and
// adds up the sizes of all files.
func (c *checker) checkFiles() error {
	info, err := os.Stat(filepath.Join(c.dir, badger.ManifestFilename))
	if err == nil && info.Size() == 0 {
		err = errors.New("the file is empty")
	}
	if err != nil {
		c.x.Fault(storage.Fault{File: badger.ManifestFilename, Offset: -1, What: "cannot read the manifest: " + err.Error(), Cost: storage.CostStore})
	}
	return filepath.WalkDir(c.dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			c.total += info.Size()
		}
		return err
	})
}

// linkFiles creates a folder with links to the store's files. badger removes tables
// that the manifest does not list, even if it opens a store read-only. In this folder
// it removes only links.
func (c *checker) linkFiles() (dir string, err error) {
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		return "", err
	}
	if dir, err = os.MkdirTemp("", "dynamo-doctor-"); err != nil {
		var again error
		if dir, again = os.MkdirTemp(sharedMemory, "dynamo-doctor-"); again != nil {
			return "", err
		}
	}
	for _, e := range entries {
		if err := os.Symlink(filepath.Join(c.dir, e.Name()), filepath.Join(dir, e.Name())); err != nil {
			return "", errors.Join(err, os.RemoveAll(dir))
		}
	}
	return dir, nil
}

// checkStore reads the store with badger, through the links in dir. It turns panics into
// errors, because badger panics on damage.
func (c *checker) checkStore(dir string) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", storage.ErrDamaged, p)
		}
	}()
	o := Options{Options: storage.Options{CacheBytes: checkCacheBytes}, Folder: dir}.badgerOptions(c.log)
	if err := c.checkManifest(o); err != nil {
		return err
	}
	db, err := badger.OpenManaged(o.WithReadOnly(true).WithNumCompactors(0))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close(), c.log.err()) }()
	if err := db.VerifyChecksum(); err != nil {
		c.x.Fault(storage.Fault{File: ".", Offset: -1, What: "a table is damaged: " + err.Error(), Cost: storage.CostStore})
	}
	return c.reportPairs(db)
}

// checkManifest reports tables that the manifest does not list.
func (c *checker) checkManifest(o badger.Options) error {
	m, err := readManifest(c.dir, o)
	if err != nil {
		return err
	}
	if m.end < m.size || m.tables > m.listed {
		c.x.Fault(storage.Fault{
			File: badger.ManifestFilename, Offset: m.end, Cost: storage.CostStore,
			What: fmt.Sprintf("the manifest lists only %d of %d tables; a start would remove the others", m.listed, m.tables),
		})
	}
	return nil
}

// reportPairs reports all stored pairs. If a value cannot be read, it reports a fault
// and stops.
func (c *checker) reportPairs(db *badger.DB) error {
	txn := db.NewTransactionAt(math.MaxUint64, false)
	defer txn.Discard()
	at, err := ascend(txn, c.log, nil, func(key, value []byte) bool {
		c.x.Pair(key, value)
		return true
	})
	if err != nil {
		c.x.Fault(storage.Fault{File: ".", Offset: -1, Key: at, What: "cannot read its value: " + err.Error(), Cost: storage.CostStore})
		return nil
	}
	c.x.Progress(c.total, c.total)
	return nil
}
