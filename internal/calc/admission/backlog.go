package admission

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// wayShare is the part of a timeout that is kept for the way between the client and the shard, which the shard cannot measure.
const wayShare = 10

// reservedPlaces is the part of MaxWaiting that the busiest connections leave to the others.
const reservedPlaces = MaxWaiting / 16

// Backlog is a copy of what a RequestLimiter knows about its waiting requests. It decides whether a request can still be
// answered in time. The runtime has one for each shard, so that it can refuse requests before they cost anything.
type Backlog struct {
	Free int // further requests that may wait

	waiting     int
	connections int                          // with waiting requests
	busiest     map[clientop.Connection]bool // those with the most waiting requests; nil if none has many
	lasted      time.Duration                // for how long requests have waited without a break
	peak        int                          // the most requests that have lately ended in an interval
	slowest     time.Duration                // the longest time that a request has lately taken after it began
}

// patience returns for how long a request with this timeout may wait. It must have twice the time left that the slowest recent
// request has needed, because a busy node is also slow to read requests and to send replies. But it may always wait for half of its time,
// because that request may have met a failed peer.
func (b Backlog) patience(timeout time.Duration) time.Duration {
	return max(timeout/2, timeout-timeout/wayShare-2*b.slowest)
}

// IsLate reports whether a request that begins at a time would probably miss its deadline.
func (b Backlog) IsLate(begins, arrived, deadline time.Duration) bool {
	return deadline <= begins || begins-arrived > b.patience(deadline-arrived)
}

// IsLong reports whether the backlog may refuse a request for which a place is free.
func (b Backlog) IsLong() bool { return b.waiting >= MinRunning && b.lasted >= interval }

// Accepts reports whether a new request with this timeout may begin or wait. ahead is the number of other new requests
// that come first.
func (b Backlog) Accepts(from clientop.Connection, ahead int, timeout time.Duration) bool {
	return ahead < b.freeFor(from) && b.wait(from, ahead, timeout) <= b.patience(timeout)
}

// freeFor returns how many further requests of a connection may wait.
func (b Backlog) freeFor(c clientop.Connection) int {
	if b.busiest[c] {
		return b.Free - reservedPlaces
	}
	return b.Free
}

// wait returns for how long a new request must wait at least. The estimate is optimistic, because a request that is refused later
// costs little, and one that is refused needlessly is an error. It is 0 until the backlog has lasted for a quarter of the
// timeout, because the rate of a shard that was idle says nothing about its capacity.
func (b Backlog) wait(from clientop.Connection, ahead int, timeout time.Duration) time.Duration {
	if !b.IsLong() || b.lasted < timeout/4 {
		return 0
	}
	first := b.waiting + ahead
	if b.busiest != nil && !b.busiest[from] {
		// Connections take turns, so this request passes most of the others. That is why the busiest are refused first.
		first = b.connections
	}
	return time.Duration(first) * interval / time.Duration(max(1, b.peak))
}

// judge returns CodeOK if a request that begins at a time can be answered in time. A write that only misses the time by which it
// must begin gets CodeTimeout, so that its sender repeats it with more time.
func (b Backlog) judge(r Request, begins time.Duration) contract.Code {
	switch arrived, beginBy, deadline := r.Times(); {
	case b.IsLate(begins, arrived, deadline):
		return contract.CodeOverloaded
	case b.IsLate(begins, arrived, beginBy):
		return contract.CodeTimeout
	}
	return contract.CodeOK
}
