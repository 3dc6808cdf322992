package pebble

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

const (
	tableSuffix = ".sst"
	// noteSuffix replaces tableSuffix in the name of an empty file, which says that a read of this table has failed.
	// Pebble and older programs ignore it.
	noteSuffix = ".damaged"
	// maxTableBytes is more than any table has.
	maxTableBytes = 1 << 40
)

// damageState is what a start has done about damaged tables.
type damageState struct {
	discarding bool     // the store is open only to discard keys
	found      uint64   // damaged tables
	kept       []string // the tables whose damage stays
	refusal    error    // why it stays
}

// watchTables makes a failed read of a table stop the engine. Pebble itself ignores some of these errors: an excise would
// take them for the end of the table.
func (o Options) watchTables(p *pebble.Options, disk *vfs.FailStop) {
	failed := func(path string, cause error) { o.failTable(disk, path, cause) }
	p.FS = &watchedFS{p.FS, failed} // a pointer, because an ingest compares file systems
	p.EventListener.DataCorruption = func(i pebble.DataCorruptionInfo) { failed(i.Path, i.Details) }
	if o.damage.discarding { // background work would read the damage
		p.DisableAutomaticCompactions, p.DisableTableStats, p.L0StopWritesThreshold = true, true, math.MaxInt32
	}
}

// failTable stops the engine because of a table. If the next start can discard the damage, it first writes a note for it.
func (o Options) failTable(disk *vfs.FailStop, path string, cause error) {
	err := fmt.Errorf("%s: %w", path, cause)
	switch {
	case o.Discard == nil || disk.Err() != nil:
	case slices.Contains(o.damage.kept, o.FS.PathBase(path)):
		err = fmt.Errorf("%w; %w", err, o.damage.refusal)
	case vfs.WriteFile(o.FS, strings.TrimSuffix(path, tableSuffix)+noteSuffix, nil) == nil && vfs.SyncDir(o.FS, o.Folder) == nil:
		err = fmt.Errorf("%w: %w", storage.ErrReopen, err)
	}
	disk.Fail(err)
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
	if err != nil && !errors.Is(err, io.EOF) {
		f.failed(f.path, err)
	}
	return n, err
}

// discardDamage handles the tables that have a note, before the store is opened for use. The notes are removed last, so that
// the next start repeats everything after a crash.
func (o *Options) discardDamage() error {
	if o.Discard == nil || o.Create || o.damage.discarding {
		return nil
	}
	names, err := o.FS.List(o.Folder)
	if err != nil {
		return err
	}
	var tables []string
	for _, name := range names {
		if number, ok := strings.CutSuffix(name, noteSuffix); ok {
			tables = append(tables, number+tableSuffix)
		}
	}
	if len(tables) == 0 {
		return nil
	}
	quiet := *o
	quiet.damage.discarding, quiet.ScrubInterval = true, 0
	e, err := Open(quiet)
	if err != nil {
		return err
	}
	err = o.discardFrom(e, tables)
	if err = cmp.Or(e.Close(), err); err != nil || o.damage.refusal != nil {
		return err
	}
	for _, table := range tables {
		if err := o.FS.Remove(o.FS.PathJoin(o.Folder, strings.TrimSuffix(table, tableSuffix)+noteSuffix)); err != nil {
			return err
		}
	}
	return nil
}

// discardFrom removes the keys of the damaged blocks of some tables. It does so in all levels, because older versions would
// otherwise come back.
func (o *Options) discardFrom(e *Engine, tables []string) error {
	ctx := context.Background()
	lost, err := o.confirmDamage(ctx, e.db, tables)
	if err != nil || len(lost) == 0 {
		return err
	}
	if lost, err = o.Discard(e, lost); err != nil {
		if e.failed() == nil {
			o.damage.kept, o.damage.refusal = tables, err
			o.Logger.Error("the damage stays, and the node will stop when it reads it", "reason", err)
		}
		return e.failed()
	}
	// An excise that overlaps a memtable goes to the log. If it then failed, it would fail at each start.
	if err := e.db.Flush(); err != nil {
		return err
	}
	for _, r := range lost {
		if err := e.db.Excise(ctx, pebble.KeyRange{Start: r.From, End: r.To}); err != nil {
			return err
		}
	}
	return nil
}

// confirmDamage reads some tables again from the disk, and returns the keys that their damage affects.
func (o *Options) confirmDamage(ctx context.Context, db *pebble.DB, tables []string) (lost core.Lost, err error) {
	used := usedKeys(db)
	for _, name := range tables {
		if used[name] == nil {
			continue
		}
		path := o.FS.PathJoin(o.Folder, name)
		f, err := o.FS.Open(path)
		if err != nil {
			return nil, err
		}
		vfs.DropCache(f, 0, maxTableBytes)
		ranges, cause := verifyTable(ctx, f, used[name])
		if cause == nil {
			o.Logger.Warn("a read of a table had failed, but the table is intact", "table", path)
			continue
		}
		o.damage.found++
		o.Logger.Error("a table is damaged; check the disk", "table", path, "error", cause.Error()) // without its stack trace
		for _, r := range ranges {
			lost = lost.With(r.From, r.To)
		}
	}
	return lost, nil
}
