package handoff

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Prefetches says what Chunk, HintChunk, List and StoreCopies would read.
type Prefetches interface {
	PrefetchChunk(p ring.Partition, after kvstore.Key, limit kvstore.Limit) core.Prefetch
	PrefetchHints(partitions []ring.Partition, at kvstore.Key, limit kvstore.Limit) core.Prefetch
	PrefetchList(p ring.Partition, m *core.List) core.Prefetch
	PrefetchCopies(copies []core.Copy) core.Prefetch
}

// PrefetchFor returns what Serve would read for a Pull.
func (h *Handoff) PrefetchFor(p ring.Partition, m *core.Pull) core.Prefetch {
	if m.Hints {
		return h.local.PrefetchList(p, hintList(m))
	}
	if root, _ := h.local.Content(p); root == m.Root && root != (core.TreeHash{}) {
		return nil
	}
	limit := server{h.shard}.chunkLimit()
	limit.Bytes += limit.Bytes / 4 // a chunk counts only the sets, which are smaller than their records
	if len(m.Known) > 0 {          // these keys are read, but do not count
		limit.Keys += min(len(m.Known), core.MaxKnownKeys)
		limit.Bytes += chunkBytes << maxEqual
	}
	return h.local.PrefetchChunk(p, m.After, limit)
}

// prefetchKnown returns what addKnown would read for the next request.
func (p *pull) prefetchKnown() core.Prefetch {
	from := &p.sources[0]
	if from.kind == hintsOfMember {
		return nil
	}
	return p.local.PrefetchChunk(p.partition, p.received(from), kvstore.Limit{Keys: chunkKeys << from.equal, Bytes: chunkBytes << from.equal * 9 / 8})
}

// prefetch implements sliceHolder.
func (p *pull) prefetch() core.Prefetch {
	if !p.hasMore() {
		return nil
	}
	return p.local.PrefetchCopies(p.slice.copies)
}

// prefetch implements sliceHolder.
func (s *restored) prefetch() core.Prefetch { return s.local.PrefetchCopies(s.copies) }

// prefetch returns what fillWindow would read.
func (q *pusher) prefetch() core.Prefetch {
	return q.local.PrefetchChunk(q.partitions[0], q.scan.after, kvstore.Limit{Keys: pushWindow, Bytes: pushBytes})
}

// prefetch returns what fillWindow would read.
func (s *sweeper) prefetch(now core.Now) core.Prefetch {
	var partitions []ring.Partition
	for p, ok := s.nextPartition(now, s.partition); ok && len(partitions) < windowPartitions; p, ok = s.nextPartition(now, p+1) {
		partitions = append(partitions, p)
	}
	return s.local.PrefetchHints(partitions, s.nextKey, kvstore.Limit{Keys: hintWindow, Bytes: chunkBytes})
}
