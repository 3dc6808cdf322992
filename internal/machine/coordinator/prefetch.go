package coordinator

import (
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// prefetchBulk returns what the first waiting bulk request would read when it begins.
func (c *Coordinator) prefetchBulk() core.Prefetch {
	q, l := c.bulk.waiting[0], c.view.ReadLayout()
	p := l.At(q.Position())
	if q.Op != clientop.OpList || !l.Owns(c.shard.Self, p) {
		return nil
	}
	return c.local.PrefetchList(p, &core.List{After: q.Range.After, ListOptions: *q.List})
}

// PrefetchesItself reports whether a request asks the other owners while this node reads its disk. A get of some fields does not,
// because only this node's replica shows whether the map is too large to ask for all of it.
func PrefetchesItself(q *clientop.Request) bool { return q.Op == clientop.OpGet && len(q.Names) == 0 }

// prefetchOwn begins to prefetch this node's replica if that is worthwhile, and reports whether it did.
func (t *reading) prefetchOwn(out *core.Out) bool {
	r := t.r
	if out.PrefetchMode != core.PrefetchAll || !PrefetchesItself(r.Request) || r.found.partial.excerpts {
		return false
	}
	read := r.c.local.PrefetchKey(r.Key, false)
	if read == nil {
		return false
	}
	t.prefetching = true
	r.own.State, r.own.batch = quorum.Asked, 0
	r.found.partial.off = true // the other owners are asked for their whole sets
	c, id := r.c, r.id
	out.Prefetches = append(out.Prefetches, core.PrefetchJob{Read: read, ForClient: true, Done: func(now core.Now, out *core.Out) {
		if c.find(id) == nil || r.task != t || !t.prefetching {
			return // the request has ended, or has begun again
		}
		t.prefetching = false
		r.waitedFor(now, r.own.Node)
		r.readOwn(now, false, out)
		next := then(settle)
		if r.exceedsAllowance() {
			next = r.awaitMemory(r.found.own.DataBytes())
		}
		r.run(now, next, out)
		c.admitQueued(now, out)
	}})
	return true
}
