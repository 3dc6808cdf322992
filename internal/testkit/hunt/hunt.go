package main

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

// progressHours is the number of simulated hours between two lines of progress.
const progressHours = 50

// firstSeed returns where the hunt of a commit begins. It has twelve digits, and the last six count the hours.
func firstSeed(commit string, features []string) uint64 {
	sum := sha256.Sum256([]byte(commit + " " + strings.Join(features, " ")))
	return (100_000 + binary.BigEndian.Uint64(sum[:])%900_000) * 1_000_000
}

// result is the outcome of one seed, and one line of the log.
type result struct {
	Seed uint64 `json:"seed"`
	// Checkers has the checkers that have failed, in the order of their first violations. It is empty if the seed has passed.
	Checkers  []string `json:"checkers,omitempty"`
	Violation string   `json:"violation,omitempty"` // the first one
}

// hunt runs consecutive seeds, and logs their results.
type hunt struct {
	first   uint64
	hours   int
	workers int
	logPath string
	// simulate runs a seed. An error means that the seed has no result, and ends the hunt.
	simulate func(ctx context.Context, seed uint64) (result, error)
	out      io.Writer

	mu    sync.Mutex // guards total, and the writes to out and to the log
	total summary
}

// run simulates the seeds that the log lacks, until all are done or ctx ends. The summary includes the seeds of earlier runs.
func (h *hunt) run(ctx context.Context) (total *summary, err error) {
	log, err := os.OpenFile(h.logPath, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	done, err := h.resume(log)
	if err != nil {
		return nil, err
	}
	workers, working := errgroup.WithContext(ctx)
	workers.SetLimit(h.workers)
	for seed := h.first; seed < h.first+uint64(h.hours) && working.Err() == nil; seed++ {
		if done[seed] {
			continue
		}
		workers.Go(func() error {
			r, err := h.simulate(working, seed)
			if err != nil {
				return err
			}
			return h.record(r, log)
		})
	}
	if err := workers.Wait(); err != nil && !errors.Is(err, errStopped) {
		return nil, err
	}
	return &h.total, nil
}

// resume counts the results in the log, and returns their seeds.
func (h *hunt) resume(log *os.File) (done map[uint64]bool, err error) {
	content, err := io.ReadAll(log)
	if err != nil {
		return nil, err
	}
	done = make(map[uint64]bool)
	for line := range strings.Lines(string(content)) {
		var r result
		if json.Unmarshal([]byte(line), &r) != nil || done[r.Seed] {
			continue // a crash has torn the line, so its seed runs again; or two hunts have run at the same time
		}
		done[r.Seed] = true
		h.count(r)
	}
	if len(content) > 0 && content[len(content)-1] != '\n' {
		_, err = log.WriteString("\n")
	}
	return done, err
}

// record adds a new result to the log, and counts it.
func (h *hunt) record(r result, log io.Writer) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := json.NewEncoder(log).Encode(r); err != nil {
		return err
	}
	h.count(r)
	if h.total.hours%progressHours == 0 && h.total.hours < h.hours {
		_, _ = fmt.Fprintf(h.out, "%d of %d hours, %d failed\n", h.total.hours, h.hours, h.total.failed)
	}
	return nil
}

// count adds a result to the total, and prints it if it is a failure.
func (h *hunt) count(r result) {
	h.total.add(r)
	if len(r.Checkers) > 0 {
		_, _ = fmt.Fprintf(h.out, "seed %d: %s\n", r.Seed, r.Violation)
	}
}

// summary counts results.
type summary struct {
	hours, failed int
	byChecker     map[string]int // failed seeds; one seed can count for several checkers
}

func (s *summary) add(r result) {
	s.hours++
	if len(r.Checkers) > 0 {
		s.failed++
	}
	if s.byChecker == nil {
		s.byChecker = make(map[string]int)
	}
	for _, checker := range r.Checkers {
		s.byChecker[checker]++
	}
}

// String returns the totals, and a line for each checker that has failed.
func (s *summary) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d hours, %d failed\n", s.hours, s.failed)
	for _, checker := range slices.Sorted(maps.Keys(s.byChecker)) {
		fmt.Fprintf(&b, "%6d  %s\n", s.byChecker[checker], checker)
	}
	return b.String()
}
