package runtime

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// slowRead is the average duration above which reads count as slow. Reads from memory take a
	// few microseconds.
	slowRead = 100 * time.Microsecond

	// slowRowRead is the average duration above which ranges are prefetched. A hundred such reads take rowTime.
	slowRowRead = rowTime / 100

	// copyTime is subtracted from the duration of a read for each byte, so that large records do not count as a slow disk.
	// Prefetching would only read them twice.
	copyTime = 2 * time.Nanosecond

	// maxPrefetches is the maximum number of concurrent reads. It is more than a disk can do at
	// once.
	maxPrefetches = 64

	// rowReaders limits the concurrent reads for one range. Together they count as one prefetch.
	rowReaders = 8
)

// prefetcher keeps a slow disk from blocking the loops. A machine reads its store within a step,
// so a read from the disk would delay all requests of the shard. While reads are slow, the
// prefetcher reads each record that the shard does not have in memory on a separate goroutine, and its
// request then joins the queue again.
type prefetcher struct {
	engine  Engine
	average atomic.Int64  // average duration of a read in nanoseconds
	slots   chan struct{} // has an element for each running read
	idle    chan func()   // goroutines without work receive from it

	mu      sync.RWMutex // read-locked to start a read, locked to close
	closed  bool
	running sync.WaitGroup
}

func newPrefetcher(e Engine) *prefetcher {
	return &prefetcher{engine: e, slots: make(chan struct{}, maxPrefetches), idle: make(chan func())}
}

// slow reports whether reads are slow at present.
func (p *prefetcher) slow() bool { return p.average.Load() > int64(slowRead) }

// read reads a record from the engine and measures the time.
func (p *prefetcher) read(key []byte) ([]byte, error) {
	const memory = 32 // roughly the number of reads that the average covers
	began := time.Now()
	value, err := p.engine.Get(key)
	before := p.average.Load()
	took := max(0, time.Since(began)-time.Duration(len(value))*copyTime)
	p.average.Store(before + (int64(took)-before)/memory) // a concurrent update may be lost, which does not matter
	return value, err
}

// begin calls read and then calls then, on another goroutine. It returns false and does nothing if
// too many reads are running, or after close.
func (p *prefetcher) begin(read, then func()) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.closed {
		return false
	}
	select {
	case p.slots <- struct{}{}:
	default:
		return false
	}
	job := func() {
		read()
		<-p.slots
		then()
	}
	select {
	case p.idle <- job:
	default:
		p.running.Go(func() { p.work(job) })
	}
	return true
}

// work runs jobs until close. A read of the engine needs a large stack, which a new goroutine would have to grow again.
func (p *prefetcher) work(first func()) {
	first()
	for job := range p.idle {
		job()
	}
}

// close refuses new reads and waits for the running ones.
func (p *prefetcher) close() {
	p.mu.Lock()
	if !p.closed {
		p.closed = true
		close(p.idle)
	}
	p.mu.Unlock()
	p.running.Wait()
}

const (
	// writeSlots is the number of groups of keys for which a shard knows the latest write. A write makes all prefetched
	// records of its group useless.
	writeSlots = 4096

	// maxRecordBytes is the size above which a prefetched record is not kept. The engine reads it
	// again, from its cache or that of the operating system.
	maxRecordBytes = 8 << 10

	// maxPrefetchedBytes limits the memory of a shard's prefetched records. Above it, the shard drops all of them. Records pile
	// up if the machine never asks for them, as when it refuses their requests.
	maxPrefetchedBytes = 4 << 20

	// recordOverhead is the memory of a prefetched record without its key and value.
	recordOverhead = 128
)

// shardStore is the store of a shard's machine. It returns prefetched records, and measures all
// other reads, so that the prefetcher notices when they become slow.
type shardStore struct {
	*prefetcher
	durable atomic.Uint64 // the engine has this batch of the shard and all earlier ones
	records records
	// written has the latest batch that wrote a key of each slot. Only the shard's loop uses it.
	written [writeSlots]uint64
}

// record is the prefetched record of a key.
type record struct {
	value   []byte
	err     error  // nil or core.ErrNotFound
	durable uint64 // shardStore.durable before the read
}

func (r record) size(key []byte) int { return len(key) + len(r.value) + recordOverhead }

// records has prefetched records until they are used.
type records struct {
	mu    sync.Mutex
	byKey map[string]record
	bytes int
}

// put keeps a record, unless it is large or its read has failed.
func (rs *records) put(key []byte, r record) {
	if len(r.value) > maxRecordBytes || r.err != nil && !errors.Is(r.err, core.ErrNotFound) {
		return
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.byKey == nil || rs.bytes > maxPrefetchedBytes {
		rs.byKey, rs.bytes = make(map[string]record), 0
	}
	if old, found := rs.byKey[string(key)]; found {
		rs.bytes -= old.size(key)
	}
	rs.byKey[string(key)] = r
	rs.bytes += r.size(key)
}

func (rs *records) take(key []byte) (r record, found bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if r, found = rs.byKey[string(key)]; found {
		delete(rs.byKey, string(key))
		rs.bytes -= r.size(key)
	}
	return r, found
}

func slotOf(key []byte) uint64 { return xxhash.Sum64(key) % writeSlots }

// prefetchForClient prefetches the record of a request, unless the shard does not need it from the engine. It reports whether it does.
func (l *loop) prefetchForClient(q *core.Request) bool {
	return l.shard.MustLoad(q.Key) && l.prefetch(q.Key, q.Op != core.OpGet, func() {
		if q.Prefetched = true; !l.submit(q) {
			l.runtime.refuseRequest(q, l.runtime.whyRefused())
		}
	})
}

// prefetchForPeer is prefetchForClient for a message.
func (l *loop) prefetchForPeer(e *core.Envelope) bool {
	key := core.KeyOf(e.Msg)
	_, isRead := e.Msg.(*core.Read)
	return !e.Reply && l.shard.MustLoad(key) && l.prefetch(key, !isRead, func() {
		l.runtime.deliver(e, l.queue.addPrefetched)
		l.wake()
	})
}

// prefetch reads what a request for a key needs and then calls then, on another goroutine. It returns false and
// does nothing if too many reads are running.
func (l *loop) prefetch(key core.Key, writes bool, then func()) bool {
	return l.store.begin(func() {
		if _, err := l.store.keep(key.Data()); writes && errors.Is(err, core.ErrNotFound) && key.IsRow() {
			l.prefetchPages(key)
		}
	}, then)
}

// keep reads a record, and keeps it for Get.
func (s *shardStore) keep(key []byte) ([]byte, error) {
	r := record{durable: s.durable.Load()}
	r.value, r.err = s.read(key)
	s.records.put(key, r)
	return r.value, r.err
}

// fetch executes a prefetch. A range ends after core.MaxListBytes, so the size of its first row says how many rows are
// needed. It reads them in the order of the store. A slower disk gets more readers.
func (s *shardStore) fetch(f core.Prefetch) {
	keys := f(s.keep)
	if len(keys) == 0 {
		return
	}
	first, _ := s.keep(keys[0]) // the machine gets the error when it reads the key
	keys = keys[1:min(len(keys), 1+core.MaxListBytes/max(1, len(first)))]
	slices.SortFunc(keys, bytes.Compare)
	var size atomic.Int64
	var readers sync.WaitGroup
	for part := range slices.Chunk(keys, 1+len(keys)/min(rowReaders, 1+int(s.average.Load()/int64(slowRead)))) {
		readers.Go(func() {
			durable := s.durable.Load()
			core.GetEach(s.engine, part, func(i int, value []byte, err error) bool {
				s.records.put(part[i], record{value: value, err: err, durable: durable})
				return size.Add(int64(len(value))) < core.MaxListBytes
			})
		})
	}
	readers.Wait()
}

// Get implements core.Store.
func (s *shardStore) Get(key []byte) ([]byte, error) {
	if r, found := s.records.take(key); found && s.written[slotOf(key)] <= r.durable {
		return r.value, r.err
	}
	return s.read(key)
}

// committing records the keys of a batch, whose prefetched records are outdated.
func (s *shardStore) committing(batch uint64, writes []core.Write) {
	for i := range writes {
		s.written[slotOf(writes[i].Key)] = batch
	}
}

// Scan implements core.Store.
func (s *shardStore) Scan(from, to []byte, limit core.Limit, f func(key, value []byte) bool) ([]byte, error) {
	return s.engine.Scan(from, to, limit, f)
}
