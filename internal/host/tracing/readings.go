package tracing

import (
	"sync"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// readingAge is how long the reading of a trace is used. A request lasts up to
	// id.MaxMessageAge, and work after its answer may last as long again.
	readingAge = 2 * id.MaxMessageAge

	// maxReadings limits each of the two maps of readings, to 3 MiB in total. Older readings
	// are removed. This only matters if the clock is set while their traces still run.
	maxReadings = 16384
)

// reading has the times of the wall clock and of a monotonic clock at the same moment.
type reading struct {
	wall time.Time
	mono time.Duration
}

// at returns the wall time of the moment mono, as if the wall clock had not been set since the
// reading.
func (r reading) at(mono time.Duration) time.Time { return r.wall.Add(mono - r.mono) }

// systemClock returns a function that reads the clocks of this machine.
func systemClock() func() reading {
	start := time.Now()
	return func() reading {
		now := time.Now()
		return reading{wall: now, mono: now.Sub(start)}
	}
}

// readings has the first reading of each trace. The times of all spans of the trace on this
// node derive from it. So they are consistent even if the wall clock is set during a request.
type readings struct {
	mu            sync.Mutex // guards the fields below
	recent, older map[trace.TraceID]reading
}

// of returns the first reading of a trace. If there is none, it stores and returns now.
func (r *readings) of(id trace.TraceID, now reading) reading {
	r.mu.Lock()
	defer r.mu.Unlock()
	first, ok := r.recent[id]
	if !ok {
		first, ok = r.older[id]
	}
	if ok && now.mono-first.mono < readingAge {
		return first
	}
	if r.recent == nil || len(r.recent) >= maxReadings {
		r.older, r.recent = r.recent, map[trace.TraceID]reading{}
	}
	r.recent[id] = now
	return now
}
