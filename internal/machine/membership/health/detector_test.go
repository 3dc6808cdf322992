package health

import (
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// referenceStatus computes the status directly from the rules in the package
// documentation: it compares phi with the thresholds.
func referenceStatus(d *detector, c *Config, now time.Duration, h *signs) (core.Status, float64) {
	monitor := &Monitor{cfg: *c, detector: *d}
	value := monitor.Phi(now, &Peer{signs: *h})
	switch {
	case value >= c.DeadPhi:
		return core.Dead, value
	case value >= c.SuspectPhi:
		return core.Suspected, value
	}
	return core.Alive, value
}

func TestDetectorMatchesReference(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := &Config{GossipInterval: time.Duration(rapid.Int64Range(int64(10*time.Millisecond), int64(time.Minute)).Draw(t, "interval"))}
		c.SuspectPhi = rapid.Float64Range(0.5, 20).Draw(t, "suspect")
		c.DeadPhi = c.SuspectPhi + rapid.Float64Range(0.1, 20).Draw(t, "more for dead")
		d := newDetector(c)
		now := time.Hour
		h := newSigns(now)
		pass := func(label string) {
			now += time.Duration(rapid.Float64Range(0, 4).Draw(t, label) * float64(c.GossipInterval))
		}
		for range rapid.IntRange(0, 150).Draw(t, "events") {
			pass("pause")
			switch rapid.IntRange(0, 9).Draw(t, "event") {
			case 0:
				h.answered(now)
			case 1:
				d.failed(now, &h, rapid.Uint32Range(1, 7).Draw(t, "failures"))
			default:
				d.heartbeat(now, &h)
			}
		}
		for range 5 {
			pass("silence")
			got, again := d.status(now, &h)
			want, value := referenceStatus(&d, c, now, &h)
			near := math.Abs(value-c.SuspectPhi) < 1e-6 || math.Abs(value-c.DeadPhi) < 1e-6
			if got != want && !near {
				t.Fatalf("%v after a silence of %v; want %v, phi is %v", got, now-h.lastSeen, want, value)
			}
			if again <= now {
				t.Fatalf("at %v the next change is due at %v, which is not later", now, again)
			}
			if again != core.Never {
				if before, _ := d.status(again-1, &h); before != got {
					t.Fatalf("%v at %v and %v at %v, but the next change is due at %v", got, now, before, again-1, again)
				}
			}
		}
	})
}

// Answers must not change the expected time between heartbeats, because clients may stop
// sending requests at any moment.
func TestAnswersAreNotGaps(t *testing.T) {
	c := &Config{GossipInterval: time.Second, SuspectPhi: 5, DeadPhi: 8}
	d := newDetector(c)
	h := newSigns(0)
	now := time.Duration(0)
	for range 200 {
		now += time.Second
		d.heartbeat(now, &h)
	}
	silent, _ := d.status(now, &h)
	_, before := d.status(now, &h)
	for range 100_000 {
		now += 100 * time.Microsecond
		h.answered(now)
	}
	status, again := d.status(now, &h)
	if silent != core.Alive || status != core.Alive || again-now != before-200*time.Second {
		t.Errorf("%v, then %v; suspected %v after the latest answer, want %v as after a heartbeat", silent, status, again-now, before-200*time.Second)
	}
	for range 100 { // a change causes several heartbeats within milliseconds
		now += time.Millisecond
		d.heartbeat(now, &h)
	}
	if mean, _ := h.gaps.Rhythm(d.prior); mean < 900*time.Millisecond {
		t.Errorf("close heartbeats changed the mean gap to %v", mean)
	}
}

// After a few outages, the next one must still be detected quickly.
func TestOutagesDoNotHideLaterOnes(t *testing.T) {
	c := &Config{GossipInterval: time.Second, SuspectPhi: 5, DeadPhi: 8}
	d := newDetector(c)
	h := newSigns(0)
	now := time.Duration(0)
	heartbeats := func(n int, every time.Duration) {
		for range n {
			now += every
			d.heartbeat(now, &h)
		}
	}
	heartbeats(100, time.Second)
	for range 5 {
		heartbeats(1, time.Hour)
		heartbeats(19, time.Second)
	}
	if _, again := d.status(now, &h); again-now > 7*time.Second {
		t.Errorf("after five outages of an hour a peer is suspected only after %v", again-now)
	}
	heartbeats(100, 4*time.Second)
	if status, again := d.status(now+6*time.Second, &h); status != core.Alive {
		t.Errorf("a longer time between heartbeats is not learned: %v, next change at %v", status, again)
	}
}

func BenchmarkJudge(b *testing.B) {
	d := newDetector(&Config{GossipInterval: time.Second, SuspectPhi: 5, DeadPhi: 8})
	h := newSigns(0)
	b.ReportAllocs()
	for now := time.Second; b.Loop(); now += time.Second {
		d.heartbeat(now, &h)
		d.status(now, &h)
	}
}
