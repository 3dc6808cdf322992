package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	lockTTL = 3 * time.Second
	// renewEvery is what the clients of both stores choose for this TTL.
	renewEvery = lockTTL / 3
	// faultTime is longer than the nodes need to consider a peer dead, and to tell their clients.
	faultTime = 10 * time.Second
)

// renewals is what one fault has done to the renewals of all locks.
type renewals struct {
	store, server, fault string
	before, after        time.Duration // the longest pause of a renewal without and with the fault
	lost                 int
}

// fault is a way in which a server fails. begin returns the function that ends it.
type fault struct {
	name  string
	begin func(s conditionalStore, i int) (end func() error, err error)
}

func faults() []fault {
	return []fault{
		{"cut off", func(s conditionalStore, i int) (func() error, error) {
			heal := s.cutOff(i)
			return func() error { heal(); return nil }, nil
		}},
		{"paused", func(s conditionalStore, i int) (func() error, error) {
			pid := s.pids()[i]
			return func() error { return syscall.Kill(pid, syscall.SIGCONT) }, syscall.Kill(pid, syscall.SIGSTOP)
		}},
		{"killed", func(s conditionalStore, i int) (func() error, error) {
			s.kill(i)
			return func() error { return s.restart(i) }, nil
		}},
	}
}

// measureRenewals lets a server fail in each way. Its servers must reach each other through relays.
func measureRenewals(name string, s conditionalStore, all *conditionalResults) error {
	for turn, f := range faults() {
		if err := s.settle(); err != nil {
			return fmt.Errorf("wait for the servers of %s: %w", name, err)
		}
		i, server, err := s.victim(turn)
		if err != nil {
			return fmt.Errorf("choose a server of %s to fail: %w", name, err)
		}
		r, err := failUnderLocks(s, i, f)
		if err != nil {
			return fmt.Errorf("%s, %s %s: %w", name, server, f.name, err)
		}
		r.store, r.server, r.fault = name, server, f.name
		fmt.Fprintf(os.Stderr, "%s, %s %s: pause of a renewal %.0f ms, %d locks lost\n", name, server, f.name, millis(r.after), r.lost)
		all.renewals = append(all.renewals, r)
	}
	return nil
}

// failUnderLocks lets server i fail while locks are held. Their renewals are spread evenly, so that some are due just then.
func failUnderLocks(s conditionalStore, i int, f fault) (r renewals, err error) {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	start := time.Now()
	successes, failures := make([][]time.Duration, manyCallers), make([]error, manyCallers)
	var running sync.WaitGroup
	for n := range manyCallers {
		running.Go(func() {
			time.Sleep(time.Duration(n) * renewEvery / manyCallers) // real time: spreads the renewals
			failures[n] = s.hold(ctx, fmt.Sprint("lock/", f.name, "/", n), func() { successes[n] = append(successes[n], time.Since(start)) })
		})
	}
	time.Sleep(3 * renewEvery) // real time: the length of the load before the fault
	began := time.Since(start)
	end, err := f.begin(s, i)
	if err != nil {
		return r, err
	}
	time.Sleep(faultTime) // real time: the length of the fault
	ended := time.Since(start)
	stop()
	running.Wait()

	for n, times := range successes {
		if len(times) == 0 {
			return r, errors.Join(fmt.Errorf("take a lock: %w", failures[n]), end())
		}
		r.before = max(r.before, longestGap(times, times[0], began)-renewEvery)
		r.after = max(r.after, longestGap(times, began, ended)-renewEvery)
	}
	r.lost = len(slices.DeleteFunc(failures, func(err error) bool { return err == nil }))
	return r, end()
}

// writeRenewals prints the pauses of renewals as a Markdown table.
func (r *conditionalResults) writeRenewals(out *strings.Builder) {
	fmt.Fprintln(out, "| store | server | fault | longest pause of a renewal, ms | the same before the fault | locks lost |")
	fmt.Fprintln(out, "|---|---|---|--:|--:|--:|")
	for _, p := range r.renewals {
		fmt.Fprintf(out, "| `%s` | %s | %s | %.0f | %.0f | %d |\n", p.store, p.server, p.fault, millis(p.after), millis(p.before), p.lost)
	}
}
