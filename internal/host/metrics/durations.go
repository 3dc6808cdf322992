package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/dynamo-kv/dynamo/internal/model/histogram"
)

// durationsMetric is a histogram that has classic buckets, for all scrapers, and native ones.
// client_golang only creates such histograms if it also counts, with a lookup for each
// observation. The shards count in plain fields instead.
type durationsMetric struct {
	desc *prometheus.Desc
	dto  dto.Histogram
	tags []*dto.LabelPair
}

func newDurations(desc *prometheus.Desc, h *histogram.Histogram, names, values []string) *durationsMetric {
	m := &durationsMetric{desc: desc, tags: make([]*dto.LabelPair, len(names))}
	for i, name := range names {
		m.tags[i] = &dto.LabelPair{Name: new(name), Value: new(values[i])}
	}
	m.dto.SampleCount = new(h.Count())
	m.dto.SampleSum = new(h.Sum().Seconds())
	for i, bound := range h.Bounds() {
		m.dto.Bucket = append(m.dto.Bucket, &dto.Bucket{
			UpperBound: new(bound.Seconds()), CumulativeCount: new(h.UpTo(i)),
		})
	}
	m.dto.Schema = new(int32(histogram.Schema))
	m.dto.ZeroThreshold = new(float64(histogram.Threshold))
	m.dto.ZeroCount = new(h.Short())
	m.dto.PositiveSpan, m.dto.PositiveDelta = spans(h)
	return m
}

// spans returns the native buckets that are not empty. Spans are ranges of adjacent buckets,
// and deltas are the differences between the counts of successive ones.
func spans(h *histogram.Histogram) (spans []*dto.BucketSpan, deltas []int64) {
	next := 0 // end of the last span
	before := int64(0)
	for i := range histogram.Exponential {
		n := int64(h.Bucket(i))
		if n == 0 {
			continue
		}
		switch at := histogram.BucketIndex(i); {
		case len(spans) == 0:
			spans = append(spans, &dto.BucketSpan{Offset: new(int32(at)), Length: new(uint32(1))})
		case i == next:
			*spans[len(spans)-1].Length++
		default:
			spans = append(spans, &dto.BucketSpan{Offset: new(int32(i - next)), Length: new(uint32(1))})
		}
		next = i + 1
		deltas = append(deltas, n-before)
		before = n
	}
	return spans, deltas
}

// Desc implements prometheus.Metric.
func (m *durationsMetric) Desc() *prometheus.Desc { return m.desc }

// Write implements prometheus.Metric.
func (m *durationsMetric) Write(to *dto.Metric) error {
	to.Label = m.tags
	to.Histogram = &m.dto
	return nil
}

// DefaultBuckets returns the default bounds of the classic buckets. They range from the
// latency of a request in memory to more than any client waits.
func DefaultBuckets() []time.Duration {
	return []time.Duration{
		100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
		time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond,
		10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
		100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
		time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second,
	}
}
