package handoff

import (
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Records are worth an ingest, which needs three syncs, if they have minIngestBytes or 1/ingestShare of a full slice.
const minIngestBytes, ingestShare = 128 << 10, 32

// sliceHolder is a pull or a restore whose slice waits to be stored. A shard stores one slice at a time.
type sliceHolder interface {
	// storeNext stores the first copies, or gives the slice up. It may set out.Ingest.
	storeNext(h *Handoff, now core.Now, out *core.Out)
	// hasMore reports whether storeNext must be called again.
	hasMore(h *Handoff) bool
	// endTurn is called last, when all ingests of the slice are durable.
	endTurn(h *Handoff, now core.Now, out *core.Out)
}

// ingestBytes returns the size from which records are ingested.
func (h *Handoff) ingestBytes() int {
	if h.config.SliceBytes == 0 {
		return math.MaxInt
	}
	return min(minIngestBytes, 1+h.config.SliceBytes/ingestShare)
}

// nextIngest returns when Ingest is due.
func (h *Handoff) nextIngest() time.Duration {
	if len(h.toStore) == 0 || h.ingesting {
		return core.Never
	}
	return 0
}

// Ingest stores a part of the next slice that waits. It may set out.Ingest, so it must be the last step of a drain.
func (h *Handoff) Ingest(now core.Now, out *core.Out) {
	if h.nextIngest() == core.Never {
		return
	}
	h.toStore[0].storeNext(h, now, out)
	if h.ingesting = len(out.Ingest) > 0; !h.ingesting {
		h.afterStoring(now, out)
	}
}

// Ingested is called when the latest ingest is durable.
func (h *Handoff) Ingested(now core.Now, out *core.Out) {
	h.ingesting = false
	h.afterStoring(now, out)
	h.sendReport(now, out)
}

// afterStoring ends the turn of the first slice, unless it has more to store.
func (h *Handoff) afterStoring(now core.Now, out *core.Out) {
	if first := h.toStore[0]; !first.hasMore(h) {
		h.toStore = slices.Delete(h.toStore, 0, 1)
		first.endTurn(h, now, out)
	}
}
