package sim

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Request is a get, put or delete that a client of a Cluster sends once. A write has the context of the client's
// latest answer for the key. A delete without a context is an overwrite.
type Request struct {
	Client     int // below Clients
	Node       int
	Op         clientop.Op
	Key, Value string
	Quorum     int  // R or W; 0: the configured one
	Strict     bool // only owners vote
	Blind      bool // the write has no context
	Overwrite  bool // the write has no context, and replaces what a quorum stores
	Seen       bool // the get must cover the client's context

	TTL time.Duration // of a put; 0: none
}

// Submit sends a request. done gets the result when the client has it, or has given up.
func (c *Cluster) Submit(r Request, done func(*clientop.Result)) error {
	w := c.w
	k := w.history.byKey[r.Key]
	if k == nil {
		if len(w.history.keys) == MaxKeys {
			return fmt.Errorf("the cluster has %d keys, which is the limit; use one of them", MaxKeys)
		}
		k = w.load.addKey(r.Key)
	}
	o := &operation{
		client: w.clients[1+r.Client], key: k, op: r.Op, timeout: w.plan.RequestTimeout, r: w.plan.R,
		strict: r.Strict, via: w.nodes[r.Node], done: done,
	}
	if r.Strict {
		o.options.Quorum = clientop.QuorumStrict
	}
	if r.Seen {
		o.seen = o.client.contexts[k.index]
	}
	if r.Op == clientop.OpGet {
		o.options.R, o.r = r.Quorum, cmp.Or(r.Quorum, o.r)
	} else {
		w.load.addWrite(o, r)
	}
	w.load.startOperation(o)
	return nil
}

// addWrite adds the write of a request to its operation and to the history.
func (w *workload) addWrite(o *operation, r Request) {
	h := w.history
	wr := &write{
		number: len(h.writes), id: newWriteID(o.client.rng), key: o.key, value: []byte(r.Value),
		tombstone: r.Op == clientop.OpDelete, required: cmp.Or(r.Quorum, w.plan.W), began: w.now,
	}
	if !r.Blind && !r.Overwrite {
		wr.context = o.client.contexts[o.key.index]
	}
	wr.overwrite = r.Overwrite || wr.tombstone && wr.context == nil
	o.write, o.options.W, o.options.WriteID, o.options.Overwrite = wr, r.Quorum, wr.id, wr.overwrite
	if r.TTL != 0 {
		o.options.Expires = expiresOf(w.now + r.TTL)
	}
	h.writes, h.byID[wr.id] = append(h.writes, wr), wr
}

// addKey adds a key to the history, and to all lists that have an entry for each key.
func (w *workload) addKey(name string) *keyHistory {
	h := w.history
	k := &keyHistory{index: len(h.keys), key: []byte(name)}
	if withRows && w.plan.Rows { // "k" and "k/1" are rows in the partition of the key "k"
		collection, sortKey, _ := strings.Cut(name, "/")
		k.row = kvstore.NewCollection(w.plan.Partitions, collection).Row([]byte(cmp.Or(sortKey, "-")))
		k.key = k.row.Bytes()
	}
	h.keys, h.byKey[name], h.byKey[string(k.key)] = append(h.keys, k), k, k
	for _, c := range w.clients {
		c.contexts, c.receipts = append(c.contexts, nil), append(c.receipts, nil)
	}
	for _, p := range w.nodes {
		p.durable = append(p.durable, version.Siblings{})
		p.latest = append(p.latest, version.Siblings{})
		p.hints.current = append(p.hints.current, storedHint{})
		p.hints.durable = append(p.hints.durable, version.Siblings{})
		p.hints.everDurable = append(p.hints.everDurable, version.Clock{})
		if p.lostDisk.covered != nil {
			p.lostDisk.covered = append(p.lostDisk.covered, version.Clock{})
		}
	}
	return k
}
