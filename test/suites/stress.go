package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"
)

// stressOptions has the flags of the command stress.
type stressOptions struct {
	base   string // "" selects all tests
	tags   string
	race   bool
	rounds int
	limit  time.Duration // of all rounds together; 0 is no limit
	load   int           // the number of busy threads
}

func parseStressOptions(args []string) (stressOptions, error) {
	var o stressOptions
	flags := flag.NewFlagSet("stress", flag.ContinueOnError)
	flags.StringVar(&o.base, "base", "", "select the tests that differ from this `commit`, instead of all tests")
	flags.StringVar(&o.tags, "tags", "", "build tags")
	flags.BoolVar(&o.race, "race", false, "use the race detector")
	flags.IntVar(&o.rounds, "rounds", 1, "how often each test runs")
	flags.DurationVar(&o.limit, "for", 0, "start no further package after this time; 0 is no limit")
	flags.IntVar(&o.load, "load", runtime.NumCPU(), "how many cores to keep busy")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("stress takes only flags, but got %q", flags.Arg(0))
	}
	if o.rounds < 1 {
		return o, fmt.Errorf("-rounds is %d; it must be at least 1", o.rounds)
	}
	return o, nil
}

// stress links the selected tests of the module in root once, and runs them in rounds under CPU load.
func stress(ctx context.Context, root string, args []string, out io.Writer) error {
	o, err := parseStressOptions(args)
	if err != nil {
		return err
	}
	if root, err = filepath.Abs(root); err != nil {
		return err
	}
	selected, err := selectForStress(ctx, root, o, out)
	if err != nil {
		return err
	}
	if len(selected) == 0 {
		say(out, "no test is new or changed")
		return nil
	}

	folder, err := os.MkdirTemp("", "stress")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	say(out, "== build the tests of %d packages", len(selected))
	binaries, err := link(ctx, root, folder, selected, o)
	if err != nil {
		return err
	}

	stopLoad := startLoad(ctx, o.load)
	defer stopLoad()
	return runRounds(ctx, binaries, o, out)
}

func selectForStress(ctx context.Context, root string, o stressOptions, out io.Writer) ([]selection, error) {
	tags := o.tags
	if o.race {
		tags += ",race"
	}
	packages, err := listPackages(ctx, root, tags)
	if err != nil {
		return nil, err
	}
	if o.base == "" {
		return selectAll(packages)
	}
	c, err := changesSince(ctx, root, o.base)
	if err != nil {
		return nil, err
	}
	for _, file := range c.testFilesOutside(packages) {
		say(out, "left out, because it needs other build tags or is in another module: %s", file)
	}
	selected, err := c.selectFrom(packages)
	for _, s := range selected {
		say(out, "%4d tests of %s", len(s.tests), s.ImportPath)
	}
	return selected, err
}

func selectAll(packages []goPackage) ([]selection, error) {
	var selected []selection
	for _, p := range packages {
		all, err := readDeclarations(p)
		if err != nil {
			return nil, err
		}
		if tests := affectedTests(all, func(declaration) bool { return true }); len(tests) > 0 {
			selected = append(selected, selection{p, tests})
		}
	}
	return selected, nil
}

// startLoad keeps some threads busy until stop is called. They belong to this process, so they cannot outlive it.
func startLoad(ctx context.Context, threads int) (stop func()) {
	// The load must not take the threads that start the tests and read their output.
	previous := runtime.GOMAXPROCS(0)
	runtime.GOMAXPROCS(previous + threads)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for range threads {
		running.Go(func() {
			for ctx.Err() == nil {
				continue
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
		runtime.GOMAXPROCS(previous)
	}
}

func say(out io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(out, format+"\n", args...) }
