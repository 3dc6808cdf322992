package migrate

import "github.com/dynamo-kv/dynamo/internal/model/kvstore"

// spaceMargin is free disk space for files that do not grow with the data: logs, the
// manifest, and background work of the old engine.
const spaceMargin = 64 << 20

// limits bound the memory of a migration, and how much a crash can undo. Only tests use
// other values.
type limits struct {
	// batch limits what is read from an engine at once, and what is written at once. This
	// takes some milliseconds, much more than the start of a scan. All engines accept such
	// batches; badger has the lowest limit, about 10 MiB. A larger pair is a batch of its own.
	batch kvstore.Limit
	// syncBytes is how much data is written between two syncs. A crash of the machine
	// can undo this much.
	syncBytes int
	// progressKeys is the number of keys between two progress reports. There are at
	// most about a hundred reports a second.
	progressKeys uint64
}

func defaultLimits() limits {
	return limits{batch: kvstore.Limit{Keys: 4096, Bytes: 1 << 20}, syncBytes: 64 << 20, progressKeys: 512}
}
