package handoff

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// server answers the pulls of other nodes. It keeps no state between two requests.
type server struct{ *shard }

// serve sends a chunk. A node that no longer owns the partition may have removed some of it, and serves only its hints.
func (s server) serve(now core.Now, e *core.Envelope, out *core.Out) {
	m := e.Msg.(*core.Pull)
	reply := s.view.Answer(e, now.Mono+id.MaxMessageAge, nil)
	known := s.hasAdopted(e.From, m.Layout) && int(e.Partition) < s.view.ReadLayout().Partitions()
	if !known || !m.Hints && !s.Owns(e.Partition) {
		reply.Msg = &core.Refused{Why: core.RefusedBehind}
		out.Sends = append(out.Sends, reply)
		return
	}
	read := s.chunkFor
	if m.Hints {
		read = s.hintsFor
	}
	chunk, batch := read(e.Partition, m, out)
	if out.Failed != nil {
		return
	}
	invariant.Check(m.Hints || len(chunk.Items) <= chunkKeys, "a chunk has at most chunkKeys replicas")
	if len(chunk.Items) > 0 {
		chunk.Pause = s.pool.Serve(now.Mono, chunkCost(chunk))
	}
	reply.Msg = chunk
	out.SendAfter(batch, &reply)
}

// hasAdopted reports whether this node has adopted the layout in which a member becomes an owner. If the member belongs
// to another datacentre, it is enough that this node knows the layout, because then it also sends its writes there.
func (s server) hasAdopted(n id.Node, layout ring.Name) bool {
	if p, ok := s.view.Peer(n); ok && s.view.IsForeign(n) {
		dc := s.view.FindDatacentre(p.HomeID)
		return dc != nil && dc.Layouts.Stamp().Layout == layout
	}
	return s.view.Stamp().Layout == layout
}

// hintsFor returns the next hints of a partition, whoever they are for. The batch makes them durable.
func (s server) hintsFor(p ring.Partition, m *core.Pull, out *core.Out) (chunk *core.PullReply, batch uint64) {
	first, last := s.view.ReadLayout().Range(p)
	page, batch := s.local.List(first, last, hintList(m), out)
	return &core.PullReply{Items: page.Items, Done: page.Done, Through: page.Through}, batch
}

// hintList returns the list that answers a pull of hints.
func hintList(m *core.Pull) *core.List {
	options := clientop.ListOptions{Data: true, Limit: kvstore.Limit{Keys: chunkKeys, Bytes: chunkBytes}}
	return &core.List{After: m.After, Hints: true, ListOptions: options}
}

// chunkLimit returns the size of the next chunk of replicas.
func (s server) chunkLimit() kvstore.Limit {
	return kvstore.Limit{Keys: cmp.Or(s.config.ChunkKeys, chunkKeys), Bytes: max(chunkBytes, min(s.pool.BytesIn(chunkRateTime), s.config.pullShare(maxChunkBytes)))}
}

// chunkFor returns the next chunk of a partition, without the sets that the new owner has. The
// batch makes it durable. If the new owner has most of the keys, one chunk covers many of them.
func (s server) chunkFor(p ring.Partition, m *core.Pull, out *core.Out) (chunk *core.PullReply, batch uint64) {
	first, last := s.view.ReadLayout().Range(p)
	known := slices.Sorted(slices.Values(m.Known))
	chunk = &core.PullReply{Through: m.After, Unfilled: !s.local.IsFilled(p), Kept: s.view.Kept.MayHaveMore(s.view.ReadLayout(), p)}
	if root, _ := s.local.Content(p); root == m.Root && root != (core.TreeHash{}) {
		chunk.Done = true
		return chunk, 0
	}
	left := s.chunkLimit()
	for range 1 << maxEqual {
		limit := left
		if !m.Until.IsZero() { // most of a larger read may be behind it
			limit.Bytes = min(limit.Bytes, chunkBytes)
		}
		items, done, f := s.local.Chunk(first, last, chunk.Through, limit, out)
		batch = max(batch, f)
		for _, item := range items {
			if !m.Until.IsZero() && m.Until.Compare(item.Key) < 0 {
				chunk.Through = m.Until
				return chunk, batch
			}
			chunk.Through = item.Key
			if !s.isAmong(known, &item) {
				chunk.Items = append(chunk.Items, item)
				left.Keys--
				left.Bytes -= item.Key.Len() + item.Set.Size()
			}
		}
		chunk.Done = done
		full := left.Keys <= 0 || left.Bytes <= 0
		covered := done || chunk.Through.Equal(m.Until)
		if full || covered || out.Failed != nil {
			break
		}
	}
	return chunk, batch
}

// isAmong reports whether sorted hashes have that of an item. For an empty disk there are none, and nothing is hashed.
func (s server) isAmong(hashes []uint64, item *clientop.Item) bool {
	if len(hashes) == 0 {
		return false
	}
	_, found := slices.BinarySearch(hashes, s.local.Hash(item.Key, item.Set)[0])
	return found
}
