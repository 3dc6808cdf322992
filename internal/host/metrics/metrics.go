package metrics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/blocking"
	"github.com/dynamo-kv/dynamo/internal/model/histogram"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/server/redis/pubsub"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Reading has all figures of a scrape.
type Reading struct {
	Now       time.Time
	Status    telemetry.ClusterStatus
	Counters  telemetry.Counters
	Queued    runtime.Queued
	Storage   storage.Stats
	Transport transport.Stats
	Build     Build
	Process   Process
	Users     users.Stats
	Waiters   rules.WaiterStats
	// Connections has the connections of clients, over HTTP and gRPC.
	Connections Connections
	// TLS has the certificate of the node.
	TLS nodestatus.TLS
	// ClientCertificates has the certificates of clients, in the order of their expiry.
	ClientCertificates []nodestatus.ClientCertificate
	// SentinelSwitches counts the moves of master names.
	SentinelSwitches uint64
	// RedisRefusals has the refused commands of Redis, and Channels the figures of publish and subscribe.
	RedisRefusals []nodestatus.RedisRefusal
	Channels      pubsub.Stats
	// Blocked has the figures of the blocking commands.
	Blocked blocking.Stats
	// UsersUnusable means that the node cannot use its file of users.
	UsersUnusable bool
	// SecretUnusable means the same of its secret file.
	SecretUnusable bool
	// LogDropped counts log lines that were not written, because standard error was too slow.
	LogDropped uint64
	// Buckets has the bounds of histograms that were never used, and so have no bounds.
	Buckets []time.Duration
}

// families returns all metrics of a reading. Each reading has the same ones, in the same order.
func families(r *Reading) []family {
	return slices.Concat(
		requestFamilies(r),
		watcherFamilies(r),
		redisFamilies(r),
		clusterFamilies(r),
		refillFamilies(r),
		guardedFamilies(r),
		cacheFamilies(r),
		callFamilies(r),
		hintFamilies(r),
		replicationFamilies(r),
		repairFamilies(r),
		removalFamilies(r),
		limitFamilies(r),
		admissionFamilies(r),
		storageFamilies(r),
		damageFamilies(r),
		transportFamilies(r),
		connectionFamilies(r),
		buildFamilies(r),
		processFamilies(r),
	)
}

// family is a metric with all its series.
type family struct {
	name, help string
	kind       prometheus.ValueType
	labels     []string
	// read emits the series of a gauge or counter, and durations those of a histogram. One of
	// them is set. They emit all possible series, even those that are still 0.
	read      func(emit emitValue)
	durations func(emit emitHistogram)
}

// emitValue emits a series. labels has the values of the family's labels.
type emitValue func(value float64, labels ...string)

// emitHistogram emits a series that is a histogram.
type emitHistogram func(h *histogram.Histogram, labels ...string)

// number is the type of a figure.
type number interface {
	int | int64 | uint64 | float64
}

// gauge returns a gauge without labels.
func gauge[N number](name string, value N, help string) family {
	return gauges(name, help, nil, func(emit emitValue) { emit(float64(value)) })
}

// counter returns a counter without labels.
func counter(name string, value uint64, help string) family {
	return counters(name, help, nil, func(emit emitValue) { emit(float64(value)) })
}

// duration returns a histogram of durations without labels.
func duration(name string, h *histogram.Histogram, help string) family {
	return durations(name, help, nil, func(emit emitHistogram) { emit(h) })
}

// gaugesBy returns a gauge with one label. series has the figure for each value of the label.
func gaugesBy[N number](name, help, label string, series map[string]N) family {
	return gauges(name, help, []string{label}, func(emit emitValue) {
		for value, n := range series {
			emit(float64(n), value)
		}
	})
}

// countersBy is gaugesBy for a counter.
func countersBy(name, help, label string, series map[string]uint64) family {
	f := gaugesBy(name, help, label, series)
	f.kind = prometheus.CounterValue
	return f
}

// gauges returns a gauge with labels.
func gauges(name, help string, labels []string, read func(emitValue)) family {
	return family{name: name, help: help, kind: prometheus.GaugeValue, labels: labels, read: read}
}

// counters returns a counter with labels.
func counters(name, help string, labels []string, read func(emitValue)) family {
	return family{name: name, help: help, kind: prometheus.CounterValue, labels: labels, read: read}
}

// durations returns a histogram of durations with labels.
func durations(name, help string, labels []string, read func(emitHistogram)) family {
	return family{name: name, help: help, labels: labels, durations: read}
}

// Collector is a prometheus.Collector for the metrics of a node.
type Collector struct {
	read  func() (*Reading, bool)
	descs []*prometheus.Desc // in the order of families
}

// New returns a collector. Each scrape calls read. If read returns false, there are no
// metrics.
func New(read func() (*Reading, bool)) *Collector {
	c := &Collector{read: read}
	for _, f := range families(&Reading{}) {
		c.descs = append(c.descs, prometheus.NewDesc("dynamo_"+f.name, f.help, f.labels, nil))
	}
	return c
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range c.descs {
		to <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(to chan<- prometheus.Metric) {
	r, ok := c.read()
	if !ok {
		return
	}
	empty := histogram.New(r.Buckets)
	for i, f := range families(r) {
		if f.durations != nil {
			f.durations(func(h *histogram.Histogram, labels ...string) {
				if len(h.Bounds()) == 0 {
					h = &empty
				}
				to <- newDurations(c.descs[i], h, f.labels, labels)
			})
			continue
		}
		f.read(func(value float64, labels ...string) {
			to <- prometheus.MustNewConstMetric(c.descs[i], f.kind, value, labels...)
		})
	}
}

// Handler returns the handler of /metrics. It has the metrics of c, of the Go runtime and of
// the process.
func Handler(c *Collector, logger *slog.Logger) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(c, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	scrape := promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		ErrorLog:            scrapeLog{logger},
		MaxRequestsInFlight: maxScrapes,
		EnableOpenMetrics:   true,
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "the method "+r.Method+" is not allowed here; use GET", http.StatusMethodNotAllowed)
			return
		}
		scrape.ServeHTTP(w, r)
	})
}

// maxScrapes limits concurrent scrapes, because each one asks all event loops. It is enough for
// several scrapers.
const maxScrapes = 4

// scrapeLog logs the errors of scrapes. A lost connection is only a debug message.
type scrapeLog struct{ logger *slog.Logger }

// Println logs a message. One of its arguments is the error.
func (l scrapeLog) Println(v ...any) {
	level := slog.LevelError
	for _, part := range v {
		var lost *net.OpError
		if err, ok := part.(error); ok && errors.As(err, &lost) {
			level = slog.LevelDebug
		}
	}
	l.logger.Log(context.Background(), level, strings.TrimSuffix(fmt.Sprintln(v...), "\n"))
}
