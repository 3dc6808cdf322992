package serve

import (
	"log/slog"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/model/space"
)

const (
	// The engine's cache uses an eighth of the memory. The cache of records uses a 32nd, or an eighth with pebble, whose reads
	// cost as much as all other work for a request. The remaining memory is for garbage and for the system's cache of files.
	cacheShare        = 8
	recordShare       = 32
	pebbleRecordShare = 8
	// With little memory the engine's cache keeps its default size, because the memory tables of pebble are part of it.
	// But it never uses more than a quarter.
	maxCacheShare = 4
	// Below littleMemory the cache of records uses a 16th. The garbage collector needs the rest during bursts of large reads.
	littleMemory      = 512 << 20
	littleRecordShare = 16
	// minCacheBytes is the lowest value of both settings, and of max-memory-bytes.
	minCacheBytes = 1 << 20

	// The data of the memory engine may use half of the memory. The rest is for requests, garbage and the cache of records.
	dataShare = 2

	// Go keeps at least a quarter of its limit, however large a cache outside of its heap is.
	minHeapShare = 4

	// programBytes is the resident memory that Go's limit does not cover, which is mostly the program's code.
	programBytes = 56 << 20
)

// memoryBytes returns the memory that the machine, the container and GOMEMLIMIT allow, or 0 if it is not known.
func memoryBytes() int64 {
	container, _ := memlimit.FromCgroup() // 0 with an error
	machine, _ := memlimit.FromSystem()
	return lowestLimit(container, machine, uint64(debug.SetMemoryLimit(-1)))
}

// lowestLimit returns the lowest of some limits, or 0 if there is none. 0 and numbers from math.MaxInt64 on are no
// limits.
func lowestLimit(limits ...uint64) int64 {
	limits = slices.DeleteFunc(limits, func(n uint64) bool { return n == 0 || n >= math.MaxInt64 })
	if len(limits) == 0 {
		return 0
	}
	return int64(slices.Min(limits))
}

// sizeCaches sets the cache sizes to their shares of the memory. Sizes that were set remain.
func (s *nodeSettings) sizeCaches(memory int64) {
	if memory == 0 || s.config.StorageEngine == "memory" { // this engine has all data in memory
		return
	}
	if !s.given["cache-bytes"] {
		s.config.CacheBytes = max(minCacheBytes, min(s.config.CacheBytes, memory/maxCacheShare), memory/cacheShare)
	}
	if !s.given["record-cache-bytes"] {
		switch {
		case memory < littleMemory:
			s.config.RecordCacheBytes = max(minCacheBytes, memory/littleRecordShare)
		case s.config.StorageEngine == "pebble":
			s.config.RecordCacheBytes = memory / pebbleRecordShare
		default:
			s.config.RecordCacheBytes = max(s.config.RecordCacheBytes, memory/recordShare)
		}
	}
}

// limitData limits the data of the memory engine to its share of the memory. A limit that was set remains.
func (s *nodeSettings) limitData(memory int64) {
	if !s.given["max-memory-bytes"] && s.config.StorageEngine == "memory" {
		// Without a limit, the system would kill the node, and at the same time the other owners of its keys.
		s.config.MaxMemoryBytes = dataLimit(memory)
	}
}

// dataLimit returns the default of max-memory-bytes for a node with some memory. Both are 0 if the memory is not known.
func dataLimit(memory int64) int64 {
	if memory == 0 {
		return 0
	}
	return max(minCacheBytes, memory/dataShare)
}

// chooseShards sets the number of shards by the cores and the memory. It warns if a number that was set does not fit the memory.
func (s *nodeSettings) chooseShards(memory int64, logger *slog.Logger) {
	switch fit := settings.ShardsThatFit(memory); {
	case s.config.Shards == 0:
		s.config.Shards = settings.DefaultShards(runtime.GOMAXPROCS(0), memory)
	case memory > 0 && int64(s.config.Shards) > fit:
		logger.Warn("so many shards may need too much memory under full load; lower shards",
			"shards", s.config.Shards, "recommended_max", fit, "memory_bytes", memory)
	}
}

// checkCaches warns if sizes that were set leave the garbage collector too little memory.
func (s *nodeSettings) checkCaches(memory int64, logger *slog.Logger) {
	caches := s.config.CacheBytes + s.config.RecordCacheBytes
	if memory > 0 && caches > memory/2 && s.config.StorageEngine != "memory" {
		logger.Warn("the caches take more than half of the memory that the machine, the container and GOMEMLIMIT allow; "+
			"lower cache-bytes and record-cache-bytes", "cache_bytes", caches, "memory_bytes", memory)
	}
}

// unmanagedBytes returns the memory that a node allocates outside of Go's heap. With cgo, pebble gets its cache from the C allocator.
func unmanagedBytes(engine string, cacheBytes int64, withCgo bool) int64 {
	if withCgo && engine == "pebble" {
		return cacheBytes
	}
	return 0
}

// hasCgo reports whether the program was built with cgo.
func hasCgo() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "1"})
}

// limitMemory makes the garbage collector run more often before the process reaches GOMEMLIMIT, or else nine tenths of the memory.
// unmanaged is the memory that the collector does not see.
func limitMemory(memory, unmanaged int64) {
	var limit int64
	chosen := os.Getenv("GOMEMLIMIT")
	if size, ok := space.ParseSize(chosen); ok {
		limit = int64(size - min(programBytes, size/4))
	} else if chosen == "" && memory > 0 {
		limit = memory / 10 * 9
	} else {
		return
	}
	// A cache that was set too large must not make the collector run all the time. checkCaches warns of it.
	debug.SetMemoryLimit(max(limit-unmanaged, limit/minHeapShare))
}
