package settings

const (
	// shardBytes is the memory that justifies a shard. Under full load, a shard needs up to a quarter of it for the requests and
	// tombstones that it remembers.
	shardBytes = 256 << 20
	// With minShards, a slow key delays only half of the other keys.
	minShards = 2
	// maxDefaultShards is about the number of cores that a node can use. Further shards would only make batches smaller.
	maxDefaultShards = 32
)

// DefaultShards returns the number of shards for a process with some cores, and with memory in bytes. 0 means that the memory is not known.
func DefaultShards(cores int, memory int64) int {
	shards := min(max(minShards, cores), maxDefaultShards)
	if memory == 0 {
		return shards
	}
	// A small container without a CPU limit sees all cores of its host, and gets few of them.
	return int(min(int64(shards), ShardsThatFit(memory)))
}

// ShardsThatFit returns the most shards for some memory. It rounds up, because a machine reports a little less than its nominal size.
func ShardsThatFit(memory int64) int64 { return max(minShards, (memory-1)/shardBytes+1) }
