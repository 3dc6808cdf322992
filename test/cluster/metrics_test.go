//go:build long

package cluster

import (
	"bufio"
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
)

// metric returns the value of a series in the node's metrics, or −1 if it does not exist.
func (p *process) metric(series string) float64 {
	p.t.Helper()
	return p.metricIn(p.metrics(), series)
}

// metrics returns the page with the node's metrics.
func (p *process) metrics() []byte {
	p.t.Helper()
	a, err := p.do(http.MethodGet, "/metrics", nil)
	if err != nil || a.Status != http.StatusOK {
		p.t.Fatalf("/metrics of %s: status %d, %v", p.ID, a.Status, err)
	}
	return a.Body
}

// metricIn is metric for a page that was already read.
func (p *process) metricIn(page []byte, series string) float64 {
	p.t.Helper()
	lines := bufio.NewScanner(bytes.NewReader(page))
	for lines.Scan() {
		if text, ok := strings.CutPrefix(lines.Text(), series+" "); ok {
			v, err := strconv.ParseFloat(text, 64)
			if err != nil {
				p.t.Fatalf("%s of %s: %v", series, p.ID, err)
			}
			return v
		}
	}
	return -1
}

func atLeast(got, want float64) error {
	return unless(got >= want, "it is %v; want at least %v", got, want)
}

// awaitMetric waits until a series of the node has this value.
func (p *process) awaitMetric(series string, want float64) {
	p.t.Helper()
	untilRarely(p.t, fmt.Sprintf("%s to have %s %v", p.ID, series, want), func() error {
		got := p.metric(series)
		return unless(got == want, "it is %v", got)
	})
}

// TestMetricsOfAKilledNode checks the metrics of two nodes while a third is dead and after it has
// returned: its health, and the hints for it and their delivery. The third node owns all keys, so
// the others store markers for it.
func TestMetricsOfAKilledNode(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	a, b, c := nodes[0], nodes[1], nodes[2]
	sum := func(series string) float64 { return a.metric(series) + b.metric(series) }
	const pending, delivered = `dynamo_hints_pending{target="n3"}`, `dynamo_hints_delivered_total`
	if got := sum(pending); got != 0 {
		t.Errorf("before the kill there are %v hints", got)
	}
	c.kill()
	const keys = 10
	for i := range keys {
		put, err := a.do(http.MethodPut, fmt.Sprintf("/v1/kv/key-%d?overwrite=true", i), []byte("v"))
		if err != nil || put.Status != http.StatusNoContent {
			t.Fatalf("put: status %d, %v: %s", put.Status, err, put.Body)
		}
	}
	untilRarely(t, "hints for n3", func() error { return atLeast(sum(pending), keys) })
	a.awaitMetric(`dynamo_cluster_members{status="dead"}`, 1)
	for series, least := range map[string]float64{
		`dynamo_requests_total{op="put",status="ok"}`:      keys,
		`dynamo_request_duration_seconds_count{op="put"}`:  keys,
		`dynamo_quorum_total{result="met",type="write"}`:   keys,
		`dynamo_storage_fsync_duration_seconds_count`:      1,
		`dynamo_transport_dropped_total{reason="failed"}`:  1,
		`dynamo_transport_bytes_total{direction="sent"}`:   1,
		`dynamo_gossip_rounds_total`:                       1,
		`dynamo_gossip_duration_seconds_count`:             1,
		`process_resident_memory_bytes`:                    1,
		`dynamo_serving`:                                   1,
		`dynamo_requests_total{op="put",status="timeout"}`: 0,
	} {
		untilRarely(t, series, func() error { return atLeast(a.metric(series), least) })
	}
	c.restart()
	a.awaitMetric(`dynamo_cluster_members{status="alive"}`, 3)
	untilRarely(t, "all hints to be delivered", func() error {
		left := sum(pending)
		return unless(left == 0, "%v are left", left)
	})
	untilRarely(t, "delivered hints", func() error { return atLeast(sum(delivered), keys) })
}

// TestMetricsOffByFlag checks that --metrics-enabled=false removes the metrics.
func TestMetricsOffByFlag(t *testing.T) {
	t.Parallel()
	p := startNode(t, "n1", nil, "--metrics-enabled=false")
	if a, err := p.do(http.MethodGet, "/metrics", nil); err != nil || a.Status != http.StatusNotFound {
		t.Errorf("/metrics: status %d, %v", a.Status, err)
	}
}
