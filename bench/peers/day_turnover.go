package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

const (
	// turnoverRate is the number of new sessions a second.
	turnoverRate = 500
	// The turnover lasts for turnoverTTLs times the TTL of its sessions, which is ttlPhases phases.
	turnoverTTLs = 20
	ttlPhases    = 3
)

func (d *day) turnoverTime() time.Duration { return turnoverTTLs * ttlPhases * d.phase }

// turnOver writes new sessions with a short TTL at a fixed rate. After each TTL it prints how many expired ones the slowest node
// still has. The nodes keep up if these numbers stop growing.
func (d *day) turnOver() (err error) {
	db := d.connect(d.cluster[:2], shopCallers)
	defer db.Close()
	ttl := ttlPhases * d.phase
	var written atomic.Int64
	load := bench.NewFunc(func(ctx context.Context, _ int, _ string, value []byte) error {
		_, err := db.Command(ctx, "SET", fmt.Sprint("bench:visitor:", written.Add(1)), value, "PX", int(ttl.Milliseconds()))
		return err
	}, d.complete(d.sessions.Options(), shopCallers))

	var reporting sync.WaitGroup
	var errReport error
	reporting.Go(func() {
		ticker := time.NewTicker(ttl)
		defer ticker.Stop()
		for i := time.Duration(1); i <= turnoverTTLs && errReport == nil; i++ {
			expired := written.Load() // at the next tick
			<-ticker.C
			errReport = d.reportBacklog(i*ttl, expired)
		}
	})
	r, err := load.Run(context.Background(), bench.Plan{Duration: d.turnoverTime(), Rate: turnoverRate})
	reporting.Wait()
	if err == nil {
		fmt.Fprintf(os.Stderr, "%.0f new sessions a second, p99 %.1f ms, %d failed\n", r.Rate, r.Latency.P99, r.Errors)
		showErrors(r)
	}
	return errors.Join(err, errReport)
}

func (d *day) reportBacklog(after time.Duration, expired int64) error {
	counters := [][2]string{{"dropped", "dynamo_ended_values_dropped_total"}, {"removed", "dynamo_tombstones_reaped_total"}}
	if d.database != 0 {
		counters = [][2]string{{"removed", "dynamo_guarded_keys_erased_total"}}
	}
	parts := []string{fmt.Sprintf("after %v: %d sessions have expired", after, expired)}
	for _, c := range counters {
		least := math.Inf(1)
		for _, n := range d.cluster {
			value, err := d.readCounter(n.Addr, c[1])
			if err != nil {
				return err
			}
			least = min(least, value)
		}
		parts = append(parts, fmt.Sprintf("%d are not %s", expired-int64(least), c[0]))
	}
	fmt.Println(strings.Join(parts, ", "))
	return nil
}

// readCounter returns a metric without labels.
func (d *day) readCounter(addr, name string) (value float64, err error) {
	ctx, cancel := d.stepContext()
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	if _, errScan := fmt.Sscan(rest, &value); err != nil || errScan != nil {
		return 0, fmt.Errorf("reading %s from %s: %w", name, addr, errors.Join(err, errScan))
	}
	return value, nil
}
