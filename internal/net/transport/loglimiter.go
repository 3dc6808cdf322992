package transport

import (
	"cmp"
	"sync/atomic"
	"time"
)

// logInterval is the shortest time between two log lines about the same fault of peers,
// because peers decide how often it happens.
const logInterval = 10 * time.Second

// LogLimiter limits log lines about frequent events. The zero value is ready to use. It is
// safe for concurrent use.
type LogLimiter struct {
	Every time.Duration // shortest time between two log lines; 0 means ten seconds
	last  atomic.Int64  // time of the latest log line, in nanoseconds since 1970
}

// Due reports whether to log now.
func (l *LogLimiter) Due() bool {
	now, last := time.Now().UnixNano(), l.last.Load()
	return now-last >= int64(cmp.Or(l.Every, logInterval)) && l.last.CompareAndSwap(last, now)
}
