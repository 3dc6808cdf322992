package admission

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// interval is the time between two measurements: several times the time that a request
	// should take.
	interval = 100 * time.Millisecond

	// minEnded is the number of ended requests that a decision about the limit needs.
	minEnded = 16

	// maxIntervals is the number of intervals after which fewer than minEnded are enough.
	maxIntervals = 10

	// MinRunning is the smallest limit of running requests. It keeps a shard busy during round
	// trips and flushes of some milliseconds.
	MinRunning = 32

	// IdleRunning is the limit with which an idle shard meets a burst. Busy peers answer so many requests
	// well within their timeout.
	IdleRunning = 128

	// MaxWaiting limits the requests that wait. The servers limit their bytes.
	MaxWaiting = 16384

	// fadeShare is the part of the peak rate that is forgotten in each interval. Half of the peak is left after
	// a second, so a short pause of a node does not make the queue look slow.
	fadeShare = 16
)

// Request is a client's request. *core.Request implements it.
type Request interface {
	// Times returns when the request has arrived, until when it may begin, and its deadline.
	Times() (arrived, beginBy, deadline time.Duration)
}

// RequestLimiter decides which client requests a shard runs, so that it answers them in time.
// A node that begins all requests makes each wait for all others. The answers then come too
// late and the clients repeat their requests, so the node works at full load and achieves
// nothing.
//
// If fewer than a quarter of the ended requests took at most their target time, too many run at
// once. The limit becomes half of the number that runs. It grows by a quarter per interval
// while the requests are fast. A quarter is enough, because a slow peer may delay all requests
// that need it. A limit that is not used falls back to IdleRunning, or to the number of requests that
// end in an interval.
//
// A request above the limit waits, in the order of arrival and before it has cost anything. So a client
// that waits for its replies is slowed down. Backlog says for how long a request may wait.
//
// Use NewRequestLimiter.
type RequestLimiter[R Request] struct {
	minRunning, maxRunning int // the range of limit
	limit                  int // of running requests
	running                int

	waiting      []R           // oldest first
	waitingSince time.Duration // since then, waiting was never empty
	sweepAt      time.Duration // no request in waiting must be refused before this time

	measuredAt  time.Duration // the end of the latest interval
	ended       int           // requests since measuredAt
	peak        int           // the most requests that have ended in an interval; it fades
	slowest     time.Duration // of the requests that have ended since measuredAt
	lastSlowest time.Duration // the same for the latest interval

	adjustedAt time.Duration // when the limit was last reconsidered
	fast, slow int           // requests that have ended since adjustedAt
}

// NewRequestLimiter returns the limiter of an idle shard. Its limit stays within the given range, and maxRunning wins if it is lower.
func NewRequestLimiter[R Request](minRunning, maxRunning int) *RequestLimiter[R] {
	return &RequestLimiter[R]{minRunning: minRunning, maxRunning: maxRunning, limit: min(IdleRunning, maxRunning)}
}

// MayBegin reports whether a new request may begin without waiting.
func (l *RequestLimiter[R]) MayBegin(now time.Duration) bool {
	l.measure(now)
	return len(l.waiting) == 0 && l.running < l.limit
}

// Add lets a new request wait and returns CodeOK, or returns the code with which the caller must refuse it.
func (l *RequestLimiter[R]) Add(now time.Duration, r R) core.Code {
	backlog := l.Backlog(now)
	if len(l.waiting) >= MaxWaiting {
		return core.CodeOverloaded
	}
	arrived, _, deadline := r.Times()
	if code := backlog.judge(r, now+backlog.wait(0, deadline-arrived)); code != core.CodeOK {
		return code
	}
	if len(l.waiting) == 0 {
		l.waitingSince, l.sweepAt = now, core.Never
	}
	l.keep(r)
	return core.CodeOK
}

// keep appends a request to those that wait. It is swept at the latest when it could not even be answered without any delay.
func (l *RequestLimiter[R]) keep(r R) {
	arrived, beginBy, _ := r.Times()
	l.waiting = append(l.waiting, r)
	l.sweepAt = min(l.sweepAt, arrived+Backlog{}.patience(beginBy-arrived)+1)
}

// Next removes the first waiting request, if another one may run. With CodeOK the request may begin. Otherwise it has
// waited for too long, and the caller must refuse it with this code.
func (l *RequestLimiter[R]) Next(now time.Duration) (r R, code core.Code, ok bool) {
	if len(l.waiting) == 0 {
		return r, 0, false
	}
	if l.measure(now); l.running >= l.limit {
		return r, 0, false
	}
	r = l.waiting[0]
	clear(l.waiting[:1])
	l.waiting = l.waiting[1:]
	return r, l.Backlog(now).judge(r, now), true
}

// Due returns when RefuseLate must be called, or core.Never.
func (l *RequestLimiter[R]) Due() time.Duration {
	if len(l.waiting) == 0 {
		return core.Never
	}
	return l.sweepAt
}

// RefuseLate removes the requests that have waited for too long, and calls refuse for each.
func (l *RequestLimiter[R]) RefuseLate(now time.Duration, refuse func(R, core.Code)) {
	if l.Due() > now {
		return
	}
	backlog, all := l.Backlog(now), l.waiting
	l.waiting, l.sweepAt = all[:0], core.Never
	for _, r := range all {
		if code := backlog.judge(r, now); code != core.CodeOK {
			refuse(r, code)
		} else {
			l.keep(r)
		}
	}
	clear(all[len(l.waiting):])
}

// Waiting returns the requests that wait. The caller must not change or keep the slice.
func (l *RequestLimiter[R]) Waiting() []R { return l.waiting }

// Began records a request that has begun.
func (l *RequestLimiter[R]) Began() { l.running++ }

// Running returns the number of requests that have begun and not finished.
func (l *RequestLimiter[R]) Running() int { return l.running }

// Finished records a request that has ended: the time since it began, and the time that it should have taken at most.
// With a target of 0 the request shows that requests end, but not that they are fast.
func (l *RequestLimiter[R]) Finished(took, target time.Duration) {
	l.running--
	l.ended++
	l.slowest = max(l.slowest, took)
	switch {
	case target == 0:
	case took <= target:
		l.fast++
	default:
		l.slow++
	}
}

// measure ends the current interval when it is over.
func (l *RequestLimiter[R]) measure(now time.Duration) {
	since := now - l.measuredAt
	if since < interval {
		return
	}
	stuck := l.ended == 0 && l.running >= 2*MinRunning
	left := max(0, fadeShare-int(since/interval))
	l.peak = max(l.peak*left/fadeShare, int(int64(l.ended)*int64(interval)/int64(since)))
	l.measuredAt, l.ended, l.slowest, l.lastSlowest = now, 0, 0, l.slowest
	l.adjust(now, stuck)
	l.limit = min(l.limit, max(IdleRunning, l.peak, 2*l.running), l.maxRunning)
}

// adjust sets the limit by the requests that have ended since the last adjustment. stuck means
// that none has ended although many run.
func (l *RequestLimiter[R]) adjust(now time.Duration, stuck bool) {
	ended := l.fast + l.slow
	stuck = stuck && ended == 0
	if ended < minEnded && !stuck && now-l.adjustedAt < maxIntervals*interval {
		return // too few to decide
	}
	if stuck || ended >= minEnded && 4*l.fast < ended {
		l.limit = max(l.minRunning, min(l.limit, l.running)/2)
	} else {
		l.limit += l.limit / 4
	}
	l.adjustedAt, l.fast, l.slow = now, 0, 0
}

// Backlog returns what decides about new requests at present.
func (l *RequestLimiter[R]) Backlog(now time.Duration) Backlog {
	b := Backlog{Free: MaxWaiting - len(l.waiting), slowest: max(l.slowest, l.lastSlowest)}
	if len(l.waiting) > 0 {
		b.waiting, b.lasted, b.peak = len(l.waiting), now-l.waitingSince, l.peak
	}
	return b
}
