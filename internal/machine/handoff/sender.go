package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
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
	peercall.Sender
	job jobID
}

func (s *sender) newID() core.ReqID { return s.NewID(uint32(s.job)) }

// inflight has the open requests of a job. Pushes and hints send them in windows: they begin the
// next window when all requests of the current one are removed.
type inflight[T interface{ Base() *peercall.Request }] struct {
	open      peercall.Table[T] // in the order in which they are sent
	window    []core.ReqID      // of all requests of the current window, open or removed
	failsOnce bool              // a node that misses several answers at once counts as one failed call
}

// add adds a request to the current window.
func (f *inflight[T]) add(x T, req core.ReqID) {
	x.Base().ID = req
	f.open, f.window = append(f.open, x), append(f.window, req)
}

// endWindow ends the current window if all its requests are removed, and reports whether it did.
func (f *inflight[T]) endWindow() bool {
	if len(f.window) == 0 || len(f.open) > 0 {
		return false
	}
	f.window = f.window[:0]
	return true
}

func (f *inflight[T]) inWindow(req core.ReqID) bool { return slices.Contains(f.window, req) }

// notSent fails the call of a window's request that was never sent. It returns what Table.Awaited returns.
func (f *inflight[T]) notSent(caller *peercall.Caller, e *core.Envelope, out *core.Out) (T, *peercall.Target) {
	x, t := f.open.Awaited(e.Req, e.To)
	if t != nil {
		caller.Failed(&t.Call, peercall.NotSent, out)
	} else if !f.inWindow(e.Req) {
		out.Reports = append(out.Reports, core.PeerReport{Peer: e.To, Failed: 1})
	}
	return x, t
}

// timeOut fails the calls whose answers are overdue. For each of them it calls backOff, which may delay
// the next try. The job then finds the targets to try again with Table.DueBy.
func (f *inflight[T]) timeOut(now core.Now, caller *peercall.Caller, out *core.Out, backOff func(T, *peercall.Target)) {
	var failed []id.Node
	for x, t := range f.open.DueBy(now.Mono) {
		switch {
		case !t.Call.Pending():
			continue
		case f.failsOnce && slices.Contains(failed, t.Node):
			caller.Dropped(&t.Call, out)
		default:
			failed = append(failed, t.Node)
			caller.Failed(&t.Call, peercall.NoReply, out)
		}
		backOff(x, t)
	}
}
