package handoff

import (
	"iter"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// jobID names the job that waits for an answer. It is the slot of a core.ReqID.
type jobID uint32

// The jobs that send requests, in the order of their ticks.
const (
	pullJob jobID = iota
	pushJob
	hintJob
	largeJob
	jobCount
)

// sender sends the requests of one job.
type sender struct {
	*shard
	job    jobID
	serial uint32 // of the latest request ID
}

// newID returns the ID for a new request. IDs repeat after 2^28 requests, long after their answers have expired.
func (s *sender) newID() core.ReqID {
	s.serial++
	return core.NewReqID(s.config.Shard, core.MachineHandoff, uint32(s.job), s.serial)
}

func (s *sender) envelope(to id.Node, p ring.Partition, req core.ReqID, deadline time.Duration, m core.Message) core.Envelope {
	return core.Envelope{
		From: s.config.Self, To: to, Cluster: s.view.Cluster, Start: s.config.Start,
		Req: req, Partition: p, Stamp: s.view.Stamp(), Deadline: deadline, Msg: m,
	}
}

// send sends the message of a transfer to one target, which must answer before the deadline.
func (s *sender) send(x *transfer, t *target, deadline time.Duration, m core.Message, out *core.Out) {
	s.caller.Try(&t.call, t.node)
	t.due = deadline
	out.Sends = append(out.Sends, s.envelope(t.node, x.partition, x.req, deadline, m))
}

// acknowledge notes that a target has done what it was asked.
func (s *sender) acknowledge(now core.Now, t *target, out *core.Out) {
	invariant.Check(!t.acked, "an acknowledgement counts once")
	t.acked = true
	s.caller.Answered(now.Mono, &t.call, 0, out)
}

// transfer is a request that several nodes must acknowledge. Each job embeds it beside what it sends.
type transfer struct {
	req       core.ReqID // the same for all targets and tries, so that a late answer counts
	partition ring.Partition
	targets   []target
}

// target is one node that must acknowledge a transfer.
type target struct {
	node  id.Node
	acked bool
	call  peercall.Call
	due   time.Duration // when a pending call times out; otherwise when the next one may begin
	tries int           // failed tries that make the next timeout longer
}

func newTransfer(p ring.Partition, nodes []id.Node) transfer {
	x := transfer{partition: p, targets: make([]target, len(nodes))}
	for i, n := range nodes {
		x.targets[i].node = n
	}
	return x
}

func (x *transfer) base() *transfer { return x }

// target returns the target for a node, or nil.
func (x *transfer) target(n id.Node) *target {
	if i := slices.IndexFunc(x.targets, func(t target) bool { return t.node == n }); i >= 0 {
		return &x.targets[i]
	}
	return nil
}

// awaits reports whether the acknowledgement of a node for which f is true is missing.
func (x *transfer) awaits(f func(id.Node) bool) bool {
	return slices.ContainsFunc(x.targets, func(t target) bool { return !t.acked && f(t.node) })
}

func (x *transfer) allAcked() bool { return !x.awaits(func(id.Node) bool { return true }) }

// inflight has the open transfers of a job. Pushes and hints send them in windows: they begin the
// next window when all transfers of the current one are removed.
type inflight[T interface{ base() *transfer }] struct {
	open      []T          // in the order in which they are sent
	window    []core.ReqID // of all transfers of the current window, open or removed
	failsOnce bool         // a node that misses several answers at once counts as one failed call
}

// add adds a transfer to the current window.
func (f *inflight[T]) add(x T, req core.ReqID) {
	x.base().req = req
	f.open, f.window = append(f.open, x), append(f.window, req)
}

func (f *inflight[T]) remove(x T) {
	f.open = slices.DeleteFunc(f.open, func(other T) bool { return other.base() == x.base() })
}

// endWindow ends the current window if all its transfers are removed, and reports whether it did.
func (f *inflight[T]) endWindow() bool {
	if len(f.window) == 0 || len(f.open) > 0 {
		return false
	}
	f.window = f.window[:0]
	return true
}

func (f *inflight[T]) inWindow(req core.ReqID) bool { return slices.Contains(f.window, req) }

// awaited returns the transfer with this ID, and its target n. The target is nil unless its answer is missing.
func (f *inflight[T]) awaited(req core.ReqID, n id.Node) (none T, t *target) {
	for _, x := range f.open {
		if x.base().req != req {
			continue
		}
		if t := x.base().target(n); t != nil && !t.acked {
			return x, t
		}
	}
	return none, nil
}

// notSent fails the call of a window's request that was never sent. It returns what awaited returns.
func (f *inflight[T]) notSent(caller *peercall.Caller, e *core.Envelope, out *core.Out) (T, *target) {
	x, t := f.awaited(e.Req, e.To)
	if t != nil {
		caller.Failed(&t.call, peercall.NotSent, out)
	} else if !f.inWindow(e.Req) {
		out.Reports = append(out.Reports, core.PeerReport{Peer: e.To, Failed: 1})
	}
	return x, t
}

// nextDue returns when the first target without an acknowledgement is due.
func (f *inflight[T]) nextDue() time.Duration {
	at := core.Never
	for _, t := range f.unacked() {
		at = min(at, t.due)
	}
	return at
}

// unacked yields all targets without an acknowledgement.
func (f *inflight[T]) unacked() iter.Seq2[T, *target] { return f.dueBy(core.Never) }

// dueBy yields the targets without an acknowledgement that are due by some time. The loop may remove
// the current transfer, whose other targets are then skipped.
func (f *inflight[T]) dueBy(at time.Duration) iter.Seq2[T, *target] {
	return func(yield func(T, *target) bool) {
		for n := 0; n < len(f.open); n++ {
			x, count := f.open[n], len(f.open)
			targets := x.base().targets
			for i := range targets {
				t := &targets[i]
				if !t.acked && t.due <= at && !yield(x, t) {
					return
				}
				if len(f.open) < count {
					n-- // the next transfer has moved to this index
					break
				}
			}
		}
	}
}

// timeOut fails the calls whose answers are overdue. For each of them it calls backOff, which may delay
// the next try. The job then finds the targets to try again with dueBy.
func (f *inflight[T]) timeOut(now core.Now, caller *peercall.Caller, out *core.Out, backOff func(T, *target)) {
	var failed []id.Node
	for x, t := range f.dueBy(now.Mono) {
		switch {
		case !t.call.Pending():
			continue
		case f.failsOnce && slices.Contains(failed, t.node):
			caller.Dropped(&t.call, out)
		default:
			failed = append(failed, t.node)
			caller.Failed(&t.call, peercall.NoReply, out)
		}
		backOff(x, t)
	}
}
