package clientop

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// No write begins late. A sender that gets no answer repeats its write at another node, and its client goes on to
// write newer values. If the first node began the write then, it would replace these or bring the old value back
// (contributing/design.md, "Late and repeated writes").

// BacklogTime is how long after a standstill a node takes the requests that it reads for ones that were waiting in its
// sockets, unless their ArrivedAfter shows otherwise.
const BacklogTime = 250 * time.Millisecond

// IsLate reports whether the sender of a write may have given up on it. Then no version is minted for it, and it is
// not forwarded. The arguments are the Mono and the Resumed of a core.Now.
func (q *Request) IsLate(now, resumed time.Duration) bool {
	// After the time that it has named, the sender may repeat the write at another node, and then write a newer
	// value. A late execution here would replace that value with the older one.
	return now > q.Limit() || q.mayHaveWaited(resumed)
}

// mayHaveWaited reports whether the sender has named no time, and the write may have waited while this node stood still.
func (q *Request) mayHaveWaited(resumed time.Duration) bool {
	return q.BeginBy == 0 && q.ArrivedAfter < resumed && q.Arrived < resumed+BacklogTime
}

// IsStalled reports whether a write must not begin because of a pause or standstill of this node. The arguments are the Mono, the
// Resumed and the Paused of a core.Now.
func (q *Request) IsStalled(now, resumed, paused time.Duration) bool {
	return q.Op.IsWrite() && q.mayHaveWaited(resumed) || q.IsAbandoned(now, paused)
}

// StalledResult returns the result of a write for which IsStalled holds.
func StalledResult() Result {
	return Result{Code: contract.CodeTimeout, Outcome: NotWritten, Stalled: true}
}

// IsStalled reports whether a write was refused only because it has waited during a pause or standstill. Its client can send it again.
func (r *Result) IsStalled() bool { return r.Stalled && r.Outcome == NotWritten }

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
