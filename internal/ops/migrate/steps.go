package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// copyAndVerify runs the three steps before the rename.
func (r *migration) copyAndVerify(ctx context.Context) (err error) {
	if r.old, err = r.dir.Open(r.from); err != nil {
		return r.readError(r.from, err)
	}
	defer func() { err = cmp.Or(err, r.old.Close()) }()
	if r.total, err = r.compare(ctx, Counting, nil, func(_, _ *pair) error { return nil }); err != nil {
		return err
	}
	if err := r.checkComplete(); err != nil {
		return err
	}
	if err := r.copy(ctx); err != nil {
		return err
	}
	return r.verify(ctx)
}

// checkComplete returns an error if the old engine has damaged records, because scans
// skip them.
func (r *migration) checkComplete() error {
	s := r.old.Stats()
	lost := max(int64(s.Damaged), s.Keys-int64(r.total.keys))
	if lost == 0 {
		return nil
	}
	return fmt.Errorf("%w: %d records of the engine %q are damaged; list them with dynamo doctor %s, "+
		"start the node with that engine until the other nodes have repaired them, and then migrate",
		storage.ErrDamaged, lost, r.from, shell.Word(r.dir.Path()))
}

// copy creates or opens the copy, and writes its differences from the old engine to it.
func (r *migration) copy(ctx context.Context) (err error) {
	m := r.dir.Migration()
	resumed := m != nil && m.Made
	if !resumed {
		if err := r.checkSpace(0); err != nil { // before any file is created
			return err
		}
	}
	copied, err := r.dir.Begin(r.to, r.o.Keep)
	if err != nil {
		return r.writeError(err)
	}
	// Close the copy, so that the next step verifies what a start would read.
	defer func() { err = cmp.Or(err, copied.Close()) }()
	if resumed {
		if err := r.checkSpace(copied.Stats().DiskBytes); err != nil {
			return err
		}
	}
	w := writer{engine: copied, limits: r.o.limits}
	_, err = r.compare(ctx, Copying, copied, func(want, got *pair) error {
		if want == nil {
			r.result.Deleted++
			return r.writeError(w.add(kvstore.Write{Key: got.key, Delete: true}))
		}
		r.result.Written++
		return r.writeError(w.add(kvstore.Write{Key: want.key, Value: want.value}))
	})
	// Make the written data durable even after an error, so that the next run can skip it.
	return cmp.Or(err, r.writeError(w.commit(kvstore.Sync)))
}

// checkSpace returns an error if the disk has too little free space for the copy. It
// returns nil if the system does not report the free space. taken is the size of what
// is already copied.
func (r *migration) checkSpace(taken int64) error {
	driver, err := storage.FindDriver(r.to, r.drivers)
	if err != nil {
		return err
	}
	room := driver.CopyRoom(r.total.keys, r.total.bytes)
	need := spaceMargin + room - min(room, uint64(max(0, taken)))
	if free, known := r.dir.Available(); known && free < need {
		return fmt.Errorf("%w: it needs up to %s for %d keys, but %s are free; free some disk space, or move the directory to a larger disk",
			ErrNoRoom, storage.Size(need), r.total.keys, storage.Size(free))
	}
	return nil
}

// writer writes to an engine in batches.
type writer struct {
	engine   storage.Engine
	limits   limits
	batch    []kvstore.Write
	bytes    int // of the batch
	unsynced int // bytes of the batches since the last sync, including this one
}

// add adds a write to the batch. If the batch is full, it commits it first.
func (w *writer) add(x kvstore.Write) error {
	size := len(x.Key) + len(x.Value)
	if len(w.batch) == w.limits.batch.Keys || len(w.batch) > 0 && w.bytes+size > w.limits.batch.Bytes {
		d := kvstore.NoSync
		if w.unsynced >= w.limits.syncBytes {
			d, w.unsynced = kvstore.Sync, 0
		}
		if err := w.commit(d); err != nil {
			return err
		}
	}
	w.batch = append(w.batch, x)
	w.bytes += size
	w.unsynced += size
	return nil
}

// commit commits the batch, and waits for its completion.
func (w *writer) commit(d kvstore.Durability) error {
	batch := w.batch
	w.batch, w.bytes = nil, 0
	return storage.Commit(w.engine, d, batch...)
}

// verify opens the copy, and compares it with the old engine, and that with the first step.
func (r *migration) verify(ctx context.Context) (err error) {
	copied, err := r.dir.Open(r.to)
	if err != nil {
		return r.readError(r.to, err)
	}
	defer func() { err = cmp.Or(err, copied.Close()) }()
	found, err := r.compare(ctx, Verifying, copied, differenceError)
	if err == nil && found != r.total {
		err = fmt.Errorf("%w: %d keys with the hash %s were counted; later both engines had %d with %s",
			ErrDiffers, r.total.keys, r.total.sum, found.keys, found.sum)
	}
	if errors.Is(err, ErrDiffers) {
		return fmt.Errorf("%w; the engine %q still has the data: %s", err, r.from, r.abortAdvice())
	}
	return cmp.Or(err, r.checkComplete())
}

// differenceError describes a difference between the old engine and the copy.
func differenceError(want, got *pair) error {
	switch {
	case got == nil:
		return fmt.Errorf("%w: the copy lacks the key %s", ErrDiffers, quoted(want.key))
	case want == nil:
		return fmt.Errorf("%w: the copy has the key %s, which the old engine does not have", ErrDiffers, quoted(got.key))
	}
	return fmt.Errorf("%w: the key %s has %d bytes in the old engine, but %d different bytes in the copy",
		ErrDiffers, quoted(want.key), len(want.value), len(got.value))
}

// quotedBytes is how much of a key an error contains.
const quotedBytes = 128

func quoted(key []byte) string {
	if len(key) > quotedBytes {
		return fmt.Sprintf("%q… (%d bytes)", key[:quotedBytes], len(key))
	}
	return fmt.Sprintf("%q", key)
}

// readError adds the engine and advice to an error of reading.
func (r *migration) readError(engine string, err error) error {
	switch {
	case err == nil, errors.Is(err, errKept), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	case engine == r.from:
		return fmt.Errorf("cannot read the data of the engine %q: %w; check it with dynamo doctor %s", engine, err, shell.Word(r.dir.Path()))
	}
	return fmt.Errorf("cannot read the copy for the engine %q: %w; %s", engine, err, r.abortAdvice())
}

// writeError adds the engine to an error of writing.
func (r *migration) writeError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot write the copy for the engine %q: %w", r.to, err)
}

// abortAdvice returns how to create the copy again.
func (r *migration) abortAdvice() string {
	return fmt.Sprintf("remove the copy with dynamo migrate %s --abort, and start again", shell.Word(r.dir.Path()))
}
