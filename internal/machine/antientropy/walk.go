package antientropy

import (
	"math/bits"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// listedSpans is how many leaves or spans one list covers. The peer scans each of them.
const listedSpans = 32

// walk searches the hash tree of one partition for keys that differ.
type walk struct {
	partition ring.Partition
	level     merkle.Level // of nodes
	nodes     []uint32     // that differ; at the level of leaves, those not searched yet

	// The parts of the leaves that are being searched. All lists ascend.
	spans   []merkle.Span // whose keys are not listed yet
	depth   uint8         // of the cells that were compared; 0: the spans are whole leaves
	located []uint32      // offsets at which the cells show a difference, and no list has shown one yet

	listed        []merkle.Span     // whose keys are being listed
	local, remote listing           // their keys at this node and at the peer
	gate          core.PrefetchGate // for the next part of local
}

// listing is one node's list of the keys in some spans, in the order of the store. It is read in
// parts.
type listing struct {
	keys  []core.KeyHash // not compared yet
	after kvstore.Key    // the last key that was read
	more  bool           // more keys follow
}

// needsMore reports whether the next part must be read before keys can be compared.
func (l *listing) needsMore() bool { return len(l.keys) == 0 && l.more }

// add adds the next part.
func (l *listing) add(keys []core.KeyHash, more bool) {
	l.keys, l.more = keys, more
	if len(keys) > 0 {
		l.after = keys[len(keys)-1].Key
	}
}

// stepWalk does the next step of the search, and returns false if it must wait.
func (a *AntiEntropy) stepWalk(now core.Now, out *core.Out) bool {
	x, w := a.exchange, a.exchange.walk
	switch {
	case len(x.queue) >= windowKeys || len(x.large) >= maxLargeKeys:
		return false // until some of these keys are exchanged
	case w.level < merkle.Leaf && len(w.nodes) > 0:
		a.compareNodes(now, out)
		return false
	case w.listed != nil:
		return a.listKeys(now, out)
	case len(w.spans) > 0:
		n := min(len(w.spans), listedSpans)
		w.listed, w.spans = w.spans[:n:n], w.spans[n:]
		w.local, w.remote = listing{more: true}, listing{more: true}
		return true
	case len(w.located) > 0:
		w.widenLocated()
		return true
	case len(w.nodes) > 0:
		return a.searchLeaves(now, out)
	case !a.inFlight() && len(x.queue)+len(x.large) == 0: // all keys are exchanged
		x.walk, x.differing = nil, x.differing[1:]
		x.progressed(now)
		return true
	}
	return false
}

// compareNodes sends the hashes of all children of the nodes that differ.
func (a *AntiEntropy) compareNodes(now core.Now, out *core.Out) {
	w := a.exchange.walk
	tree := a.local.Tree(w.partition)
	w.level++
	m := &core.TreeCompare{Level: uint8(w.level)}
	for _, n := range w.nodes {
		m.Nodes = merkle.Children(m.Nodes, n)
	}
	for _, n := range m.Nodes {
		m.Hashes = append(m.Hashes, core.TreeHash(tree.Node(w.level, int(n))))
	}
	a.send(now, treeSlot, w.partition, m, out)
}

// listKeys reads the next keys of both nodes and compares them. It returns false if it must wait
// for the disk or the peer.
func (a *AntiEntropy) listKeys(now core.Now, out *core.Out) bool {
	w := a.exchange.walk
	if w.local.needsMore() {
		if !w.gate.Ready(out, func() core.Prefetch { return a.prefetchSpans(w.partition, w.listed, w.local.after) }) {
			return false
		}
		w.gate.Reset()
		keys, more, _ := listSpans(a.local, w.partition, w.listed, w.local.after, out)
		w.local.add(keys, more)
		a.pool.Charge(now.Mono, &a.slot, admission.ItemCost*len(w.local.keys))
	}
	if w.remote.needsMore() {
		a.pool.Charge(now.Mono, &a.slot, admission.MessageCost)
		a.send(now, treeSlot, w.partition, w.listRequest(), out)
		return false
	}
	for !w.local.needsMore() && !w.remote.needsMore() {
		if len(w.local.keys)+len(w.remote.keys) == 0 {
			w.listed = nil
			return true
		}
		a.compareKeys(&w.local, &w.remote)
	}
	return true
}

// listRequest returns the request for the peer's next keys. It names whole leaves by their numbers.
func (w *walk) listRequest() *core.BucketAsk {
	m := &core.BucketAsk{After: w.remote.after}
	for _, s := range w.listed {
		if w.depth == 0 {
			m.Leaves = append(m.Leaves, s.Leaf())
		} else {
			m.Spans = append(m.Spans, core.TreeSpan(s))
		}
	}
	return m
}

// compareKeys compares the first keys of two lists and removes the lower one, or both if they are
// equal. It queues a key that only one node has or whose hashes differ.
func (a *AntiEntropy) compareKeys(local, remote *listing) {
	order := 0
	switch {
	case len(remote.keys) == 0:
		order = -1
	case len(local.keys) == 0:
		order = 1
	default:
		order = local.keys[0].Key.Compare(remote.keys[0].Key)
	}
	switch {
	case order < 0:
		a.queueKey(difference{key: local.keys[0].Key, push: true})
	case order > 0:
		a.queueKey(difference{key: remote.keys[0].Key, missing: true})
	case local.keys[0].Hash != remote.keys[0].Hash:
		a.queueKey(difference{key: remote.keys[0].Key})
	}
	if order <= 0 {
		local.keys = local.keys[1:]
	}
	if order >= 0 {
		remote.keys = remote.keys[1:]
	}
}

// queueKey queues a key that differs.
func (a *AntiEntropy) queueKey(d difference) {
	x, w := a.exchange, a.exchange.walk
	x.queue = append(x.queue, d)
	if i, ok := slices.BinarySearch(w.located, a.offset(d.key)); ok {
		w.located = slices.Delete(w.located, i, i+1)
	}
}

// offset returns the offset of a key in its partition.
func (a *AntiEntropy) offset(key kvstore.Key) uint32 {
	return merkle.Offset(uint64(key.Position()), uint8(bits.Len(uint(a.view.ReadLayout().Partitions()))-1))
}

// receiveKeys adds the keys that the peer has listed. It returns false if the answer is invalid:
// keys of other spans, in the wrong order, or none though more follow.
func (a *AntiEntropy) receiveKeys(asked *core.BucketAsk, m *core.BucketReply) bool {
	w := a.exchange.walk
	l := a.view.ReadLayout()
	first, last := l.Range(w.partition)
	before := asked.After
	spans := w.listed
	for i := range m.Keys {
		key := m.Keys[i].Key
		position := key.Position()
		if position < first || position > last || key.Compare(before) <= 0 {
			return false
		}
		for len(spans) > 0 && !spans[0].Contains(a.offset(key)) {
			spans = spans[1:]
		}
		if len(spans) == 0 {
			return false
		}
		before = key
	}
	if m.More && len(m.Keys) == 0 {
		return false
	}
	w.remote.add(m.Keys, m.More)
	return true
}

// scanBytes limits the bytes that are read for one list of keys. Values are read with their keys.
const scanBytes = 1 << 20

// prefetchSpans returns what listSpans would read.
func (a *AntiEntropy) prefetchSpans(p ring.Partition, spans []merkle.Span, after kvstore.Key) core.Prefetch {
	return a.local.PrefetchBuckets(p, spans, after, kvstore.Limit{Keys: core.MaxBucketKeys, Bytes: scanBytes})
}

// listSpans lists the keys of some spans that follow after, up to the limits of one message. It also returns the bytes that
// it has read.
func listSpans(local Local, p ring.Partition, spans []merkle.Span, after kvstore.Key, out *core.Out) (keys []core.KeyHash, more bool, bytes int) {
	limit := kvstore.Limit{Keys: core.MaxBucketKeys, Bytes: scanBytes}
	for i, span := range spans {
		found, more := local.Bucket(p, span, after, &limit, out)
		keys = append(keys, found...)
		if spent := limit.Keys <= 0 || limit.Bytes <= 0; more || spent && len(keys) > 0 {
			return keys, more || i+1 < len(spans), scanBytes - limit.Bytes
		}
	}
	return keys, false, scanBytes - limit.Bytes
}
