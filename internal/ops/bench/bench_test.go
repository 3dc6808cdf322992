package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/ops/bench/keys"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// fakeDB is a database in the virtual time of a synctest bubble. The latency and the error of
// an operation depend on its start, which counts from the creation of the database.
type fakeDB struct {
	latency func(at time.Duration) time.Duration
	err     func(at time.Duration) error // nil if no operation fails
	created time.Time

	mu       sync.Mutex
	requests []string
	puts     map[string]int // by key
	gets     map[string]int
}

func newFakeDB(latency func(time.Duration) time.Duration, err func(time.Duration) error) *fakeDB {
	return &fakeDB{latency: latency, err: err, created: time.Now(), puts: map[string]int{}, gets: map[string]int{}}
}

func always(d time.Duration) func(time.Duration) time.Duration {
	return func(time.Duration) time.Duration { return d }
}

func (f *fakeDB) do(ctx context.Context, op, key string) error {
	f.mu.Lock()
	f.requests = append(f.requests, op+" "+key)
	f.mu.Unlock()
	at := time.Since(f.created)
	timer := time.NewTimer(f.latency(at))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	if f.err != nil {
		return f.err(at)
	}
	return nil
}

func (f *fakeDB) count(m map[string]int, key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m[key]++
}

func (f *fakeDB) Get(ctx context.Context, key string) error {
	f.count(f.gets, key)
	return f.do(ctx, "get", key)
}

func (f *fakeDB) Put(ctx context.Context, key string, value []byte) error {
	f.count(f.puts, key)
	return f.do(ctx, fmt.Sprintf("put %d %x", len(value), value[:min(4, len(value))]), key)
}

func (f *fakeDB) Modify(ctx context.Context, key string, _ []byte) error {
	return f.do(ctx, "modify", key)
}

func (f *fakeDB) Delete(ctx context.Context, key string) error { return f.do(ctx, "delete", key) }

func options(t *testing.T, workload string, callers int) Options {
	t.Helper()
	w, err := ParseWorkload(workload)
	if err != nil {
		t.Fatal(err)
	}
	return Options{
		Workload: w, Distribution: w.Distribution, Keys: 100, ValueBytes: 10,
		Callers: callers, Timeout: 5 * time.Second, Seed: 1,
	}
}

// nearly reports whether a latency in milliseconds is correct within the precision of the
// histogram.
func nearly(got, want float64) bool { return math.Abs(got-want) <= want/1000+0.001 }

func TestClosedLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := New(newFakeDB(always(10*time.Millisecond), nil), options(t, "a", 4)).Run(t.Context(), Plan{Duration: time.Second})
		if err != nil {
			t.Fatal(err)
		}
		if r.Operations != 400 || r.Rate != 400 || r.Seconds != 1 || r.Errors != 0 || r.Interrupted || r.Service != nil {
			t.Errorf("%+v", r)
		}
		if !nearly(r.Latency.P50, 10) || !nearly(r.Latency.Max, 10) || !nearly(r.Latency.Mean, 10) {
			t.Errorf("latencies %+v, want 10 ms", r.Latency)
		}
		get, put := r.ByOp["get"].Operations, r.ByOp["put"].Operations
		if get+put != 400 || get < 150 || put < 150 {
			t.Errorf("%d gets and %d puts", get, put)
		}
		if r.Pause != 0 {
			t.Errorf("a pause of %v ms in virtual time", r.Pause)
		}
		if len(r.Timeline) < 9 {
			t.Errorf("%d points", len(r.Timeline))
		}
		for _, p := range r.Timeline {
			if p.Rate < 300 || p.Rate > 500 || p.P50 < 9.9 || p.P50 > 10.1 {
				t.Errorf("point %+v", p)
			}
		}
	})
}

// TestOpenLoopIncludesWaiting stops the database for a second. The latencies must include the
// time that requests waited before they were sent.
func TestOpenLoopIncludesWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stall := func(at time.Duration) time.Duration {
			if at >= 2*time.Second && at < 3*time.Second {
				return 3*time.Second - at
			}
			return time.Millisecond
		}
		r, err := New(newFakeDB(stall, nil), options(t, "c", 4)).Run(t.Context(), Plan{Duration: 10 * time.Second, Rate: 100})
		if err != nil {
			t.Fatal(err)
		}
		if r.Operations != 1000 || r.NotStarted != 0 || r.Rate != 100 {
			t.Errorf("%d operations, %d not started, %.0f a second", r.Operations, r.NotStarted, r.Rate)
		}
		if !nearly(r.Latency.Max, 1000) || r.Latency.P50 > 1.1 {
			t.Errorf("latencies %+v", r.Latency)
		}
		// A tenth of the requests were due in that second. They waited half a second on
		// average.
		if l := r.Latency; l.P99 < 800 || l.Mean < 49 || l.Mean > 53 {
			t.Errorf("latencies %+v do not include the wait", l)
		}
		// Only four requests were sent in that second.
		if s := r.Service; s.Mean > 6 || s.P99 > 1.1 {
			t.Errorf("latencies since the requests were sent: %+v", s)
		}
	})
}

func TestOpenLoopCountsUnsentRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := New(newFakeDB(always(time.Second), nil), options(t, "c", 1)).Run(t.Context(), Plan{Duration: 10 * time.Second, Rate: 100})
		if err != nil {
			t.Fatal(err)
		}
		if r.Operations != 10 || r.NotStarted != 990 {
			t.Errorf("%d operations, %d not started", r.Operations, r.NotStarted)
		}
	})
}

func TestErrorsAreCountedByKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errorAt := func(at time.Duration) error {
			switch {
			case at < time.Second:
				return fmt.Errorf("wrapped: %w", &Failure{"overloaded", errors.New("too much")})
			case at < 2*time.Second:
				return ErrNotFound
			case at < 3*time.Second:
				return errors.New("something else")
			}
			return nil
		}
		latency := func(at time.Duration) time.Duration {
			if at >= 4*time.Second {
				return time.Hour // more than the timeout
			}
			return 100 * time.Millisecond
		}
		r, err := New(newFakeDB(latency, errorAt), options(t, "c", 1)).Run(t.Context(), Plan{Duration: 5 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		if want := map[string]int64{"overloaded": 10, KindOther: 10, KindTimeout: 1}; !maps.Equal(r.ErrorsByKind, want) || r.Errors != 21 {
			t.Errorf("%d errors: %v, want %v", r.Errors, r.ErrorsByKind, want)
		}
		if r.Operations != 20 || r.NotFound != 10 || !nearly(r.Latency.Max, 100) {
			t.Errorf("%+v", r.Figures)
		}
		if !nearly(r.ErrorLatency.Max, 5000) || r.Examples["overloaded"] != "wrapped: overloaded: too much" {
			t.Errorf("%+v, %v", r.ErrorLatency, r.Examples)
		}
		if !slices.Equal(r.Kinds(), []string{KindOther, "overloaded", KindTimeout}) {
			t.Errorf("%v", r.Kinds())
		}
	})
}

// TestSegments checks that events divide a run, and that an operation belongs to the segment
// in which it was due.
func TestSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		latency := func(at time.Duration) time.Duration {
			if at >= 2*time.Second && at < 2500*time.Millisecond {
				return 3500*time.Millisecond - at
			}
			return time.Millisecond
		}
		plan := Plan{Duration: 6 * time.Second, Rate: 100, Settle: time.Second}
		plan.Events = []Event{
			{At: 4 * time.Second, Do: func(_ context.Context, mark func(string)) error {
				mark("back")
				return nil
			}},
			{At: 2 * time.Second, Do: func(ctx context.Context, mark func(string)) error {
				mark("gone")
				waitUntil(ctx, time.Now().Add(500*time.Millisecond))
				mark("noticed")
				return nil
			}},
		}
		r, err := New(newFakeDB(latency, nil), options(t, "c", 200)).Run(t.Context(), plan)
		if err != nil {
			t.Fatal(err)
		}
		type summary struct {
			name          string
			from, seconds float64
			operations    int64
			slow          bool
		}
		var got []summary
		for _, s := range r.Segments {
			got = append(got, summary{s.Name, s.From, s.Seconds, s.Operations, s.Latency.P50 > 500})
		}
		want := []summary{
			{"before", 0, 2, 200, false},
			{"gone, first 1s", 2, 0.5, 50, true},
			{"noticed, first 1s", 2.5, 1, 100, false},
			{"noticed, then", 3.5, 0.5, 50, false},
			{"back, first 1s", 4, 1, 100, false},
			{"back, then", 5, 1, 100, false},
		}
		if !slices.Equal(got, want) {
			t.Errorf("segments\n%v, want\n%v", got, want)
		}
		if want := []Mark{{2, "gone"}, {2.5, "noticed"}, {4, "back"}}; !slices.Equal(r.Marks, want) {
			t.Errorf("marks %v", r.Marks)
		}
	})
}

func TestEventErrorStopsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("no such node")
		events := []Event{{At: time.Second, Do: func(context.Context, func(string)) error { return broken }}}
		r, err := New(newFakeDB(always(time.Millisecond), nil), options(t, "c", 2)).
			Run(t.Context(), Plan{Duration: 10 * time.Second, Events: events})
		if !errors.Is(err, broken) || r.Seconds != 1 {
			t.Errorf("%v after %v s", err, r.Seconds)
		}
	})
}

// TestInterrupt interrupts a run. The result must have the operations until then, and no error
// for those that were interrupted.
func TestInterrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, rate := range []float64{0, 100} {
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			later := Event{At: 5 * time.Second, Do: func(context.Context, func(string)) error { return errors.New("must not run") }}
			r, err := New(newFakeDB(always(time.Second), nil), options(t, "c", 1)).
				Run(ctx, Plan{Duration: 10 * time.Second, Rate: rate, Events: []Event{later}})
			cancel()
			if err != nil {
				t.Fatal(err)
			}
			if r.Operations != 2 || r.Errors != 0 || !r.Interrupted || r.Seconds != 2.5 {
				t.Errorf("rate %v: %+v", rate, r)
			}
		}
	})
}

func TestFill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := newFakeDB(always(100*time.Millisecond), nil)
		var reports []Progress
		r, err := New(db, options(t, "a", 3)).Fill(t.Context(), func(p Progress) { reports = append(reports, p) })
		if err != nil {
			t.Fatal(err)
		}
		if r.Operations != 100 || r.ByOp["insert"].Operations != 100 || r.Interrupted || r.NotStarted != 0 || !nearly(r.Seconds, 3.4) {
			t.Errorf("%+v", r)
		}
		for i := range uint64(100) {
			if n := db.puts[KeyName(i)]; n != 1 {
				t.Errorf("key %d was written %d times", i, n)
			}
		}
		if len(reports) != 3 || reports[2].Total != 100 || reports[2].Done < 80 || reports[2].Last.Rate < 25 || reports[2].Last.P50 < 99 {
			t.Errorf("progress %+v", reports)
		}
	})
}

// TestFillLimitsBytes checks that many callers do not write too many large values at a time.
func TestFillLimitsBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := options(t, "a", 64)
		o.ValueBytes = fillBytes / 4
		r, err := New(newFakeDB(always(100*time.Millisecond), nil), o).Fill(t.Context(), nil)
		if err != nil || r.Operations != 100 || !nearly(r.Seconds, 100/4*0.1) {
			t.Errorf("%d keys in %v s, want 100, four at a time: %v", r.Operations, r.Seconds, err)
		}
	})
}

// TestClean checks that Clean deletes the keys that were written, and no others: after a run with
// new keys, and after a fill that was interrupted.
func TestClean(t *testing.T) {
	for _, limit := range []time.Duration{time.Hour, 1050 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			db := newFakeDB(always(100*time.Millisecond), nil)
			load := New(db, options(t, "d", 3))
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			if _, err := load.Fill(ctx, nil); err == nil {
				if _, err := load.Run(ctx, Plan{Duration: 20 * time.Second}); err != nil {
					t.Fatal(err)
				}
			}
			db.requests = nil
			if err := load.Clean(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			if n := len(db.puts); n == 100 || len(db.requests) != n {
				t.Errorf("%d keys were written, and %d deleted", n, len(db.requests))
			}
			for key := range db.puts {
				if !slices.Contains(db.requests, "delete "+key) {
					t.Errorf("%s was not deleted", key)
				}
			}
		})
	}
}

func TestFillStopsAfterError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := &Failure{"storage_full", errors.New("full")}
		db := newFakeDB(always(time.Second), func(at time.Duration) error {
			if at > 3*time.Second {
				return full
			}
			return nil
		})
		if _, err := New(db, options(t, "a", 2)).Fill(t.Context(), nil); !errors.Is(err, full) {
			t.Errorf("the error is %v", err)
		}
		if len(db.puts) > 12 {
			t.Errorf("%d keys were written", len(db.puts))
		}
	})
}

func TestFillRetriesOverloadedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := &Failure{KindOverloaded, errors.New("too much")}
		until := 3 * time.Second
		db := newFakeDB(always(time.Millisecond), func(at time.Duration) error {
			if at < until {
				return busy
			}
			return nil
		})
		if _, err := New(db, options(t, "a", 2)).Fill(t.Context(), nil); err != nil || len(db.puts) != 100 {
			t.Errorf("%d of 100 keys were written: %v", len(db.puts), err)
		}
		until = time.Hour
		if _, err := New(db, options(t, "a", 2)).Fill(t.Context(), nil); !errors.Is(err, busy) {
			t.Errorf("the error of a node that stays overloaded is %v", err)
		}
	})
}

// TestFillRetriesWhileKeysAreWritten checks that Fill does not give up a key, however often it
// is refused, while the node accepts others.
func TestFillRetriesWhileKeysAreWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 50 * time.Millisecond // between accepted keys
		var last atomic.Int64
		db := newFakeDB(always(time.Millisecond), func(at time.Duration) error {
			if now := int64(at/interval) + 1; last.Swap(now) != now {
				return nil
			}
			return &Failure{KindOverloaded, errors.New("too much")}
		})
		r, err := New(db, options(t, "a", 64)).Fill(t.Context(), nil)
		if err != nil || r.Operations != 100 || r.Errors < 100 {
			t.Errorf("%d of 100 keys were written, %d writes were refused: %v", r.Operations, r.Errors, err)
		}
	})
}

func TestLatestReadsExistingKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := newFakeDB(always(time.Millisecond), nil)
		r, err := New(db, options(t, "d", 8)).Run(t.Context(), Plan{Duration: 5 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		inserted := uint64(r.ByOp["insert"].Operations)
		newReads := 0
		for key, n := range db.gets {
			if key >= KeyName(100) {
				newReads += n
			}
			if key < KeyName(100+inserted) && len(key) == len(KeyName(0)) {
				continue
			}
			t.Errorf("%s was read, but only %d keys were inserted", key, inserted)
		}
		if inserted < 1000 || newReads < 20_000 {
			t.Errorf("%d inserts, %d reads of inserted keys", inserted, newReads)
		}
	})
}

func TestSameSeedSameOperations(t *testing.T) {
	run := func(seed uint64) (requests []string) {
		synctest.Test(t, func(t *testing.T) {
			db, o := newFakeDB(always(time.Millisecond), nil), options(t, "a", 1)
			o.Seed = seed
			l := New(db, o)
			for range 2 {
				if _, err := l.Run(t.Context(), Plan{Duration: 100 * time.Millisecond}); err != nil {
					t.Fatal(err)
				}
			}
			requests = db.requests
		})
		return requests
	}
	first := run(1)
	if !slices.Equal(first, run(1)) {
		t.Error("the same seed gives different operations")
	}
	if slices.Equal(first, run(2)) {
		t.Error("two seeds give the same operations")
	}
	if half := len(first) / 2; half < 50 || slices.Equal(first[:half], first[half:]) {
		t.Errorf("a second run repeats the first: %d operations", len(first))
	}
}

func TestShares(t *testing.T) {
	for _, w := range Workloads() {
		random, counts, sum := rand.New(rand.NewPCG(1, 2)), [ops]float64{}, 0.0
		for range 100_000 {
			counts[w.pick(random)]++
		}
		for op, share := range w.shares {
			sum += share
			if math.Abs(counts[op]/100_000-share) > 0.01 {
				t.Errorf("%s: the share of %s is %.3f, want %.3f", w.Name, Op(op), counts[op]/100_000, share)
			}
		}
		if sum != 1 {
			t.Errorf("%s: the sum of the shares is %v", w.Name, sum)
		}
	}
}

func TestParseWorkload(t *testing.T) {
	for name, want := range map[string]string{
		"e": "scans ranges", "x": `workload is "x"; a, b, c, d, f are allowed`,
	} {
		if _, err := ParseWorkload(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if w, err := ParseWorkload("D"); err != nil || w.Distribution != keys.Latest {
		t.Errorf("%v, %v", w, err)
	}
	if _, err := ParseOp("scan"); err == nil || err.Error() != `op is "scan"; put and get are allowed` {
		t.Errorf("%v", err)
	}
	for name, want := range map[string]Op{"put": OpPut, "get": OpGet} {
		if w, err := ParseOp(name); err != nil || w.shares[want] != 1 || w.Distribution != keys.Uniform {
			t.Errorf("%s: %v, %v", name, w, err)
		}
	}
}

// TestInserts ends inserts in any order. The count must be the number below which all have
// ended.
func TestInserts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		from := rapid.Uint64Range(0, 5).Draw(t, "from")
		n := newInserts(from)
		var open []uint64
		ended := map[uint64]bool{}
		for range rapid.IntRange(0, 60).Draw(t, "steps") {
			if len(open) == 0 || rapid.Bool().Draw(t, "begin") {
				open = append(open, n.begin())
			} else {
				i := rapid.IntRange(0, len(open)-1).Draw(t, "which")
				ended[open[i]] = true
				n.end(open[i])
				open = slices.Delete(open, i, i+1)
			}
			want := from
			for ended[want] {
				want++
			}
			if got := n.count(); got != want {
				t.Fatalf("the count is %d, want %d", got, want)
			}
		}
		if len(n.ended) > len(ended) {
			t.Fatalf("%d ended inserts are stored", len(n.ended))
		}
	})
}

func TestValues(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	v := newValues(100, rand.NewChaCha8([32]byte{1}))
	seen := map[string]bool{}
	for range 100 {
		value := v.next(random)
		if len(value) != 100 || cap(value) != 100 {
			t.Fatalf("a value of %d bytes", len(value))
		}
		seen[string(value)] = true
	}
	if len(seen) < 99 {
		t.Errorf("only %d of 100 values differ", len(seen))
	}
	if got := newValues(0, rand.NewChaCha8([32]byte{1})).next(random); len(got) != 0 {
		t.Errorf("an empty value has %d bytes", len(got))
	}
}

func TestTable(t *testing.T) {
	figures := Figures{
		Operations: 10, NotFound: 2, Errors: 3, ErrorsByKind: map[string]int64{"timeout": 3},
		Latency: Latency{1, 2, 3, 4, 5, 6}, Service: &Latency{P50: 0.25},
	}
	r := Report{
		Workload: "a", Distribution: "zipfian", Protocol: "http", Keys: 7, ValueBytes: 8, Concurrency: 9,
		TargetRate: 70, PeakRate: 100,
		Load: &Result{Seconds: 2, Rate: 3},
		Result: &Result{
			Seconds: 5, Rate: 2, Figures: figures, NotStarted: 4, Pause: 250, Interrupted: true,
			ByOp: map[string]Figures{"get": figures, "put": figures}, Examples: map[string]string{"timeout": "timeout: late"},
			Marks: []Mark{{1.25, "n3 killed"}}, Segments: []Segment{{Name: "before", Figures: figures}},
		},
	}
	got := r.Table()
	for _, want := range []string{
		"workload a: zipfian keys, 7 of them with 8 bytes\n9 callers through http, 70 operations per second, 70 % of the peak\n",
		"written in 2.0 s, 3 per second", "10 operations in 5.0 s: 2 per second", "interrupted", "2 reads were of missing keys",
		"4 operations were due but never sent", "did not run for up to 250 ms", "3 operations failed:\n  3 timeout, for example: late\n", "at 1.2 s: n3 killed",
		"since it was sent   10      2       3", "  get  ", "  put  ", "before",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the table does not contain %q:\n%s", want, got)
		}
	}
	r.PeakRate = 0
	if got := r.Title(); !strings.HasSuffix(got, "70 operations per second") {
		t.Errorf("%s", got)
	}
	r.TargetRate = 0
	if got := r.Title(); !strings.HasSuffix(got, "closed loop") {
		t.Errorf("%s", got)
	}
}

// TestUsage checks the CPU time for each operation. It must include each process once, and is
// unknown if that of a node is.
func TestUsage(t *testing.T) {
	reportOf := func(nodes ...NodeUsage) Report {
		r := Report{Result: &Result{Operations: 100_000}}
		r.AddUsage(nodes)
		return r
	}
	json := func(r Report) string {
		b, err := json.Marshal(struct {
			Nodes []NodeUsage `json:"nodes"`
			CPU   float64     `json:"cpu"`
		}{r.Nodes, r.CPUPerOperation})
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	a, b := NodeUsage{ID: "n1", Used: &Used{1.5, 2 << 20, 3 << 20}}, NodeUsage{ID: "n2", Used: &Used{CPUSeconds: 2}}
	same, lost := NodeUsage{ID: "n3", ProcessOf: "n1"}, NodeUsage{ID: "n4", Unknown: "no answer"}
	for _, c := range []struct {
		report      Report
		json, table string
	}{
		{
			reportOf(a, b, same),
			`{"nodes":[{"id":"n1","cpu_seconds":1.5,"rss_bytes":2097152,"peak_rss_bytes":3145728},` +
				`{"id":"n2","cpu_seconds":2},{"id":"n3","process_of":"n1"}],"cpu":35}`,
			"\n35.0 µs of CPU time per operation, across all nodes\n" +
				"  n1: 1.5 s of CPU, 2 MiB in memory, 3 at most since it was started\n" +
				"  n2: 2.0 s of CPU\n  n3: in the process of n1\n",
		},
		{
			reportOf(b, lost),
			`{"nodes":[{"id":"n2","cpu_seconds":2},{"id":"n4","unknown":"no answer"}],"cpu":0}`,
			"\nthe CPU time per operation is not known\n  n2: 2.0 s of CPU\n  n4: not known, no answer\n",
		},
	} {
		if got := json(c.report); got != c.json {
			t.Errorf("%s; want %s", got, c.json)
		}
		if got := c.report.Table(); !strings.HasSuffix(got, c.table) {
			t.Errorf("%s\nwant %s", got, c.table)
		}
	}
}
