package memory

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"github.com/tidwall/btree"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// pairOverhead is the memory for a pair, without the key and the value: 48 bytes for the pair, and its places in the tree
// and in the map, which are two thirds full on average.
const pairOverhead = kvstore.PairBytes

// shortScan is the largest number of pairs that a scan collects without a copy of the tree. Background work reads
// chunks of this size.
const shortScan = 1024

// pair is a stored key. It shares its value with the committed batch.
type pair struct {
	key      string
	value    []byte // never nil
	headroom int    // as in kvstore.Write
}

func (p *pair) size() int64 { return int64(len(p.key)+len(p.value)) + pairOverhead }

// item is a pair in the tree.
type item struct {
	// prefix has the first eight bytes of the key, padded with zeros, so different prefixes have the order of their keys.
	// Comparing them is faster than comparing keys, which are spread over the memory.
	prefix uint64
	*pair
}

func itemOf(p *pair) item {
	var b [8]byte
	copy(b[:], p.key)
	return item{binary.BigEndian.Uint64(b[:]), p}
}

func less(a, b item) bool {
	if a.prefix != b.prefix {
		return a.prefix < b.prefix
	}
	return a.key < b.key
}

// Engine implements storage.Engine.
type Engine struct {
	calls storage.CallTracker
	limit int64 // of bytes; 0 means no limit

	mu        sync.RWMutex        // guards the fields below
	pairs     map[string]*pair    // nil when the engine is closed
	tree      *btree.BTreeG[item] // has the same pairs
	snapshots int                 // copies of the tree that scans use; while there are any, no pair is changed
	bytes     int64               // size of all pairs
	headroom  int64               // of all pairs
	commits   uint64
}

var _ storage.Engine = (*Engine)(nil)

// New returns an empty engine without a limit.
func New() *Engine { return NewLimited(0) }

// NewLimited returns an empty engine with a memory limit in bytes. Keys, values and the
// indexes count. 0 means no limit.
func NewLimited(bytes int64) *Engine {
	return &Engine{pairs: map[string]*pair{}, tree: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true}), limit: bytes}
}

// Get implements kvstore.Store.
func (e *Engine) Get(key []byte) ([]byte, error) {
	if err := e.calls.Begin(); err != nil {
		return nil, err
	}
	defer e.calls.End()
	e.mu.RLock()
	defer e.mu.RUnlock()
	if p := e.pairs[string(key)]; p != nil {
		return p.value, nil
	}
	return nil, kvstore.ErrNotFound
}

// Scan implements kvstore.Store.
func (e *Engine) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	if err := e.calls.Begin(); err != nil {
		return nil, err
	}
	defer e.calls.End()
	if found, next, ok := e.scanShort(from, to, limit); ok {
		for i, w := range found {
			if !f(w.Key, w.Value) && i+1 < len(found) {
				return found[i+1].Key, nil
			}
		}
		return next, nil
	}
	defer e.endSnapshot()
	return scan(e.beginSnapshot(), from, to, limit, f), nil
}

// scanShort returns the pairs of a scan if they are few. The tree is not copied for them: after each copy, writes
// must copy all nodes that they change.
func (e *Engine) scanShort(from, to []byte, limit kvstore.Limit) (found []kvstore.Write, next []byte, ok bool) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	ok = true
	next = scan(e.tree, from, to, limit, func(key, value []byte) bool {
		if len(found) == shortScan {
			ok = false
		} else {
			found = append(found, kvstore.Write{Key: key, Value: value})
		}
		return ok
	})
	return found, next, ok
}

// scan scans a tree that does not change meanwhile.
func scan(tree *btree.BTreeG[item], from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) (next []byte) {
	budget := storage.NewBudget(limit)
	stopped := false
	tree.Ascend(itemOf(&pair{key: string(from)}), func(i item) bool {
		if to != nil && i.key >= string(to) {
			return false
		}
		key := []byte(i.key)
		if stopped || budget.Spent() {
			next = key
			return false
		}
		budget.Take(key, i.value)
		stopped = !f(key, i.value)
		return true
	})
	return next
}

// beginSnapshot returns a copy of the tree, which does not change until endSnapshot. The two share their nodes until one
// of them changes.
func (e *Engine) beginSnapshot() *btree.BTreeG[item] {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.snapshots++
	return e.tree.Copy()
}

func (e *Engine) endSnapshot() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.snapshots--
}

// Commit implements storage.Engine.
func (e *Engine) Commit(batch []kvstore.Write, _ kvstore.Durability, done func(error)) {
	if err := e.calls.Begin(); err != nil {
		done(err)
		return
	}
	defer e.calls.End()
	done(e.apply(batch))
}

func (e *Engine) apply(batch []kvstore.Write) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mayExceedLimit(batch) {
		if more := e.growth(batch); more > 0 && e.bytes+more > e.limit {
			return fmt.Errorf("memory: %w: it uses %d of %d bytes, and the batch needs %d more", storage.ErrFull, e.bytes, e.limit, more)
		}
	}
	for _, w := range batch {
		e.write(w)
	}
	e.commits++
	return nil
}

// mayExceedLimit reports whether the batch would exceed the limit if it replaced nothing.
func (e *Engine) mayExceedLimit(batch []kvstore.Write) bool {
	if e.limit == 0 {
		return false
	}
	most := e.bytes
	for _, w := range batch {
		most += sizeAfter(w)
	}
	return most > e.limit
}

// growth returns by how many bytes the batch would increase the memory.
func (e *Engine) growth(batch []kvstore.Write) (bytes int64) {
	seen := make(map[string]bool, len(batch))
	for _, w := range slices.Backward(batch) { // the last write of a key counts
		if seen[string(w.Key)] {
			continue
		}
		seen[string(w.Key)] = true
		bytes += sizeAfter(w)
		if old := e.pairs[string(w.Key)]; old != nil {
			bytes -= old.size()
		}
	}
	return bytes
}

// sizeAfter returns the memory that the key of a write needs after it.
func sizeAfter(w kvstore.Write) int64 {
	if w.Delete {
		return 0
	}
	return int64(len(w.Key)+len(w.Value)) + pairOverhead
}

func (e *Engine) write(w kvstore.Write) {
	old := e.pairs[string(w.Key)]
	e.bytes += sizeAfter(w)
	if old != nil {
		e.bytes -= old.size()
		e.headroom -= int64(old.headroom)
	}
	if !w.Delete {
		e.headroom += int64(w.Headroom)
	}
	if w.Value == nil {
		w.Value = []byte{} // Get must not return nil for an empty value
	}
	switch {
	case w.Delete && old == nil:
	case w.Delete:
		delete(e.pairs, old.key)
		e.tree.Delete(itemOf(old))
	case old != nil && e.snapshots == 0:
		old.value, old.headroom = w.Value, w.Headroom
	default:
		p := &pair{key: string(w.Key), value: w.Value, headroom: w.Headroom}
		e.pairs[p.key] = p
		e.tree.Set(itemOf(p))
	}
}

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
		Headroom:    e.headroom,
		Commits:     e.commits,
	}
}

// Close implements storage.Engine. All data is lost.
func (e *Engine) Close() error {
	e.calls.Close()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.pairs, e.tree = nil, nil
	return nil
}
