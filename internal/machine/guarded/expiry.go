package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// A request that only sets the expiry of a key writes the value again, on the condition that its version is unchanged. Its
// first try guesses the value. Without a guess it names the version 0, so it fails, and the answer has the version.
// No message contains the data; see keptdata.go.

// maxExpiryTries limits these tries. The write with the most losses gets a turn, so each competing writer can cost one try.
const maxExpiryTries = 256

// beginExpiry prepares the first try, and reserves the serials of the others.
func (r *request) beginExpiry(now core.Now, out *core.Out) {
	r.m.serial += maxExpiryTries - 1
	v, _ := r.m.guess(now, r.key, out)
	if !v.Exists() {
		v.Type = types.Value
	}
	r.writeAgain(&v)
}

// writeAgain makes the request write a value again, with the expiry that its client wants.
func (r *request) writeAgain(v *clientop.GuardedValue) {
	wanted := &r.Guarded.Write.Value

	// The write needs the version that was read. Another client may have written since, and the old data would
	// otherwise replace that client's value.
	w := clientop.GuardedWrite{
		If: clientop.IfVersion, Version: v.Version, Losses: uint32(r.try),
		Value: clientop.GuardedValue{Type: v.Type, Data: v.Data, Omitted: v.Omitted, Expires: wanted.Expires, TTL: wanted.TTL},
	}
	r.Guarded = &clientop.Guarded{Database: r.Guarded.Database, Write: w}
}

// retryExpiry goes on after a try has lost, with what the key has. The next try is another request, so that it ignores
// late answers to this one. This one can no longer win, because versions only grow.
func (r *request) retryExpiry(now core.Now, present *clientop.GuardedValue, out *core.Out) {
	r.sent, r.proposed = 0, false
	switch {
	case !present.Exists():
		r.end(now, contract.CodeNotFound, present, out)
	case now.Mono >= r.Deadline:
		r.end(now, contract.CodeTimeout, nil, out)
	case r.try+1 == maxExpiryTries:
		r.end(now, contract.CodeOverloaded, nil, out)
	default:
		next := &request{
			Request: r.Request, m: r.m, key: r.key, partition: r.partition, serial: r.serial, try: r.try + 1, clock: r.clock, began: now.Mono,
		}
		r.m.end(&r.ticket)
		r.m.start(next)
		next.writeAgain(present)
		next.askNext(now, out)
	}
}
