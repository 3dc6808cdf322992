package calls

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/retry"
)

const (
	// receiptShards is the number of parts of the memory. Each has its own lock.
	receiptShards = 16
	// generationBytes is the memory of a generation in a shard. So a client remembers at least its latest 8,000 usual keys, and as
	// many with abandoned attempts. Each kind takes up to 6 MiB.
	generationBytes = 192 << 10
	// receiptBytes is the memory of a receipt without its clock entries.
	receiptBytes = 192
)

// receipts has the receipts of the keys that a client has written last. It is safe for concurrent use.
type receipts struct {
	seed   maphash.Seed
	shards [receiptShards]receiptShard
}

// receipt is what a client remembers of one key.
type receipt struct {
	retry.Receipt
	quietAt time.Time // see Attempts
	serial  uint64    // changes with each write; 0: nothing is remembered
}

type receiptShard struct {
	mu sync.Mutex // guards the fields below
	// abandoned has the keys with abandoned attempts, so that the many other writes do not push them out.
	usual, abandoned generations
	serial           uint64
}

// generations has receipts by the hashes of their keys. It forgets the older half when the newer half is full.
type generations struct {
	newer, older map[uint64]receipt
	bytes        int // of newer
}

func newReceipts() *receipts { return &receipts{seed: maphash.MakeSeed()} }

// keyOf returns the hash of a request's key. If two keys had the same hash, their receipts would only be longer.
func (r *receipts) keyOf(q *Request) uint64 {
	n := name{key: q.Key}
	if q.Collection != nil {
		n.collection = *q.Collection
	}
	return maphash.Comparable(r.seed, n)
}

// of returns the receipt of a key, which may be empty.
func (r *receipts) of(key uint64) receipt {
	s := &r.shards[key%receiptShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.find(key)
}

// note adds a write that has begun with the receipt before.
func (r *receipts) note(key uint64, before receipt, w retry.Write, quietAt time.Time) {
	if w.Context.IsEmpty() && w.Abandoned.IsZero() && quietAt.IsZero() {
		return
	}
	w.At = time.Now().UnixNano()
	after := receipt{Receipt: before.After(w), quietAt: quietAt}

	s := &r.shards[key%receiptShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if other := s.find(key); other.serial != before.serial { // a concurrent write has ended
		after.Receipt = other.RememberedAt(w.At).Join(after.Receipt)
		if other.quietAt.After(after.quietAt) {
			after.quietAt = other.quietAt
		}
	}
	s.serial++
	after.serial = s.serial
	if after.HasAbandoned() || !after.quietAt.IsZero() {
		s.usual.remove(key)
		s.abandoned.put(key, after)
	} else {
		s.abandoned.remove(key)
		s.usual.put(key, after)
	}
}

// find returns the receipt of a key. The caller holds mu.
func (s *receiptShard) find(key uint64) receipt {
	for _, m := range [...]map[uint64]receipt{s.usual.newer, s.usual.older, s.abandoned.newer, s.abandoned.older} {
		if r, ok := m[key]; ok {
			return r
		}
	}
	return receipt{}
}

func (g *generations) put(key uint64, r receipt) {
	if g.newer == nil || g.bytes > generationBytes {
		g.newer, g.older, g.bytes = make(map[uint64]receipt, len(g.newer)), g.newer, 0
	}
	g.bytes += r.size() - g.newer[key].size()
	g.newer[key] = r
}

func (g *generations) remove(key uint64) {
	g.bytes -= g.newer[key].size()
	delete(g.newer, key)
	delete(g.older, key)
}

func (r receipt) size() int {
	if r.serial == 0 {
		return 0
	}
	return receiptBytes + clockEntryBytes*r.Len()
}
