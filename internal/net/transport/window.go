package transport

import "time"

// window limits the parts without an answer. They fill the buffers between the nodes, and
// small messages wait behind them. So a slow link allows few parts: 1 MiB, or 0.2 s at 40
// Mbit/s. A fast link with a long delay allows more, because each part needs a round trip.
// The zero value is for a new connection.
type window struct {
	sent    []time.Time   // times of the unanswered parts, oldest first
	more    int           // number of parts that are allowed beyond leastUnanswered
	fastest time.Duration // time of the fastest answer; 0 if there is none yet
}

// open reports whether another part may be sent.
func (w *window) open() bool { return len(w.sent) < leastUnanswered+w.more }

// answered records the answer to the oldest part.
func (w *window) answered(now time.Time) {
	if len(w.sent) == 0 {
		return // the peer has answered a part that it did not get
	}
	took := now.Sub(w.sent[0])
	w.sent = append(w.sent[:0], w.sent[1:]...)
	if w.fastest == 0 || took < w.fastest {
		w.fastest = took
	}
	if took > w.fastest+queueing {
		w.more /= 2
	} else {
		w.more = min(w.more+1, maxUnanswered-leastUnanswered)
	}
}
