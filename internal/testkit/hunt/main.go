// Hunt measures how often the simulator fails on seeds that nobody has chosen. Run it in the root of the repository:
//
//	go run ./internal/testkit/hunt -hours 1000
//	go run ./internal/testkit/hunt -hours 300 guarded
//
// Each seed simulates one hour. The arguments are features that all seeds get: guarded means the simulator's flag -sim.guarded.
// The commit and the features determine the first seed.
//
// The folder bin/hunts/COMMIT has a copy of the simulator and a log of the finished seeds. So the code may change during a hunt,
// failures still replay afterwards, and the same command continues a hunt that was stopped.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// options has the flags and arguments.
type options struct {
	revision  string
	features  []string // sorted
	hours     int
	workers   int
	timeLimit time.Duration // 0: none
}

func main() {
	var o options
	flag.StringVar(&o.revision, "commit", "HEAD", "the commit whose hunt is continued")
	flag.IntVar(&o.hours, "hours", 1000, "the simulated hours of the whole hunt, including those that are done")
	flag.IntVar(&o.workers, "workers", runtime.GOMAXPROCS(0), "the number of seeds that run at a time")
	flag.DurationVar(&o.timeLimit, "for", 0, "the real time after which the hunt stops; 0: no limit")
	flag.Parse()
	o.features = slices.Compact(slices.Sorted(slices.Values(flag.Args())))

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, &o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "hunt:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o *options) error {
	if o.hours < 1 || o.workers < 1 {
		return fmt.Errorf("-hours is %d and -workers is %d; both must be at least 1", o.hours, o.workers)
	}
	commit, err := resolveCommit(ctx, o.revision)
	if err != nil {
		return err
	}
	folder := filepath.Join("bin", "hunts", commit[:8])
	sim, err := newSimulator(ctx, commit, folder, o.features)
	if err != nil {
		return err
	}
	name := strings.Join(append([]string{"hunt"}, o.features...), "-")
	h := &hunt{
		first: firstSeed(commit, o.features), hours: o.hours, workers: o.workers,
		logPath: filepath.Join(folder, name+".log"), simulate: sim.run, out: os.Stdout,
	}
	fmt.Printf("%s of commit %s, from seed %d\nreplay a seed: %s\n", name, commit[:8], h.first, sim.replayCommand())

	limited := ctx
	if o.timeLimit > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, o.timeLimit)
		defer cancel()
	}
	total, err := h.run(limited)
	if err != nil {
		return err
	}
	fmt.Print(total)
	timeIsUp := errors.Is(limited.Err(), context.DeadlineExceeded)
	switch {
	case total.hours < o.hours && !timeIsUp:
		return fmt.Errorf("stopped; the same command with COMMIT=%s continues the hunt", commit[:8])
	case total.failed > 0:
		return errors.New("the simulator has found violations")
	}
	return nil
}
