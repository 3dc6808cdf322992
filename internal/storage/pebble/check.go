package pebble

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// checkCacheBytes is the block cache of a check. A check reads each block once, so a
// larger one would not help.
const checkCacheBytes = 8 << 20

// progressSteps is about how often a check reports its progress while it reads the pairs.
const progressSteps = 500

// Check verifies a store that is not open: the checksums of all blocks, the manifest,
// the logs and all pairs. It changes nothing. It has the log data in memory that is in
// no table yet.
//
// It reports as damage what a start would refuse. An invalid record after the synced part of a log or manifest is only a
// note. If that part of the manifest is unknown, it is damage: torn writes are unlikely in a file that is written so rarely.
// The file OPTIONS and the names of marker files have no checksum.
func Check(dir string, o storage.CheckOptions, x storage.Examiner) error {
	c := checker{dir: dir, fs: o.FS, x: x}
	names, err := c.files()
	if err != nil {
		return fmt.Errorf("pebble: %w", err)
	}
	library := c.pebbleOptions()
	defer library.Cache.Unref()
	if err := c.checkLogs(names); err != nil {
		return fmt.Errorf("pebble: %w", err)
	}
	db, err := pebble.Open(dir, library)
	if err == nil {
		c.checkTables(names, usedKeys(db))
		err = errors.Join(c.reportPairs(db), db.Close())
	} else {
		c.checkTables(names, nil)
	}
	if err = diskError(c.disk, err); err != nil {
		x.Fault(storage.Fault{File: ".", Offset: -1, What: "cannot read the whole store: " + err.Error(), Cost: storage.CostStore})
	}
	return nil
}

type checker struct {
	dir         string
	fs          vfs.FS
	disk        *vfs.FailStop // receives fatal errors, for which pebble would end the process
	x           storage.Examiner
	logged      []kvstore.Write // the writes that are not written back
	done, total int64
}

// pebbleOptions returns the options for a read-only store.
func (c *checker) pebbleOptions() *pebble.Options {
	c.disk = vfs.NewFailStop(c.fs, nil)
	o := Options{Options: storage.Options{FS: c.fs}.WithDefaults()}
	library := o.pebbleOptions(c.disk, pebble.NewCache(checkCacheBytes), new(stallCounter), new(pacer))
	library.FS = c.fs
	library.ReadOnly = true
	return library
}

// files returns the names of the store's files in order, and adds up their sizes.
func (c *checker) files() ([]string, error) {
	names, err := c.fs.List(c.dir)
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	for _, name := range names {
		if info, err := c.fs.Stat(c.fs.PathJoin(c.dir, name)); err == nil {
			c.total += info.Size()
		}
	}
	return names, nil
}

// checkTables verifies the blocks that the store uses, and all blocks of the tables that it does not list.
func (c *checker) checkTables(names []string, used map[string]kvstore.Lost) {
	for _, name := range names {
		if !strings.HasSuffix(name, tableSuffix) {
			continue
		}
		keys := used[name]
		if keys == nil {
			keys = allKeys()
		}
		f, err := c.fs.Open(c.fs.PathJoin(c.dir, name))
		if err == nil {
			_, err = verifyTable(context.Background(), f, keys)
		}
		if err != nil {
			c.x.Fault(storage.Fault{File: name, Offset: -1, What: err.Error(), Cost: storage.CostStore})
		}
		if info, err := c.fs.Stat(c.fs.PathJoin(c.dir, name)); err == nil {
			c.done += info.Size() / 2 // reportPairs reads it again
			c.x.Progress(c.done, c.total)
		}
	}
}

// checkLogs verifies the records of the logs and manifests.
func (c *checker) checkLogs(names []string) error {
	marks, err := synced.Read(c.fs, c.dir, c.x.Note)
	if err != nil {
		return err
	}
	found, err := startCheck{fs: c.fs, dir: c.dir, marks: marks}.run()
	if err != nil {
		return storage.ReportRefusal(c.x, err)
	}
	c.logged = found.Latest()
	current := ""
	for _, name := range names { // the last marker is valid
		if rest, ok := strings.CutPrefix(name, markerPrefix+"manifest."); ok {
			_, current, _ = strings.Cut(rest, ".")
		}
	}
	for _, name := range names {
		if !strings.HasPrefix(name, manifestPrefix) && logNumber(name) == 0 {
			continue
		}
		off, intact, err := c.checkLog(name)
		switch {
		case err != nil:
			return err
		case intact:
		case name == current && marks.Of(name).End == 0:
			c.x.Fault(storage.Fault{
				File: name, Offset: off, Cost: storage.CostStore,
				What: "the manifest ends with an invalid record, so a start would lose tables: damage, or a torn write",
			})
		default:
			c.x.Note(name, fmt.Sprintf("offset %d, after the last record, has an invalid record: a torn write, old data of a reused file, or damage", off))
		}
	}
	return nil
}

// checkLog reads a log or manifest, and returns the offset after its last valid record.
// intact reports that nothing follows.
func (c *checker) checkLog(name string) (off int64, intact bool, err error) {
	b, err := vfs.ReadFile(c.fs, c.fs.PathJoin(c.dir, name), maxRecordFileBytes)
	if err != nil {
		return 0, false, err
	}
	off, invalid := readRecords(name, b, func([]byte) {})
	return off, invalid == nil || len(bytes.Trim(b[off:], "\x00")) == 0, nil
}

// reportPairs reports all stored pairs.
func (c *checker) reportPairs(db *pebble.DB) error {
	iter, err := db.NewIter(nil)
	if err != nil {
		return err
	}
	unreported := int64(0)
	err = eachPair(iter, c.logged, func(key, value []byte) bool {
		c.x.Pair(key, value)
		if unreported += int64(len(key) + len(value)); unreported > c.total/progressSteps {
			read, _ := db.EstimateDiskUsage([]byte{}, key) // the iterator meets the same errors
			c.x.Progress(min(c.total, c.done+int64(read/2)), c.total)
			unreported = 0
		}
		return true
	})
	if err != nil {
		return err
	}
	c.x.Progress(c.total, c.total)
	return nil
}
