//go:build churn

package cluster

import (
	"flag"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

var (
	churnPeak   = flag.Duration("churn.peak", 20*time.Minute, "time for measuring the highest rate; keys must be removed throughout its second half")
	churnShare  = flag.Float64("churn.share", 0.8, "share of the highest rate")
	churnRate   = flag.Float64("churn.rate", 0, "puts a second, instead of a share of the highest rate")
	churnLength = flag.Duration("churn.length", 45*time.Minute, "length of TestChurn, and the longest wait of TestKeyLife")
	churnKeys   = flag.Uint64("churn.keys", 500_000, "number of keys of TestKeyLife")
	churnIdle   = flag.Duration("churn.idle", 2*time.Minute, "time for measuring the idle cluster in TestKeyLife")
)

// A cluster that removes nothing grows by 22 % between the two halves that TestChurn compares.
const (
	maxFlatGrowth   = 0.05
	maxDiskGrowth   = 0.10 // compactions make it vary more
	minAchievedRate = 0.95 // a slower load would prove too little
)

// TestChurn, which `make churn` runs, writes new keys with a TTL at a steady rate. Records, memory and disk must be flat in the
// last third of the run. Keys are removed in rounds of seven minutes or more, so it compares the means of that third's halves.
func TestChurn(t *testing.T) {
	rate := *churnRate
	if rate == 0 {
		t.Run("peak", func(t *testing.T) { rate = *churnShare * highestRate(t) })
	}
	if rate <= 0 || *churnLength < 2**churnLine {
		t.Fatalf("the rate is %v and the length %v; the run needs a positive rate, and time for two lines", rate, *churnLength)
	}
	c := startChurn(t)
	t.Logf("%s: %.0f puts/s for %v", *churnEngine, rate, *churnLength)
	load := c.load(1)
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	writing.Go(func() { _, _ = load.Run(t.Context(), bench.Plan{Duration: *churnLength, Rate: rate}) }) // only events can fail
	samples := c.watch(*churnLength, nil)
	writing.Wait()

	judged := samples[len(samples)*2/3:]
	first, last := judged[0], judged[len(judged)-1]
	written, took := last.written-first.written, last.at.Sub(first.at)
	t.Logf("the whole run: %.0f keys, %.0f errors", last.written, last.failed)
	t.Logf("the last %v: %s", took.Round(time.Second), last.lineSince(first))
	t.Logf("CPU time of all nodes for a key: %.0f µs with %.2f removals for each put; with 1.00 that is its whole life",
		1e6*(last.cpu-first.cpu)/written, (last.removed-first.removed)/written)
	if achieved := written / took.Seconds(); achieved < minAchievedRate*rate {
		t.Errorf("the cluster takes only %.0f of %.0f puts/s", achieved, rate)
	}
	checkFlat(t, "records", maxFlatGrowth, judged, func(s churnSample) float64 { return s.records })
	checkFlat(t, "memory in MB", maxFlatGrowth, judged, func(s churnSample) float64 { return s.memory / 1e6 })
	checkFlat(t, "disk in MB", maxDiskGrowth, judged, func(s churnSample) float64 { return s.disk / 1e6 })
}

// highestRate returns the puts a second that a cluster takes in a closed loop while it also removes keys. A new cluster takes more,
// but only until its first keys expire.
func highestRate(t *testing.T) float64 {
	c := startChurn(t)
	load, rate := c.load(1), 0.0
	for _, half := range []string{"first", "second"} {
		before := c.sample()
		result, err := load.Run(t.Context(), bench.Plan{Duration: *churnPeak / 2})
		if err != nil {
			t.Fatal(err)
		}
		rate = result.Rate
		t.Logf("the highest rate in the %s half: %s", half, c.sample().lineSince(before))
	}
	return rate
}

// checkFlat compares the means of a figure in the two halves of the samples.
func checkFlat(t *testing.T, name string, allowed float64, samples []churnSample, figure func(churnSample) float64) {
	mean := func(half []churnSample) (sum float64) {
		for _, s := range half {
			sum += figure(s)
		}
		return sum / float64(len(half))
	}
	earlier, later := mean(samples[:len(samples)/2]), mean(samples[len(samples)/2:])
	switch growth := later/earlier - 1; {
	case later == 0: // the engine memory has no disk
	case growth > allowed:
		t.Errorf("%s: %.0f, then %.0f (%+.1f %%); at most %+.0f %% is flat", name, earlier, later, 100*growth, 100*allowed)
	default:
		t.Logf("%s: %.0f, then %.0f (%+.1f %%), which is flat", name, earlier, later, 100*growth)
	}
}

// TestKeyLife, which `make key-life` runs, writes a number of keys and waits until all are removed. It prints the CPU time for
// a key, without what the cluster uses when it is idle. Unlike TestChurn, it can also measure a release that does not keep up.
func TestKeyLife(t *testing.T) {
	c := startChurn(t)
	time.Sleep(*churnIdle / 4) // real time: the warm-up, with the work that follows a start
	t.Logf("%s: the idle cluster", *churnEngine)
	idle := c.watch(*churnIdle, nil) // with samples, because they cost CPU time too
	before := idle[len(idle)-1]
	idleCores := (before.cpu - idle[0].cpu) / before.at.Sub(idle[0].at).Seconds()
	perKey := func(from, to churnSample) float64 {
		return 1e6 * (to.cpu - from.cpu - idleCores*to.at.Sub(from.at).Seconds()) / float64(*churnKeys)
	}

	if _, err := c.load(*churnKeys).Fill(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	filled := c.sample()
	t.Logf("written in %v: %s", filled.at.Sub(before.at).Round(time.Second), filled.lineSince(before))
	samples := c.watch(*churnLength, func(s churnSample) bool { return s.records <= 0 })
	last := samples[len(samples)-1]
	t.Logf("CPU time of all nodes for a key: %.0f µs, of which %.0f µs until the last put and %.0f µs after it; %.1f s in all, less %.4f idle cores for %v",
		perKey(before, last), perKey(before, filled), perKey(filled, last), last.cpu-before.cpu, idleCores, last.at.Sub(before.at).Round(time.Second))
	if last.records > 0 {
		t.Errorf("%.0f of %d keys are not removed after %v", last.records, *churnKeys, *churnLength)
	}
}
