package admission

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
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

	// fullShards is the number of shards that may use their whole limits at once. If more are busy, each runs a part of its limit.
	// Otherwise a burst that is harmless with four shards would exceed the timeouts of peers with 64.
	fullShards = 4

	// MaxWaiting limits the requests that wait. The servers limit their bytes.
	MaxWaiting = 16384

	// fadeShare is the part of the peak rate that is forgotten in each interval. Half of the peak is left after
	// a second, so a short pause of a node does not make the queue look slow.
	fadeShare = 16
)

// Request is a client's request. *clientop.Request implements it.
type Request interface {
	// Times returns when the request has arrived, until when it may begin, and its deadline.
	Times() (arrived, beginBy, deadline time.Duration)
	// From returns the connection that has sent the request.
	From() clientop.Connection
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
// A request above the limit waits before it has cost anything. So a client that waits for its replies is slowed down. The
// connections take turns, and the requests of each begin in the order of their arrival. Backlog says for how long a request may wait.
//
// Use NewRequestLimiter.
type RequestLimiter[R Request] struct {
	minRunning, maxRunning int // the range of limit
	limit                  int // of load
	running                int

	wantsWindows bool // quiet connections are present
	crowding     crowding

	turns        turns[R]
	waitingSince time.Duration                // since then, some request has always waited for the limit
	sweepAt      time.Duration                // no waiting request must be refused before this time
	busiest      map[clientop.Connection]bool // at the end of the latest interval; immutable

	measuredAt  time.Duration // the end of the latest interval
	ended       int           // requests since measuredAt
	peak        int           // the most requests that have ended in an interval; it fades
	slowest     time.Duration // of the requests that have ended since measuredAt
	lastSlowest time.Duration // the same for the latest interval

	adjustedAt time.Duration // when the limit was last reconsidered
	fast, slow int           // requests that have ended since adjustedAt
}

// NewRequestLimiter returns the limiter of an idle shard. Its limit stays within the given range, and maxRunning wins if it is lower.
func NewRequestLimiter[R Request](minRunning, maxRunning int, node share.Requests) *RequestLimiter[R] {
	return &RequestLimiter[R]{
		minRunning: minRunning, maxRunning: maxRunning, limit: min(IdleRunning, maxRunning),
		turns: turns[R]{lines: map[clientop.Connection]*line[R]{}, widensAt: core.Never, node: node},
	}
}

// load returns what counts against the limit: the shard's running requests, or more while many other shards are busy too. It is 0
// without running requests, so a full shard always has one whose end lets it look again.
func (l *RequestLimiter[R]) load() int {
	return max(l.running, min(l.mostLoad(l.running), l.turns.node.AddRunning(0)/fullShards))
}

// mostLoad returns the load of some requests if all shards run as many.
func (l *RequestLimiter[R]) mostLoad(requests int) int {
	return max(requests, requests*l.turns.node.Shards/fullShards)
}

// peakLoad returns the peak in the unit of the limit.
func (l *RequestLimiter[R]) peakLoad() int {
	if l.turns.node.AddRunning(0) < fullShards*l.running {
		return l.peak // this shard does most of the node's work
	}
	return l.mostLoad(l.peak)
}

func (l *RequestLimiter[R]) isFull() bool {
	return l.mostLoad(l.running) >= l.limit && l.load() >= l.limit // the first check saves reading the node's counter
}

// UseWindows says whether each connection may only run the requests that fit into its window. A short burst is exempt.
func (l *RequestLimiter[R]) UseWindows(yes bool) { l.wantsWindows = yes }

// updateWindows decides whether the windows apply. Each method calls it before it changes the number of requests.
func (l *RequestLimiter[R]) updateWindows(now time.Duration) {
	smallestWindow := max(1, share.Of(minWindow, l.turns.node.Shards))
	l.crowding.advance(now, l.running+l.turns.waiting > smallestWindow)
	// A window would make a burst several times slower. Without one, quiet connections wait for the running requests, but not for long.
	l.turns.setWindows(now, l.wantsWindows && l.crowding.isLasting())
}

// MayBegin reports whether a new request of a connection may begin without waiting.
func (l *RequestLimiter[R]) MayBegin(now time.Duration, from clientop.Connection) bool {
	l.updateWindows(now)
	l.measure(now)
	return !l.isFull() && l.turns.isFirst(from)
}

// Add lets a new request wait and returns CodeOK, or returns the code with which the caller must refuse it.
func (l *RequestLimiter[R]) Add(now time.Duration, r R) contract.Code {
	l.updateWindows(now)
	backlog := l.Backlog(now)
	if backlog.freeFor(r.From()) <= 0 {
		return contract.CodeOverloaded
	}
	arrived, _, deadline := r.Times()
	if code := backlog.judge(r, now+backlog.wait(r.From(), 0, deadline-arrived)); code != contract.CodeOK {
		return code
	}
	if l.turns.waiting == 0 {
		l.waitingSince = now
		l.sweepAt = core.Never
	}
	l.turns.add(r)
	l.planSweep(r)
	return contract.CodeOK
}

// planSweep makes RefuseLate due when a waiting request could not even be answered without any delay.
func (l *RequestLimiter[R]) planSweep(r R) {
	arrived, beginBy, _ := r.Times()
	l.sweepAt = min(l.sweepAt, arrived+Backlog{}.patience(beginBy-arrived)+1)
}

// Next removes the waiting request whose turn it is, if another one may run. With CodeOK the request may begin. Otherwise it has
// waited for too long, and the caller must refuse it with this code. The caller repeats Next until ok is false.
func (l *RequestLimiter[R]) Next(now time.Duration) (r R, code contract.Code, ok bool) {
	l.turns.widensAt = core.Never // unless turns.next finds full windows
	if l.turns.waiting == 0 {
		return r, 0, false
	}
	l.updateWindows(now)
	l.measure(now)
	if l.isFull() {
		return r, 0, false
	}
	if r, ok = l.turns.next(now); !ok {
		// Only windows hold requests back. The shard could do more, so its present rate must not make it refuse any.
		l.waitingSince = now
		return r, 0, false
	}
	return r, l.Backlog(now).judge(r, now), true
}

// Due returns when RefuseLate and Next must be called, or core.Never.
func (l *RequestLimiter[R]) Due() time.Duration {
	if l.turns.waiting == 0 {
		return core.Never
	}
	return min(l.sweepAt, l.turns.widensAt)
}

// RefuseLate removes the requests that have waited for too long, and calls refuse for each.
func (l *RequestLimiter[R]) RefuseLate(now time.Duration, refuse func(R, contract.Code)) {
	if l.turns.waiting == 0 || l.sweepAt > now {
		return
	}
	l.updateWindows(now)
	backlog := l.Backlog(now)
	l.sweepAt = core.Never
	l.turns.removeIf(func(r R) bool {
		if code := backlog.judge(r, now); code != contract.CodeOK {
			refuse(r, code)
			return true
		}
		l.planSweep(r)
		return false
	})
}

// Waiting returns the number of requests that wait.
func (l *RequestLimiter[R]) Waiting() int { return l.turns.waiting }

// AllWaiting returns the requests that wait.
func (l *RequestLimiter[R]) AllWaiting() (all []R) {
	for _, n := range l.turns.order {
		all = append(all, n.waiting...)
	}
	return all
}

// Began records a request of a connection that has begun. It returns whether the connection is quiet or busy.
func (l *RequestLimiter[R]) Began(now time.Duration, from clientop.Connection) core.Traffic {
	l.updateWindows(now)
	l.running++
	l.turns.node.AddRunning(1)
	return l.turns.began(now, from)
}

// Running returns the number of requests that have begun and not finished.
func (l *RequestLimiter[R]) Running() int { return l.running }

// Finished records a request that has ended: the time since it began, and the time that it should have taken at most.
// With a target of 0 the request shows that requests end, but not that they are fast. It returns the same as Began.
func (l *RequestLimiter[R]) Finished(now time.Duration, from clientop.Connection, took, target time.Duration) core.Traffic {
	l.updateWindows(now)
	l.running--
	l.turns.node.AddRunning(-1)
	l.ended++
	l.slowest = max(l.slowest, took)
	switch {
	case target == 0:
	case took <= target:
		l.fast++
	default:
		l.slow++
	}
	return l.turns.finished(now, from, took)
}

// measure ends the current interval when it is over.
func (l *RequestLimiter[R]) measure(now time.Duration) {
	since := now - l.measuredAt
	if since < interval {
		return
	}
	stuck := l.ended == 0 && l.load() >= 2*MinRunning
	left := max(0, fadeShare-int(since/interval))
	l.peak = max(l.peak*left/fadeShare, int(int64(l.ended)*int64(interval)/int64(since)))
	l.measuredAt, l.ended, l.slowest, l.lastSlowest = now, 0, 0, l.slowest
	l.adjust(now, stuck)
	l.limit = min(l.limit, max(IdleRunning, l.peakLoad(), 2*l.load()), l.maxRunning)
	l.busiest = l.turns.busiest()
	l.turns.forgetIdle(now)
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
		l.limit = max(l.minRunning, min(l.limit, l.load())/2)
	} else {
		l.limit += l.limit / 4
	}
	l.adjustedAt, l.fast, l.slow = now, 0, 0
}

// Backlog returns what decides about new requests at present.
func (l *RequestLimiter[R]) Backlog(now time.Duration) Backlog {
	b := Backlog{Free: MaxWaiting - l.turns.waiting, slowest: max(l.slowest, l.lastSlowest)}
	if l.turns.waiting > 0 {
		b.waiting = l.turns.waiting
		b.connections = len(l.turns.order)
		b.busiest = l.busiest
		b.lasted = now - l.waitingSince
		b.peak = l.peak
	}
	return b
}
