package handoff

import (
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Records are worth an ingest, which needs three syncs, if they have minIngestBytes or 1/ingestShare of a full slice.
const minIngestBytes, ingestShare = 128 << 10, 32

// sliceHolder is a pull or a restore whose slice waits to be stored.
type sliceHolder interface {
	// storeNext stores the first copies, or gives the slice up. It may set out.Ingest.
	storeNext(now core.Now, out *core.Out)
	// prefetch returns what storeNext would read.
	prefetch() core.Prefetch
	// hasMore reports whether storeNext must be called again.
	hasMore() bool
	// endTurn is called last, when all ingests of the slice are durable.
	endTurn(now core.Now, out *core.Out)
}

// pullShare returns a pull's part of some memory. Each shard has a pull, so with more than nodePulls shards the parts get smaller.
func (c *Config) pullShare(bytes int) int { return bytes * nodePulls / max(nodePulls, c.Shards) }

// ingestBytes returns the size from which records are ingested.
func (c *Config) ingestBytes() int {
	if c.SliceBytes == 0 {
		return math.MaxInt
	}
	return min(minIngestBytes, 1+c.SliceBytes/ingestShare)
}

// sliceQueue stores the slices of a shard, one at a time.
type sliceQueue struct {
	waiting   []sliceHolder // the first one has its turn
	ingesting bool          // a part of its slice is being ingested
	gate      core.PrefetchGate
}

func (q *sliceQueue) add(s sliceHolder) { q.waiting = append(q.waiting, s) }

func (q *sliceQueue) isIngesting(s sliceHolder) bool { return q.ingesting && q.waiting[0] == s }

// isReady reports whether storeNext has something to do.
func (q *sliceQueue) isReady() bool {
	return len(q.waiting) > 0 && !q.ingesting && q.gate.RetryAt() == 0
}

// storeNext stores a part of the first slice.
func (q *sliceQueue) storeNext(now core.Now, out *core.Out) {
	if !q.isReady() || !q.gate.Ready(out, q.waiting[0].prefetch) {
		return
	}
	q.gate.Reset()
	q.waiting[0].storeNext(now, out)
	q.ingesting = len(out.Ingest) > 0
	if !q.ingesting {
		q.stored(now, out)
	}
}

// stored is called when that part is in a batch, or its ingest is durable. It ends the turn of a slice that has no more to store.
func (q *sliceQueue) stored(now core.Now, out *core.Out) {
	q.ingesting = false
	if first := q.waiting[0]; !first.hasMore() {
		q.waiting = slices.Delete(q.waiting, 0, 1)
		first.endTurn(now, out)
	}
}
