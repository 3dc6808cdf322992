package peercall

import (
	"iter"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Sender numbers and sends the requests of one machine in one shard. Several Senders may share a Caller.
type Sender struct {
	*Caller
	Machine core.Machine
	Shard   int
	Start   uint64 // the random number of this start of the process
	Serial  uint64 // the latest result of NextSerial
}

// NextSerial returns a number that is higher than all earlier ones.
func (s *Sender) NextSerial() uint64 {
	s.Serial++
	return s.Serial
}

// NewID returns a request ID with this slot. IDs repeat after 2^28 requests, long after their answers have expired.
func (s *Sender) NewID(slot uint32) core.ReqID {
	return core.NewReqID(s.Shard, s.Machine, slot, uint32(s.NextSerial()))
}

// NewWideID returns a request ID that also counts in its slot, so that it repeats only after 2^48 requests.
func (s *Sender) NewWideID() core.ReqID {
	n := s.NextSerial()
	return core.NewReqID(s.Shard, s.Machine, uint32(n%core.MaxSlots), uint32(n/core.MaxSlots))
}

// Envelope addresses a request to a node.
func (s *Sender) Envelope(to id.Node, p ring.Partition, req core.ReqID, deadline time.Duration, m core.Message) core.Envelope {
	return core.Envelope{
		From: s.view.Self, To: to, Cluster: s.view.Cluster, Start: s.Start,
		Req: req, Partition: p, Stamp: s.view.Stamp(), Deadline: deadline, Msg: m,
	}
}

// Send sends the message of a request to one target, which must answer before the deadline.
func (s *Sender) Send(r *Request, t *Target, deadline time.Duration, m core.Message, out *core.Out) {
	s.Try(&t.Call, t.Node)
	t.Due = deadline
	out.Sends = append(out.Sends, s.Envelope(t.Node, r.Partition, r.ID, deadline, m))
}

// Acknowledge notes that a target has done what it was asked. It reports no latency, because the peer may have read many keys.
func (s *Sender) Acknowledge(now core.Now, t *Target, out *core.Out) {
	invariant.Check(!t.Acked, "an acknowledgement counts once")
	t.Acked = true
	s.Answered(now.Mono, &t.Call, 0, out)
}

// Request is a request that some nodes must acknowledge. A machine embeds it beside what it sends. The zero value awaits nothing.
type Request struct {
	ID        core.ReqID // the same for all targets and tries, so that a late answer counts
	Partition ring.Partition
	Targets   []Target
}

// Target is one node that must acknowledge a Request.
type Target struct {
	Node  id.Node
	Acked bool
	Call  Call
	Due   time.Duration // Mono, when the latest try times out, or the next one may begin
	Tries int           // counted by the machine, which limits them or makes the next timeout longer
}

// NewRequest returns a request to some nodes, without an ID.
func NewRequest(p ring.Partition, nodes []id.Node) Request {
	r := Request{Partition: p, Targets: make([]Target, len(nodes))}
	for i, n := range nodes {
		r.Targets[i].Node = n
	}
	return r
}

// Base returns the Request of a type that embeds it.
func (r *Request) Base() *Request { return r }

// Target returns the target for a node, or nil.
func (r *Request) Target(n id.Node) *Target {
	if i := slices.IndexFunc(r.Targets, func(t Target) bool { return t.Node == n }); i >= 0 {
		return &r.Targets[i]
	}
	return nil
}

// Awaits reports whether the acknowledgement of a node for which f is true is missing.
func (r *Request) Awaits(f func(id.Node) bool) bool {
	return slices.ContainsFunc(r.Targets, func(t Target) bool { return !t.Acked && f(t.Node) })
}

// Pending reports whether any acknowledgement is missing.
func (r *Request) Pending() bool { return r.Awaits(func(id.Node) bool { return true }) }

// NextDue returns when the first target without an acknowledgement is due, or core.Never.
func (r *Request) NextDue() time.Duration {
	at := core.Never
	for i := range r.Targets {
		if t := &r.Targets[i]; !t.Acked {
			at = min(at, t.Due)
		}
	}
	return at
}

// Table has the outstanding requests of a machine, in the order in which it sends and repeats them.
type Table[T interface{ Base() *Request }] []T

// Remove removes a request.
func (tb *Table[T]) Remove(r T) {
	*tb = slices.DeleteFunc(*tb, func(other T) bool { return other.Base() == r.Base() })
}

// Awaited returns the request with this ID, and its target n. The target is nil unless its answer is missing.
func (tb *Table[T]) Awaited(req core.ReqID, n id.Node) (none T, t *Target) {
	for _, r := range *tb {
		if r.Base().ID != req {
			continue
		}
		if t := r.Base().Target(n); t != nil && !t.Acked {
			return r, t
		}
	}
	return none, nil
}

// NextDue returns when the first request is due, or core.Never.
func (tb *Table[T]) NextDue() time.Duration {
	at := core.Never
	for _, r := range *tb {
		at = min(at, r.Base().NextDue())
	}
	return at
}

// Unacked yields all targets without an acknowledgement.
func (tb *Table[T]) Unacked() iter.Seq2[T, *Target] { return tb.DueBy(core.Never) }

// DueBy yields the targets without an acknowledgement that are due by some time. The loop may remove
// the current request, whose other targets are then skipped.
func (tb *Table[T]) DueBy(at time.Duration) iter.Seq2[T, *Target] {
	return func(yield func(T, *Target) bool) {
		for n := 0; n < len(*tb); n++ {
			r, count := (*tb)[n], len(*tb)
			targets := r.Base().Targets
			for i := range targets {
				t := &targets[i]
				if !t.Acked && t.Due <= at && !yield(r, t) {
					return
				}
				if len(*tb) < count {
					n-- // the next request has moved to this index
					break
				}
			}
		}
	}
}
