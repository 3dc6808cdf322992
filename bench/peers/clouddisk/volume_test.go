package clouddisk

import (
	"testing"
	"time"
)

func TestCacheKeepsReusedPages(t *testing.T) {
	v, now := newVolume(2*pageBytes), time.Duration(0)
	for i, step := range []struct {
		file int64
		want time.Duration
	}{{1, readLatency}, {1, 0}, {2, readLatency}, {3, readLatency}, {1, 0}, {2, readLatency}} {
		now += time.Second
		if got := max(0, v.read(now, step.file, 0, 100, true)-now); got != step.want {
			t.Errorf("read %d waits for %v; want %v", i, got, step.want)
		}
	}
}

func TestLimits(t *testing.T) {
	for reads, bytes := range map[int64]int64{operationsPerSecond: pageBytes, 125: 1e6} {
		v, end := newVolume(pageBytes), time.Duration(0)
		for file := range reads {
			end = v.read(time.Hour, 1+file, 0, bytes, true)
		}
		if got := (end - time.Hour).Round(10 * time.Millisecond); got != time.Second-burst {
			t.Errorf("%d reads of %d bytes take %v; want a second without the burst", reads, bytes, got)
		}
	}
}
