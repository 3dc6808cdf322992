package bench

import (
	"errors"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

const (
	// maxLatency is the largest latency of a histogram. Longer ones count as this one. It is
	// far above any timeout.
	maxLatency = 10 * time.Minute
	// digits is the number of significant digits of a latency. Three are exact to 0.1 %.
	digits = 3
	// timelineDigits is the same for the points of a timeline, which are only drawn.
	timelineDigits = 2
	// stripes is the number of locks that the callers share. With more, callers wait less
	// for each other, but each point of the timeline merges more histograms.
	stripes = 4
)

// histogram counts latencies in microseconds.
type histogram struct{ h *hdrhistogram.Histogram }

func newHistogram(digits int) histogram {
	return histogram{hdrhistogram.New(1, maxLatency.Microseconds(), digits)}
}

func (h histogram) record(d time.Duration) {
	_ = h.h.RecordValue(min(max(d, 0), maxLatency).Microseconds()) // it only fails above maxLatency
}

// tally has the results of the operations of one kind in one segment.
type tally struct {
	latency  histogram // of successes, from when they were due
	service  histogram // of successes, from when they were sent
	failed   histogram // of failures, from when they were due
	notFound int64
	errors   map[string]int64 // by kind
}

func newTally() *tally {
	return &tally{newHistogram(digits), newHistogram(digits), newHistogram(digits), 0, map[string]int64{}}
}

func (t *tally) add(other *tally) {
	t.latency.h.Merge(other.latency.h)
	t.service.h.Merge(other.service.h)
	t.failed.h.Merge(other.failed.h)
	t.notFound += other.notFound
	for kind, n := range other.errors {
		t.errors[kind] += n
	}
}

// stripe has the results of some of the callers.
type stripe struct {
	mu        sync.Mutex
	bySegment [][ops]*tally // nil if there are no operations
	inTime    int64         // successes before the end of the run

	recent recent
}

// recent has the operations that have ended since the last point of the timeline.
type recent struct {
	latency histogram
	failed  int64
}

func newRecent() recent { return recent{latency: newHistogram(timelineDigits)} }

func (r *recent) add(other recent) {
	r.latency.h.Merge(other.latency.h)
	r.failed += other.failed
}

// meter collects the results of a run.
type meter struct {
	segments *segments
	end      time.Time // planned end of the run; zero if there is none
	stripes  [stripes]stripe

	mu       sync.Mutex
	examples map[string]string // the first error of each kind
}

func newMeter(start, end time.Time, settle time.Duration) *meter {
	m := &meter{segments: newSegments(start, settle), end: end, examples: map[string]string{}}
	for i := range m.stripes {
		m.stripes[i].recent = newRecent()
	}
	return m
}

// record adds the result of an operation, and the times at which it was due, was sent and
// has ended.
func (m *meter) record(caller int, op Op, due, sent, ended time.Time, err error) {
	segment := m.segments.at(due)
	s := &m.stripes[caller%stripes]
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tally(segment, op)
	if err != nil && !errors.Is(err, ErrNotFound) {
		t.failed.record(ended.Sub(due))
		kind := kindOf(err)
		t.errors[kind]++
		s.recent.failed++
		m.addExample(kind, err)
		return
	}
	if err != nil {
		t.notFound++
	}
	t.latency.record(ended.Sub(due))
	t.service.record(ended.Sub(sent))
	s.recent.latency.record(ended.Sub(due))
	if m.end.IsZero() || !ended.After(m.end) {
		s.inTime++
	}
}

// tally returns the tally of a segment and a kind of operation. It creates a missing one.
func (s *stripe) tally(segment int, op Op) *tally {
	for len(s.bySegment) <= segment {
		s.bySegment = append(s.bySegment, [ops]*tally{})
	}
	if s.bySegment[segment][op] == nil {
		s.bySegment[segment][op] = newTally()
	}
	return s.bySegment[segment][op]
}

func (m *meter) addExample(kind string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.examples[kind] == "" {
		m.examples[kind] = err.Error()
	}
}

// Point is a short interval of a run. It has the operations that ended in it.
type Point struct {
	Seconds    float64 `json:"at_seconds"` // end of the interval, since the start of the run
	Operations int64   `json:"operations"` // successes
	Errors     int64   `json:"errors"`
	Rate       float64 `json:"ops_per_second"`
	P50        float64 `json:"p50_ms"`
	P99        float64 `json:"p99_ms"`
	P999       float64 `json:"p99.9_ms"`
}

// takeRecent returns the operations that have ended since the last call.
func (m *meter) takeRecent() recent {
	all := newRecent()
	for i := range m.stripes {
		s := &m.stripes[i]
		s.mu.Lock()
		all.add(s.recent)
		s.recent.latency.h.Reset()
		s.recent.failed = 0
		s.mu.Unlock()
	}
	return all
}

// point returns r as the point of an interval. start is the start of the run.
func (r *recent) point(start, from, to time.Time) Point {
	p := Point{
		Seconds:    to.Sub(start).Seconds(),
		Operations: r.latency.h.TotalCount(), Errors: r.failed,
		P50: r.latency.percentile(50), P99: r.latency.percentile(99), P999: r.latency.percentile(99.9),
	}
	if length := to.Sub(from).Seconds(); length > 0 {
		p.Rate = float64(p.Operations) / length
	}
	return p
}

// percentile returns a percentile in milliseconds.
func (h histogram) percentile(p float64) float64 {
	return milliseconds(h.h.ValueAtPercentile(p))
}

func milliseconds(microseconds int64) float64 { return float64(microseconds) / 1000 }
