package clouddisk

import (
	"sync"
	"time"
)

const (
	operationsPerSecond = 3000
	bytesPerSecond      = 125e6
	operationBytes      = 256 << 10 // a larger transfer counts as several operations
	readLatency         = 600 * time.Microsecond
	syncLatency         = time.Millisecond

	// burst is how much unused time a volume saves up for each of its two limits.
	burst = 100 * time.Millisecond

	pageBytes = 4 << 10
)

// Counts has the operations of a volume since its start.
type Counts struct {
	Reads, Writes int64
	// Waits counts the calls that have waited for a read, and LoopWaits those of them that have blocked an event loop.
	Waits, LoopWaits int64
}

// Add adds other counts, multiplied by a factor.
func (c *Counts) Add(o Counts, factor int64) {
	c.Reads += factor * o.Reads
	c.Writes += factor * o.Writes
	c.Waits += factor * o.Waits
	c.LoopWaits += factor * o.LoopWaits
}

// rateLimit is the time until which earlier work has used up a rate.
type rateLimit time.Duration

// take adds work, and returns when the rate allows it.
func (l *rateLimit) take(now time.Duration, seconds float64) time.Duration {
	*l = max(*l, rateLimit(now-burst)) + rateLimit(seconds*float64(time.Second))
	return max(now, time.Duration(*l))
}

// page names a page of a file.
type page struct{ file, number int64 }

// frame is the place of one page in the cache.
type frame struct {
	page    page
	readyAt time.Duration // when its read ends
	reused  bool          // since the clock hand has passed it
}

// volume computes when operations end. It has no clock, and its cache evicts by the clock algorithm.
type volume struct {
	mu                sync.Mutex
	operations, bytes rateLimit
	frames            []frame
	cached            map[page]*frame
	hand              int
	counts            Counts
}

func newVolume(cacheBytes int) *volume {
	return &volume{frames: make([]frame, max(1, cacheBytes/pageBytes)), cached: map[page]*frame{}}
}

// read returns when a range of a file is in the cache. Only a range that the program uses, unlike a readahead, protects its pages.
func (v *volume) read(now time.Duration, file, from, to int64, uses bool) (readyAt time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var missing []page
	for p := (page{file, from / pageBytes}); from < to && p.number*pageBytes < to; p.number++ {
		if f := v.cached[p]; f != nil {
			f.reused = f.reused || uses
			readyAt = max(readyAt, f.readyAt)
		} else {
			missing = append(missing, p)
		}
	}
	if len(missing) == 0 {
		return readyAt
	}
	end := v.transfer(now, int64(len(missing))*pageBytes, &v.counts.Reads) + readLatency
	for _, p := range missing {
		v.insert(p, end)
	}
	return max(readyAt, end)
}

// write puts a range of a file into the cache.
func (v *volume) write(file, from, to int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for p := (page{file, from / pageBytes}); p.number*pageBytes < to; p.number++ {
		if v.cached[p] == nil {
			v.insert(p, 0)
		}
	}
}

// flush returns when some written bytes are durable.
func (v *volume) flush(now time.Duration, bytes int64) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.transfer(now, max(bytes, pageBytes), &v.counts.Writes) + syncLatency
}

// transfer counts the operations for some bytes, and returns when both limits allow them.
func (v *volume) transfer(now time.Duration, bytes int64, count *int64) time.Duration {
	n := 1 + (bytes-1)/operationBytes
	*count += n
	return max(v.operations.take(now, float64(n)/operationsPerSecond), v.bytes.take(now, float64(bytes)/bytesPerSecond))
}

func (v *volume) insert(p page, readyAt time.Duration) {
	for {
		f := &v.frames[v.hand]
		v.hand = (v.hand + 1) % len(v.frames)
		if !f.reused {
			delete(v.cached, f.page)
			*f = frame{page: p, readyAt: readyAt}
			v.cached[p] = f
			return
		}
		f.reused = false
	}
}

func (v *volume) countWait(inLoop bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.counts.Waits++
	if inLoop {
		v.counts.LoopWaits++
	}
}

func (v *volume) snapshot() Counts {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.counts
}
