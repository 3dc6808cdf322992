package runtime

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// standstill is how far ahead the wall clock must jump at least to count as a
	// stop of this process: half of M, as for any other stop (transport.Silence).
	standstill = id.MaxMessageAge / 2

	// clockNoise is the difference between the wall clock and the awake clock
	// that is ignored: a thread that is preempted between the two readings shows
	// less nearly always, and messages may be older by this much.
	clockNoise = 100 * time.Millisecond

	// clockTries bounds the attempts to read all clocks within clockNoise.
	clockTries = 3

	// beatInterval is how often the runtime reads its clock at least, so that a longer time between two readings shows
	// that the process stood still.
	beatInterval = core.MinPause / 4
)

// Clocks reads the clocks of the machine.
type Clocks struct {
	// Now returns the time since the Unix epoch and the time of the awake clock,
	// read together. The awake clock runs evenly and stops while the machine is
	// suspended.
	Now func() (wall, awake time.Duration)
	// Awake returns the time of the awake clock alone, which is cheaper.
	Awake func() time.Duration
	// Boot returns the time of an even clock that also runs while the machine is
	// suspended. It may cost a system call.
	Boot func() time.Duration
}

// systemClocks returns the clocks of this machine. In a bubble of
// testing/synctest, Now and Awake are virtual and Boot is real. That is harmless:
// Boot only counts after the wall clock and the awake clock have moved apart,
// which they never do there.
func systemClocks() Clocks {
	began := time.Now()
	return Clocks{
		Now: func() (wall, awake time.Duration) {
			now := time.Now()
			return time.Duration(now.UnixNano()), now.Sub(began)
		},
		Awake: func() time.Duration { return time.Since(began) },
		Boot:  bootClock(began),
	}
}

// clock provides core.Now. Its Mono also counts the time in which the machine
// could not run:
//
//   - Suspended: the boot clock counts that time exactly.
//   - Paused by its hypervisor, or suspended on a system without a boot clock:
//     all clocks of the machine stop, and only the wall clock jumps ahead when it
//     is set again. Mono then advances by the jump, but by id.MaxMessageAge at
//     most: by then every message and request of before has expired.
//
// A jump of the wall clock may also mean that somebody has set it. That costs
// the same: requests under way time out once and connections to peers are made
// anew. It also takes id.MaxMessageAge off the time that a removal round waits, of
// which id.MinTombstoneTTL has five times as much to spare.
//
// The boot clock costs a system call. So it is only read after the wall clock and
// the awake clock have moved apart, as they do in all these cases.
type clock struct {
	clocks Clocks
	// missed is called after Mono has advanced, with the time that the machine
	// was suspended and the jump of the wall clock beside it. It may be nil.
	missed func(suspended, jump time.Duration)

	mu      sync.Mutex // held while offsets change
	offsets atomic.Pointer[clockOffsets]

	read    atomic.Int64 // Mono of a reading, at most beatInterval/2 before the latest one
	resumed atomic.Int64 // see core.Now
	paused  atomic.Int64 // see core.Now

	resumptions chan struct{} // gets a signal when resumed has changed; capacity 1
}

// clockOffsets are differences between clocks.
type clockOffsets struct {
	wall time.Duration // the wall clock minus the awake clock
	boot time.Duration // the boot clock minus the awake clock
	mono time.Duration // Mono minus the awake clock

	guessed time.Duration // see core.Now
}

// newClock returns a clock whose Mono begins at 0.
func newClock(clocks Clocks) *clock {
	if clocks.Now == nil {
		clocks = systemClocks()
	}
	c := &clock{clocks: clocks, resumptions: make(chan struct{}, 1)}
	wall, awake, boot := c.readAll()
	c.offsets.Store(&clockOffsets{wall: wall - awake, boot: boot - awake, mono: -awake})
	return c
}

// now returns the time.
func (c *clock) now() core.Now {
	wall, awake := c.clocks.Now()
	o := c.offsets.Load()
	if apart(wall-awake, o.wall) {
		wall, awake, o = c.adjust()
	}
	mono := awake + o.mono
	if since := mono - time.Duration(c.read.Load()); since > beatInterval/2 {
		if since >= core.MinStandstill {
			c.resumed.Store(int64(mono)) // first, so that no reading after the standstill misses it
			select {
			case c.resumptions <- struct{}{}:
			default:
			}
		}
		if since >= core.MinPause {
			c.paused.Store(int64(mono))
		}
		c.read.Store(int64(mono))
	}
	return core.Now{Mono: mono, Wall: wall, Resumed: time.Duration(c.resumed.Load()), Paused: time.Duration(c.paused.Load()), Guessed: o.guessed}
}

// beat reads the clock regularly until stop is closed.
func (c *clock) beat(stop <-chan struct{}) {
	ticker := time.NewTicker(beatInterval)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
			c.now()
		}
	}
}

// mono returns the Mono of now.
func (c *clock) mono() time.Duration { return c.now().Mono }

// lap returns Mono for half the price, to measure how long something took. It may
// lack the time in which the machine could not run, until now is called: no
// deadline may be set or checked by it.
func (c *clock) lap() time.Duration { return c.clocks.Awake() + c.offsets.Load().mono }

// apart reports whether a and b differ by more than noise.
func apart(a, b time.Duration) bool { return a-b > clockNoise || b-a > clockNoise }

// adjust finds out why the wall clock and the awake clock have moved apart, and
// advances Mono if the machine could not run. It returns a new reading.
func (c *clock) adjust() (wall, awake time.Duration, after *clockOffsets) {
	c.mu.Lock()
	wall, awake, boot := c.readAll()
	before := c.offsets.Load()
	after = &clockOffsets{wall: wall - awake, boot: before.boot, mono: before.mono, guessed: before.guessed}
	suspended := boot - awake - before.boot
	if suspended > clockNoise {
		after.boot += suspended
		after.mono += suspended
	} else {
		suspended = 0
	}
	jump := after.wall - before.wall - suspended
	if jump >= standstill {
		after.mono += min(jump, id.MaxMessageAge)
		after.guessed += min(jump, id.MaxMessageAge)
	}
	c.offsets.Store(after)
	c.mu.Unlock()
	if after.mono != before.mono && c.missed != nil {
		c.missed(suspended, jump)
	}
	return wall, awake, after
}

// readAll reads all clocks within clockNoise of each other, if it can.
func (c *clock) readAll() (wall, awake, boot time.Duration) {
	for range clockTries {
		_, began := c.clocks.Now()
		boot = c.clocks.Boot()
		wall, awake = c.clocks.Now()
		if awake-began <= clockNoise {
			break
		}
	}
	return wall, awake, boot
}
