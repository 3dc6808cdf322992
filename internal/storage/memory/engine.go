package memory

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/tidwall/btree"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// itemOverhead is the memory that the tree needs for a pair, without the key and the
// value: two slice headers and a prefix, and half as much again, because nodes are two
// thirds full on average.
const itemOverhead = 84

// shortScan is the largest number of pairs that a scan collects without a copy of the tree. Background work reads
// chunks of this size.
const shortScan = 256

// item is a stored pair. It shares its slices with the committed batch.
type item struct {
	// prefix has the first bytes of the key. Comparing prefixes is faster than
	// comparing keys, which are spread over the memory.
	prefix     uint64
	key, value []byte
}

func newItem(key, value []byte) item { return item{prefix: prefixOf(key), key: key, value: value} }

// prefixOf returns the first eight bytes of a key, as a number. Shorter keys are padded
// with zeros, so that different prefixes have the same order as their keys.
func prefixOf(key []byte) uint64 {
	if len(key) >= 8 {
		return binary.BigEndian.Uint64(key)
	}
	var b [8]byte
	copy(b[:], key)
	return binary.BigEndian.Uint64(b[:])
}

func less(a, b item) bool {
	if a.prefix != b.prefix {
		return a.prefix < b.prefix
	}
	return bytes.Compare(a.key, b.key) < 0
}

// Engine implements storage.Engine.
type Engine struct {
	calls   storage.CallTracker
	mu      sync.RWMutex
	tree    *btree.BTreeG[item] // nil when the engine is closed
	bytes   int64               // size of all pairs, including itemOverhead
	limit   int64               // of bytes; 0 means no limit
	commits uint64
}

var _ storage.Engine = (*Engine)(nil)

// New returns an empty engine without a limit.
func New() *Engine { return NewLimited(0) }

// NewLimited returns an empty engine with a memory limit in bytes. Keys, values and the
// tree count. 0 means no limit.
func NewLimited(bytes int64) *Engine {
	return &Engine{tree: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true}), limit: bytes}
}

// Get implements core.Store.
func (e *Engine) Get(key []byte) ([]byte, error) {
	if err := e.calls.Begin(); err != nil {
		return nil, err
	}
	defer e.calls.End()
	e.mu.RLock()
	defer e.mu.RUnlock()
	found, ok := e.tree.Get(newItem(key, nil))
	if !ok {
		return nil, core.ErrNotFound
	}
	return found.value, nil
}

// Scan implements core.Store.
func (e *Engine) Scan(from, to []byte, limit core.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	if err := e.calls.Begin(); err != nil {
		return nil, err
	}
	defer e.calls.End()
	if found, next, ok := e.scanShort(from, to, limit); ok {
		for i, it := range found {
			if !f(it.key, it.value) && i+1 < len(found) {
				return found[i+1].key, nil
			}
		}
		return next, nil
	}
	return scan(e.snapshot(), from, to, limit, f), nil
}

// scanShort returns the pairs of a scan if they are few. The tree is not copied for them: after each copy, writes
// must copy all nodes that they change.
func (e *Engine) scanShort(from, to []byte, limit core.Limit) (found []item, next []byte, ok bool) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	ok = true
	next = scan(e.tree, from, to, limit, func(key, value []byte) bool {
		if len(found) == shortScan {
			ok = false
		} else {
			found = append(found, item{key: key, value: value})
		}
		return ok
	})
	return found, next, ok
}

// scan scans a tree that does not change meanwhile.
func scan(tree *btree.BTreeG[item], from, to []byte, limit core.Limit, f func(key, value []byte) bool) (next []byte) {
	budget := storage.NewBudget(limit)
	stopped := false
	tree.Ascend(newItem(from, nil), func(i item) bool {
		switch {
		case to != nil && bytes.Compare(i.key, to) >= 0:
			return false
		case stopped, budget.Spent():
			next = i.key
			return false
		}
		budget.Take(i.key, i.value)
		stopped = !f(i.key, i.value)
		return true
	})
	return next
}

// snapshot returns a copy of the tree. The two share their nodes until one of them
// changes.
func (e *Engine) snapshot() *btree.BTreeG[item] {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.tree.Copy()
}

// Commit implements storage.Engine.
func (e *Engine) Commit(batch []core.Write, _ core.Durability, done func(error)) {
	if err := e.calls.Begin(); err != nil {
		done(err)
		return
	}
	defer e.calls.End()
	done(e.apply(batch))
}

func (e *Engine) apply(batch []core.Write) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	before, saved := e.bytes, e.copyIfFull(batch)
	for _, w := range batch {
		e.write(w)
	}
	if saved != nil && e.bytes > e.limit && e.bytes > before {
		err := fmt.Errorf("memory: %w: it uses %d of %d bytes, and the batch needs %d more", storage.ErrFull, before, e.limit, e.bytes-before)
		e.tree, e.bytes = saved, before
		return err
	}
	e.commits++
	return nil
}

// copyIfFull returns a copy of the tree if the batch may exceed the limit, so that it
// can be undone. Otherwise it returns nil.
func (e *Engine) copyIfFull(batch []core.Write) *btree.BTreeG[item] {
	if e.limit == 0 {
		return nil
	}
	most := e.bytes
	for _, w := range batch {
		most += newItem(w.Key, w.Value).size()
	}
	if most <= e.limit {
		return nil
	}
	return e.tree.Copy()
}

func (e *Engine) write(w core.Write) {
	var old item
	var replaced bool
	if w.Delete {
		old, replaced = e.tree.Delete(newItem(w.Key, nil))
	} else {
		now := newItem(w.Key, w.Value)
		if now.value == nil {
			now.value = []byte{} // Get must not return nil for an empty value
		}
		old, replaced = e.tree.Set(now)
		e.bytes += now.size()
	}
	if replaced {
		e.bytes -= old.size()
	}
}

func (i item) size() int64 { return int64(len(i.key)+len(i.value)) + itemOverhead }

// Stats implements storage.Engine.
func (e *Engine) Stats() storage.Stats {
	if err := e.calls.Begin(); err != nil {
		return storage.Stats{}
	}
	defer e.calls.End()
	e.mu.RLock()
	defer e.mu.RUnlock()
	return storage.Stats{
		Keys:        int64(e.tree.Len()),
		MemoryBytes: e.bytes,
		Commits:     e.commits,
	}
}

// Close implements storage.Engine. All data is lost.
func (e *Engine) Close() error {
	e.calls.Close()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.tree = nil
	return nil
}
