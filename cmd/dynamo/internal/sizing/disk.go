package sizing

import "math"

// These figures are derived from the design of the engines, and not measured.
const (
	// indexEntryBytes is what the index of a table or tree needs for one block.
	indexEntryBytes = 48
	// filterBytes is what Bloom filters need for a key and for its entry in the due index.
	filterBytes = 2.5
	// pageBytes is the smallest transfer, and operationBytes the largest one that cloud volumes count as one operation.
	pageBytes, operationBytes = 4 * kib, 256 * kib
	// maxSyncs is the number of syncs a second on a disk that needs 1 ms for each. Further writes share them.
	maxSyncs = 1000
	// backgroundIOPS is the reserve for expiry, repairs and backups.
	backgroundIOPS = 1000
)

// indexBytes returns the size of the indexes and filters on the disk. Unless they are cached, a read needs several operations.
func (e *engine) indexBytes(entries, dataBytes float64) float64 {
	if e.blockBytes == 0 {
		return 0
	}
	blocks := min(entries, dataBytes/e.blockBytes) // a large value has a block of its own
	return blocks*indexEntryBytes + entries*filterBytes
}

// diskLoad returns the operations and the bytes a second on the disk of one node. uncached is the share of its data that is not in memory.
func (l load) diskLoad(e *engine, uncached float64) (iops, throughput float64) {
	record := float64(l.KeyBytes + l.ValueBytes + recordOverhead)
	writes := float64(l.Puts) * float64(l.Copies) / float64(l.Nodes)
	gets := float64(l.Gets) * float64(l.Copies/2+1) / float64(l.Nodes)
	reads := (gets + writes) * uncached // each owner reads a key before it overwrites it
	syncs := min(writes, maxSyncs)
	pages := writes * e.pagesPerPut
	sequential := writes * record * e.transfers
	iops = reads*math.Ceil(record/operationBytes) + syncs + pages + sequential/operationBytes
	return iops, reads*max(record, e.blockBytes, pageBytes) + (syncs+pages)*pageBytes + sequential
}

// addDiskLoad adds the IOPS and the throughput to an estimate.
func (e *estimate) addDiskLoad(iops, throughput float64) {
	e.Uses.IOPS, e.Uses.Throughput = roundUp(iops, 10), roundUp(throughput, 1e6)
	e.Provide.IOPS, e.Provide.Throughput = roundUp(reserve*iops+backgroundIOPS, 500), roundUp(reserve*throughput+refillRate, 5e6)
}

func roundUp(x float64, unit int64) int64 { return int64(math.Ceil(x/float64(unit))) * unit }
