package runtime

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
)

// fakeClocks are the clocks of a machine, which the test sets.
type fakeClocks struct {
	wall, awake, boot time.Duration
	booted            int // number of reads of the boot clock
}

func (h *fakeClocks) clocks() Clocks {
	return Clocks{
		Now:   func() (wall, awake time.Duration) { return h.wall, h.awake },
		Awake: func() time.Duration { return h.awake },
		Boot:  func() time.Duration { h.booted++; return h.boot },
	}
}

func (h *fakeClocks) run(d time.Duration)     { h.wall += d; h.awake += d; h.boot += d }
func (h *fakeClocks) suspend(d time.Duration) { h.wall += d; h.boot += d }
func (h *fakeClocks) set(d time.Duration)     { h.wall += d }

// TestMonoIncludesSuspensions checks that Mono includes the time in which the machine was
// suspended. It also jumps if a corrected wall clock shows that the machine was paused. A jump
// of more than transport.Silence drops connections.
func TestMonoIncludesSuspensions(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(*fakeClocks)
		mono    time.Duration // by how much Mono advances
		pauses  uint64
	}{
		"it runs":                            {func(h *fakeClocks) { h.run(time.Second) }, time.Second, 0},
		"suspended for an hour":              {func(h *fakeClocks) { h.suspend(time.Hour) }, time.Hour, 1},
		"suspended for a moment":             {func(h *fakeClocks) { h.suspend(5 * time.Second) }, 5 * time.Second, 0},
		"paused for 40 seconds":              {func(h *fakeClocks) { h.set(40 * time.Second) }, 40 * time.Second, 1},
		"paused for a day":                   {func(h *fakeClocks) { h.set(24 * time.Hour) }, id.MaxMessageAge, 1},
		"set by NTP at boot":                 {func(h *fakeClocks) { h.set(50 * 365 * 24 * time.Hour) }, id.MaxMessageAge, 1},
		"set ahead by half of M":             {func(h *fakeClocks) { h.set(transport.Silence) }, transport.Silence, 0},
		"set ahead by less":                  {func(h *fakeClocks) { h.set(transport.Silence - 1) }, 0, 0},
		"set back":                           {func(h *fakeClocks) { h.set(-time.Hour) }, 0, 0},
		"suspended, and its clock set back":  {func(h *fakeClocks) { h.suspend(time.Hour); h.set(-time.Minute) }, time.Hour, 1},
		"suspended, and its clock set ahead": {func(h *fakeClocks) { h.suspend(time.Hour); h.set(time.Hour) }, time.Hour + id.MaxMessageAge, 1},
	} {
		t.Run(name, func(t *testing.T) {
			h := &fakeClocks{wall: 1e18, awake: time.Minute, boot: time.Hour}
			clock := newClock(h.clocks())
			missed := 0
			clock.missed = func(time.Duration, time.Duration) { missed++ }
			pauses := transport.NewPauses(clock.mono)
			before := clock.now()
			c.happens(h)
			for range 3 { // the time is added only once
				if now := clock.now(); now.Mono-before.Mono != c.mono || now.Wall != h.wall {
					t.Errorf("Mono advances by %v and the wall clock is %v; want %v and %v", now.Mono-before.Mono, now.Wall, c.mono, h.wall)
				}
			}
			if steady := clock.now().Steady() - before.Steady(); steady != h.boot-time.Hour {
				t.Errorf("the steady clock advances by %v, although %v have passed", steady, h.boot-time.Hour)
			}
			if n := pauses.Now(); n != c.pauses {
				t.Errorf("%d pauses; want %d", n, c.pauses)
			}
			if want := c.mono > time.Second; (missed == 1) != want || missed > 1 {
				t.Errorf("missed time is reported %d times", missed)
			}
			h.run(time.Minute)
			if now := clock.now(); now.Mono-before.Mono != c.mono+time.Minute || clock.lap() != now.Mono {
				t.Errorf("a minute later Mono has advanced by %v", now.Mono-before.Mono)
			}
		})
	}
}

// TestBootClockIsOnlyReadWhenNeeded checks that ordinary requests do not pay for the system call
// of the boot clock.
func TestBootClockIsOnlyReadWhenNeeded(t *testing.T) {
	h := &fakeClocks{}
	clock := newClock(h.clocks())
	h.booted = 0
	for range 1000 {
		h.run(time.Second)
		h.set(time.Microsecond) // noise
		clock.now()
		clock.lap()
	}
	if h.booted != 0 {
		t.Errorf("the boot clock is read %d times although no clock has jumped", h.booted)
	}
}

// TestClockOfTheSystem checks that Mono begins at 0, and is virtual in a bubble of
// testing/synctest.
func TestClockOfTheSystem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := newClock(Clocks{})
		time.Sleep(time.Hour)
		if now := clock.now(); now.Mono != time.Hour || clock.lap() != time.Hour || now.Wall != time.Duration(time.Now().UnixNano()) {
			t.Errorf("an hour after the start the time is %+v", now)
		}
	})
	clocks := systemClocks()
	if first, second := clocks.Boot(), clocks.Boot(); first < 0 || second < first {
		t.Errorf("the boot clock goes from %v to %v", first, second)
	}
}

// BenchmarkClock compares the costs of now, which each drain calls, of lap, which measurements
// call, and of reading the boot clock.
func BenchmarkClock(b *testing.B) {
	clock := newClock(Clocks{})
	for name, read := range map[string]func(){
		"now":  func() { clock.now() },
		"lap":  func() { clock.lap() },
		"boot": func() { clock.clocks.Boot() },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				read()
			}
		})
	}
}

func TestClockNoticesAShortPause(t *testing.T) {
	h := &fakeClocks{wall: 1e18}
	clock := newClock(h.clocks())
	h.run(beatInterval)
	before := clock.now()
	h.run(core.MinPause)
	if after := clock.now(); before.Paused != 0 || after.Paused != after.Mono || after.Resumed != 0 {
		t.Errorf("the time is %+v before the pause, and %+v after it", before, after)
	}
}

func TestClockNoticesAStandstill(t *testing.T) {
	h := &fakeClocks{wall: 1e18}
	clock := newClock(h.clocks())
	for range 100 {
		h.run(beatInterval)
		if now := clock.now(); now.Resumed != 0 {
			t.Fatalf("a process that runs has stood still at %v", now.Resumed)
		}
	}
	h.run(core.MinStandstill)
	resumed := clock.now()
	h.run(beatInterval)
	if later := clock.now(); resumed.Resumed != resumed.Mono || later.Resumed != resumed.Mono {
		t.Errorf("after the standstill the time is %+v, and then %+v", resumed, later)
	}
}
