package breaker_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

func want(t *testing.T, b *breaker.Breaker, s breaker.State) {
	t.Helper()
	if got := b.State(); got != s {
		t.Fatalf("%v; want %v", got, s)
	}
}

// opened returns a breaker that opened at the given time.
func opened(t *testing.T, now time.Duration) breaker.Breaker {
	t.Helper()
	b := breaker.New(breaker.Default())
	for range 4 {
		b.Record(now, b.Generation(), 0, 1)
		want(t, &b, breaker.Closed)
	}
	b.Record(now, b.Generation(), 0, 1)
	want(t, &b, breaker.Open)
	return b
}

func TestConsecutiveFailuresOpenBreaker(t *testing.T) {
	b := breaker.New(breaker.Default())
	for range 10 { // a success between the failures resets the count
		b.Record(0, b.Generation(), 0, 4)
		b.Record(0, b.Generation(), 1, 0)
	}
	want(t, &b, breaker.Closed)
	b.Record(0, b.Generation(), 7, 4) // the successes count before the failures
	want(t, &b, breaker.Closed)
	b.Record(0, b.Generation(), 0, 1)
	want(t, &b, breaker.Open)
	if _, ok := b.Allow(29 * time.Second); ok {
		t.Error("an open breaker allows a call")
	}
}

func TestHalfOpenAllowsProbes(t *testing.T) {
	b := opened(t, time.Second)
	if at, ok := b.Due(); !ok || at != 31*time.Second {
		t.Errorf("due at %v, %v; want 30 s after it opened", at, ok)
	}
	b.Advance(31*time.Second - 1)
	want(t, &b, breaker.Open)
	for probe := range 4 {
		if _, ok := b.Allow(31 * time.Second); ok != (probe < 3) {
			t.Errorf("probe %d: allowed %v; want 3 allowed probes", probe+1, ok)
		}
	}
	want(t, &b, breaker.HalfOpen)
	b.Record(31*time.Second, b.Generation(), 1, 0)
	want(t, &b, breaker.HalfOpen)
	b.Record(31*time.Second, b.Generation(), 1, 0)
	want(t, &b, breaker.Closed)
	if got := b.Changes(); got != (breaker.Changes{Opened: 1, HalfOpened: 1, Closed: 1}) {
		t.Errorf("changes %+v", got)
	}
}

func TestFailureOpensHalfOpenBreaker(t *testing.T) {
	b := opened(t, 0)
	generation, _ := b.Allow(time.Minute)
	b.Record(time.Minute, generation, 1, 0)
	b.Record(time.Minute, generation, 0, 1)
	want(t, &b, breaker.Open)
	if at, _ := b.Due(); at != 90*time.Second {
		t.Errorf("due at %v; want 30 s after the failure", at)
	}
}

func TestResultsOfEarlierGenerationsAreIgnored(t *testing.T) {
	b := breaker.New(breaker.Default())
	closed := b.Generation()
	b.Record(0, closed, 0, 5)
	want(t, &b, breaker.Open)
	b.Record(0, closed, 100, 0)
	want(t, &b, breaker.Open)
	probe, _ := b.Allow(30 * time.Second)
	b.Record(30*time.Second, closed, 2, 0) // earlier calls are not probes
	want(t, &b, breaker.HalfOpen)
	b.Record(30*time.Second, closed, 0, 2)
	want(t, &b, breaker.HalfOpen)
	b.Record(30*time.Second, probe, 2, 0)
	want(t, &b, breaker.Closed)
	b.Record(30*time.Second, probe, 0, 5) // a late result of the third probe
	want(t, &b, breaker.Closed)
}

// A caller that had no other peer to ask may call a peer although its breaker is open.
func TestSuccessWhileOpenMakesBreakerHalfOpen(t *testing.T) {
	b := opened(t, 0)
	b.Record(time.Second, b.Generation(), 0, 5)
	want(t, &b, breaker.Open)
	if at, _ := b.Due(); at != 30*time.Second {
		t.Errorf("due at %v; want 30s: failures must not delay it", at)
	}
	b.Record(time.Second, b.Generation(), 1, 0)
	want(t, &b, breaker.HalfOpen)
	b.Record(time.Second, b.Generation(), 2, 0)
	want(t, &b, breaker.Closed)
}

// Expect allows probes at once, but does not close the breaker.
func TestExpectMakesBreakerHalfOpen(t *testing.T) {
	b := opened(t, 0)
	b.Expect(time.Second)
	want(t, &b, breaker.HalfOpen)
	generation := b.Generation()
	b.Expect(2 * time.Second)
	if b.Generation() != generation {
		t.Error("Expect changed a half-open breaker")
	}
	b.Record(2*time.Second, generation, 2, 0)
	want(t, &b, breaker.Closed)
	b.Expect(3 * time.Second)
	want(t, &b, breaker.Closed)
}

// The first sign of a peer can come before calls to it work again.
func TestExpectedPeerIsTriedAgainSoon(t *testing.T) {
	b := opened(t, 0)
	now := time.Second
	b.Expect(now)
	for _, want := range []time.Duration{1875 * time.Millisecond, 3750 * time.Millisecond, 7500 * time.Millisecond, 15 * time.Second, 30 * time.Second, 30 * time.Second} {
		generation, _ := b.Allow(now)
		b.Record(now, generation, 0, 1)
		if at, ok := b.Due(); !ok || at != now+want {
			t.Fatalf("after the failed probes the next ones are due after %v; want %v", at-now, want)
		}
		now += want
	}
	generation, _ := b.Allow(now)
	b.Record(now, generation, 2, 0)
	want(t, &b, breaker.Closed)
	b.Record(now, b.Generation(), 0, 5)
	if at, _ := b.Due(); at != now+30*time.Second {
		t.Errorf("a breaker that opened anew is due after %v; want 30s", at-now)
	}
}

func TestForgetClosesBreaker(t *testing.T) {
	b := opened(t, 0)
	b.Forget()
	want(t, &b, breaker.Closed)
	b.Forget() // a closed breaker stays closed, which is not a change
	if got := b.Changes(); got != (breaker.Changes{Opened: 1, Closed: 1}) {
		t.Errorf("changes %+v", got)
	}
	before := b.Generation()
	b.Record(0, before, 0, 4)
	b.Forget()
	b.Record(0, before, 0, 4)
	b.Record(0, b.Generation(), 0, 4)
	want(t, &b, breaker.Closed)
}

// reference is a simple implementation of a breaker. It keeps all results and derives the
// state from them.
type reference struct {
	config  breaker.Config
	state   breaker.State
	since   time.Duration // when the state began
	tries   int           // half-open periods since a sign of the peer; 0: there was none
	results []bool        // in the current state
	allowed int
	changes int
}

func (r *reference) setState(now time.Duration, s breaker.State) {
	tries := r.tries
	switch {
	case s == breaker.Closed:
		tries = 0
	case s == breaker.HalfOpen && tries > 0:
		tries++
	}
	*r = reference{config: r.config, state: s, since: now, tries: tries, changes: r.changes + 1}
}

func (r *reference) advance(now time.Duration) {
	pause := r.config.Reset
	if r.tries > 0 {
		pause = min(pause, pause/16<<(r.tries-1))
	}
	if r.state == breaker.Open && now-r.since >= pause {
		r.setState(now, breaker.HalfOpen)
	}
}

func (r *reference) record(now time.Duration, ok bool) {
	r.results = append(r.results, ok)
	consecutive, successes := 0, 0
	for _, result := range r.results {
		if consecutive++; result {
			consecutive = 0
			successes++
		}
	}
	switch {
	case r.state == breaker.Closed && consecutive >= r.config.Failures:
		r.setState(now, breaker.Open)
	case r.state == breaker.Open && ok:
		r.setState(now, breaker.HalfOpen)
		r.tries = 1
	case r.state == breaker.HalfOpen && !ok:
		r.setState(now, breaker.Open)
	case r.state == breaker.HalfOpen && successes >= r.config.Successes:
		r.setState(now, breaker.Closed)
	}
}

// TestBreakerMatchesReference compares the breaker with the reference over random
// sequences of calls, with late results.
func TestBreakerMatchesReference(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := breaker.Config{
			Failures: rapid.IntRange(1, 6).Draw(t, "failures"), Reset: 16 * time.Duration(rapid.IntRange(1, 20).Draw(t, "reset")),
			Probes: rapid.IntRange(1, 4).Draw(t, "probes"),
		}
		c.Successes = rapid.IntRange(1, c.Probes).Draw(t, "successes")
		b, ref := breaker.New(c), &reference{config: c}
		type call struct {
			generation uint32
			changes    int // of the reference, when the call began
		}
		var calls []call
		now := time.Duration(0)
		t.Repeat(map[string]func(*rapid.T){
			"wait": func(t *rapid.T) { now += time.Duration(rapid.IntRange(0, 160).Draw(t, "wait")) },
			"call": func(t *rapid.T) {
				generation, ok := b.Allow(now)
				ref.advance(now)
				want := ref.state == breaker.Closed || ref.state == breaker.HalfOpen && ref.allowed < c.Probes
				if ok != want {
					t.Fatalf("allowed: %v; want %v", ok, want)
				}
				if ok {
					ref.allowed++
					calls = append(calls, call{generation, ref.changes})
				}
			},
			"call without Allow": func(*rapid.T) {
				b.Advance(now)
				ref.advance(now)
				calls = append(calls, call{b.Generation(), ref.changes})
			},
			"result": func(t *rapid.T) {
				if len(calls) == 0 {
					return
				}
				i := rapid.IntRange(0, len(calls)-1).Draw(t, "which")
				ok := rapid.Bool().Draw(t, "ok")
				done := calls[i]
				calls = append(calls[:i], calls[i+1:]...)
				good, bad := 0, 1
				if ok {
					good, bad = 1, 0
				}
				b.Record(now, done.generation, good, bad)
				ref.advance(now)
				if done.changes == ref.changes {
					ref.record(now, ok)
				}
			},
			"": func(t *rapid.T) {
				b.Advance(now)
				ref.advance(now)
				if b.State() != ref.state {
					t.Fatalf("%v; want %v", b.State(), ref.state)
				}
			},
		})
	})
}
