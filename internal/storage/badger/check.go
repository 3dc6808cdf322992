package badger

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"runtime"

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
		return errors.New("badger: only the operating system's file system is supported")
	}
	c := &checker{dir: dir, x: x, log: &badgerLogger{log: slog.New(slog.DiscardHandler)}}
	if _, err := checkStart(dir, math.MaxInt64, x.Note); err != nil {
		if err := storage.ReportRefusal(x, err); err != nil {
			x.Fault(storage.Fault{File: ".", Offset: -1, What: "cannot read the whole store: " + err.Error(), Cost: storage.CostStore})
		}
		return nil
	}
	if err := c.listFiles(); err != nil {
		return fmt.Errorf("badger: %w", err)
	}
	if c.hasLog {
		return errors.New("badger: the node did not shut down cleanly, so its log must be recovered first; start the node, stop it, and check again")
	}
	links, err := c.linkFiles()
	if err != nil {
		return fmt.Errorf("badger: the check needs a temporary folder; set TMPDIR to one that this user can write to: %w", err)
	}
	defer func() { _ = os.RemoveAll(links) }() // it has only links
	if err := c.checkStore(links); err != nil {
		x.Fault(storage.Fault{File: ".", Offset: -1, What: "cannot read the whole store: " + err.Error(), Cost: storage.CostStore})
	}
	return nil
}

type checker struct {
	dir    string
	x      storage.Examiner
	log    *badgerLogger
	total  int64
	hasLog bool // a log has data that may be in no table
}

// listFiles adds up the sizes of all files, and looks for logs.
func (c *checker) listFiles() error {
	return filepath.WalkDir(c.dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			c.total += info.Size()
			c.hasLog = c.hasLog || filepath.Ext(info.Name()) == memLog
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
		if info, err := e.Info(); err == nil && unusable(info) {
			continue
		}
		if err := link(filepath.Join(c.dir, e.Name()), filepath.Join(dir, e.Name())); err != nil {
			return "", errors.Join(err, os.RemoveAll(dir))
		}
	}
	return dir, nil
}

// link gives a file a second name. On Windows it prefers a hard link, because symbolic links need a privilege.
func link(file, name string) error {
	if runtime.GOOS == "windows" && os.Link(file, name) == nil {
		return nil
	}
	return os.Symlink(file, name)
}

// checkStore reads the store with badger, through the links in dir. It turns panics into
// errors, because badger panics on damage.
func (c *checker) checkStore(dir string) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", storage.ErrDamaged, p)
		}
	}()
	o := Options{CacheBytes: checkCacheBytes, Folder: dir}.badgerOptions(c.log)
	// The data directory is already locked, and badger has no read-only lock on Windows.
	db, err := badger.OpenManaged(o.WithReadOnly(true).WithBypassLockGuard(true).WithNumCompactors(0))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close(), c.log.err()) }()
	return c.reportPairs(db)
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
