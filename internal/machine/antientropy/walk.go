package antientropy

import (
	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// walk searches the hash tree of one partition for keys that differ.
type walk struct {
	partition ring.Partition
	level     merkle.Level // of nodes
	nodes     []uint32     // that differ; at the level of leaves, those not listed yet

	leaves        []uint32 // whose keys are being listed
	local, remote listing  // their keys at this node and at the peer
}

// listing is one node's list of the keys in some leaves, in the order of the store. It is read in
// parts.
type listing struct {
	keys  []core.KeyHash // not compared yet
	after core.Key       // the last key that was read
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
	case w.leaves != nil:
		return a.listKeys(now, out)
	case len(w.nodes) > 0:
		n := min(len(w.nodes), core.OldBucketLeaves)
		w.leaves, w.nodes = w.nodes[:n:n], w.nodes[n:]
		w.local, w.remote = listing{more: true}, listing{more: true}
		return true
	case x.keysDone():
		x.walk, x.differing = nil, x.differing[1:]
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
	a.send(now, treeSlot, &a.exchange.treeRequest, w.partition, m, out)
}

// listKeys reads the next keys of both nodes and compares them. It returns false if it must wait
// for the peer.
func (a *AntiEntropy) listKeys(now core.Now, out *core.Out) bool {
	w := a.exchange.walk
	if w.local.needsMore() {
		w.local.add(listLeaves(a.local, w.partition, w.leaves, w.local.after, out))
		a.pool.Charge(now.Mono, &a.slot, admission.ItemCost*len(w.local.keys))
	}
	if w.remote.needsMore() {
		m := &core.BucketAsk{Leaves: w.leaves, After: w.remote.after}
		a.pool.Charge(now.Mono, &a.slot, admission.MessageCost)
		a.send(now, treeSlot, &a.exchange.treeRequest, w.partition, m, out)
		return false
	}
	for !w.local.needsMore() && !w.remote.needsMore() {
		if len(w.local.keys)+len(w.remote.keys) == 0 {
			w.leaves = nil
			return true
		}
		a.compareKeys(&w.local, &w.remote)
	}
	return true
}

// compareKeys compares the first keys of two lists and removes the lower one, or both if they are
// equal. It queues a key that only one node has or whose hashes differ.
func (a *AntiEntropy) compareKeys(local, remote *listing) {
	x := a.exchange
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
		x.queue = append(x.queue, difference{key: local.keys[0].Key, push: true})
	case order > 0:
		x.queue = append(x.queue, difference{key: remote.keys[0].Key, missing: true})
	case local.keys[0].Hash != remote.keys[0].Hash:
		x.queue = append(x.queue, difference{key: remote.keys[0].Key})
	}
	if order <= 0 {
		local.keys = local.keys[1:]
	}
	if order >= 0 {
		remote.keys = remote.keys[1:]
	}
}

// receiveKeys adds the keys that the peer has listed. It returns false if the answer is invalid:
// keys of other leaves, in the wrong order, or none though more follow.
func (a *AntiEntropy) receiveKeys(asked *core.BucketAsk, m *core.BucketReply) bool {
	w := a.exchange.walk
	l := a.view.ReadLayout()
	first, last := l.Range(w.partition)
	before := asked.After
	leaves := asked.Leaves
	for i := range m.Keys {
		key := m.Keys[i].Key
		position := key.Position()
		if position < first || position > last || key.Compare(before) <= 0 {
			return false
		}
		for len(leaves) > 0 && !inLeaf(first, last, leaves[0], position) {
			leaves = leaves[1:]
		}
		if len(leaves) == 0 {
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

// inLeaf reports whether a position belongs to a leaf of the partition from first to last.
func inLeaf(first, last ring.Position, leaf uint32, position ring.Position) bool {
	from, to := merkle.LeafRange(uint64(first), uint64(last), int(leaf))
	return uint64(position) >= from && uint64(position) <= to
}

// scanBytes limits the bytes that are read for one list of keys. Values are read with their keys.
const scanBytes = 1 << 20

// listLeaves lists the keys of some leaves that follow after, up to the limits of one message.
func listLeaves(local Local, p ring.Partition, leaves []uint32, after core.Key, out *core.Out) (keys []core.KeyHash, more bool) {
	limit := core.Limit{Keys: core.MaxBucketKeys, Bytes: scanBytes}
	for i, leaf := range leaves {
		found, more := local.Bucket(p, int(leaf), after, &limit, out)
		keys = append(keys, found...)
		if spent := limit.Keys <= 0 || limit.Bytes <= 0; more || spent && len(keys) > 0 {
			return keys, more || i+1 < len(leaves)
		}
	}
	return keys, false
}
