// Package eventually lets tests wait for a state. When the time is up, the test fails and says what is
// missing.
package eventually

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Patience is how long tests wait. It is much longer than any wait should take, also on a busy machine.
const Patience = 2 * time.Minute

// Pause is the time between two tries.
const Pause = 10 * time.Millisecond

// Succeeds repeats a step until it returns nil. Its error should say what is missing.
func Succeeds(t testing.TB, what string, step func() error) {
	t.Helper()
	SucceedsWithin(t, Patience, Pause, what, step)
}

// lastWords is the time before the end of all tests in which one can still fail with a reason.
const lastWords = 20 * time.Second

// SucceedsWithin is Succeeds with another time limit, and another pause between two tries.
func SucceedsWithin(t testing.TB, limit, pause time.Duration, what string, step func() error) {
	t.Helper()
	if end, ok := deadlineOf(t); ok { // fail before the flag -timeout ends all tests without a reason
		limit = min(limit, time.Until(end)-lastWords)
	}
	if err := Within(t.Context(), limit, pause, step); err != nil {
		t.Fatalf("still waiting for %s: %v", what, err)
	}
}

// deadlineOf returns when the flag -timeout ends a test. A test in virtual time has no deadline.
func deadlineOf(t testing.TB) (end time.Time, ok bool) {
	test, ok := t.(*testing.T)
	if !ok {
		return time.Time{}, false
	}
	defer func() {
		if recover() != nil { // Deadline panics in a bubble of testing/synctest, and nothing else reveals one
			ok = false
		}
	}()
	return test.Deadline()
}

// Reaches reads a state until it is the right one. A test that fails prints the last state.
func Reaches[State any](t testing.TB, what string, read func() State, right func(State) bool) {
	t.Helper()
	Succeeds(t, what, func() error {
		state := read()
		if right(state) {
			return nil
		}
		return fmt.Errorf("the state is %+v", state)
	})
}

// True waits until a condition is true. Prefer Reaches if the state would explain a failure.
func True(t testing.TB, what string, condition func() bool) {
	t.Helper()
	Reaches(t, what, condition, func(met bool) bool { return met })
}

// Within repeats a step with a pause until it returns nil. When the limit is over, it returns the last
// error.
func Within(ctx context.Context, limit, pause time.Duration, step func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		err := step()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return fmt.Errorf("after %v: %w", limit.Round(time.Second), err)
			}
			return err
		}
	}
}
