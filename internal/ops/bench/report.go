package bench

import (
	"maps"
	"slices"
	"time"
)

// Latency is a distribution of latencies, in milliseconds.
type Latency struct {
	Mean  float64 `json:"mean"`
	P50   float64 `json:"p50"`
	P99   float64 `json:"p99"`
	P999  float64 `json:"p99.9"`
	P9999 float64 `json:"p99.99"`
	Max   float64 `json:"max"`
}

// Figures are the results of a run, of one kind of operation, or of a segment.
type Figures struct {
	// Operations counts successes. Latency covers only these.
	Operations int64 `json:"operations"`
	// NotFound counts reads of missing keys, which are successes too.
	NotFound     int64            `json:"not_found"`
	Errors       int64            `json:"errors"`
	ErrorsByKind map[string]int64 `json:"errors_by_kind,omitempty"`
	// Latency counts from the time when an operation was due. In a closed loop, that is when
	// it was sent.
	Latency Latency `json:"latency_ms"`
	// Service counts from the time when an operation was sent. Only an open loop has it.
	Service *Latency `json:"service_ms,omitempty"`
	// ErrorLatency is the time until operations failed.
	ErrorLatency *Latency `json:"error_latency_ms,omitempty"`
}

// Segment is a part of a run between events.
type Segment struct {
	Name    string  `json:"name"`
	From    float64 `json:"from_seconds"`
	Seconds float64 `json:"seconds"`
	Rate    float64 `json:"ops_per_second"`
	Figures
}

// Result is the result of a run.
type Result struct {
	Seconds float64 `json:"seconds"`
	// Rate counts the successes before the planned end.
	Rate float64 `json:"ops_per_second"`
	Figures
	// NotStarted counts the operations of an open loop that were due, but never sent because
	// all callers were waiting. They have no latency, so the latencies are too low unless it
	// is 0. More callers help.
	NotStarted int64 `json:"not_started"`
	// Pause is the longest time, in milliseconds, for which the machine did not run this
	// process when it should have. Latencies include it.
	Pause       float64            `json:"generator_pause_ms"`
	Interrupted bool               `json:"interrupted,omitempty"`
	OutOfKeys   bool               `json:"out_of_keys,omitempty"` // the run ended early, because it had deleted all keys
	ByOp        map[string]Figures `json:"by_op"`
	Examples    map[string]string  `json:"error_examples,omitempty"` // an error of each kind
	Marks       []Mark             `json:"events,omitempty"`
	Segments    []Segment          `json:"segments,omitempty"`
	Timeline    []Point            `json:"-"`
}

// result returns the result of the run. stopped reports whether the run was stopped before
// it was complete.
func (r *run) result(stopped bool) *Result {
	end := time.Now()
	if !r.end.IsZero() && (!stopped || end.After(r.end)) {
		end = r.end // the time of the last answer must not change the rate
	}
	out := &Result{
		Seconds: end.Sub(r.start).Seconds(), ByOp: map[string]Figures{},
		Examples: r.examples, Marks: r.segments.marks, Timeline: r.points,
		Interrupted: end.Before(r.end), Pause: milliseconds(r.pause.Microseconds()),
	}
	all, inTime := newTally(), int64(0)
	byOp, bySegment := [ops]*tally{}, make([]*tally, len(r.segments.list))
	for i := range r.stripes {
		inTime += r.stripes[i].inTime
		for segment, tallies := range r.stripes[i].bySegment {
			for op, t := range tallies {
				if t == nil {
					continue
				}
				all.add(t)
				addTo(&byOp[op], t)
				addTo(&bySegment[segment], t)
			}
		}
	}
	open := r.plan.Rate > 0
	out.Figures = all.figures(open)
	out.Rate = float64(inTime) / out.Seconds
	if open {
		due := min(r.total, uint64(out.Seconds*r.plan.Rate))
		out.NotStarted = max(0, int64(due)-int64(min(r.next.Load(), r.total)))
	}
	for op, t := range byOp {
		if t != nil {
			out.ByOp[Op(op).String()] = t.figures(open)
		}
	}
	if len(out.Marks) > 0 {
		out.Segments = r.segmentResults(bySegment, end)
	}
	return out
}

// addTo adds t to sum. It creates sum if that is nil.
func addTo(sum **tally, t *tally) {
	if *sum == nil {
		*sum = newTally()
	}
	(*sum).add(t)
}

// segmentResults returns the results of the segments that began before the end of the run.
func (r *run) segmentResults(tallies []*tally, end time.Time) []Segment {
	var out []Segment
	for i, s := range r.segments.list {
		until := end
		if i+1 < len(r.segments.list) && r.segments.list[i+1].from.Before(end) {
			until = r.segments.list[i+1].from
		}
		if length := until.Sub(s.from).Seconds(); length > 0 {
			addTo(&tallies[i], newTally())
			result := Segment{
				Name: s.name, From: s.from.Sub(r.start).Seconds(), Seconds: length,
				Figures: tallies[i].figures(r.plan.Rate > 0),
			}
			result.Rate = float64(result.Operations) / length
			out = append(out, result)
		}
	}
	return out
}

// figures returns the results of a tally. open reports whether the run is an open loop.
func (t *tally) figures(open bool) Figures {
	f := Figures{
		Operations: t.latency.h.TotalCount(), NotFound: t.notFound,
		Latency: t.latency.distribution(), ErrorsByKind: maps.Clone(t.errors),
	}
	for _, n := range t.errors {
		f.Errors += n
	}
	if open {
		f.Service = new(t.service.distribution())
	}
	if f.Errors > 0 {
		f.ErrorLatency = new(t.failed.distribution())
	}
	return f
}

func (h histogram) distribution() Latency {
	return Latency{
		Mean: h.h.Mean() / 1000, Max: milliseconds(h.h.Max()),
		P50: h.percentile(50), P99: h.percentile(99), P999: h.percentile(99.9), P9999: h.percentile(99.99),
	}
}

// Kinds returns the kinds of errors, sorted.
func (f *Figures) Kinds() []string { return slices.Sorted(maps.Keys(f.ErrorsByKind)) }
