package runtime

import (
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// slowRead is the average duration above which reads count as slow. Reads from memory take a few microseconds.
	slowRead = 100 * time.Microsecond

	// slowRowRead is the average duration above which ranges are prefetched. A hundred such reads take rowTime.
	slowRowRead = rowTime / 100

	// A read that takes longer than coldRead has probably waited for the disk. Reads also count as slow while more than
	// coldPerMillion of them do. A busy CPU alone delays fewer.
	coldRead       = 250 * time.Microsecond
	coldPerMillion = 40_000

	// copyTime per byte and scanTime per scanned key are subtracted from the duration of a read, so that large reads do not
	// count as a slow disk. Prefetching would only read them twice.
	copyTime = 2 * time.Nanosecond
	scanTime = 2 * time.Microsecond
)

// readSpeed estimates whether reads wait for the disk. Concurrent updates may be lost, which does not matter.
type readSpeed struct {
	average atomic.Int64 // nanoseconds, of about the last 32 reads; it reacts quickly
	cold    atomic.Int64 // per million, of about the last 512 reads; it outlasts a series of cache hits
}

func (s *readSpeed) observe(took time.Duration) {
	average, cold, sample := s.average.Load(), s.cold.Load(), int64(0)
	if took > coldRead {
		sample = 1e6
	}
	s.average.Store(average + (int64(max(0, took))-average)/32)
	s.cold.Store(cold + (sample-cold)/512)
}

func (s *readSpeed) isSlow() bool {
	return s.average.Load() > int64(slowRead) || s.cold.Load() > coldPerMillion
}

// mode returns which reads should be prefetched at present.
func (p *prefetcher) mode() core.PrefetchMode {
	switch {
	case p.clientReads.isSlow():
		return core.PrefetchAll
	case p.backgroundReads.isSlow():
		return core.PrefetchBackground
	}
	return core.PrefetchNothing
}

// read reads a record from the engine and measures the time.
func (p *prefetcher) read(key []byte, speed *readSpeed) ([]byte, error) {
	began := time.Now()
	value, err := p.engine.Get(key)
	took := time.Since(began)
	p.gets.Add(1)
	p.getTime.Add(int64(took))
	speed.observe(took - time.Duration(len(value))*copyTime)
	return value, err
}

// scan scans the engine and measures the time.
func (p *prefetcher) scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	began, work := time.Now(), time.Duration(0)
	next, err := p.engine.Scan(from, to, limit, func(key, value []byte) bool {
		work += scanTime + time.Duration(len(value))*copyTime
		return f(key, value)
	})
	p.backgroundReads.observe(time.Since(began) - work)
	return next, err
}
