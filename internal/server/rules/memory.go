package rules

import (
	"cmp"
	"context"
	"math"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// MaxHeldBytes limits a Memory however large the node's Budget is. It is enough for 16 of the largest values.
const MaxHeldBytes = 16 * id.MaxValueBytes

// SmallBytes is the size up to which a request is small. Large requests leave memory for small ones, and the first
// SmallBytes of a message that is still arriving do not count.
const SmallBytes = 64 << 10

const (
	// Large requests leave a quarter of the budget to small ones. A Memory leaves another quarter to the others.
	spareShare = 4
	// A Memory that holds less than a 64th of the budget accepts a request of any size.
	guaranteedShare = 64
	// largestRequest is enough for the largest siblings that clients can write, with their key and context.
	largestRequest = id.MaxSetBytes + 2*id.MaxContextBytes
)

// A server checks once in StallInterval whether a client reads its replies. If the client has read nothing for MaxStall
// and Memory.IsShort, the server closes the connection.
const (
	StallInterval = time.Second
	MaxStall      = 10 * time.Second
)

// Budget limits the memory of a node's client requests and unsent replies: their keys, values and contexts. Each interface
// reserves from it through a Memory. Messages of peers do not count, so they never wait for clients. It is safe for concurrent use.
type Budget struct {
	size     int64                         // bytes
	held     atomic.Int64                  // bytes of all Memories; guaranteed requests can take it above size
	released atomic.Pointer[chan struct{}] // the next release closes the channel; nil if nobody waits
}

// NewBudget returns a budget of size bytes. 0 means that only the limit of each Memory applies.
func NewBudget(size int64) *Budget { return &Budget{size: cmp.Or(size, math.MaxInt64)} }

// NewMemory returns a part of the budget that holds at most limit bytes. If b is nil, only that limit applies.
func (b *Budget) NewMemory(limit int64) *Memory {
	if b == nil {
		b = NewBudget(0)
	}
	return &Memory{budget: b, limit: limit, turn: semaphore.NewWeighted(1)}
}

// nextRelease returns a channel that is closed when any Memory releases bytes.
func (b *Budget) nextRelease() <-chan struct{} {
	for {
		if known := b.released.Load(); known != nil {
			return *known
		}
		b.released.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

// Memory counts the bytes that an interface has reserved from a Budget for one purpose. It is safe for concurrent use.
type Memory struct {
	budget *Budget
	limit  int64               // bytes
	held   atomic.Int64        // bytes
	turn   *semaphore.Weighted // belongs to the first caller of Await
}

// Reserve reserves n bytes for a request, and reports whether there were enough. own is the number of bytes that the
// caller's session already holds. At least as many must be left afterwards, so a single client leaves half of the free memory.
func (m *Memory) Reserve(own, n int64) bool { return m.Grow(own, 0, n) }

// Grow is Reserve for a request that already has some bytes.
func (m *Memory) Grow(own, has, n int64) bool {
	if !m.allows(m.held.Add(n), m.budget.held.Add(n), own, has+n) {
		m.Release(n)
		return false
	}
	return true
}

// allows reports whether a request may have its bytes. They are included in held, the bytes of m, and in total, those of the budget.
func (m *Memory) allows(held, total, own, request int64) bool {
	switch {
	case m.limit-held < own:
		return false
	case held-request < m.budget.size/guaranteedShare:
		// Otherwise other interfaces could starve this one, and a small node could never serve its largest value.
		return true
	case own+request <= SmallBytes:
		return m.free(held, total) >= own
	}
	return m.free(held, total) >= own+m.budget.size/spareShare
}

// free returns the bytes that the budget has left for m. The arguments are those of allows.
func (m *Memory) free(held, total int64) int64 {
	size := m.budget.size
	return min(size-total, size-size/spareShare-held)
}

// Await reserves n bytes, and waits for them if necessary. It returns false if ctx ends first. Callers take turns.
func (m *Memory) Await(ctx context.Context, n int64) bool {
	if m.turn.Acquire(ctx, 1) != nil {
		return false
	}
	defer m.turn.Release(1)
	m.Add(n) // before the wait, so that smaller requests cannot keep a large one out
	for {
		released := m.budget.nextRelease()
		if m.allows(m.held.Load(), m.budget.held.Load(), 0, n) {
			return true
		}
		select {
		case <-released:
		case <-ctx.Done():
			m.Release(n)
			return false
		}
	}
}

// Add counts n bytes that are in use already, whatever is left.
func (m *Memory) Add(n int64) {
	m.held.Add(n)
	m.budget.held.Add(n)
}

// Release releases n bytes.
func (m *Memory) Release(n int64) {
	m.Add(-n)
	if waiting := m.budget.released.Load(); waiting != nil && m.budget.released.CompareAndSwap(waiting, nil) {
		close(*waiting)
	}
}

// IsShort reports whether a session that holds own bytes has more than its share. That is the case before Reserve fails. With
// a large budget it is at 96 MiB for the only session, and for all sessions when they have 192 MiB together.
func (m *Memory) IsShort(own int64) bool {
	held := m.held.Load()
	spare := m.Spare()
	if held < m.budget.size/guaranteedShare { // its clients are not to blame if the budget is used up
		return m.limit-held < own+spare
	}
	freeForLarge := m.free(held, m.budget.held.Load()) - m.budget.size/spareShare
	return min(m.limit-held, freeForLarge) < own+spare
}

// Spare returns the bytes that clients which do not read their replies must leave to the others.
func (m *Memory) Spare() int64 { return m.capacity() / spareShare }

// MaxRequest returns the most bytes that one request should get.
func (m *Memory) MaxRequest() int64 { return max(m.capacity()/2, largestRequest) }

// capacity returns the bytes that large requests can have together while the other interfaces are idle.
func (m *Memory) capacity() int64 { return min(m.limit, m.budget.size/2) }

// Held returns the bytes that are reserved.
func (m *Memory) Held() int64 { return m.held.Load() }

// DataBytes returns the number of bytes of all values in a set.
func DataBytes(set version.Siblings) int64 {
	return int64(set.DataBytes())
}
