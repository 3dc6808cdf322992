package pebble

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// errTruncated is the cause of a read behind the end of a table.
var errTruncated = errors.New("the file is truncated")

// wrongSize finds the numbers of tables in the error with which pebble refuses files that are missing or have another size.
var wrongSize = regexp.MustCompile(`\bL\d: (\d+): `)

// watchTables makes a failed read of a table stop the engine. Pebble itself ignores some of these errors: an excise would
// take them for the end of the table.
func (o Options) watchTables(p *pebble.Options, disk *vfs.FailStop) {
	failed := func(path string, cause error) { o.failTable(disk, path, cause) }
	p.FS = &watchedFS{p.FS, failed} // a pointer, because an ingest compares file systems
	p.EventListener.DataCorruption = func(i pebble.DataCorruptionInfo) { failed(i.Path, i.Details) }
	if o.damage.discarding { // background work would read the damage
		p.DisableAutomaticCompactions, p.DisableTableStats, p.L0StopWritesThreshold = true, true, math.MaxInt32
		p.DisableConsistencyCheck = true // tables may be truncated
	}
}

// failTable stops the engine because of a table.
func (o Options) failTable(disk *vfs.FailStop, path string, cause error) {
	if disk.Err() == nil {
		disk.Fail(o.noteTable(o.FS.PathBase(path), fmt.Errorf("%s: %w", path, cause)))
	}
}

// noteTable writes a note for a table, if the next start can discard its damage. It returns err with what follows from it.
func (o Options) noteTable(table string, err error) error {
	switch {
	case o.Discard == nil:
	case slices.Contains(o.damage.staying, table):
		return fmt.Errorf("%w; %w", err, o.damage.refusal)
	case vfs.WriteFile(o.FS, o.notePath(table), nil) == nil && vfs.SyncDir(o.FS, o.Folder) == nil:
		return fmt.Errorf("%w: %w", storage.ErrReopen, err)
	}
	return err
}

// noteWrongSizes calls noteTable for the tables that an error of pebble.Open names as missing or truncated.
func (o Options) noteWrongSizes(cause error) error {
	err := cause
	for _, match := range wrongSize.FindAllStringSubmatch(cause.Error(), -1) {
		table := match[1] + tableSuffix
		err = o.noteTable(table, fmt.Errorf("%s is missing or has the wrong size: %w", o.FS.PathJoin(o.Folder, table), cause))
	}
	return err
}

// openTable opens a table that may be damaged. unproven gets the first error of a read that does not prove damage, because it
// may pass.
func (o Options) openTable(path string, unproven *error) (vfs.File, error) {
	return (&watchedFS{o.FS, func(_ string, cause error) {
		if o.Salvage == nil && !errors.Is(cause, errTruncated) {
			*unproven = cmp.Or(*unproven, fmt.Errorf("%s: %w", path, cause))
		}
	}}).Open(path)
}

// watchedFS reports the errors of reading tables.
type watchedFS struct {
	vfs.FS
	failed func(path string, cause error)
}

// Open implements vfs.FS.
func (w *watchedFS) Open(path string, options ...pebblevfs.OpenOption) (vfs.File, error) {
	f, err := w.FS.Open(path, options...)
	if err != nil || !strings.HasSuffix(path, tableSuffix) {
		return f, err
	}
	return &watchedFile{f, path, w.failed}, nil
}

// Unwrap returns the underlying file system.
func (w *watchedFS) Unwrap() vfs.FS { return w.FS }

type watchedFile struct {
	vfs.File
	path   string
	failed func(path string, cause error)
}

// ReadAt implements vfs.File.
func (f *watchedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	switch {
	case n == len(p):
	case errors.Is(err, io.EOF):
		f.failed(f.path, errTruncated)
	case err != nil:
		f.failed(f.path, err)
	}
	return n, err
}

// Stat implements vfs.File.
func (f *watchedFile) Stat() (pebblevfs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil {
		f.failed(f.path, err)
	}
	return info, err
}
