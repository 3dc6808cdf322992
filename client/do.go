package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxDoublings limits how often the time of an attempt doubles. From 1 ms it then reaches the longest timeout.
const maxDoublings = 16

// do runs a request and returns the reply that ends it. The reply has the type that the
// request's operation expects. After an error it is nil, or has the failure.
func (c *Client) do(ctx context.Context, r *request) (*dynamov1.Reply, error) {
	if err := r.check(); err != nil {
		return nil, calls.NotExecuted(&r.Request, err.Kind, err.Detail)
	}
	if c.ctx.Err() != nil || ctx.Err() != nil {
		return nil, c.ended(ctx, r)
	}
	r.trace = traceOf(ctx)
	r.deadline = time.Now().Add(c.timeout(r))
	if d, ok := ctx.Deadline(); ok && d.Before(r.deadline) {
		r.deadline = d
	}
	defer r.timer.Stop()
	c.sendNext(r)
	for {
		if r.pausing && r.noMajority != nil { // no node is left, and a cut rarely ends within a timeout
			return nil, failed(r, r.noMajority)
		}
		if r.pausing {
			if why := c.topology.Load().replaced(r); why != nil {
				return nil, inOtherCluster(r, why)
			}
		}
		r.timer.Reset(time.Until(earlier(r.next, r.deadline)))
		select {
		case a := <-r.answers:
			r.unanswered--
			if a == r.latest {
				r.latest = nil
			}
			r.noteAnswer(a)
			if r.superseded != nil && r.series.Accepts(r.superseded.number) { // the later attempts were not executed
				return r.superseded.reply, nil
			}
			if ended, err := c.handleAnswer(r, a); ended {
				c.awaitLatest(ctx, r)
				return a.reply, err
			}
		case <-r.timer.C:
			now := time.Now()
			if !now.Before(r.deadline) {
				r.avoid(r.tried...)
				return nil, c.ended(ctx, r)
			}
			c.handleTimer(r, now)
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				r.avoid(r.tried...)
			}
			return nil, c.ended(ctx, r)
		case <-c.ctx.Done():
			return nil, c.ended(ctx, r)
		}
	}
}

// awaitLatest waits while the node that was asked last may still begin a write for which another one has answered.
// Otherwise it could replace what the caller writes next.
func (c *Client) awaitLatest(ctx context.Context, r *request) {
	if r.latest == nil || !r.Op.IsWrite() || r.Hedged {
		return
	}
	r.timer.Reset(time.Until(r.latest.beginBy))
	for {
		select {
		case a := <-r.answers:
			r.noteAnswer(a)
			if r.unanswered--; a == r.latest && r.series.QuietAt == 0 {
				return
			}
		case <-r.timer.C:
			return
		case <-ctx.Done():
			return
		case <-c.ctx.Done():
			return
		}
	}
}

// sendNext sends the request to the next node. If no node is left, it waits for the answers
// of those that were asked. If none of these is open either, it starts again after a pause.
func (c *Client) sendNext(r *request) {
	if c.mustWait(r) {
		return
	}
	for r.unanswered < maxOpen {
		n := c.pick(r)
		if n == nil {
			break
		}
		r.tried = append(r.tried, n)
		a := r.attempt(n)
		if !n.throttleFor(r).allows(time.Since(c.created), rand.Float64()) {
			r.unanswered++
			a.throttled = true
			a.answer(throttledReply(r.Op), nil)
			r.pausing, r.next = false, r.deadline
			return
		}
		next := time.Now().Add(c.attemptTimeout(r))
		a.beginBy = earlier(next.Add(-c.spareForRetry(r)), r.deadline)
		if r.once || r.Hedged { // no other node is asked, or only one copy can take effect
			a.beginBy = r.deadline
		}
		if r.isInSeries() {
			a.number = r.series.Send(a.beginBy.Sub(c.created))
		}
		if r.last = n.put(a); r.last == nil {
			r.unanswered++
			r.pausing, r.timedOut, r.next, r.latest = false, false, next, a
			return
		}
		if r.isInSeries() {
			r.series.NotExecuted(a.number)
		}
	}
	if r.unanswered == 0 {
		r.pause(unreachableBackoff())
		return
	}
	r.pausing, r.next = false, r.deadline
}

// timeout returns the time limit of a request. Writes of large values get more time, unless the
// request sets its own limit. The time to wait comes on top.
func (c *Client) timeout(r *request) time.Duration {
	usual := c.cfg.Timeout
	if r.Op.IsList() {
		usual = max(usual, listTimeout)
	}
	return min(cmp.Or(r.Timeout, usual+id.TransferTime(r.valueBytes()))+r.waits(), maxTimeout)
}

// attemptTimeout returns the time that a node has to answer before the client also asks the
// next one. Large values get more time, because to send them twice would delay them further. So does a write that was
// late, because all nodes may be as slow.
func (c *Client) attemptTimeout(r *request) time.Duration {
	if r.Op.IsList() {
		return max(c.cfg.AttemptTimeout, listAttempt)
	}
	if r.Op.Base() == clientop.OpRange { // a node may need half of the timeout for a page; asking a second one earlier doubles the work
		return max(c.cfg.AttemptTimeout, c.timeout(r)/2)
	}
	if r.Hedged {
		return hedgeAfter << r.unanswered
	}
	return (c.cfg.AttemptTimeout+id.TransferTime(r.valueBytes()))<<min(r.late, maxDoublings) + r.waits()
}

// pause delays the next attempt.
func (r *request) pause(p backoff.Policy) {
	r.pauses++
	d, _ := p.Delay(r.pauses, rand.New(rand.NewPCG(rand.Uint64(), 0)))
	r.pausing, r.next = true, time.Now().Add(d)
}

// handleTimer sends the next attempt when a pause is over or when no node has answered in
// time.
func (c *Client) handleTimer(r *request, now time.Time) {
	if r.pausing {
		r.tried = r.tried[:0]
		c.sendNext(r)
		return
	}
	if r.Hedged || r.waitsQuiet { // the node is not late, and a lock must not wait for the budget
		r.waitsQuiet = false
		c.sendNext(r)
		return
	}
	if !r.timedOut {
		r.timedOut = true
		signal(c.doubts)
		r.tried[len(r.tried)-1].recordTimeout(now, c.cfg.AttemptTimeout)
	}
	if r.once {
		r.next = r.deadline
		return
	}
	if c.budgetFor(r).spend(r) {
		c.sendNext(r)
		return
	}
	r.next = now.Add(budgetWait)
}

// handleAnswer processes the answer to an attempt and reports whether it ends the request.
// If it does and err is nil, the attempt's reply is the result.
func (c *Client) handleAnswer(r *request, a *attempt) (ended bool, err error) {
	if a.err != nil {
		r.last = a.err
		r.possiblyExecuted = r.possiblyExecuted || !a.sent.IsZero()
		if r.mustNotRepeat() {
			return true, lost(r)
		}
		if !errors.Is(a.err, errExpired) {
			c.sendNext(r)
		}
		return false, nil
	}
	f := a.reply.GetFailure()
	if !a.throttled {
		a.node.throttleFor(r).answered(time.Since(c.created), f.GetReason() == dynamov1.Reason_REASON_OVERLOADED)
	}
	r.avoidFailed(a.node, f)
	if f == nil {
		if !answers(a.reply, r.Op) {
			return true, malformed(r, errors.New("the reply has the type of another operation"))
		}
		if r.holdsBack(a) {
			if r.latest == nil || r.timedOut {
				c.sendNext(r)
			}
			return false, nil
		}
		c.budgetFor(r).earn(r)
		return true, nil
	}
	r.failureID, r.breakerOpen = f.RequestId, len(f.OpenBreakers) > 0
	r.possiblyExecuted = r.possiblyExecuted || f.Outcome != dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN
	r.stale = r.stale || f.Reason == dynamov1.Reason_REASON_STALE
	if !r.mustNotRepeat() && c.retries(r, a, f) {
		r.last = errors.New(f.Message)
		return false, nil
	}
	c.budgetFor(r).earn(r)
	return true, failed(r, f)
}

// avoidFailed avoids a node whose answer shows that it cannot decide guarded requests. If it has decided this one, the
// nodes that were asked before it are avoided. f is nil after a success.
func (r *request) avoidFailed(n *node, f *dynamov1.Failure) {
	switch reason := f.GetReason(); {
	case f == nil, reason == dynamov1.Reason_REASON_CONDITION_FAILED:
		r.avoid(r.tried[:max(0, slices.Index(r.tried, n))]...)
	case reason == dynamov1.Reason_REASON_NO_MAJORITY, reason == dynamov1.Reason_REASON_TIMEOUT,
		reason == dynamov1.Reason_REASON_NOT_READY, reason == dynamov1.Reason_REASON_STOPPED,
		reason == dynamov1.Reason_REASON_WRONG_CLOCK:
		r.avoid(n)
	}
}

// mustNotRepeat reports whether a node may have executed a write that must not be executed twice.
func (r *request) mustNotRepeat() bool { return r.once && r.possiblyExecuted }

// retries reports whether the request continues after a failure, and prepares its next
// attempt.
func (c *Client) retries(r *request, a *attempt, f *dynamov1.Failure) bool {
	switch f.Reason {
	case dynamov1.Reason_REASON_NOT_READY, dynamov1.Reason_REASON_STOPPED, dynamov1.Reason_REASON_WRONG_CLOCK:
		c.sendNext(r)
		return true
	case dynamov1.Reason_REASON_NO_MAJORITY:
		// Another node may be on the larger side of a cut. A refusal costs a node little, so this needs no budget.
		r.noMajority = f
		c.sendNext(r)
		return true
	case dynamov1.Reason_REASON_QUORUM, dynamov1.Reason_REASON_STALE:
		if f.Reason == dynamov1.Reason_REASON_STALE && r.mayBeginLater(a) {
			// The node has searched only for the time in which the write could begin.
			r.late++
			return r.backsOff()
		}
		if isFallbacksOnly(f) && r.BeforeWrite {
			return false // the write needs the time that a wait for the owners would take
		}
		// Another coordinator may reach replicas that this one cannot.
		if r.unanswered == 0 && !r.askedAnother && (c.topology.Load().needsOtherDatacentre() || c.budgetFor(r).spend(r)) {
			r.askedAnother = true
			c.sendNext(r)
		}
		return r.unanswered > 0
	case dynamov1.Reason_REASON_TIMEOUT:
		if !r.mayBeginLater(a) {
			return false
		}
		// Only the time to begin was over. The next attempt takes the place of one that could have waited, so it
		// costs no budget.
		r.late++
		if time.Now().Before(a.beginBy) { // the node is busy, and each attempt begins at the end of its queue
			r.late++
		}
		return r.backsOff()
	case dynamov1.Reason_REASON_OVERLOADED:
		return r.backsOff() && (r.unanswered > 0 || c.budgetFor(r).spend(r))
	default:
		return false
	}
}

// mayBeginLater reports whether an attempt at a write had a limited time to begin, and has ended before its timeout.
func (r *request) mayBeginLater(a *attempt) bool {
	return r.Op.IsWrite() && time.Since(a.sent) < a.timeout
}

// backsOff reports whether the request continues with its open attempts, or else after a pause.
func (r *request) backsOff() bool {
	if r.unanswered > 0 {
		return true
	}
	r.pause(overloadBackoff())
	return r.next.Before(r.deadline)
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
