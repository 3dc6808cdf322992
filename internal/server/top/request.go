package top

import (
	"cmp"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Collections is the Target.Space of the names of collections.
const Collections = kvstore.MaxDatabase + 1

// Target is the key or the collection of a request. The zero value stands for none.
type Target struct {
	Space kvstore.Database // the database of a key, or Collections
	Name  []byte
}

// Request is what a Recorder needs to know about a request that has ended.
type Request struct {
	Sender    *Sender
	Operation string
	Target    Target
	Bytes     int // of the values that it has read and written
	Code      contract.Code
	clientop.Measured
}

// size returns the bytes of what the request has worked on.
func (r *Request) size() uint64 { return uint64(cmp.Or(r.KeyBytes, r.Bytes)) }

// A node cannot measure single requests, because they share system calls, batches and messages. So it assumes RequestCPU for each,
// which is about the cost of a get in a cluster of three nodes, and byteCPU for each byte.
const (
	RequestCPU = 50 * time.Microsecond
	byteCPU    = 2 * time.Nanosecond
)

// estimatedCPU returns the CPU time of the request in microseconds.
func (r *Request) estimatedCPU() uint64 {
	return uint64((RequestCPU + time.Duration(r.Bytes)*byteCPU + r.CPU).Microseconds())
}

// Begun is a request that has not ended yet.
type Begun struct {
	op      clientop.Op
	request Request
}

// Begin describes a request. Call it before the request is queued, because a machine may change it, even after its caller has
// given up.
func Begin(from *Sender, q *clientop.Request) Begun {
	bytes := q.Size()
	for i := range q.Slice {
		for _, w := range q.Slice[i].Writes {
			bytes += len(w.Data)
		}
	}
	return Begun{q.Op, Request{Sender: from, Operation: q.Op.String(), Target: targetOf(q), Bytes: bytes}}
}

// End records a request with its result.
func (r *Recorder) End(b *Begun, result *clientop.Result) {
	counted := b.op.Info().Counted
	if counted == 0 {
		return
	}
	done := &b.request
	done.Bytes += result.Size()
	done.Code = result.Code
	done.Measured = result.Measured
	done.KeyBytes = max(done.KeyBytes, done.Bytes) // the coordinator has measured the key before a write
	r.Count(done)
	// The steps of lists, backups and watches give way to other requests. They are slow on purpose, and would fill the log.
	if counted == clientop.AsRequest {
		r.KeepIfSlow(done)
	}
}

func targetOf(q *clientop.Request) Target {
	switch {
	case q.Op == clientop.OpRange, q.Op == clientop.OpWatch:
		return Target{Collections, []byte(q.Collection().Name())}
	case q.Op.IsList(), q.Op == clientop.OpRestoreSlice:
		return Target{}
	case q.Guarded != nil:
		return Target{q.Guarded.Database, q.Key.Bytes()}
	case q.Key.IsRow(): // the rows of a collection share their owners, so their load adds up
		return Target{Collections, q.Key.Name()}
	}
	return Target{Name: q.Key.Bytes()}
}
