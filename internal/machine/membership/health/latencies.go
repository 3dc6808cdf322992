package health

import (
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/latency"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// minLatencyChange is the relative change of a peer's latency percentile that is
	// worth a new view for the shards.
	minLatencyChange = 0.2

	// minTripChange is by how much a round trip must change to be published. So it is 0 within a datacentre.
	minTripChange = 10 * time.Millisecond

	// maxTrip limits a round trip. It is longer than that of any link, satellites included.
	maxTrip = 2 * time.Second
)

// RefreshLatencies computes the percentiles of all peers' latencies.
func (h *Monitor) RefreshLatencies(now core.Now) {
	for _, p := range h.peers {
		if p.latencies.refresh(now.Mono, h.cfg.Latency) {
			h.Revision++
		}
	}
}

// RoundTrip notes the round trip of a gossip request, and the peer's wall clock in the answer.
func (h *Monitor) RoundTrip(now core.Now, p *Peer, trip time.Duration, wall int64) {
	// Heartbeats and the shards' reports arrive late, so they could be from before the connection has failed.
	h.setRefuses(p, false)
	if p.link.add(now.Mono-trip, trip) {
		h.Revision++
	}
	h.compareClock(now, p, trip, wall)
}

// latencies has the recent latencies of one peer.
type latencies struct {
	window       *latency.Window // nil before the first sample: in a large cluster, most peers never get a request
	hasNewSample bool            // a sample was added since the percentiles were computed
	computedAt   time.Duration   // when the percentiles were computed
	p95, p99     time.Duration   // as published to the shards
}

func (l *latencies) add(now, sample time.Duration, c latency.Config) {
	if l.window == nil {
		l.window = latency.New(c)
	}
	l.window.Add(now, sample)
	l.hasNewSample = true
}

// refresh publishes new percentiles if one has changed by more than minLatencyChange, and
// reports whether it did. It computes them only if there is a new sample or old ones may
// have expired.
func (l *latencies) refresh(now time.Duration, c latency.Config) (changed bool) {
	if l.window == nil || !l.hasNewSample && now-l.computedAt <= c.MaxAge/10 {
		return false
	}
	l.hasNewSample, l.computedAt = false, now
	var p95, p99 time.Duration
	if p, ok := l.window.Percentiles(now, 0.95, 0.99); ok {
		p95, p99 = p[0], p[1]
	}
	if !differs(l.p95, p95) && !differs(l.p99, p99) {
		return false
	}
	l.p95, l.p99 = p95, p99
	return true
}

// differs reports whether a percentile has changed by more than minLatencyChange.
func differs(old, now time.Duration) bool {
	return math.Abs(float64(now-old)) > minLatencyChange*float64(old)
}

// link has the round trips of the latest gossip with one peer. The shortest one is that of the network. Longer ones show
// load or a pause, for which a peer gets no more time.
type link struct {
	latest [3]time.Duration // the newest first; 0: there were fewer
	trip   time.Duration    // as published to the shards; 0 until there are three
	sentAt time.Duration    // Mono of the request of the newest one
}

// add adds the round trip of a request that was sent at a Mono, and reports whether the published one has changed.
func (l *link) add(sentAt, trip time.Duration) (changed bool) {
	if sentAt <= l.sentAt && l.latest[0] != 0 {
		// A repeated or overtaken answer says nothing about the link. Three of them would make a near peer seem distant.
		return false
	}
	l.sentAt = sentAt
	l.latest = [...]time.Duration{min(trip, maxTrip), l.latest[0], l.latest[1]}
	shortest := slices.Min(l.latest[:])
	if (shortest-l.trip).Abs() < minTripChange || !differs(l.trip, shortest) {
		return false
	}
	l.trip = shortest
	return true
}
