package serve

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// By default Go collects garbage whenever the heap has doubled. A busy node with few keys would then collect several times a
// second, and one with large caches would need twice their memory.
const (
	// Even a small heap may grow by minGrowth bytes, or by 1/minGrowthShare of the memory if that is less.
	minGrowth      = 64 << 20
	minGrowthShare = 32
	// The heap may grow by scanFactor times the bytes that a collection scans for pointers. So costly collections are rare.
	scanFactor = 4
	// minPercent and maxPercent limit this growth, as a share of the heap.
	minPercent, maxPercent = 25, 100
	// smallestHeap is the heap with which Go calculates if the real one is smaller.
	smallestHeap = 4 << 20
)

// collectorTuner sets GOGC after each collection.
type collectorTuner struct {
	minGrowth uint64 // bytes

	mu      sync.Mutex // guards stopped, and is held while GOGC is set
	stopped bool
}

// tuneCollector adapts the garbage collector to the heap until stop is called. It does nothing if GOGC is set.
func tuneCollector(memory int64) (stop func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	t := &collectorTuner{minGrowth: uint64(min(minGrowth, memory/minGrowthShare))}
	t.tune()
	return t.stop
}

func (t *collectorTuner) tune() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
	metrics.Read(heap)
	debug.SetGCPercent(t.percent(heap[0].Value.Uint64(), heap[1].Value.Uint64()))
	runtime.AddCleanup(new(*byte), (*collectorTuner).tune, t) // the next collection frees this pointer
}

// percent returns GOGC for a heap with this many live bytes, and bytes to scan.
func (t *collectorTuner) percent(live, scanned uint64) int {
	live = max(live, smallestHeap)
	return int(max(100*t.minGrowth/live, minPercent, min(100*scanFactor*scanned/live, maxPercent)))
}

func (t *collectorTuner) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	debug.SetGCPercent(maxPercent) // Go's default
}
