package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// probablyLoses reports whether the request is a create, and this node has a large value of its key in memory. The round of a write
// that loses sends and stores the value again, so such a request first reads the key.
func (r *request) probablyLoses(now core.Now, out *core.Out) bool {
	isCreate := r.Op == clientop.OpGuardedWrite && r.Guarded.Step == nil && r.Guarded.Write.If == clientop.IfMissing && !r.Options.OnlyExpiry
	if !isCreate || !r.m.records.isInMemory(r.key.Data()) {
		return false
	}
	v, _ := r.m.guess(now, r.key, out)
	return isLarge(len(v.Data))
}

// endCheck goes on after a create has read its key. No node has got the write yet, so its failure needs no stored outcome.
func (r *request) endCheck(now core.Now, present *clientop.GuardedValue, out *core.Out) {
	if present.Exists() {
		r.end(now, contract.CodeConditionFailed, present, out)
		return
	}
	// The write is another request, so that it ignores late answers to the read.
	next := &request{
		Request: r.Request, m: r.m, key: r.key, partition: r.partition, serial: r.serial, clock: r.clock, began: r.began, traffic: r.traffic,
		settleUntil: r.settleUntil,
	}
	r.m.end(&r.ticket)
	r.m.start(next)
	next.askNext(now, out)
}
