package usage

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// maxAnswer is the largest size of an answer. A status with 1,000 members takes less than a
// tenth of it.
const maxAnswer = 16 << 20

// get returns the answer of a node.
func (m *Meter) get(ctx context.Context, addr, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, fmt.Errorf("no answer within %v", requestTimeout))
	defer cancel()
	a, err := m.client.Do(ctx, &nodehttp.Request{Addr: addr, Path: path}, maxAnswer)
	switch {
	case err != nil:
		return nil, err
	case a.Status == http.StatusNotFound && path == "/metrics":
		return nil, errors.New("its metrics are off")
	case a.Status != http.StatusOK:
		return nil, fmt.Errorf("%s answers with status %d", path, a.Status)
	}
	return a.Body, nil
}

// figures are the metrics of a process.
type figures struct {
	started   float64 // start of the process, in seconds since 1970; it identifies the process
	cpu       time.Duration
	rss, peak int64 // in bytes; 0 if unknown
}

// The names of these metrics.
const (
	startedMetric = "dynamo_process_start_time_seconds"
	cpuMetric     = "process_cpu_seconds_total"
	rssMetric     = "process_resident_memory_bytes"
	peakMetric    = "dynamo_process_memory_peak_bytes"
)

// parse reads the figures from the text of /metrics. None of them has labels.
func parse(text string) (f figures, err error) {
	found := map[string]float64{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch name {
		case startedMetric, cpuMetric, rssMetric, peakMetric:
			if found[name], err = strconv.ParseFloat(value, 64); err != nil {
				return figures{}, fmt.Errorf("its %s: %w", name, err)
			}
		}
	}
	for _, name := range []string{startedMetric, cpuMetric} { // the others are optional
		if _, ok := found[name]; !ok {
			return figures{}, fmt.Errorf("its metrics have no %s", name)
		}
	}
	return figures{
		started: found[startedMetric],
		cpu:     time.Duration(math.Round(found[cpuMetric] * float64(time.Second))),
		rss:     int64(found[rssMetric]), peak: int64(found[peakMetric]),
	}, nil
}
