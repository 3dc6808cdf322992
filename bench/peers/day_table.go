package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/bench/peers/clouddisk"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// outcome is what the shop has seen beside one event.
type outcome struct {
	event         string
	reads, writes bench.Latency
	failed        int64
	task          time.Duration // 0 if the event is no task
	requests      float64
	disk          clouddisk.Counts // of all nodes; zero without the disk model
}

func (o *outcome) hasDisk() bool { return o.disk != clouddisk.Counts{} }

// dayColumn has the outcomes of each day of one program. All days have the same events.
type dayColumn struct {
	program string
	days    [][]outcome
}

// dayTable returns a Markdown table with a row for each event and program.
func dayTable(columns []dayColumn) string {
	var out strings.Builder
	heads := []string{"reads: p50, p99, p99.9 in ms", "writes: p50, p99, p99.9 in ms", "failed", "the task takes"}
	if columns[0].days[0][0].hasDisk() {
		heads = append(heads, "disk reads, writes per request", "reads in loops")
	}
	fmt.Fprintf(&out, "| event | program | %s |\n|---|---|%s\n", strings.Join(heads, " | "), strings.Repeat("--:|", len(heads)))
	for i, first := range columns[0].days[0] {
		for _, c := range columns {
			var ofEvent []outcome
			for _, outcomes := range c.days {
				ofEvent = append(ofEvent, outcomes[i])
			}
			fmt.Fprintf(&out, "| %s | %s | %s |\n", first.event, filepath.Base(c.program), strings.Join(dayCells(ofEvent), " | "))
		}
	}
	return out.String()
}

// dayCells returns the medians of some outcomes. It adds their failures up, so that none is hidden.
func dayCells(all []outcome) []string {
	middle := func(of func(outcome) float64) float64 {
		var values []float64
		for _, o := range all {
			values = append(values, of(o))
		}
		slices.Sort(values)
		return medianOf(values)
	}
	tail := func(of func(outcome) bench.Latency) string {
		p50 := middle(func(o outcome) float64 { return of(o).P50 })
		p99 := middle(func(o outcome) float64 { return of(o).P99 })
		p999 := middle(func(o outcome) float64 { return of(o).P999 })
		return fmt.Sprintf("%.1f, %.1f, %.1f", p50, p99, p999)
	}
	failed := int64(0)
	for _, o := range all {
		failed += o.failed
	}
	task := ""
	if seconds := middle(func(o outcome) float64 { return o.task.Seconds() }); seconds > 0 {
		task = fmt.Sprintf("%.1f s", seconds)
	}
	cells := []string{
		tail(func(o outcome) bench.Latency { return o.reads }),
		tail(func(o outcome) bench.Latency { return o.writes }),
		strconv.FormatInt(failed, 10), task,
	}
	if !all[0].hasDisk() {
		return cells
	}
	reads := middle(func(o outcome) float64 { return float64(o.disk.Reads) / o.requests })
	writes := middle(func(o outcome) float64 { return float64(o.disk.Writes) / o.requests })
	inLoops := middle(func(o outcome) float64 { return float64(o.disk.LoopWaits) / float64(max(1, o.disk.Waits)) })
	return append(cells, fmt.Sprintf("%.1f, %.1f", reads, writes), fmt.Sprintf("%.1f %%", 100*inLoops))
}
