//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	dto "github.com/prometheus/client_model/go"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// gather returns the metrics from the collector of a node.
func gather(t *testing.T, n *dynamo.Node) []*dto.MetricFamily {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(n.Metrics())
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	return families
}

// "promtool check metrics" finds no problems, except with a metric of the first release.
func TestMetricsAreWellFormed(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		problems, err := promlint.NewWithMetricFamilies(gather(t, testnode.StartCluster(t, 2, testnode.Config(2))[0])).Lint()
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, p := range problems {
			if names = append(names, p.Metric); p.Metric != replacedMetric {
				t.Errorf("%s: %s", p.Metric, p.Text)
			}
		}
		if !slices.Contains(names, replacedMetric) {
			t.Errorf("there is no problem with %s, so the test would find no others", replacedMetric)
		}
	})
}

// replacedMetric still exists for programs that use it. No dashboard has it.
const replacedMetric = "dynamo_peer_latency_seconds"

// scrape returns the response of a node at /metrics.
func scrape(t *testing.T, n *dynamo.Node) (status int, body string) {
	t.Helper()
	q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr()+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	client := testnode.HTTP(t)
	r, err := client.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	all, err := io.ReadAll(r.Body)
	if err := errors.Join(err, r.Body.Close()); err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(all)
}

// awaitMetrics waits until /metrics has all texts. A single scrape has the previous counters of a shard that is slow.
func awaitMetrics(t *testing.T, n *dynamo.Node, texts ...string) (body string) {
	t.Helper()
	eventually.Succeeds(t, "the metrics", func() error {
		_, body = scrape(t, n)
		for _, text := range texts {
			if !strings.Contains(body, text) {
				return fmt.Errorf("/metrics has no %q", text)
			}
		}
		return nil
	})
	return body
}

// /metrics has the metrics of the node's collector and those of the process, in the text format.
func TestMetricsEndpoint(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 1, testnode.Config(1))
		put(t, nodes[0], "k", "v", nil)
		status, body := scrape(t, nodes[0])
		if status != http.StatusOK {
			t.Fatalf("status %d: %s", status, body)
		}
		for _, f := range gather(t, nodes[0]) {
			if !strings.Contains(body, "# TYPE "+f.GetName()+" ") {
				t.Errorf("/metrics has no %s", f.GetName())
			}
		}
		awaitMetrics(t, nodes[0],
			"\ngo_goroutines ", "\nprocess_open_fds ",
			"\ndynamo_requests_total{op=\"put\",status=\"ok\"} 1\n",
			"\ndynamo_requests_total{op=\"delete\",status=\"clock_too_long\"} 0\n",
			"\ndynamo_request_duration_seconds_bucket{op=\"put\",le=\"+Inf\"} 1\n",
			"\ndynamo_request_duration_seconds_count{op=\"delete\"} 0\n",
		)
	})
}

// All nodes of a process have the same metrics of the process.
func TestMetricsOfTheProcess(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "the process has started in real time")
	nodes := testnode.StartCluster(t, 2, testnode.Config(2))
	const started = "dynamo_process_start_time_seconds"
	first, second := value(t, nodes[0], started, ""), value(t, nodes[1], started, "")
	if now := float64(time.Now().Unix()); first != second || first > now+1 || first < now-86_400 {
		t.Errorf("the process has the start times %f and %f", first, second)
	}
	if got := value(t, nodes[0], "dynamo_process_memory_peak_bytes", ""); got < 1<<20 {
		t.Errorf("the peak of the memory is %v bytes", got)
	}
}

// droppingHandler reports dropped log lines.
type droppingHandler struct{ slog.Handler }

func (droppingHandler) Dropped() uint64 { return 3 }

// At the limit of connections, the longest idle client is disconnected.
func TestMetricsOfConnections(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(1)
		c.MaxConnections = 2
		c.Logger = slog.New(droppingHandler{slog.DiscardHandler})
		n := testnode.StartCluster(t, 1, c)[0]
		// A connection counts as idle only after its answer is sent. Until one does, the node refuses the third client, and
		// counts that connection as closed too.
		refused := 0.0
		for range 3 {
			transport := testnode.Transport(t)
			transport.DisableKeepAlives = false
			client := &http.Client{Transport: transport}
			t.Cleanup(client.CloseIdleConnections)
			eventually.Succeeds(t, "the node to accept a client", func() error {
				_, err := fetch(t, client, "http://"+n.Addr()+"/health")
				if err != nil {
					refused++
				}
				return err
			})
		}
		for name, want := range map[string]float64{
			"dynamo_client_connections": 2, "dynamo_client_connections_limit": 2,
			"dynamo_client_connections_closed_total": 1 + refused, "dynamo_log_dropped_total": 3,
		} {
			if got := value(t, n, name, ""); got != want {
				t.Errorf("%s is %v, want %v", name, got, want)
			}
		}
	})
}

func TestMetricsOff(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(1)
		c.Metrics.Enabled = false
		nodes := testnode.StartCluster(t, 1, c)
		put(t, nodes[0], "k", "v", nil)
		if status, body := scrape(t, nodes[0]); status != http.StatusNotFound {
			t.Errorf("/metrics answers %d: %s", status, body)
		}
		if f := gather(t, nodes[0]); len(f) != 0 {
			t.Errorf("there are %d metrics", len(f))
		}
	})
}

func TestMetricsBuckets(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(1)
		c.Metrics.Buckets = []time.Duration{time.Millisecond, 1500 * time.Millisecond}
		nodes := testnode.StartCluster(t, 1, c)
		histograms := 0
		for _, f := range gather(t, nodes[0]) {
			for _, m := range f.GetMetric() {
				h := m.GetHistogram()
				if h == nil {
					continue
				}
				histograms++
				if b := h.GetBucket(); len(b) != 2 || b[0].GetUpperBound() != 0.001 || b[1].GetUpperBound() != 1.5 {
					t.Errorf("the buckets of %s are %v", f.GetName(), b)
				}
			}
		}
		if histograms == 0 {
			t.Error("there is no histogram")
		}
	})
}

// The collector works before the start and after the stop of a node, so a program can register it at
// any time.
func TestMetricsBeforeStartAndAfterStop(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, err := testnode.New(t, "n1", testnode.AnyPort, testnode.Config(1))
		if err != nil {
			t.Fatal(err)
		}
		if f := gather(t, n); len(f) != 0 {
			t.Errorf("%d metrics before the start", len(f))
		}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		put(t, n, "k", "v", nil)
		gather(t, n)
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		for _, f := range gather(t, n) {
			if f.GetName() == "dynamo_requests_total" {
				return
			}
		}
		t.Error("after the stop there is no metric of requests")
	})
}

// One program may have several nodes in one registry.
func TestMetricsOfSeveralNodes(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 2, testnode.Config(2))
		registry := prometheus.NewPedanticRegistry()
		for _, n := range nodes {
			prometheus.WrapRegistererWith(prometheus.Labels{"node": n.ID()}, registry).MustRegister(n.Metrics())
		}
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() == "dynamo_serving" && len(f.GetMetric()) == 2 {
				return
			}
		}
		t.Error("the registry does not have the metrics of two nodes")
	})
}

// value returns the value of a metric. If the metric has labels, the first one must have the value
// label.
func value(t *testing.T, n *dynamo.Node, name, label string) float64 {
	t.Helper()
	for _, f := range gather(t, n) {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			if len(m.GetLabel()) == 0 || m.GetLabel()[0].GetValue() == label {
				return m.GetGauge().GetValue() + m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
	}
	t.Fatalf("there is no %s with the label %q", name, label)
	return 0
}

func TestMetricsOfADisk(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(1)
		c.StorageEngine, c.StoragePath = durableOr("pebble"), t.TempDir()
		n := testnode.StartCluster(t, 1, c)[0]
		before := value(t, n, "dynamo_storage_fsync_duration_seconds", "")
		put(t, n, "k", "v", nil)
		if got := value(t, n, "dynamo_storage_fsync_duration_seconds", ""); got <= before {
			t.Errorf("a put changes the number of syncs from %v to %v", before, got)
		}
		for _, name := range []string{
			"dynamo_storage_fsyncs_total", "dynamo_storage_disk_bytes", "dynamo_storage_log_bytes", "dynamo_storage_memory_bytes",
			"dynamo_storage_commits_total",
		} {
			if c.StorageEngine == "bolt" && name == "dynamo_storage_log_bytes" {
				continue // it has no log
			}
			if value(t, n, name, "") <= 0 {
				t.Errorf("%s is 0", name)
			}
		}
	})
}

func TestMetricsOfUnderReplication(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(2)
		n := testnode.Start(t, "n1", c)
		if value(t, n, "dynamo_under_replicated", "") != 1 || value(t, n, "dynamo_serving", "") != 1 {
			t.Error("a single node with N=2 does not report that it is under-replicated")
		}
		second := clone(c)
		second.Seeds = []string{n.Addr()}
		testnode.AwaitReady(t, testnode.Start(t, "n2", second))
		testnode.AwaitReady(t, n)
		if value(t, n, "dynamo_under_replicated", "") != 0 {
			t.Error("two nodes with N=2 report that they are under-replicated")
		}
	})
}

// There is a series of pending hints for each other member, even without hints.
func TestMetricsByTarget(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 2, testnode.Config(2))
		if got := value(t, nodes[0], "dynamo_hints_pending", "n2"); got != 0 {
			t.Errorf("there are hints for %v keys of n2", got)
		}
	})
}
