package sizing

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/host/settings"
)

const (
	kib = 1 << 10
	mib = 1 << 20
	gib = 1 << 30

	// recordOverhead is what a key with one sibling takes beside the key and the value, as dynamo doctor counts it.
	recordOverhead = 70
	// rowOverhead is what the index takes for a row, beside its name and sort key, which it has twice at most.
	rowOverhead = 32
	// hintBytes is the default of max-hint-bytes on a small disk.
	hintBytes = gib
	// refillRate is the bytes a second with which an empty disk is refilled. It is a fifth below the rate in docs/performance.md.
	refillRate = 40e6
	// usableShare is the share of a disk that can be used before a node warns, by default.
	usableShare = 0.85
	// reserve is the factor for memory and CPU. The garbage collector needs it, and so do peaks and the requests of
	// a failed node.
	reserve = 2
	// leastCores is the smallest machine that was measured.
	leastCores = 2
	// mostCores is what a node can use. It is computed from the serial share of a write's CPU time, and not measured.
	mostCores = 32
	// measuredKeys is the largest number of keys on a node that was measured.
	measuredKeys = 10_000_000
)

// engine has the costs of a storage engine on one node. They were measured with single nodes that dynamo bench filled
// with up to 200,000 keys, once with 100 and once with 2,048 random bytes. The memory of pebble is that of a node
// with 400,000 values of 1 KiB and GOMEMLIMIT=1GiB.
// The costs for each key in memory and the growth are derived from the design of each engine.
type engine struct {
	memory, memoryPerKey float64 // bytes of the process, with the caches of a machine with 1 GiB
	keysInMemory         bool    // its index has the keys themselves
	dataInMemory         float64 // bytes of memory for each byte of a record

	disk       float64 // bytes of logs and other files that do not grow
	dataOnDisk float64 // bytes on the disk for each byte of a record that was written once; 0 without a disk
	grownData  float64 // the same while keys are overwritten

	blockBytes  float64 // of data for each entry of an index on the disk; 0: there is no such index
	transfers   float64 // how often logs and compactions write or read each byte of a put
	pagesPerPut float64 // that are written at random places

	get, put float64 // CPU time, relative to pebble
}

const engineNames = "pebble, lss, bolt, badger or memory"

// engineCosts returns the costs of each engine, by its name.
func engineCosts() map[string]engine {
	return map[string]engine{
		"pebble": {
			memory: 450 * mib, memoryPerKey: 8, disk: 110 * mib, dataOnDisk: 1, grownData: 2, blockBytes: 8 * kib, transfers: 20, get: 1, put: 1,
		},
		"lss": {
			memory: 160 * mib, memoryPerKey: 80, keysInMemory: true, disk: 64 * mib, dataOnDisk: 1, grownData: 2, transfers: 4, get: 0.4, put: 0.5,
		},
		"bolt":   {memory: 130 * mib, dataOnDisk: 1.7, grownData: 2.5, blockBytes: 4 * kib, transfers: 1, pagesPerPut: 3, get: 0.1, put: 1.1},
		"badger": {memory: 350 * mib, memoryPerKey: 8, dataOnDisk: 1, grownData: 4, blockBytes: 4 * kib, transfers: 20, get: 0.2, put: 0.7},
		"memory": {memory: 120 * mib, memoryPerKey: 112, dataInMemory: 1.5, get: 0.1, put: 0.2},
	}
}

// cost is the CPU time that all nodes together need for a request, in microseconds. The figures were measured with
// bench/peers, for three copies, the Go client and 64 callers.
type cost struct{ get, put float64 }

// pebbleCost returns the cost with pebble and small caches, without the part that depends on the size of the value. It
// grows with the logarithm of the bytes on a node, because ever fewer of them are in the caches. A put is an overwrite,
// which costs more than a new key. The last two points are from make volume.
func pebbleCost(dataBytes float64) cost {
	points := []struct {
		dataBytes float64
		cost
	}{{2e6, cost{32, 122}}, {1.1e9, cost{133, 391}}, {11e9, cost{403, 1071}}}
	if dataBytes > points[1].dataBytes {
		points = points[1:]
	}
	a := points[0]
	b := points[1]
	share := max(0, math.Log(dataBytes/a.dataBytes)/math.Log(b.dataBytes/a.dataBytes))
	return cost{a.get + share*(b.get-a.get), a.put + share*(b.put-a.put)}
}

// cost returns the cost with this engine, on nodes that each store dataBytes.
func (e *engine) cost(dataBytes, valueBytes float64) cost {
	least := cost{32, 67} // with the engine memory and few keys
	perKiB := cost{7, 39} // from the rates with values of 256 KiB
	var pebble cost
	if e.dataOnDisk > 0 { // without a disk, no request misses a cache
		pebble = pebbleCost(dataBytes)
	}
	return cost{
		get: max(least.get, e.get*pebble.get) + perKiB.get*valueBytes/kib,
		put: max(least.put, e.put*pebble.put) + e.put*perKiB.put*valueBytes/kib,
	}
}

// load is what a cluster must store and serve.
type load struct {
	Keys       int64  `json:"keys"`
	Rows       bool   `json:"rows,omitzero"` // the keys are rows
	KeyBytes   int64  `json:"key_bytes"`
	ValueBytes int64  `json:"value_bytes"`
	Nodes      int    `json:"nodes"`
	Copies     int    `json:"copies"` // at most Nodes
	Engine     string `json:"engine"`
	Gets       int64  `json:"gets_per_second"`
	Puts       int64  `json:"puts_per_second"`
	// CacheLimit is the --cache-limit of each node, if the keys are those of a cache that has reached it.
	CacheLimit int64 `json:"cache_limit_bytes,omitzero"`
}

// resources are those of one node.
type resources struct {
	MemoryBytes int64   `json:"memory_bytes"`
	DiskBytes   int64   `json:"disk_bytes"`
	Cores       float64 `json:"cores"`
	IOPS        int64   `json:"disk_iops"`
	Throughput  int64   `json:"disk_bytes_per_second"`
}

// estimate is the output of dynamo size.
type estimate struct {
	load
	NodeKeys          int64     `json:"keys_per_node"`
	Uses              resources `json:"uses"`
	Provide           resources `json:"provide"`
	CachedMemoryBytes int64     `json:"cached_memory_bytes"` // with which the system can cache all files
	RefillSeconds     int64     `json:"refill_seconds"`      // in which a node copies its data to an empty disk
	Extrapolated      bool      `json:"extrapolated"`        // a node has more keys than were measured
	IndexBytes        int64     `json:"index_bytes"`         // of indexes and filters, for which Provide has memory
	// AdvisedNodes is set if fewer nodes would need more than mostCores each, unless even maxNodes would.
	AdvisedNodes int `json:"advised_nodes,omitzero"`
}

// estimate returns what each node needs for this load.
func (l load) estimate() *estimate {
	e := engineCosts()[l.Engine]
	keys := math.Ceil(float64(l.Keys) * float64(l.Copies) / float64(l.Nodes))
	if l.CacheLimit > 0 { // further nodes hold further keys
		keys = l.cacheKeys()
		l.Keys = int64(keys) * int64(l.Nodes) / int64(l.Copies)
	}
	entries, data := l.stored(keys)

	memory := e.memory + entries*e.memoryPerKey + data*e.dataInMemory
	if e.keysInMemory {
		memory += keys * float64(l.KeyBytes)
	}
	disk, grownDisk := 0.0, 0.0
	if e.dataOnDisk > 0 {
		grown := e.disk + data*e.grownData
		disk, grownDisk = e.disk+data*e.dataOnDisk, max((grown+hintBytes)/usableShare, grown/(usableShare-1.0/settings.HintShare))
	}

	c := e.cost(data, float64(l.ValueBytes))
	readers := l.Copies/2 + 1
	// The measured get asked two owners, and the put three.
	micros := float64(l.Gets)*c.get*float64(readers)/2 + float64(l.Puts)*c.put*float64(l.Copies)/3
	cores := micros / 1e6 / float64(l.Nodes)

	index := e.indexBytes(entries, data)
	provided := wholeGiB(reserve * (memory + index))
	if l.CacheLimit > 0 && e.dataInMemory > 0 {
		provided = max(provided, wholeGiB(l.memoryForCache(keys, entries, data)))
	}
	result := &estimate{
		load: l, NodeKeys: int64(keys), Extrapolated: keys > measuredKeys, IndexBytes: int64(index),
		Uses:              resources{MemoryBytes: int64(memory), DiskBytes: int64(disk), Cores: math.Ceil(cores*100) / 100},
		Provide:           resources{MemoryBytes: provided, DiskBytes: wholeGiB(grownDisk), Cores: max(leastCores, math.Ceil(reserve*cores))},
		CachedMemoryBytes: wholeGiB(reserve*memory + disk),
		RefillSeconds:     int64(math.Ceil(data / refillRate)),
	}
	if disk > 0 {
		cached := float64(provided) - memory - index
		result.addDiskLoad(l.diskLoad(&e, max(0, 1-cached/disk)))
	}
	return result
}

// stored returns the number of pairs in the store of a node with some keys, and their bytes.
func (l load) stored(keys float64) (entries, data float64) {
	data = keys * float64(l.KeyBytes+l.ValueBytes+recordOverhead)
	switch {
	case l.CacheLimit > 0:
		return l.storedByCache(keys, data)
	case l.Rows: // each also has an entry for watches
		return 2 * keys, data + keys*float64(2*l.KeyBytes+rowOverhead)
	}
	return keys, data
}

// withEnoughNodes returns the estimate for the fewest further nodes that need at most mostCores each, or nil if maxNodes are too few.
// copies is the number that a large cluster would have.
func (l load) withEnoughNodes(copies int) *estimate {
	for l.Nodes < maxNodes {
		l.Nodes++
		l.Copies = min(copies, l.Nodes)
		if e := l.estimate(); e.Provide.Cores <= mostCores {
			return e
		}
	}
	return nil
}

// wholeGiB rounds a size up to whole GiB.
func wholeGiB(bytes float64) int64 { return roundUp(bytes, gib) }
