package admission

import "time"

const (
	// interval is the time between two measurements: several times the time that a request
	// should take. It is also the longest time that a request should wait before it begins.
	interval = 100 * time.Millisecond

	// minEnded is the number of ended requests that a decision about the limit needs.
	minEnded = 16

	// maxIntervals is the number of intervals after which fewer than minEnded are enough.
	maxIntervals = 10

	// MinRunning is the smallest limit, for the requests that run and for those that wait. It
	// keeps a shard busy during round trips and flushes of some milliseconds.
	MinRunning = 32
)

// RequestLimiter decides which client requests a shard runs, so that it answers them in time.
// A node that begins all requests makes each wait for all others. The answers then come too
// late and the clients repeat their requests, so the node works at full load and achieves
// nothing.
//
// If fewer than a quarter of the ended requests took at most the target time, too many run at
// once. The limit becomes half of the number that runs. It grows by a quarter per interval
// while the requests are fast. A quarter is enough, because a slow peer may delay all requests
// that need it. Without an overload a slow peer takes no capacity from other requests, because
// there is no limit.
//
// A request above the limit waits, before it has cost anything. At most as many wait as end
// within one interval. Further ones are refused at once, because they would wait for longer.
// So some more clients than the shard can serve at once are served after a short wait.
//
// Use NewRequestLimiter.
type RequestLimiter struct {
	target     time.Duration // of a request, from its beginning to its answer
	maxRunning int           // the highest limit, also for waiting requests
	limit      int           // of running requests; maxRunning if there is no overload

	measuredAt    time.Duration // the end of the latest interval
	ended         int           // requests since measuredAt
	lastEnded     int           // within the latest interval
	previousEnded int           // within the interval before

	adjustedAt time.Duration // when the limit was last reconsidered
	fast, slow int           // requests that have ended since adjustedAt
}

// Decision is what happens to a client's request.
type Decision uint8

// The decisions.
const (
	Begin  Decision = iota
	Wait            // the limit of running requests is reached
	Refuse          // the limit of waiting requests is reached too
)

// NewRequestLimiter returns a limiter that never lets more than maxRunning requests run.
// Before an overload that is its limit.
func NewRequestLimiter(target time.Duration, maxRunning int) *RequestLimiter {
	return &RequestLimiter{target: target, maxRunning: maxRunning, limit: maxRunning}
}

// Late reports whether a request should not begin any more, because it has waited for more
// than half of its time. It would need a quick answer from nodes that have just kept it
// waiting.
func Late(now, arrived, deadline time.Duration) bool {
	return deadline <= now || now-arrived > deadline-now
}

// LateAt returns when Late becomes true for a request that has not begun.
func LateAt(arrived, deadline time.Duration) time.Duration {
	return arrived + max(0, deadline-arrived)/2 + 1
}

// Admit decides about a new request while others run and wait.
func (l *RequestLimiter) Admit(now time.Duration, running, waiting int) Decision {
	l.measure(now, running)
	switch {
	case waiting == 0 && running < l.limit:
		return Begin
	case waiting < l.maxWaiting():
		return Wait
	}
	return Refuse
}

// MayBegin reports whether the first waiting request may begin while others run.
func (l *RequestLimiter) MayBegin(now time.Duration, running int) bool {
	l.measure(now, running)
	return running < l.limit
}

// Finished records a request that has ended: the time since it began, and whether it asked
// other nodes. A request without other nodes shows that requests end, but not that they are
// fast.
func (l *RequestLimiter) Finished(took time.Duration, remote bool) {
	l.ended++
	switch {
	case !remote:
	case took <= l.target:
		l.fast++
	default:
		l.slow++
	}
}

// measure ends the current interval when it is over.
func (l *RequestLimiter) measure(now time.Duration, running int) {
	since := now - l.measuredAt
	if since < interval {
		return
	}
	stuck := l.ended == 0 && running >= 2*MinRunning
	l.previousEnded, l.lastEnded = l.lastEnded, int(int64(l.ended)*int64(interval)/int64(since))
	l.measuredAt, l.ended = now, 0
	l.adjust(now, running, stuck)
}

// adjust sets the limit by the requests that have ended since the last adjustment. stuck means
// that none has ended although many run.
func (l *RequestLimiter) adjust(now time.Duration, running int, stuck bool) {
	ended := l.fast + l.slow
	stuck = stuck && ended == 0
	if ended < minEnded && !stuck && now-l.adjustedAt < maxIntervals*interval {
		return // too few to decide
	}
	if stuck || ended >= minEnded && 4*l.fast < ended {
		l.limit = max(MinRunning, min(l.limit, running)/2)
	} else {
		l.limit = min(l.maxRunning, l.limit+l.limit/4)
	}
	l.adjustedAt, l.fast, l.slow = now, 0, 0
}

// maxWaiting returns how many requests may wait. It uses the better one of two intervals, so
// that a short pause of the process does not lower it.
func (l *RequestLimiter) maxWaiting() int {
	return min(l.maxRunning, max(MinRunning, l.lastEnded, l.previousEnded))
}

// Capacity returns how many new requests are accepted at once while others run and wait.
func (l *RequestLimiter) Capacity(running, waiting int) int {
	return max(0, l.limit-running) + max(0, l.maxWaiting()-waiting)
}

// Limit returns how many requests may run.
func (l *RequestLimiter) Limit() int { return l.limit }
