package pebble

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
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
	opened     bool     // this start has opened the store for that
	found      uint64   // damaged tables
	staying    []string // the tables whose damage stays
	refusal    error    // why it stays
}

func (o Options) notePath(table string) string {
	return o.FS.PathJoin(o.Folder, strings.TrimSuffix(table, tableSuffix)+noteSuffix)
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
	noted, err := o.notedTables(names)
	verifyAll := o.Salvage != nil && !slices.Contains(names, keptFolder)
	if err != nil || len(noted) == 0 && !verifyAll {
		return err
	}
	quiet := *o
	quiet.damage.discarding, quiet.ScrubInterval, quiet.OnKept = true, 0, nil
	quiet.MayLog = nil // the log would bring excised keys back
	o.damage.opened = true
	e, err := Open(quiet)
	if err != nil {
		return err
	}
	tables := noted
	if verifyAll {
		tables = slices.Sorted(maps.Keys(usedKeys(e.db)))
	}
	err = o.discardFrom(e, tables)
	if err = cmp.Or(e.Close(), err); err != nil || o.damage.refusal != nil {
		return err
	}
	for _, table := range noted {
		if err := o.FS.Remove(o.notePath(table)); err != nil {
			return err
		}
	}
	return nil
}

// notedTables returns the tables that have a note among some file names. It creates an empty file for each that is missing,
// because pebble could not list its tables without it.
func (o *Options) notedTables(names []string) (tables []string, err error) {
	for _, name := range names {
		number, isNote := strings.CutSuffix(name, noteSuffix)
		if !isNote {
			continue
		}
		tables = append(tables, number+tableSuffix)
		f, err := o.FS.OpenReadWrite(o.FS.PathJoin(o.Folder, number+tableSuffix), "") // it does not truncate
		if err != nil {
			return nil, err
		}
		if err := f.Close(); err != nil {
			return nil, err
		}
	}
	return tables, nil
}

// discardFrom removes the keys of the damaged blocks of some tables. It does so in all levels, because older versions would
// otherwise come back. The tables with these keys are kept.
func (o *Options) discardFrom(e *Engine, tables []string) error {
	ctx := context.Background()
	damaged, err := o.confirmDamage(ctx, e.db, tables)
	if err != nil {
		return o.leaveDamage(e, tables, fmt.Errorf("nothing is discarded, because the error may be transient: %w; "+
			"if it persists, replace the disk, or use dynamo salvage if no other node has the data", err))
	}
	if len(damaged) == 0 {
		return nil
	}
	x, err := newExcerpt(*o, e.db, damaged)
	if err != nil {
		return err
	}
	lost, err := o.Discard(e, kvstore.Discarded{Lost: damaged, Each: x.each})
	if err != nil {
		return o.leaveDamage(e, tables, err)
	}
	if err := (keptTables{*o}).add(x); err != nil {
		return fmt.Errorf("keep the damaged tables: %w", err)
	}
	for _, r := range lost {
		if err := e.db.Excise(ctx, pebble.KeyRange{Start: r.From, End: r.To}); err != nil {
			return err
		}
	}
	return nil
}

// leaveDamage lets the store open with damaged tables, unless the engine has failed or an operator wants to salvage them.
func (o *Options) leaveDamage(e *Engine, tables []string, reason error) error {
	if e.failed() != nil || o.Salvage != nil {
		return cmp.Or(e.failed(), reason)
	}
	o.damage.staying, o.damage.refusal = tables, reason
	o.Logger.Error("the damage remains, and the node will stop when it reads it", "reason", reason)
	return nil
}

// confirmDamage reads some tables again from the disk, and returns the keys that their damage affects. It returns an error if
// a read fails without proving damage.
func (o *Options) confirmDamage(ctx context.Context, db *pebble.DB, tables []string) (lost kvstore.Lost, unproven error) {
	used := usedKeys(db)
	for i, name := range tables {
		if used[name] == nil {
			continue
		}
		path := o.FS.PathJoin(o.Folder, name)
		f, err := o.openTable(path, &unproven)
		if err != nil {
			return nil, err
		}
		vfs.DropCache(f, 0, maxTableBytes)
		ranges, cause := verifyTable(ctx, f, used[name])
		if cause != nil {
			o.damage.found++
			o.Logger.Error("a table cannot be read; check the disk", "table", path, "error", cause.Error()) // without its stack trace
			lost = lost.Join(ranges)
		}
		if o.Salvage != nil {
			if err := o.Salvage(i+1, len(tables)); err != nil {
				return nil, err
			}
		} else if cause == nil {
			o.Logger.Warn("a read of a table had failed, but the table is intact", "table", path)
		}
	}
	return lost, unproven
}
