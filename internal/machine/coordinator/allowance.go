package coordinator

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A get, or the read of a delete, ends as soon as it finds a set above its allowance. The shard runs it again when there is memory. A get
// that needs only the head of its key leaves out the values, at the owners and here. Its answers then count as excerpts.

// allowance returns the size of the largest set that the request may read, or 0.
func (r *request) allowance() int {
	if r.replied || r.wentOn || len(r.forwards.executors) > 0 { // it cannot run again
		return 0
	}
	if r.found.searches > 0 { // it may have too little time left for a second search, whose answers have no allowance either
		return 0
	}
	return r.Allowance
}

// needsOnlyHead reports whether the request is a get that can do without the data of whole values.
func (r *request) needsOnlyHead() bool {
	return r.Options.Fetch == clientop.FetchHead && r.Op == clientop.OpGet && r.needsOnlyFields()
}

// limitAnswer tells a peer what its answer can leave out.
func (r *request) limitAnswer(m *core.Read) {
	if r.allowance() != 0 {
		m.Allowance, m.Head = int32(r.allowance()), r.needsOnlyHead()
	}
}

// trim returns an answer without the values that the request does not need. All answers must lack the same ones, or they would conflict.
func (r *request) trim(set version.Siblings) version.Siblings {
	if !r.needsOnlyHead() {
		return set
	}
	head, changed := set.WithoutValues(clientop.HeadBytes(r.Allowance))
	if changed {
		r.noteExcerpt()
	}
	return head
}

// exceedsAllowance reports whether this node's own answer is too large.
func (r *request) exceedsAllowance() bool {
	return clientop.Exceeds(r.found.own.DataBytes(), r.allowance())
}

// awaitMemory ends the request without a reply, because it has found a set with so many bytes.
func (r *request) awaitMemory(bytes int) outcome {
	r.found.omitted = bytes
	return finishWith(clientop.NotExecuted(contract.CodeOverloaded))
}

// Refuse answers a client's request that has waited for memory.
func (c *Coordinator) Refuse(q *clientop.Request, code contract.Code, out *core.Out) {
	c.refuseRequest(q, code, out)
}
