package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Prefetch reads what a later step of a machine will read, so that the step does not wait for the disk. It runs on another
// goroutine, and must share only immutable data with its machine. It has no result and ignores errors, because the step reads
// everything again. So a wrong, stale or missing prefetch costs only time. nil means that there is nothing to read.
type Prefetch func(r Reader)

// Reader is the store as a Prefetch reads it. It may miss writes that are not durable. The callback of a scan must not use it.
type Reader interface {
	kvstore.Store
	// GetAll reads keys concurrently. It skips the rest when the first ones have about maxBytes of values. It may reorder keys.
	GetAll(keys [][]byte, maxBytes int)
}

// PrefetchKeys returns a Prefetch for kvstore.Store.Get of some store keys, or nil if there are none.
func PrefetchKeys(keys ...[]byte) Prefetch {
	if len(keys) == 0 {
		return nil
	}
	return func(r Reader) { r.GetAll(keys, maxPrefetchBytes) }
}

// maxPrefetchBytes limits PrefetchKeys. Further values might push the first ones out of the caches.
const maxPrefetchBytes = 4 << 20

// PrefetchScan returns a Prefetch for one kvstore.Store.Scan.
func PrefetchScan(from, to []byte, limit kvstore.Limit) Prefetch {
	limit.Borrows = true
	return func(r Reader) { _, _ = r.Scan(from, to, limit, func(_, _ []byte) bool { return true }) }
}

// PrefetchRanges returns a Prefetch for scans of some ranges that share a limit, or nil if there are none.
func PrefetchRanges(ranges []kvstore.KeyRange, limit kvstore.Limit) Prefetch {
	if len(ranges) == 0 {
		return nil
	}
	limit.Borrows = true
	return func(r Reader) { ScanRanges(r, ranges, limit, func([]byte) {}) }
}

// ScanRanges scans one range after the other for a Prefetch, until they have used up a limit together. It calls f with each key.
func ScanRanges(r Reader, ranges []kvstore.KeyRange, limit kvstore.Limit, f func(key []byte)) {
	for i := 0; i < len(ranges) && limit.Keys > 0 && limit.Bytes > 0; i++ {
		next, err := r.Scan(ranges[i].From, ranges[i].To, limit, func(key, value []byte) bool {
			f(key)
			limit.Keys--
			limit.Bytes -= len(key) + len(value)
			return true
		})
		if err != nil || next != nil {
			return
		}
	}
}

// Then returns a Prefetch that runs p and then next. Either may be nil.
func (p Prefetch) Then(next Prefetch) Prefetch {
	switch {
	case p == nil:
		return next
	case next == nil:
		return p
	}
	return func(r Reader) {
		p(r)
		next(r)
	}
}

// PrefetchMode says which reads are worth a prefetch at present. The shell derives it from the duration of recent reads.
type PrefetchMode uint8

const (
	// PrefetchNothing is for a node with all data in memory.
	PrefetchNothing PrefetchMode = iota
	// PrefetchBackground is for a node whose clients find their data in memory, while its background work does not.
	PrefetchBackground
	// PrefetchAll is for a node whose clients wait for the disk.
	PrefetchAll
)

// PrefetchJob is the effect by which a machine asks for a Prefetch.
type PrefetchJob struct {
	Read Prefetch
	// ForClient is set if a client waits for a single key. All other reads yield to these.
	ForClient bool
	// Done is called once after Read, as a step of the shard, unless the node stops.
	Done func(now Now, out *Out)
}

// PrefetchGate makes each step of some background work wait for its Prefetch. The zero value is ready for use. It must not be
// copied while it waits.
type PrefetchGate struct{ state gateState }

type gateState uint8

const (
	gateClosed gateState = iota
	gateWaiting
	gateOpen
)

// Ready reports whether the next step may run. Otherwise the prefetch that plan has returned is running. Once true, the result
// stays true until Reset, so the step can still wait for a background slot.
func (g *PrefetchGate) Ready(out *Out, plan func() Prefetch) bool {
	if g.state != gateClosed || out.PrefetchMode == PrefetchNothing {
		return g.state != gateWaiting
	}
	read := plan()
	if read == nil {
		return true
	}
	g.state = gateWaiting
	out.Prefetches = append(out.Prefetches, PrefetchJob{Read: read, Done: func(Now, *Out) { g.state = gateOpen }})
	return false
}

// Reset must be called when the step runs, so that the following step gets its own prefetch.
func (g *PrefetchGate) Reset() {
	if g.state == gateOpen {
		g.state = gateClosed
	}
}

// RetryAt returns Never while the prefetch runs, and otherwise 0. The step must not be due earlier.
func (g *PrefetchGate) RetryAt() time.Duration {
	if g.state == gateWaiting {
		return Never
	}
	return 0
}
