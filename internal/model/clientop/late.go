package clientop

import "time"

// No write begins late. A sender that gets no answer repeats its write at another node, and its client goes on to
// write newer values. If the first node began the write then, it would replace these or bring the old value back
// (contributing/design.md, "Late and repeated writes").

// BacklogTime is how long after a standstill a node takes the requests that it reads for ones that were waiting in its
// sockets.
const BacklogTime = 250 * time.Millisecond

// IsLate reports whether the sender of a write may have given up on it. Then no version is minted for it, and it is
// not forwarded. The arguments are the Mono and the Resumed of a core.Now.
func (q *Request) IsLate(now, resumed time.Duration) bool {
	if q.BeginBy != 0 {
		// After the time that it has named, the sender may repeat the write at another node, and then write a newer
		// value. A late execution here would replace that value with the older one.
		return now > q.Limit()
	}

	// The sender has named no time. If this node stood still, the write may have waited in a socket for all that time,
	// and could replace a newer value in the same way.
	waited := resumed != 0 && q.Arrived < resumed+BacklogTime
	return waited || now > q.Limit()
}

// Limit returns the Mono after which the write must not begin.
func (q *Request) Limit() time.Duration {
	if q.BeginBy != 0 {
		return min(q.BeginBy, q.Deadline)
	}
	return q.Deadline
}

// Times returns when the request has arrived, until when it may begin, and its deadline.
func (q *Request) Times() (arrived, beginBy, deadline time.Duration) {
	if q.Op.IsWrite() {
		return q.Arrived, q.Limit(), q.Deadline
	}
	return q.Arrived, q.Deadline, q.Deadline
}
