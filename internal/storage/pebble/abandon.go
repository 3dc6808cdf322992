package pebble

import (
	"fmt"
	"io"
	"runtime"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// openOrAbandon calls open, and gives up if that cannot end.
//
// Release 0.4 writes ingests to the log. To replay one, pebble reads the tables that it overlaps. If such a table is damaged,
// or could not be written, pebble tries again for ever, and has no way to cancel that. So openOrAbandon ends the goroutine of
// this flush, and unlocks the folder. The idle goroutines and the memtables of the abandoned store stay until the process ends.
// It cannot write anything, because its disk has failed.
func openOrAbandon(folder string, library *pebble.Options, disk *vfs.FailStop) (*pebble.DB, error) {
	type result struct {
		db  *pebble.DB
		err error
	}
	opened, stuck, returned := make(chan result, 1), make(chan struct{}), make(chan struct{})
	defer close(returned)
	files := &lockFS{FS: library.FS}
	library.FS = files
	library.EventListener.FlushEnd = func(flush pebble.FlushInfo) {
		if !flush.Ingest || flush.Err == nil || disk.Err() == nil {
			return
		}
		select {
		case stuck <- struct{}{}:
			runtime.Goexit()
		case <-returned: // Close ends the retries
		}
	}
	go func() {
		db, err := open(folder, library, disk)
		opened <- result{db, err}
	}()
	select {
	case r := <-opened:
		return r.db, r.err
	case <-stuck:
		return nil, fmt.Errorf("pebble: %w", diskError(disk, files.lock.Close()))
	}
}

// lockFS remembers pebble's lock of its folder.
type lockFS struct {
	vfs.FS
	lock io.Closer
}

// Lock implements vfs.FS.
func (l *lockFS) Lock(name string) (lock io.Closer, err error) {
	l.lock, err = l.FS.Lock(name)
	return l.lock, err
}

// Unwrap returns the underlying file system.
func (l *lockFS) Unwrap() vfs.FS { return l.FS }
