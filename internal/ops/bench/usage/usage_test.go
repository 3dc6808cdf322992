package usage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// node is a fake node with a status and metrics.
type node struct {
	*httptest.Server
	members  []member
	metrics  [2]string    // at Begin and at End; if empty, the answer is 404
	requests atomic.Int64 // number of requests for metrics
}

func (n *node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v1/status" {
		_ = json.NewEncoder(w).Encode(map[string]any{"members": n.members})
		return
	}
	text := n.metrics[min(n.requests.Add(1), 2)-1]
	if text == "" {
		http.NotFound(w, r)
		return
	}
	_, _ = io.WriteString(w, text)
}

// metricsText returns the metrics of a node, with some that the meter must ignore.
func metricsText(started, cpu string, rss, peak int64) string {
	return fmt.Sprintf(`# HELP process_cpu_seconds_total Total user and system CPU time spent in seconds.
# TYPE process_cpu_seconds_total counter
process_cpu_seconds_total %s
process_cpu_seconds_total_of_others 77
process_resident_memory_bytes %d
dynamo_requests_total{op="get",status="ok"} 7
dynamo_process_start_time_seconds %s
dynamo_process_memory_peak_bytes %d
`, cpu, rss, started, peak)
}

// cluster returns a node for each pair of metrics. Only the first one knows the members.
func cluster(t *testing.T, metrics ...[2]string) []*node {
	t.Helper()
	var nodes []*node
	for i, m := range metrics {
		n := &node{metrics: m}
		n.Server = httptest.NewServer(n)
		t.Cleanup(n.Close)
		nodes = append(nodes, n)
		nodes[0].members = append(nodes[0].members, member{fmt.Sprintf("n%d", i+1), n.addr(), "active"})
	}
	return nodes
}

func (n *node) addr() string { return n.Listener.Addr().String() }

// measure returns the usage of the cluster while f runs.
func measure(t *testing.T, nodes []*node, f func()) []bench.NodeUsage {
	t.Helper()
	m := New([]string{nodes[0].addr()}, nodehttp.Options{})
	m.Begin(t.Context())
	f()
	return m.End(t.Context())
}

func expect(t *testing.T, got, want []bench.NodeUsage) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("usage (-want +got):\n%s", diff)
	}
}

func nothing() {}

// TestUsed checks the CPU time between Begin and End, and the memory at End.
func TestUsed(t *testing.T) {
	nodes := cluster(t,
		[2]string{metricsText("1.7957546558431e+09", "0.98", 1<<20, 2<<20), metricsText("1.7957546558431e+09", "1.72", 3<<20, 5<<20)},
		[2]string{metricsText("1.7957546559431e+09", "10", 1e6, 2e6), metricsText("1.7957546559431e+09", "10.5", 1.5e6, 2e6)},
	)
	nodes[0].members = append(nodes[0].members, member{"n0", "127.0.0.1:1", "left"})
	expect(t, measure(t, nodes, nothing), []bench.NodeUsage{
		{ID: "n1", Used: &bench.Used{CPUSeconds: 0.74, RSS: 3 << 20, PeakRSS: 5 << 20}},
		{ID: "n2", Used: &bench.Used{CPUSeconds: 0.5, RSS: 1.5e6, PeakRSS: 2e6}},
	})
}

// TestNodesInOneProcess checks that the CPU time of a process is reported for one of its nodes.
func TestNodesInOneProcess(t *testing.T) {
	one := [2]string{metricsText("7.25", "1", 0, 0), metricsText("7.25", "2", 0, 0)}
	nodes := cluster(t, one, [2]string{metricsText("7.26", "1", 0, 0), metricsText("7.26", "4", 0, 0)}, one)
	expect(t, measure(t, nodes, nothing), []bench.NodeUsage{
		{ID: "n1", Used: &bench.Used{CPUSeconds: 1}}, {ID: "n2", Used: &bench.Used{CPUSeconds: 3}}, {ID: "n3", ProcessOf: "n1"},
	})
}

// TestUnknown checks the reason for each node whose usage is unknown.
func TestUnknown(t *testing.T) {
	valid := metricsText("2", "5", 0, 0)
	nodes := cluster(t,
		[2]string{valid, metricsText("3", "6", 0, 0)}, // another process with more CPU time
		[2]string{valid, metricsText("2", "4", 0, 0)}, // a lower counter
		[2]string{"", valid},
		[2]string{valid, ""},
		[2]string{valid, "process_cpu_seconds_total 7\n"},
		[2]string{valid, "dynamo_process_start_time_seconds 2\n"},
		[2]string{valid, metricsText("2", "much", 0, 0)},
		[2]string{valid, valid}, // closed during the run
		[2]string{valid, metricsText("2", "5.5", 0, 0)},
	)
	got := measure(t, nodes, func() {
		nodes[7].Close()
		nodes[0].members = append(nodes[0].members, member{"n10", nodes[1].addr(), "joining"})
	})
	for i, want := range []string{
		"it was restarted during the run",
		"it was restarted during the run",
		"its metrics are off",
		"its metrics are off",
		"its metrics have no dynamo_process_start_time_seconds",
		"its metrics have no process_cpu_seconds_total",
		`its process_cpu_seconds_total: strconv.ParseFloat: parsing "much": invalid syntax`,
		"connect: connection refused",
		"",
		"it joined during the run",
	} {
		if i >= len(got) || got[i].ID != fmt.Sprintf("n%d", i+1) || !strings.HasSuffix(got[i].Unknown, want) || (got[i].Used == nil) != (want != "") {
			t.Fatalf("node %d of %+v; want %q", i+1, got, want)
		}
	}
	if len(got) != 10 {
		t.Errorf("%d nodes: %+v", len(got), got)
	}
}

// TestNodeLeaves checks that a node that leaves during the run is still measured.
func TestNodeLeaves(t *testing.T) {
	nodes := cluster(t,
		[2]string{metricsText("2", "5", 0, 0), metricsText("2", "6", 0, 0)},
		[2]string{metricsText("3", "5", 0, 0), metricsText("3", "7", 0, 0)},
	)
	got := measure(t, nodes, func() { nodes[0].members = nodes[0].members[:1] })
	expect(t, got, []bench.NodeUsage{
		{ID: "n1", Used: &bench.Used{CPUSeconds: 1}}, {ID: "n2", Used: &bench.Used{CPUSeconds: 2}},
	})
}

// TestUnreachableAddresses checks that one answer is enough to find the members, without
// waiting for other addresses. If there is no answer, each address has a reason.
func TestUnreachableAddresses(t *testing.T) {
	nodes := cluster(t, [2]string{metricsText("2", "5", 0, 0), metricsText("2", "6", 0, 0)})
	gone, notANode := httptest.NewServer(http.NotFoundHandler()), httptest.NewServer(http.NotFoundHandler())
	defer notANode.Close()
	gone.Close()
	unreachable := []string{gone.Listener.Addr().String(), notANode.Listener.Addr().String()}
	hangs := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer hangs.Close()
	m := New(append(unreachable, hangs.Listener.Addr().String(), nodes[0].addr()), nodehttp.Options{})
	m.Begin(t.Context())
	expect(t, m.End(t.Context()), []bench.NodeUsage{{ID: "n1", Used: &bench.Used{CPUSeconds: 1}}})

	m = New(unreachable, nodehttp.Options{})
	m.Begin(t.Context())
	got := m.End(t.Context())
	if len(got) != 2 || got[0].ID != unreachable[0] || got[1].ID != unreachable[1] {
		t.Fatalf("%+v", got)
	}
	for _, n := range got {
		if !strings.HasPrefix(n.Unknown, "read the members: dial tcp") || n.Used != nil {
			t.Errorf("%+v", n)
		}
	}
}

// TestRequestErrors checks the errors for a timeout and for a redirect.
func TestRequestErrors(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	late := errors.New("late")
	hangs := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel(late)
		<-r.Context().Done()
	}))
	defer hangs.Close()
	elsewhere := httptest.NewServer(http.RedirectHandler("/", http.StatusFound))
	defer elsewhere.Close()
	m := New(nil, nodehttp.Options{})
	if _, err := m.get(ctx, hangs.Listener.Addr().String(), "/metrics"); !errors.Is(err, late) {
		t.Errorf("the error is %v", err)
	}
	_, err := m.get(t.Context(), elsewhere.Listener.Addr().String(), "/metrics")
	if err == nil || err.Error() != "/metrics answers with status 302" {
		t.Errorf("the error is %v", err)
	}
}
