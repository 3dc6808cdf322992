package schedule

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// RemovalMemory returns for how long after a write the owners of a key certainly keep its record, even if the value is gone.
func RemovalMemory(database kvstore.Database) time.Duration {
	if database >= core.FirstCacheDatabase { // another node may have a limit for it
		return core.MinCacheTombstoneAge
	}
	return 2 * id.MaxMessageAge // a record stays for a minute longer, which leaves a margin for the drift of clocks
}

// NeedsTransaction reports whether the job runs in a Transaction, and not in the KeyQueue of its key. The write of a KeyQueue only has the condition
// that the key is missing, which also holds if it was created and deleted after the read.
func (j *Job) NeedsTransaction() bool { return len(j.Others) > 0 || j.WatchesMissing }
