package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"time"
)

// rounds runs test programs again and again, and collects their failures.
type rounds struct {
	binaries []binary
	deadline time.Time // no program starts after it; zero is no deadline

	mu       sync.Mutex
	out      io.Writer
	failures []string // a line for each failed run of a program
}

// runRounds runs all rounds, even after a failure, to show how often it occurs. The error lists the failures.
func runRounds(ctx context.Context, binaries []binary, o stressOptions, out io.Writer) error {
	r := &rounds{binaries: binaries, out: out}
	if o.limit > 0 {
		r.deadline = time.Now().Add(o.limit)
	}
	completed := 0
	for completed < o.rounds {
		began, earlierFailures := time.Now(), len(r.failures)
		if !r.runRound(ctx, completed+1) {
			break
		}
		completed++
		say(out, "round %d of %d: %d of %d packages failed, in %.0f s",
			completed, o.rounds, len(r.failures)-earlierFailures, len(binaries), time.Since(began).Seconds())
	}
	say(out, "== %d of %d rounds completed, with %d failures", completed, o.rounds, len(r.failures))

	switch {
	case len(r.failures) > 0:
		return errors.New("tests have failed:\n" + strings.Join(r.failures, "\n"))
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case completed == 0:
		return fmt.Errorf("some tests have not run within %v; allow more time, or compare with a later commit", o.limit)
	}
	return nil
}

// runRound runs each program once, as many at a time as go test does. It reports whether all of them have run.
func (r *rounds) runRound(ctx context.Context, round int) bool {
	slots := make(chan struct{}, runtime.NumCPU())
	var running sync.WaitGroup
	started := 0
	for _, b := range r.binaries {
		slots <- struct{}{}
		isLate := !r.deadline.IsZero() && time.Now().After(r.deadline)
		if isLate || ctx.Err() != nil {
			break
		}
		started++
		running.Go(func() {
			defer func() { <-slots }()
			// A program that was killed because of an interrupt has not failed.
			if text, err := b.run(ctx); err != nil && ctx.Err() == nil {
				r.noteFailure(round, b, string(text), err)
			}
		})
	}
	running.Wait()
	return started == len(r.binaries) && ctx.Err() == nil
}

func (r *rounds) noteFailure(round int, b binary, text string, err error) {
	var tests []string
	for _, match := range regexp.MustCompile(`(?m)^--- FAIL: (\S+)`).FindAllStringSubmatch(text, -1) {
		tests = append(tests, match[1])
	}
	what := strings.Join(tests, " ")
	if what == "" {
		what = err.Error() // a timeout, a leak or a crash outside of a test
	}
	line := fmt.Sprintf("round %d: %s: %s", round, b.ImportPath, what)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures, line)
	say(r.out, "== FAIL in %s\n%s", line, text)
}
