package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// task is what a request does at present. Each task is a type with a file of its own. A task never starts another one and
// never frees its request: it returns an outcome, and request.run acts on that.
type task interface {
	// begin does the first work of the task. Most tasks ask their first nodes here.
	begin(now core.Now, out *core.Out) outcome
	// settle decides the task if it can, and asks further nodes if that is needed.
	settle(now core.Now, out *core.Out) outcome
	// stop frees what the task holds. The task is not used after it.
	stop()

	// message returns what a peer is to be asked, and how many bytes the question or its answer may have.
	message(now core.Now, p *peer) (m core.Message, bytes int)
	// answered takes the answer of a peer, unless that is a refusal.
	answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome
	// refused takes a refusal, and reports whether the call has failed by it.
	refused(now core.Now, p *peer, m *core.Refused) (failed bool)
	// notSent takes a question that never left this node.
	notSent(e *core.Envelope)
	// durable is called when this node's own part is on its disk.
	durable()
	// relayout goes on by other layouts.
	relayout(now core.Now, out *core.Out) outcome

	// due returns the Mono at which the task has something to do by itself, or core.Never.
	due() time.Duration
	// tick is called when that time, or the time of a call, has come.
	tick(now core.Now, out *core.Out) outcome
	// expire ends the request at its deadline.
	expire(now core.Now, out *core.Out) outcome
}

// defaults has the methods that most tasks do not need.
type defaults struct{}

func (defaults) stop()                                       {}
func (defaults) refused(core.Now, *peer, *core.Refused) bool { return true }
func (defaults) notSent(*core.Envelope)                      {}
func (defaults) durable()                                    {}
func (defaults) relayout(core.Now, *core.Out) outcome        { return then(wait) }
func (defaults) due() time.Duration                          { return core.Never }
func (defaults) tick(core.Now, *core.Out) outcome            { return then(settle) }

// step is what a request does next.
type step uint8

const (
	wait           step = iota // The task waits for an answer, the disk or a timer.
	settle                     // Something has changed, and the task looks at its votes again.
	route                      // The request chooses its first task.
	restart                    // The request voids its questions, and chooses its first task again.
	gather                     // The request asks the members that have hints, before it reads.
	read                       // The request reads a quorum.
	readIfPossible             // A write reads a quorum, and goes on without one if that takes too long.
	search                     // The request asks all members for what its client has seen.
	repair                     // A get brings owners up to date.
	complete                   // A get stores the tombstone that it has found at enough nodes.
	awaitClock                 // The request has found a TTL, and waits until this node has compared its clock.
	write                      // This node mints the version and replicates it.
	forward                    // Another node executes the write.
	readRows                   // The request reads a range of a collection, or its changes.
	readPage                   // A list or range goes on after it has gathered hints.
	finish                     // The request ends.
)

// outcome is what a task has reached, and what follows it.
type outcome struct {
	next step
	// result goes with finish and complete. The client gets it, unless it has its answer already.
	result clientop.Result
	// votes goes with search. It has the votes of the read before it.
	votes quorum.Tally
	// read goes with write. It says how the read before it has ended, and is Undecided if there was none.
	read quorum.Verdict
	// owners goes with forward. It has the nodes to ask, or is empty if all owners are asked.
	owners []peer
	// after goes with gather. It is the step that follows.
	after step
	// list goes with readPage, and with a gather before it.
	list *listing
}

func then(next step) outcome                    { return outcome{next: next} }
func finishWith(result clientop.Result) outcome { return outcome{next: finish, result: result} }

// run follows outcomes until the request waits or ends. It has all transitions between tasks.
func (r *request) run(now core.Now, o outcome, out *core.Out) {
	for {
		switch o.next {
		case wait:
			r.arm()
			return
		case settle:
			o = r.task.settle(now, out)
		case route:
			o = r.route(now, out)
		case restart:
			r.renew()
			o = r.route(now, out)
		case gather:
			o = r.start(now, &gathering{r: r, after: o.after, list: o.list}, out)
		case read:
			o = r.start(now, newReading(r, core.Never), out)
		case readIfPossible:
			o = r.start(now, newOptionalReading(now, r), out)
		case search:
			o = r.start(now, newSearching(r, o.votes), out)
		case repair:
			o = r.start(now, newRepairing(r), out)
		case complete:
			o = r.start(now, &completing{r: r, answer: o.result}, out)
		case awaitClock:
			o = r.start(now, &awaitingClock{r: r}, out)
		case write:
			o = r.start(now, newWriting(r, o.read), out)
		case forward:
			o = r.start(now, newForwarding(r, o.owners), out)
		case readRows:
			o = r.start(now, r.rowsTask(), out)
		case readPage:
			o = r.start(now, o.list, out)
		case finish:
			r.finish(now, o.result, out)
			return
		}
	}
}

// start replaces the task of the request.
func (r *request) start(now core.Now, t task, out *core.Out) outcome {
	if r.task != nil {
		r.task.stop()
	}
	r.task = t
	return t.begin(now, out)
}

// route returns the first step of a client's request, by the present view.
func (r *request) route(now core.Now, out *core.Out) outcome {
	if r.readsRows() {
		r.partition = r.c.view.ReadLayout().At(r.Position())
		r.each = false
		return then(readRows)
	}
	owned := r.locate(now, out)
	wanted := r.Options.W
	if r.Op == clientop.OpGet {
		wanted = r.Options.R
	}
	switch {
	case wanted > r.c.view.ReadLayout().OwnerCount():
		return finishWith(clientop.Result{Code: contract.CodeQuorum, Outcome: clientop.NotWritten, Required: wanted})
	case r.Op == clientop.OpGet:
		return r.afterHolders(now, read)
	case r.IsLate(now.Mono, now.Resumed):
		return finishWith(r.lateResult(now))
	case !owned && !r.standsIn:
		return then(forward)
	}
	switch earlier := r.earlierOwners(); {
	case len(earlier) > 0:
		r.forwards.handover = handedOver
		r.own.State = quorum.Idle
		return outcome{next: forward, owners: earlier}
	case r.mustRead():
		return r.afterHolders(now, read)
	case r.repeat() != clientop.NoRepeat:
		// Another owner may have the version of the first try. If this node minted a second one, a write that has seen
		// only one of them would leave the other in place.
		return then(readIfPossible)
	case types.AreIncomplete(r.Counts): // this owner may have missed the amounts that the context leaves out
		return then(readIfPossible)
	}
	return then(write)
}

// readsRows reports whether a request reads many rows of a collection.
func (r *request) readsRows() bool { return r.Op == clientop.OpRange || r.Op == clientop.OpWatch }

func (r *request) rowsTask() task {
	if r.Op == clientop.OpWatch {
		return r.watchTask()
	}
	return &listing{r: r, options: r.List.Bounded()}
}

// spare has tasks of one type that have stopped, so that requests do not allocate their tasks.
type spare[T any] []*T

// take returns a task with this content.
func (s *spare[T]) take(content T) *T {
	if len(*s) == 0 {
		*s = append(*s, new(T))
	}
	t := (*s)[len(*s)-1]
	*s, *t = (*s)[:len(*s)-1], content
	return t
}

// keep clears a task, and keeps it for the next request.
func (s *spare[T]) keep(t *T) {
	*t = *new(T)
	*s = append(*s, t)
}

// spares has the spare tasks of a coordinator, for the types that most requests need.
type spares struct {
	reading    spare[reading]
	repairing  spare[repairing]
	writing    spare[writing]
	forwarding spare[forwarding]
}
