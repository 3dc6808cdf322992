package core

import "time"

// Budget limits the background work of a node. Package admission has the rules. A Budget is
// immutable.
type Budget struct {
	Shards       int
	Slots        int   // background slots of all shards; each shard has at least one
	BytesPerSlot int64 // bytes a second that the work in one slot may move
	RemoteBytes  int64 // the same at most, for work that makes peers write
	EngineBytes  int64 // bytes a second that the storage engine's background work may move

	// TimeShare is the share of its time for which each worker may do background work. It is 0, which means no limit, while no
	// clients are present.
	TimeShare float64
	// Windows is set while quiet connections are present. Busy ones then run only as many requests as do not slow those down.
	Windows bool
}

// SlotsOf returns the number of slots of a shard. The slots are divided evenly.
func (b *Budget) SlotsOf(shard int) int { return (b.Slots + shard) / b.Shards }

// MaxLatencies limits the latencies in one LoadReport. With the default of four shards, one
// report from each has more latencies than the window of a thousand requests that admission
// uses.
const MaxLatencies = 256

// LoadReport tells Control the latencies and the background work of a shard or of the storage
// engine.
type LoadReport struct {
	Shard int // index of the shard; the number of shards stands for the storage engine
	// Held is the number of slots in use, and Wanted the number that there is work for.
	Held, Wanted int
	Waits        uint64 // times that work had to wait for a slot, since the start of the process
	Served       Served // since the previous report
	// Latencies are those of the latest requests that have ended since the previous report,
	// both from clients and from nodes that coordinate a client's request. The slice is
	// immutable.
	Latencies []time.Duration
	// Caches is nil unless the shard's caches have changed since the previous report. It is immutable.
	Caches *CacheReport
}
