package runtime

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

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

	// maxDrainReadBytes ends a drain that has read so many bytes from the engine. Its replies hold these values, and the servers
	// can refuse them only after the drain.
	maxDrainReadBytes = 4 << 20

	// recordOverhead is the memory of a prefetched record without its key and value.
	recordOverhead = 128
)

// shardStore is the store of a shard's machine. It returns prefetched records and pages, and measures all
// other reads, so that the prefetcher notices when they become slow.
type shardStore struct {
	*prefetcher
	durable atomic.Uint64 // the engine has this batch of the shard and all earlier ones
	records records
	pages   pages
	// backgroundCPU is the CPU time of background prefetches that the shard has not been told, in nanoseconds.
	backgroundCPU atomic.Int64
	// written has the latest batch that wrote a key of each slot. Only the shard's loop uses it.
	written [writeSlots]uint64
	// drainReadBytes is the size of the records that the present drain has read from the engine. Only the shard's loop uses it.
	drainReadBytes int
}

// record is the prefetched record of a key.
type record struct {
	value   []byte
	err     error  // nil or kvstore.ErrNotFound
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
	if len(r.value) > maxRecordBytes || r.err != nil && !errors.Is(r.err, kvstore.ErrNotFound) {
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

// Get implements kvstore.Store.
func (s *shardStore) Get(key []byte) ([]byte, error) {
	if r, found := s.records.take(key); found && s.written[slotOf(key)] <= r.durable {
		return r.value, r.err
	}
	value, err := s.read(key, &s.clientReads)
	s.drainReadBytes += len(value)
	return value, err
}

// committing records the keys of a batch, whose prefetched records are outdated.
func (s *shardStore) committing(batch uint64, writes []kvstore.Write) {
	for i := range writes {
		s.written[slotOf(writes[i].Key)] = batch
		s.pages.noteWrite(batch, writes[i].Key)
	}
}

// Scan implements kvstore.Store.
func (s *shardStore) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	if p := s.pages.take(from, to, limit); p != nil && s.pages.isCurrent(p) {
		return p.replay(f), nil
	}
	return s.scan(from, to, limit, f)
}
