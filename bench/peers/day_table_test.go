package main

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

func TestDayTableHasMediansAndAllFailures(t *testing.T) {
	dayWith := func(p99 float64, failed int64) []outcome {
		reads := bench.Latency{P99: p99, P999: 2 * p99}
		writes := bench.Latency{P99: 3 * p99, P999: 4 * p99}
		return []outcome{{event: "quiet"}, {event: "backup", reads: reads, writes: writes, failed: failed, task: time.Duration(p99) * time.Second}}
	}
	got := dayTable([]dayColumn{{"bin/new", [][]outcome{dayWith(90, 7), dayWith(1, 0), dayWith(2, 0)}}})
	want := "| quiet | new | 0.0, 0.0, 0.0 | 0.0, 0.0, 0.0 | 0 |  |\n| backup | new | 0.0, 2.0, 4.0 | 0.0, 6.0, 8.0 | 7 | 2.0 s |\n"
	if !strings.HasSuffix(got, want) {
		t.Errorf("the table is\n%swant the rows\n%s", got, want)
	}
}
