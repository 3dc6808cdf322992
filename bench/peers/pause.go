package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// tryTimeout is the time after which a caller gives up a write and sends the next one. Without it, the callers of etcd
	// would wait 7 s for writes that a member has passed to the dead leader. It can add as much to a pause.
	tryTimeout = 250 * time.Millisecond
	// errorDelay is the time that a caller waits after an error, so that errors do not use up the CPU.
	errorDelay = 5 * time.Millisecond
	// beforeKill and afterKill are the times for which the callers write. afterKill is longer than the nodes need to
	// consider a peer dead, and than two elections of etcd.
	beforeKill = 2 * time.Second
	afterKill  = 6 * time.Second
)

// pauses are the longest times without a successful write around one kill.
type pauses struct {
	store, killed string
	before        time.Duration // of all callers together, while all servers run
	all           time.Duration // of all callers together, after the kill
	key           time.Duration // of the key that has waited longest after the kill
	errors        int
}

// measurePauses kills a server three times, and restarts it each time.
func (l load) measurePauses(name string, s conditionalStore, all *conditionalResults) error {
	for turn := range 3 {
		i, killed, err := s.victim(turn)
		if err != nil {
			return fmt.Errorf("choose a server of %s to kill: %w", name, err)
		}
		p := l.killUnderLoad(keyOwners(s, fmt.Sprint("pause-", turn), manyCallers, false), func() { s.kill(i) })
		p.store, p.killed = name, killed
		fmt.Fprintf(os.Stderr, "%s, %s killed: pause of all callers %.0f ms, of one key %.0f ms\n", name, killed, millis(p.all), millis(p.key))
		all.pauses = append(all.pauses, p)
		if err := s.restart(i); err != nil {
			return fmt.Errorf("restart a server of %s: %w", name, err)
		}
	}
	return nil
}

// killUnderLoad calls kill while each caller writes one key of its own again and again.
func (l load) killUnderLoad(callers []caller, kill func()) (p pauses) {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	start, v := time.Now(), l.newValue(rand.New(rand.NewPCG(1, 1)))
	successes, failures := make([][]time.Duration, len(callers)), make([]int, len(callers))
	var running sync.WaitGroup
	for i, c := range callers {
		running.Go(func() { successes[i], failures[i] = writeUntilDone(ctx, c, v, start) })
	}
	time.Sleep(beforeKill) // real time: the length of the load before the kill
	killed := time.Since(start)
	kill()
	time.Sleep(afterKill) // real time: the length of the load after it
	end := time.Since(start)
	stop()
	running.Wait()

	for i := range callers {
		p.key = max(p.key, longestGap(successes[i], killed, end))
		p.errors += failures[i]
	}
	together := slices.Concat(successes...)
	slices.Sort(together)
	p.before, p.all = longestGap(together, killed/2, killed), longestGap(together, killed, end)
	return p
}

// writeUntilDone writes a key until ctx ends. It returns the times of the successes since start, and the number of errors.
func writeUntilDone(ctx context.Context, c caller, v []byte, start time.Time) (successes []time.Duration, failures int) {
	for {
		try, cancel := context.WithTimeout(ctx, tryTimeout)
		_, err := c.do(try, "put-if", "key", v)
		cancel()
		switch {
		case ctx.Err() != nil:
			return successes, failures
		case err != nil:
			failures++
			time.Sleep(errorDelay) // real time: a client backs off after an error
		default:
			successes = append(successes, time.Since(start))
		}
	}
}

// longestGap returns the longest time between from and to without one of some sorted times. A gap that has begun before
// from counts in full.
func longestGap(times []time.Duration, from, to time.Duration) (longest time.Duration) {
	var last time.Duration
	for _, t := range times {
		if t >= to {
			break
		}
		if t > from {
			longest = max(longest, t-last)
		}
		last = t
	}
	return max(longest, to-last)
}

func millis(d time.Duration) float64 { return d.Seconds() * 1e3 }

// writePauses prints the pauses of each kill as a Markdown table.
func (r *conditionalResults) writePauses(out *strings.Builder) {
	fmt.Fprintln(out, "| store | killed | longest pause of all callers, ms | the same before the kill | longest pause of one key, ms | errors |")
	fmt.Fprintln(out, "|---|---|--:|--:|--:|--:|")
	for _, p := range r.pauses {
		fmt.Fprintf(out, "| `%s` | %s | %.0f | %.0f | %.0f | %d |\n", p.store, p.killed, millis(p.all), millis(p.before), millis(p.key), p.errors)
	}
}
