package badger

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	badger "github.com/dgraph-io/badger/v4"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/grouped"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Engine implements storage.Engine.
type Engine struct {
	*grouped.Engine
	library *library
}

var _ storage.Engine = (*Engine)(nil)

// Open opens the engine in its folder.
func Open(o Options) (*Engine, error) {
	o.Options = o.WithDefaults()
	if err := o.prepare(); err != nil {
		return nil, fmt.Errorf("badger: %w", err)
	}
	l, err := open(o)
	if err != nil {
		return nil, fmt.Errorf("badger: %w", err)
	}
	e := grouped.New(Name, l, o.Options)
	l.log.onError(func(err error) { _ = e.Fail(err) })
	return &Engine{Engine: e, library: l}, nil
}

// prepare creates the folder, or checks that it has a store. Without this check, badger
// would create an empty one.
func (o Options) prepare() error {
	if o.Create {
		return os.Mkdir(o.Folder, 0o700)
	}
	manifestBytes, err := checkStart(o.Folder, storage.StartCheckBytes, o.LogNote)
	if err != nil {
		return err
	}
	// badger refuses some torn records.
	if err := os.Truncate(filepath.Join(o.Folder, badger.ManifestFilename), manifestBytes); err != nil {
		return err
	}
	return removeUnusable(o.Folder)
}

// removeUnusable removes the files with which badger cannot open the store.
func removeUnusable(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		info, err := entry.Info()
		if err == nil && unusable(info) {
			err = vfs.OS().Remove(filepath.Join(dir, entry.Name()))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unusable reports whether a file has no data, and would make badger fail. An empty log remains if a process ends while badger
// creates it. badger panics if its statistics of garbage are truncated.
func unusable(info fs.FileInfo) bool {
	const statistics, statisticsBytes = "DISCARD", 1 << 20
	if ext := filepath.Ext(info.Name()); ext == memLog || ext == valueLog {
		return info.Size() == 0
	}
	return info.Name() == statistics && info.Size() < statisticsBytes
}

// File name extensions of the logs of memtables, and of the value log.
const (
	memLog   = ".mem"
	valueLog = ".vlog"
)

// library implements grouped.Library.
type library struct {
	dir        string
	disk       vfs.FS // reports the free space
	db         *badger.DB
	log        *badgerLogger
	timestamps *timestamps
	marks      *synced.Writer
	collector  *collector
	tombstones atomic.Int64 // tombstones after the last sweep, and all that were written since
	freed      atomic.Int64 // bytes that writes may have freed since the start or the latest reclaim

	applyMu sync.Mutex // held during transactions; guards logs
	logs    logNames   // the newest logs that exist durably
}

// logNames are the names of the log of a memtable, and of a file of the value log.
type logNames struct{ memory, values string }

var _ grouped.Library = (*library)(nil)

func open(o Options) (*library, error) {
	log := &badgerLogger{log: o.Logger}
	db, err := badger.OpenManaged(o.badgerOptions(log))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.Folder, err)
	}
	l := &library{dir: o.Folder, disk: vfs.OS(), db: db, log: log}
	l.timestamps = newTimestamps(db.MaxVersion(), db.SetDiscardTs)
	if err := l.syncNewLogs(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	if l.marks, err = synced.Open(l.disk, l.dir); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	l.collector = newCollector(l, o)
	return l, nil
}

// keyPrefix is the first byte of all keys in badger, which does not support the empty
// key and has internal keys.
const keyPrefix = 'k'

func toBadgerKey(key []byte) []byte {
	return append(append(make([]byte, 0, 1+len(key)), keyPrefix), key...)
}

// Get implements grouped.Library. It reads the newest version, even if its transaction
// has not finished. badger never discards that version.
func (l *library) Get(key []byte) (value []byte, found bool, err error) {
	txn := l.db.NewTransactionAt(math.MaxUint64, false)
	defer txn.Discard()
	item, err := txn.Get(toBadgerKey(key))
	if errors.Is(err, badger.ErrKeyNotFound) || err == nil && item.UserMeta() == tombstoneMeta {
		return nil, false, l.log.err()
	}
	if err != nil {
		return nil, false, err
	}
	value, err = item.ValueCopy(make([]byte, 0, item.ValueSize()))
	if err == nil {
		err = l.log.err()
	}
	if value == nil {
		value = []byte{}
	}
	return value, true, err
}

// Apply implements grouped.Library. It uses as few transactions as badger's limits
// allow.
func (l *library) Apply(batches [][]kvstore.Write) error {
	l.applyMu.Lock()
	defer l.applyMu.Unlock()
	if err := checkSpace(l.disk, l.dir, 0); err != nil {
		return err
	}
	for len(batches) > 0 {
		n, err := l.countFitting(batches)
		if err != nil {
			return err
		}
		if err := l.commit(batches[:n]); err != nil {
			return err
		}
		batches = batches[n:]
	}
	return l.log.err()
}

// entryBytes is the most that badger counts for an entry in addition to its key and
// value: a pointer, flags and a timestamp.
const entryBytes = 32

// countFitting returns how many of the batches fit into one transaction.
func (l *library) countFitting(batches [][]kvstore.Write) (n int, err error) {
	const reserved = 2 // writes: badger adds one at the end, and its limit is exclusive
	count, size := int64(reserved), int64(reserved*entryBytes)
	for _, batch := range batches {
		for _, w := range batch {
			count++
			size += int64(len(w.Key)) + entryBytes
			if len(w.Value) < valueThreshold {
				size += int64(len(w.Value))
			}
		}
		if count > l.db.MaxBatchCount() || size > l.db.MaxBatchSize() {
			break
		}
		n++
	}
	if n == 0 {
		return 0, fmt.Errorf("a batch of %d writes needs %d bytes of a memtable; the limits are %d writes and %d bytes",
			len(batches[0]), size, l.db.MaxBatchCount(), l.db.MaxBatchSize())
	}
	return n, nil
}

// commit applies batches in one transaction.
func (l *library) commit(batches [][]kvstore.Write) error {
	ts := l.timestamps.next()
	txn := l.db.NewTransactionAt(l.timestamps.now(), true)
	defer txn.Discard()
	for _, batch := range batches {
		for _, w := range batch {
			if err := write(txn, w); err != nil {
				return err
			}
			if w.Delete {
				l.tombstones.Add(1)
			}
			l.freed.Add(int64(w.Frees + len(w.Value))) // most values that a full node writes replace one
		}
	}
	if err := txn.CommitAt(ts, nil); err != nil {
		return err
	}
	l.timestamps.advance(ts)
	return l.markDurable(ts, usesValueLog(batches))
}

// usesValueLog reports whether a transaction writes to the value log. badger stores only the last write of each key.
func usesValueLog(batches [][]kvstore.Write) bool {
	large := map[string]bool{}
	for _, batch := range batches {
		for _, w := range batch {
			if !w.Delete && len(w.Value) >= valueThreshold {
				large[string(w.Key)] = true
			} else {
				delete(large, string(w.Key))
			}
		}
	}
	return len(large) > 0
}

// markDurable makes the logs of a committed transaction durable, and records its timestamp. If badger has begun another file
// of the value log, it is unknown which one has the values.
func (l *library) markDurable(ts uint64, inValueLog bool) error {
	values := l.logs.values
	if err := errors.Join(l.syncNewLogs(), l.log.err()); err != nil {
		return err
	}
	if inValueLog && values == l.logs.values {
		if err := l.marks.Set(synced.Mark{Name: values, End: ts}); err != nil {
			return err
		}
	}
	return l.marks.Set(synced.Mark{Name: allMemLogs, End: ts})
}

// tombstoneMeta is the flag of tombstones. See "Deletions" in the package
// documentation.
const tombstoneMeta = 1

func write(txn *badger.Txn, w kvstore.Write) error {
	if w.Delete {
		return txn.SetEntry(badger.NewEntry(toBadgerKey(w.Key), nil).WithMeta(tombstoneMeta))
	}
	return txn.Set(toBadgerKey(w.Key), w.Value)
}

// syncNewLogs syncs the folder if badger has created a new log.
func (l *library) syncNewLogs() error {
	names, err := vfs.OS().List(l.dir)
	if err != nil {
		return err
	}
	var logs logNames
	for _, name := range names {
		switch filepath.Ext(name) {
		case memLog:
			logs.memory = slices.MaxFunc([]string{logs.memory, name}, compareNames)
		case valueLog:
			logs.values = slices.MaxFunc([]string{logs.values, name}, compareNames)
		}
	}
	if logs == l.logs {
		return nil
	}
	if err := vfs.SyncDir(vfs.OS(), l.dir); err != nil {
		return err
	}
	l.logs = logs
	return nil
}

// Snapshot implements grouped.Library.
func (l *library) Snapshot() (grouped.Snapshot, error) {
	ts := l.timestamps.acquire()
	return &snapshot{library: l, ts: ts, txn: l.db.NewTransactionAt(ts, false)}, nil
}

// snapshot is a read transaction.
type snapshot struct {
	library *library
	ts      uint64
	txn     *badger.Txn
}

// Ascend implements grouped.Snapshot.
func (s *snapshot) Ascend(from []byte, f func(key, value []byte) bool) error {
	if _, err := ascend(s.txn, s.library.log, from, f); err != nil {
		return err
	}
	return s.library.log.err()
}

// ascend calls f for all pairs from a key on, in order, until f returns false. It skips
// deleted keys. If a value cannot be read, it returns the key and an error.
func ascend(txn *badger.Txn, log *badgerLogger, from []byte, f func(key, value []byte) bool) (at []byte, err error) {
	o := badger.DefaultIteratorOptions
	o.PrefetchValues = false // prefetching needs goroutines, which do not pay off for short scans
	iter := txn.NewIterator(o)
	defer iter.Close()
	on := true
	for iter.Seek(toBadgerKey(from)); on && iter.Valid(); iter.Next() {
		item := iter.Item()
		key, ok := bytes.CutPrefix(item.Key(), []byte{keyPrefix})
		if !ok {
			break
		}
		if item.UserMeta() == tombstoneMeta {
			continue
		}
		if err := item.Value(func(value []byte) error {
			if err := log.err(); err != nil {
				return err
			}
			on = f(key, value)
			return nil
		}); err != nil {
			return bytes.Clone(key), err
		}
	}
	return nil, nil
}

// Close implements grouped.Snapshot.
func (s *snapshot) Close() {
	s.txn.Discard()
	s.library.timestamps.release(s.ts)
}

// Stats implements grouped.Library. The memory is that of the block cache, which badger
// reports, and of a memtable.
func (l *library) Stats() storage.Stats {
	s := storage.Stats{Keys: -1, MemoryBytes: l.db.Opts().MemTableSize}
	if m := l.db.BlockCacheMetrics(); m != nil {
		s.CacheHits, s.CacheMisses = m.Hits(), m.Misses()
		s.MemoryBytes += int64(m.CostAdded() - m.CostEvicted())
	}
	_ = filepath.WalkDir(l.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return nil //nolint:nilerr // badger has removed the file
		}
		if info, err := entry.Info(); err == nil {
			size := diskBytes(info)
			s.DiskBytes += size
			if strings.HasSuffix(path, memLog) {
				s.LogBytes += size
			}
		}
		return nil
	})
	return s
}

// Close implements grouped.Library.
func (l *library) Close() error {
	l.collector.close()
	_, err := os.Stat(l.dir)
	isGone := errors.Is(err, fs.ErrNotExist)
	if isGone && os.MkdirAll(l.dir, 0o700) == nil {
		// badger flushes its memtable when it closes. Without its folder it would retry for ever, and write into that of the next start.
		return errors.Join(l.db.Close(), l.marks.Close(), os.RemoveAll(l.dir))
	}
	if isGone || l.log.retrying.Load() {
		go func() { _ = l.db.Close() }() // it may never end; see the package documentation
		return l.marks.Close()
	}
	return errors.Join(l.db.Close(), l.marks.Close())
}
