package writeback

import (
	"math/bits"
	"sync"

	"github.com/tidwall/btree"
)

const (
	// stripeBits is how many bits after the highest one tell the stripes of a kind apart.
	stripeBits = 3
	// kindStripes is the number of stripes for the keys with the same first byte.
	kindStripes = (32 - stripeBits + 1) << stripeBits
	kinds       = 256
	allStripes  = kinds * kindStripes
)

// stripeNumber returns the number of the entry's stripe. A later key never has a lower number.
func (e entry) stripeNumber() int {
	// The first byte of a store key is its kind. The next four are either a small number, such as a partition, or the beginning of a
	// hash. Rounding them to their leading bits spreads both: no stripe gets more than a 16th of the partitions or of the hashes.
	kind, next := int(e.high>>56), uint32(e.high>>24)
	dropped := max(0, bits.Len32(next)-1-stripeBits)
	return kind*kindStripes + dropped<<stripeBits + int(next>>dropped)
}

// stripe has the writes of a table in one range of keys. It is safe for concurrent use.
//
// A commit only queues its writes while it holds the lock of the log, which fixes their order. The insertion into the tree costs much
// more, and needs only the lock of the stripe. Every reader first inserts what is still queued, so a queued write is visible.
type stripe struct {
	queue struct {
		sync.Mutex
		entries []entry // oldest first
	}

	mu    sync.Mutex // guards the fields below; is locked before queue
	tree  *btree.BTreeG[entry]
	bytes int     // of the keys and values in tree
	spare []entry // memory for the next queue
}

func newStripe() *stripe {
	return &stripe{tree: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true, Degree: treeDegree})}
}

// enqueue adds an entry, and reports whether the queue was empty.
func (s *stripe) enqueue(e entry) (isFirst bool) {
	s.queue.Lock()
	defer s.queue.Unlock()
	s.queue.entries = append(s.queue.entries, e)
	return len(s.queue.entries) == 1
}

// sort inserts the queued entries. Until the next enqueue, the caller may then read the tree and its size without the lock.
func (s *stripe) sort() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sortLocked()
}

func (s *stripe) sortLocked() {
	s.queue.Lock()
	queued := s.queue.entries
	s.queue.entries = s.spare
	s.queue.Unlock()

	for _, e := range queued {
		replaced, _ := s.tree.Set(e)
		s.bytes += e.size() - replaced.size()
	}
	clear(queued)
	s.spare = queued[:0]
}

// get returns the latest value of a key, which is nil if the key is deleted. A nil stripe has no keys.
func (s *stripe) get(wanted entry) (value []byte, found bool) {
	if s == nil {
		return nil, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sortLocked()
	e, found := s.tree.Get(wanted)
	return e.value, found
}

// cursor reads the entries of a table in order. Nobody may add writes to the table meanwhile.
type cursor struct {
	table      table
	next, last int                // numbers of the stripes that are left
	entries    btree.IterG[entry] // of the present stripe
}

// cursor returns a cursor that ends with the stripe of to. A nil to is the end of the store.
func (t table) cursor(to []byte) cursor {
	if to == nil {
		return cursor{table: t, last: allStripes - 1}
	}
	return cursor{table: t, last: entryOf(to).stripeNumber()}
}

// Seek moves to the first entry that is not before from, and reports whether there is one.
func (c *cursor) Seek(from entry) bool {
	c.next = from.stripeNumber()
	return c.nextStripe(from)
}

// Next moves to the next entry, and reports whether there is one.
func (c *cursor) Next() bool { return c.entries.Next() || c.nextStripe(entry{}) }

// Item returns the present entry.
func (c *cursor) Item() entry { return c.entries.Item() }

func (c *cursor) nextStripe(from entry) bool {
	for number, s := range c.table.sortedStripes(c.next, c.last) {
		c.next = number + 1
		c.entries = s.tree.Iter() // a tree without locks needs no Release
		if c.entries.Seek(from) {
			return true
		}
	}
	return false
}
