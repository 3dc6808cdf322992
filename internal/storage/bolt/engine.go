package bolt

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/grouped"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Open opens the engine in its folder.
func Open(o Options) (*grouped.Engine, error) {
	o.Options = o.WithDefaults()
	if err := o.prepare(); err != nil {
		return nil, fmt.Errorf("bolt: %w", err)
	}
	l, err := open(filepath.Join(o.Folder, fileName), o)
	if err != nil {
		return nil, fmt.Errorf("bolt: %w", err)
	}
	if l.marks, err = synced.Open(vfs.OS(), o.Folder); err != nil { // also makes a new file durable
		return nil, errors.Join(fmt.Errorf("bolt: %w", err), l.closeFile())
	}
	return grouped.New(Name, l, o.Options), nil
}

// prepare creates the folder, or checks that it has a store. Without this check, bbolt
// would create an empty one.
func (o Options) prepare() error {
	if o.Create {
		return os.Mkdir(o.Folder, 0o700)
	}
	return o.checkStart()
}

// library implements grouped.Library.
type library struct {
	db    *bbolt.DB
	marks *synced.Writer
	// deadlocked is set when bbolt panicked on damage and kept its locks. This happens
	// at the start of a transaction, and during writes.
	deadlocked atomic.Bool
}

var _ grouped.Library = (*library)(nil)

// open opens the file, or creates it with an empty bucket.
func open(path string, o Options) (*library, error) {
	l := new(library)
	err := recoverPanics(func() (err error) {
		l.db, err = bbolt.Open(path, 0o600, &bbolt.Options{
			// The caller has locked the data directory, so the file cannot be locked.
			Timeout:         time.Nanosecond,
			InitialMmapSize: mapBytes,
			MaxSize:         o.MaxBytes,
			FreelistType:    bbolt.FreelistMapType,
		})
		return err
	})
	if errors.Is(err, berrors.ErrTimeout) {
		return nil, fmt.Errorf("%w: another program has locked %s; stop it first", storage.ErrInUse, path)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	l.db.AllocSize = growBytes
	if err := l.initBucket(o.Create); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), l.closeFile())
	}
	return l, nil
}

// initBucket creates the bucket, or checks that it exists.
func (l *library) initBucket(create bool) error {
	if create {
		return l.update(func(tx *bbolt.Tx) error {
			_, err := tx.CreateBucket(bucketName)
			return err
		})
	}
	return l.view(checkBucket)
}

// view calls f in a read transaction.
func (l *library) view(f func(*bbolt.Tx) error) error {
	begun := false
	err := recoverPanics(func() error {
		return l.db.View(func(tx *bbolt.Tx) error {
			begun = true
			return f(tx)
		})
	})
	if !begun && errors.Is(err, storage.ErrDamaged) {
		l.deadlocked.Store(true)
	}
	return err
}

// update calls f in a write transaction.
func (l *library) update(f func(*bbolt.Tx) error) error {
	err := recoverPanics(func() error { return l.db.Update(f) })
	if errors.Is(err, storage.ErrDamaged) {
		l.deadlocked.Store(true)
	}
	return err
}

// recoverPanics calls f, and turns panics into errors. bbolt panics on damage, and
// reading a truncated file causes a fault.
func recoverPanics(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", storage.ErrDamaged, p)
		}
	}()
	return f()
}

// Get implements grouped.Library.
func (l *library) Get(key []byte) (value []byte, found bool, err error) {
	err = l.view(func(tx *bbolt.Tx) error {
		at := toBoltKey(key)
		// Damage can turn a value into a bucket. Bucket.Get would treat that as a missing
		// key. Seek returns it, so that its checksum is verified.
		c := tx.Bucket(bucketName).Cursor()
		k, stored := c.Seek(at)
		if found = bytes.Equal(k, at); !found {
			return checkGap(c, k, stored)
		}
		v, err := removeChecksum(k, stored)
		value = append(make([]byte, 0, len(v)), v...)
		return err
	})
	return value, found, err
}

// checkGap verifies the pairs around a key that a seek has not found, because one of them may be this key with a damaged
// byte. The cursor stands at the pair next, or at the end if next is nil.
func checkGap(c *bbolt.Cursor, next, stored []byte) error {
	back := c.Last
	if next != nil {
		if _, err := removeChecksum(next, stored); err != nil {
			return err
		}
		back = c.Prev
	}
	previous, stored := back()
	if previous == nil {
		return nil
	}
	_, err := removeChecksum(previous, stored)
	return err
}

// Apply implements grouped.Library. It uses one transaction.
func (l *library) Apply(batches [][]kvstore.Write) error {
	mark := synced.Mark{Name: fileName}
	err := l.update(func(tx *bbolt.Tx) error {
		mark.End = uint64(tx.ID())
		b := tx.Bucket(bucketName)
		for _, batch := range batches {
			for _, w := range batch {
				if err := write(b, w); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return l.marks.Set(mark)
}

func write(b *bbolt.Bucket, w kvstore.Write) error {
	if w.Delete {
		return b.Delete(toBoltKey(w.Key))
	}
	key := toBoltKey(w.Key)
	return b.Put(key, addChecksum(key, w.Value))
}

// Snapshot implements grouped.Library.
func (l *library) Snapshot() (grouped.Snapshot, error) {
	var s snapshot
	err := recoverPanics(func() (err error) {
		s.tx, err = l.db.Begin(false)
		return err
	})
	if errors.Is(err, storage.ErrDamaged) {
		l.deadlocked.Store(true)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// snapshot is a read transaction.
type snapshot struct{ tx *bbolt.Tx }

// Ascend implements grouped.Snapshot.
func (s snapshot) Ascend(from []byte, f func(key, value []byte) bool) error {
	return recoverPanics(func() error {
		c := s.tx.Bucket(bucketName).Cursor()
		for k, stored := c.Seek(toBoltKey(from)); k != nil; k, stored = c.Next() {
			v, err := removeChecksum(k, stored)
			if err != nil || !f(k[1:], v) {
				return err
			}
		}
		return nil
	})
}

// Close implements grouped.Snapshot.
func (s snapshot) Close() { _ = s.tx.Rollback() } // fails only if the transaction has ended

// Stats implements grouped.Library. MemoryBytes is the size of one page, because the
// system manages the rest of the mapped file.
func (l *library) Stats() storage.Stats {
	page := int64(l.db.Info().PageSize)
	s := storage.Stats{Keys: -1, MemoryBytes: page, ReusableBytes: page * int64(l.db.Stats().FreePageN)}
	if info, err := os.Stat(l.db.Path()); err == nil {
		s.DiskBytes = info.Size()
	}
	return s
}

// Close implements grouped.Library.
func (l *library) Close() error { return errors.Join(l.closeFile(), l.marks.Close()) }

// closeFile closes the store. After a deadlock the file stays open until the
// process ends, because closing it would block forever.
func (l *library) closeFile() error {
	if l.deadlocked.Load() {
		return nil
	}
	return recoverPanics(l.db.Close)
}
