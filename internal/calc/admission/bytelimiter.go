package admission

import (
	"math"
	"slices"
	"time"
)

// A reservation is overdue after minLease, and leasePerMiB later for each MiB. Its work may wait for a failed node or a held key, and
// must not stop all other large work meanwhile. So nobody waits for long on another node, and there is no deadlock. But a slow disk
// makes all work overdue, so that has a limit of the same size. Beyond it, one piece of work begins at a time.
const (
	minLease    = 500 * time.Millisecond
	leasePerMiB = 60 * time.Millisecond
)

// ByteLimiter limits the memory of running work. The other work waits in the order of its arrival. One piece of work may always run,
// however large it is. T names the work.
type ByteLimiter[T any] struct {
	limit        int            // bytes
	held         int            // bytes of running
	overdue      int            // bytes of the reservations that have left running, and have not ended
	running      []*Reservation // oldest first; the first one has not ended
	waiting      []byteWaiter[T]
	waitingBytes int
}

// Reservation is the memory of one piece of work.
type Reservation struct {
	bytes   int           // 0: it has ended or is overdue
	overdue int           // its bytes from until on; 0: it has ended
	until   time.Duration // Mono
}

type byteWaiter[T any] struct {
	work   T
	bytes  int
	lateAt time.Duration // Mono
}

// NewByteLimiter returns a limiter for so many bytes.
func NewByteLimiter[T any](limit int) *ByteLimiter[T] { return &ByteLimiter[T]{limit: limit} }

// TryReserve reserves a positive number of bytes. It returns nil if there are too few, or if other work waits.
func (l *ByteLimiter[T]) TryReserve(now time.Duration, bytes int) *Reservation {
	l.expire(now)
	if len(l.waiting) > 0 || !l.fits(bytes) {
		return nil
	}
	return l.reserve(now, bytes)
}

// Wait lets work wait for a positive number of bytes, until Next returns it. It gets none from the Mono lateAt on.
func (l *ByteLimiter[T]) Wait(work T, bytes int, lateAt time.Duration) {
	l.waiting = append(l.waiting, byteWaiter[T]{work, bytes, lateAt})
	l.waitingBytes += bytes
}

// Next returns work that no longer waits, with its reservation. That is nil if the work is late. ok is false if all must wait.
func (l *ByteLimiter[T]) Next(now time.Duration) (work T, r *Reservation, ok bool) {
	if len(l.waiting) == 0 || l.Due() > now {
		return work, nil, false
	}
	l.expire(now)
	for i, w := range l.waiting {
		switch {
		case w.lateAt <= now:
		case i == 0 && l.fits(w.bytes):
			r = l.reserve(now, w.bytes)
		default:
			continue
		}
		l.waiting = slices.Delete(l.waiting, i, i+1)
		l.waitingBytes -= w.bytes
		return w.work, r, true
	}
	return work, nil, false
}

// Due returns the Mono at which Next may have a result, which is math.MaxInt64 if nothing waits.
func (l *ByteLimiter[T]) Due() time.Duration {
	switch {
	case len(l.waiting) == 0:
		return math.MaxInt64
	case l.fits(l.waiting[0].bytes):
		return 0
	}
	at := l.running[0].until
	for _, w := range l.waiting {
		at = min(at, w.lateAt)
	}
	return at
}

// Release ends a reservation, which may be nil or may have ended.
func (l *ByteLimiter[T]) Release(r *Reservation) {
	if r == nil {
		return
	}
	l.held -= r.bytes
	l.overdue -= r.overdue
	r.bytes, r.overdue = 0, 0
	for len(l.running) > 0 && l.running[0].bytes == 0 {
		l.running = l.running[1:]
	}
}

// Waiting returns the number of pieces of work that wait, and their bytes.
func (l *ByteLimiter[T]) Waiting() (n, bytes int) { return len(l.waiting), l.waitingBytes }

func (l *ByteLimiter[T]) fits(bytes int) bool {
	excess := max(0, l.overdue-l.limit)
	return l.held == 0 || excess+l.held+bytes <= l.limit
}

func (l *ByteLimiter[T]) reserve(now time.Duration, bytes int) *Reservation {
	r := &Reservation{bytes: bytes, until: now + minLease + time.Duration(bytes>>20)*leasePerMiB}
	l.held += bytes
	l.running = append(l.running, r)
	return r
}

func (l *ByteLimiter[T]) expire(now time.Duration) {
	for len(l.running) > 0 && l.running[0].until <= now {
		r := l.running[0]
		bytes := r.bytes
		l.Release(r)
		r.overdue = bytes
		l.overdue += bytes
	}
}
