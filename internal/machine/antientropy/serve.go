package antientropy

import (
	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Serve answers a peer's TreeCompare, CellsAsk or BucketAsk. The caller has already checked the cluster, the
// deadline and the stamp.
func (a *AntiEntropy) Serve(now core.Now, e *core.Envelope, out *core.Out) {
	var answer core.Message
	switch m := e.Msg.(type) {
	case *core.TreeCompare:
		answer = a.serveCompare(e.Partition, m)
	case *core.CellsAsk:
		answer = a.serveCells(e.Partition, m)
	case *core.BucketAsk:
		answer = a.serveBucket(now, e, m, out)
	}
	if out.Failed != nil {
		return
	}
	if answer == nil {
		answer = &core.Refused{Why: core.RefusedInvalid}
	}
	reply := a.view.Answer(e, now.Mono+id.MaxMessageAge, answer)
	if _, keys := answer.(*core.BucketReply); keys && a.mayRemove(e) {
		out.SendsHeld = append(out.SendsHeld, reply)
		return
	}
	out.Sends = append(out.Sends, reply)
}

// PrefetchFor returns what Serve would read for a BucketAsk.
func (a *AntiEntropy) PrefetchFor(p ring.Partition, m *core.BucketAsk) core.Prefetch {
	return a.prefetchSpans(p, askedSpans(m), m.After)
}

// mayRemove reports whether the sender of a request may have lost the partition, as the newest layout says or one that
// this node does not have yet. It then removes the keys that this node has, so these must be durable.
func (a *AntiEntropy) mayRemove(e *core.Envelope) bool {
	return !a.view.Layouts.Newest().Owns(e.From, e.Partition) || a.view.Stamp().Older(e.Stamp)
}

// ownedTree returns the hash tree of a partition, or nil if this node does not own the partition
// or the tree is not ready. A partition that is not filled has none, because its pull is much cheaper.
func (a *AntiEntropy) ownedTree(p ring.Partition) *merkle.Tree {
	if !a.view.ReadLayout().Owns(a.config.Self, p) || !a.local.IsFilled(p) {
		return nil
	}
	return a.local.Tree(p)
}

// serveCompare answers a TreeCompare. It returns nil if the request is invalid.
func (a *AntiEntropy) serveCompare(p ring.Partition, m *core.TreeCompare) core.Message {
	level := merkle.Level(m.Level)
	if len(m.Nodes) != len(m.Hashes) || len(m.Nodes) > core.MaxTreeNodes || !ascending(m.Nodes) {
		return nil
	}
	if level == merkle.Root {
		return a.serveRoots(m)
	}
	if len(m.Nodes) > 0 && int(m.Nodes[len(m.Nodes)-1]) >= level.Width() {
		return nil
	}
	answer := new(core.TreeDiffer)
	tree := a.ownedTree(p)
	if tree == nil {
		answer.Unknown = m.Nodes
		return answer
	}
	for i, n := range m.Nodes {
		if core.TreeHash(tree.Node(level, int(n))) != m.Hashes[i] {
			answer.Differ = append(answer.Differ, n)
		}
	}
	return answer
}

// serveRoots answers a comparison of root hashes, whose nodes are partitions.
func (a *AntiEntropy) serveRoots(m *core.TreeCompare) *core.TreeDiffer {
	answer := new(core.TreeDiffer)
	for i, n := range m.Nodes {
		if int(n)%a.config.Shards != a.config.Shard {
			answer.Elsewhere = append(answer.Elsewhere, n)
			continue
		}
		switch tree := a.ownedTree(ring.Partition(n)); {
		case tree == nil:
			answer.Unknown = append(answer.Unknown, n)
		case core.TreeHash(tree.Root()) != m.Hashes[i]:
			answer.Differ = append(answer.Differ, n)
		}
	}
	return answer
}

// serveBucket answers a BucketAsk with a list of keys. It returns nil if the request is invalid. The
// hash tree need not be ready: a new owner builds it after it has copied the partition, and former
// owners ask before that.
func (a *AntiEntropy) serveBucket(now core.Now, e *core.Envelope, m *core.BucketAsk, out *core.Out) core.Message {
	p, spans := e.Partition, askedSpans(m)
	if len(spans) == 0 {
		return nil
	}
	if !a.view.ReadLayout().Owns(a.config.Self, p) {
		return &core.Refused{Why: core.RefusedBehind}
	}
	keys, more, bytes := listSpans(a.local, p, spans, m.After, out)
	answer := &core.BucketReply{Keys: keys, More: more}
	if a.mayRemove(e) { // it asks for all its keys, as fast as it may
		a.pool.NoteStep(admission.Patient)
		answer.Pause = a.pool.Serve(now.Mono, bytes+admission.ItemCost*len(keys))
	}
	return answer
}

// askedSpans returns the spans that a BucketAsk is about, or none if it is invalid.
func askedSpans(m *core.BucketAsk) (spans []merkle.Span) {
	switch {
	case len(m.Spans) == 0 && areLeaves(m.Leaves, core.MaxBucketLeaves):
		return leafSpans(m.Leaves)
	case len(m.Leaves) == 0 && len(m.Spans) <= core.MaxBucketLeaves && core.SpansAscend(m.Spans):
		for _, s := range m.Spans {
			spans = append(spans, merkle.Span(s))
		}
	}
	return spans
}

// areLeaves reports whether a list has from one up to a limit of leaves, in ascending order.
func areLeaves(leaves []uint32, limit int) bool {
	n := len(leaves)
	return n > 0 && n <= limit && ascending(leaves) && leaves[n-1] < merkle.Leaves
}

// ascending reports whether each number is greater than the one before.
func ascending(nodes []uint32) bool {
	for i := 1; i < len(nodes); i++ {
		if nodes[i-1] >= nodes[i] {
			return false
		}
	}
	return true
}
