package rules

import (
	"context"
	"reflect"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// One write can be the answer for thousands of waiters. Those with equal answers share one copy and one encoding. They find
// it by its content, so their cursors and prefixes need not be the same.

const (
	// maxSharedBytes limits the memory of the shared answers. One answer counts for at most a quarter, so that any can be sent.
	maxSharedBytes = MaxHeldBytes
	// maxCopiedBytes limits their copies in the buffers of connections.
	maxCopiedBytes = MaxHeldBytes / 2
	// freeBytes is the size up to which an answer does not count, so that large ones cannot delay it. MaxWatchers limits these.
	freeBytes = 4 << 10
	// rowOverhead is the approximate memory of a row and its encoding beside the data, in bytes.
	rowOverhead = 512
	// keepAnswer is the least time for which an answer is kept. Its first waiter may have sent it before the others run.
	keepAnswer = 100 * time.Millisecond
	// memoryWait limits the time for which a waiter waits for memory. Its client expects a message as often.
	memoryWait = clientop.WatchInterval
)

// Encoding is a format of rows. Its values must be comparable.
type Encoding interface {
	Encode(rows []Row) []byte
}

// credit is the memory for a waiter's next answer. A waiter that finds none drops its answer, waits, and reads again,
// because the answers of all that wait would have no limit.
type credit struct {
	of         *Memory
	held, need int64     // bytes
	until      time.Time // end of the wait; zero before the first one
}

// spend passes n bytes to the caller, and reports whether there were enough.
func (c *credit) spend(n int64) bool {
	if n > c.held && !c.of.Reserve(0, n-c.held) {
		c.need = n
		return false
	}
	c.held = max(0, c.held-n)
	return true
}

// await waits for the bytes that spend has lacked, and reports whether it has got them.
func (c *credit) await(ctx context.Context) bool {
	c.release()
	if c.until.IsZero() {
		c.until = time.Now().Add(memoryWait)
	}
	ctx, cancel := context.WithDeadline(ctx, c.until)
	defer cancel()
	if !c.of.Await(ctx, c.need) {
		return false
	}
	c.held = c.need
	return true
}

func (c *credit) release() {
	c.of.Release(c.held)
	c.held = 0
}

// answerKey is the same for equal answers, and rarely for others.
type answerKey struct {
	encoding Encoding      // nil for the values of a get
	first    ring.Position // of the key, or of the first row
	bytes    int64
}

// sharedAnswer has rows or the values of a key.
type sharedAnswer struct {
	key     answerKey
	content any           // []Row, version.Siblings, or the []byte of a guarded key; immutable
	encoded func() []byte // of rows; it encodes them once
	cost    int64         // bytes of sharedAnswers.memory
	users   int           // guarded by sharedAnswers.mu
}

// sharedAnswers has the answers that are being sent. It is safe for concurrent use.
type sharedAnswers struct {
	memory *Memory

	mu     sync.Mutex // guards latest
	latest map[answerKey]*sharedAnswer
}

func newSharedAnswers(budget *Budget) *sharedAnswers {
	return &sharedAnswers{memory: budget.NewMemory(maxSharedBytes), latest: map[answerKey]*sharedAnswer{}}
}

// hold returns an answer with the content of a, which the caller must release. It returns nil if there is no memory.
func (s *sharedAnswers) hold(a *sharedAnswer, c *credit) *sharedAnswer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.latest[a.key]; known != nil && reflect.DeepEqual(known.content, a.content) {
		known.users++
		return known
	}
	a.cost = min(a.cost, maxSharedBytes/4)
	if !c.spend(a.cost) {
		return nil
	}
	s.latest[a.key] = a
	a.users = 2 // the caller and the timer
	time.AfterFunc(keepAnswer, func() { s.release(a) })
	return a
}

func (s *sharedAnswers) release(a *sharedAnswer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.users--; a.users > 0 {
		return
	}
	if s.latest[a.key] == a {
		delete(s.latest, a.key)
	}
	s.memory.Release(a.cost)
}

// shareRows moves the rows of a batch to the waiter's answer, and returns the rest. ok is false if there is no memory.
func (w *Waiter) shareRows(b *Batch, c *credit) (rest *Batch, ok bool) {
	rows, encoding := b.Rows, w.client.Encoding
	if encoding == nil || len(rows) == 0 {
		return b, true
	}
	a := &sharedAnswer{
		key: answerKey{encoding, rows[0].Key.Position(), int64(b.Bytes)}, content: rows,
		encoded: sync.OnceValue(func() []byte { return encoding.Encode(rows) }),
	}
	if b.Bytes > freeBytes {
		a.cost = int64(b.Bytes + b.Bytes*4/3 + len(rows)*rowOverhead) // the data, and the same in base64
	}
	w.answer = w.waiters.answers.hold(a, c)
	rest = new(*b)
	rest.Rows = nil
	return rest, w.answer != nil
}

// shareValues replaces large values in a result by shared ones. It returns false if there is no memory.
func (w *Waiter) shareValues(key kvstore.Key, r *clientop.Result, c *credit) bool {
	content, size := valuesIn(r)
	if w.client.Conn == nil || size <= freeBytes {
		return true
	}
	w.answer = w.waiters.answers.hold(&sharedAnswer{key: answerKey{nil, key.Position(), size}, content: content, cost: size}, c)
	if w.answer == nil {
		return false
	}
	switch shared := w.answer.content.(type) {
	case version.Siblings:
		r.Set = shared
	case []byte:
		r.Guarded = new(*r.Guarded)
		r.Guarded.Data = shared
	}
	return true
}

// valuesIn returns the data in the result of a get, as a sharedAnswer has it, and its bytes.
func valuesIn(r *clientop.Result) (content any, size int64) {
	if r.Guarded != nil {
		return r.Guarded.Data, int64(len(r.Guarded.Data))
	}
	return r.Set, DataBytes(r.Set)
}

func (w *Waiter) dropAnswer() {
	if w.answer != nil {
		w.waiters.answers.release(w.answer)
		w.answer = nil
	}
}

// Shares reports whether the latest answer is shared, so that its memory is counted already.
func (w *Waiter) Shares() bool { return w.answer != nil }

// Encoded returns the rows of the latest batch in the client's Encoding. They must not be changed.
func (w *Waiter) Encoded() []byte {
	if w.answer == nil {
		return nil
	}
	return w.answer.encoded()
}

// ReserveCopy waits until a server may copy n bytes of answers into the buffer of a connection, or ctx ends.
func (w *Watches) ReserveCopy(ctx context.Context, n int64) (release func()) {
	copies := w.waiters.copies
	n = min(n, maxCopiedBytes/4)
	if !copies.Await(ctx, n) {
		return func() {}
	}
	return func() { copies.Release(n) }
}

// IsShort reports whether waiters that do not read their answers may keep memory from others.
func (w *Watches) IsShort() bool {
	return w.waiters.answers.memory.IsShort(0) || w.waiters.copies.IsShort(0) || w.waiters.own.IsShort(0)
}
