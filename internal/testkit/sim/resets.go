package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Clients also reset counters and maps with the context of a read, as RENAME does. typeChecker then expects that exactly the
// increments remain which that read has not seen.

// maxResetAge limits the age of such a context. It is far below the time of a removal round, after which a share can absorb the
// amounts that were read, and owners refuse the reset.
const maxResetAge = 2 * time.Minute

// reset returns a put or delete of a counter, set or map. It has the context of a recent read, or is an overwrite.
func (c *client) reset(w *world, k *keyHistory, remove bool) *operation {
	i := slices.IndexFunc(k.contexts[:], func(read *clientContext) bool {
		return read != nil && read.counts != "" && !types.AreIncomplete(read.counts) && w.now-read.readAt < maxResetAge
	})
	if i < 0 || k.nextContext%3 == 0 {
		return c.overwrite(w, k, remove)
	}
	w.report.Stats.Types.Resets++
	return c.put(w, k, k.contexts[i], remove)
}
