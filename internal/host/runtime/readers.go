package runtime

import (
	"bytes"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// rowReaders limits the concurrent reads for one range. Together they count as one prefetch.
	rowReaders = 8

	// backgroundDepth is the number of reads in flight at which background work begins no further one. A client's read may
	// wait behind all of them.
	backgroundDepth = 4
)

// keep reads a record, and keeps it for Get.
func (s *shardStore) keep(key []byte, speed *readSpeed) ([]byte, error) {
	r := record{durable: s.durable.Load()}
	r.value, r.err = s.read(key, speed)
	s.records.put(key, r)
	return r.value, r.err
}

// clientReader is the core.Reader of prefetches for which a client waits.
type clientReader struct{ store *shardStore }

func (r clientReader) Get(key []byte) ([]byte, error) { return r.store.keep(key, &r.store.clientReads) }

func (r clientReader) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	return r.store.keepPage(from, to, limit, f)
}

// GetAll estimates from the first value how many keys are needed, and reads them in the order of the store, because rows are
// neighbours. A slower disk gets more readers.
func (r clientReader) GetAll(keys [][]byte, maxBytes int) {
	if len(keys) == 0 {
		return
	}
	s := r.store
	first, _ := r.Get(keys[0]) // the machine gets the error when it reads the key
	keys = keys[1:min(len(keys), 1+maxBytes/max(1, len(first)))]
	slices.SortFunc(keys, bytes.Compare)
	var size atomic.Int64
	var readers sync.WaitGroup
	for part := range slices.Chunk(keys, 1+len(keys)/min(rowReaders, 1+int(s.clientReads.average.Load()/int64(slowRead)))) {
		readers.Go(func() {
			durable := s.durable.Load()
			kvstore.GetEach(s.engine, part, func(i int, value []byte, err error) bool {
				s.records.put(part[i], record{value: value, err: err, durable: durable})
				return size.Add(int64(len(value))) < int64(maxBytes)
			})
		})
	}
	readers.Wait()
}

// backgroundReader is the core.Reader of background work. Each of its reads waits for a turn.
type backgroundReader struct{ store *shardStore }

func (r backgroundReader) Get(key []byte) (value []byte, err error) {
	r.inTurn(func() { value, err = r.store.keep(key, &r.store.backgroundReads) })
	return value, err
}

func (r backgroundReader) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	r.inTurn(func() { next, err = r.store.keepPage(from, to, limit, f) })
	return next, err
}

// inTurn runs a read when it has its turn, and counts its CPU time.
func (r backgroundReader) inTurn(read func()) {
	r.store.turns.begin()
	defer r.store.turns.end()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began, cpuBefore := time.Now(), threadTime()
	read()
	cpu := min(threadTime()-cpuBefore, time.Since(began)) // in virtual time, a read can take less time than it computes
	r.store.backgroundCPU.Add(int64(cpu))
}

func (r backgroundReader) GetAll(keys [][]byte, maxBytes int) {
	var taken, size atomic.Int64
	read := func() {
		for n := int(taken.Add(1)); n <= len(keys) && size.Load() < int64(maxBytes); n = int(taken.Add(1)) {
			value, _ := r.Get(keys[n-1]) // the machine gets the error when it reads the key
			size.Add(int64(len(value)))
		}
	}
	var readers sync.WaitGroup
	for range min(backgroundDepth, len(keys)) - 1 {
		readers.Go(read)
	}
	read()
	readers.Wait()
}

// diskTurns lets background reads yield to those of clients. They get their turns in the order of arrival.
type diskTurns struct {
	clients atomic.Int64 // running prefetches of clients

	mu      sync.Mutex // guards the fields below
	running int
	waiting []chan struct{}
}

// isFree reports whether another background read may begin. One always may, so that clients cannot stop repairs and expiry.
func (t *diskTurns) isFree() bool {
	return t.running == 0 || t.running+int(t.clients.Load()) < backgroundDepth
}

func (t *diskTurns) begin() {
	t.mu.Lock()
	if len(t.waiting) == 0 && t.isFree() {
		t.running++
		t.mu.Unlock()
		return
	}
	turn := make(chan struct{})
	t.waiting = append(t.waiting, turn)
	t.mu.Unlock()
	<-turn
}

func (t *diskTurns) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running--
	for len(t.waiting) > 0 && t.isFree() {
		t.running++
		close(t.waiting[0])
		t.waiting = t.waiting[1:]
	}
}
