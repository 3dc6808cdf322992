package client

import (
	"slices"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/calls"
)

// The attempts at a write of an ordinary key follow the rules of package retry.

// isInSeries reports whether the request is a write of an ordinary key that may be retried.
func (r *request) isInSeries() bool { return r.Op.IsWrite() && !r.Op.IsGuarded() && !r.once }

// spareForRetry returns how long before the end of its AttemptTimeout a write must begin. A retry after a broken connection waits
// until then, so an AttemptTimeout near the Timeout would leave it no time.
func (c *Client) spareForRetry(r *request) time.Duration {
	if r.late > 0 {
		return 0
	}
	return max(0, c.cfg.AttemptTimeout-c.cfg.Timeout/2)
}

// mustWait reports whether the next attempt must wait, and then sets the time for it.
func (c *Client) mustWait(r *request) bool {
	if r.series.IsExhausted() {
		r.pausing, r.next = false, r.deadline
		return true
	}
	if r.series.QuietAt == 0 {
		return false
	}
	quietAt := c.created.Add(r.series.QuietAt)
	if r.waitsQuiet = time.Now().Before(quietAt); r.waitsQuiet {
		r.pausing, r.next = false, quietAt
	}
	return r.waitsQuiet
}

// noteAnswer tells the series of a write how an attempt has ended.
func (r *request) noteAnswer(a *attempt) {
	f := a.reply.GetFailure()
	switch {
	case a.number == 0:
	case a.err != nil && a.sent.IsZero(), f.GetOutcome() == dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN:
		r.series.NotExecuted(a.number)
	case a.err == nil && f.GetReason() != dynamov1.Reason_REASON_STOPPED:
		r.series.Ended(a.number)
	}
}

// holdsBack reports whether the success of an attempt must not end the write. The attempt's node may then be asked again.
func (r *request) holdsBack(a *attempt) bool {
	if r.Attempt == 0 || r.series.Accepts(a.number) {
		return false
	}
	r.superseded, r.possiblyExecuted = a, true
	r.late++ // the other nodes may be as slow
	if i := slices.Index(r.tried, a.node); i >= 0 && len(r.tried) > 1 {
		r.tried = slices.Delete(r.tried, i, i+1)
	}
	return true
}

// attemptsOf returns what the attempts at a write may have left, apart from its context.
func (c *Client) attemptsOf(r *request, succeeded bool) calls.Attempts {
	latest := r.series.Latest
	a := calls.Attempts{Latest: latest, Abandoned: latest > 1 || latest == 1 && !succeeded}
	if r.series.QuietAt != 0 {
		a.QuietAt = c.created.Add(r.series.QuietAt)
	}
	return a
}
