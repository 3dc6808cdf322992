package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// The stores of -jobs.
const (
	thisTree  = "dynamo"
	release04 = "dynamo-0.4"
	release03 = "dynamo-0.3" // it only runs goPut
	jobsPeer  = "redis-waitaof"
)

// The parts of -jobs.
const (
	partRates  = "rates"
	partCosts  = "costs"
	partRefill = "refill"
)

const (
	// goPut is a row beside the jobs: durable puts of the Go client, with goPutBytes random bytes.
	goPut      = "go-put"
	goPutBytes = 100

	// The goals for the rates, as ratios to that of Redis.
	meanGoal, leastGoal, counterGoal = 0.8, 0.6, 1.0
)

// jobFlags are the flags that only -jobs has.
type jobFlags struct {
	parts, nodeFlags     string
	program04, program03 string
	besideRate           float64
}

// jobStore is a store that accepts the commands of Redis.
type jobStore interface {
	store
	// commands returns a client with up to so many connections.
	commands(connections int) redisCommands
}

// jobNames returns the rows of the table of jobs, in the order in which they run.
func jobNames() []string {
	names := []string{goPut}
	for _, j := range bench.Jobs() {
		names = append(names, j.Name)
	}
	return names
}

// measureJobs measures the parts of -jobs, and prints the tables of each when it has ended.
func (c *command) measureJobs() error {
	parts, errParts := choose("parts", c.parts, partRates, partCosts, partRefill)
	names, errStores := choose("stores", c.stores, release03, release04, thisTree, jobsPeer)
	ops, errOps := choose("op", c.ops, jobNames()...)
	if err := errors.Join(refuseFlags("-jobs", "callers", "size"), errParts, errStores, errOps, c.applyJobDefaults()); err != nil {
		return err
	}
	c.load.ops = ops
	if !slices.Contains(ops, goPut) || !slices.Contains(parts, partRates) {
		names = slices.DeleteFunc(names, func(name string) bool { return name == release03 })
	}
	programs, err := c.findPrograms(names)
	if err != nil {
		return err
	}
	if slices.Contains(parts, partRates) {
		if err := c.recording(func(record func(int, figures)) error { return c.measureRates(names, programs, record) }); err != nil {
			return err
		}
	}
	if slices.Equal(parts, []string{partRates}) {
		return nil
	}
	return c.measureManySessions(parts, programs)
}

// choose returns those of the allowed names that the list of a flag has, or all if the flag is not given.
func choose(flag, list string, allowed ...string) ([]string, error) {
	if !isGiven(flag) {
		return allowed, nil
	}
	chosen := strings.Split(list, ",")
	for _, name := range chosen {
		if !slices.Contains(allowed, name) {
			return nil, fmt.Errorf("-%s has %q; with -jobs, %s are allowed", flag, name, strings.Join(allowed, ", "))
		}
	}
	return slices.DeleteFunc(allowed, func(name string) bool { return !slices.Contains(chosen, name) }), nil
}

// applyJobDefaults sets the flags that are not given to the defaults of -jobs.
func (c *command) applyJobDefaults() error {
	if !isGiven("rounds") {
		c.rounds = 2
	}
	if !isGiven("seconds") {
		c.phase = 3 * time.Second
	}
	if !isGiven("keys") {
		c.keys = 100_000
	}
	if !isGiven("many-keys") {
		c.manyKeys = 400_000
	}
	if !isGiven("quiet") {
		c.quiet = 100
	}
	if c.manyKeys < 1 || c.besideRate < 0 {
		return errors.New("with -jobs, -many-keys must be greater than 0, and -beside-rate must not be negative")
	}
	return nil
}

// findPrograms returns the program of each store of this project in names. It builds the releases that no flag names.
func (c *command) findPrograms(names []string) (programs map[string]string, err error) {
	programs = map[string]string{}
	for _, name := range names {
		switch name {
		case thisTree:
			programs[name], err = os.Getenv("DYNAMO"), new(dynamo).installed()
		case release04:
			programs[name], err = findRelease(c.program04, "0e6f7380")
		case release03:
			programs[name], err = findRelease(c.program03, "b90881a7")
		}
		if err != nil {
			return nil, fmt.Errorf("find the program of %s: %w", name, err)
		}
	}
	return programs, nil
}

// findRelease returns the given program, or else builds that of a commit.
func findRelease(program, commit string) (string, error) {
	if program != "" {
		return exec.LookPath(program)
	}
	fmt.Fprintf(os.Stderr, "building the release %s, unless it is cached\n", commit)
	build := exec.CommandContext(context.Background(), "go", "run", "./test/compat/cached", commit)
	build.Stderr = os.Stderr
	path, err := build.Output()
	return strings.TrimSpace(string(path)), err
}

// newNodes returns a cluster of a program for -jobs.
func (c *command) newNodes(program string) *dynamo {
	return &dynamo{program: program, engine: "pebble", flags: strings.Fields(c.nodeFlags)}
}

// measureRates starts the stores in turns, and runs the jobs on each.
func (c *command) measureRates(names []string, programs map[string]string, record func(round int, f figures)) error {
	for round := range c.rounds {
		for _, name := range names {
			l, s := c.load, jobStore(c.newNodes(programs[name]))
			switch name {
			case jobsPeer:
				s = stores()[name].(jobStore)
				l.ops = slices.DeleteFunc(slices.Clone(l.ops), func(op string) bool { return op == goPut })
			case release03:
				l.ops = []string{goPut}
			}
			if err := s.installed(); err != nil {
				fmt.Fprintf(os.Stderr, "%s is left out: %v\n", name, err)
				continue
			}
			fmt.Fprintf(os.Stderr, "round %d of %d: starting %s\n", round+1, c.rounds, name)
			each := func(f figures) {
				f.Store = name
				record(round, f)
			}
			err := l.withServers(name, s, 1, func() error {
				if err := l.measureGoPut(s, each); err != nil {
					return err
				}
				return l.runJobs(s, "", each)
			})
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// measureGoPut measures goPut, if it is one of the operations.
func (l load) measureGoPut(s store, each func(figures)) error {
	if !slices.Contains(l.ops, goPut) {
		return nil
	}
	l.size, l.keys = goPutBytes, min(l.keys, defaultKeys)
	callers := callersOf(s, manyCallers)
	if err := errors.Join(l.fill(callers), settle(s)); err != nil {
		return err
	}
	f, err := l.measurePhase(s, callers, manyCallers, "put")
	if f.Op = goPut; err == nil {
		each(f)
	}
	return err
}

// runJobs runs the jobs that are among the operations. It writes the keys of each job before, unless an earlier job has the
// same ones. If the store has sessions already, stored is the prefix of their keys.
func (l load) runJobs(s jobStore, stored string, each func(figures)) error {
	written := map[string]bool{stored: true}
	for _, job := range bench.Jobs() {
		if !slices.Contains(l.ops, job.Name) {
			continue
		}
		if stored != "" && job.Prefix == bench.SessionPrefix {
			job.Prefix, job.Keys = stored, uint64(l.keys)
		}
		if !written[job.Prefix] {
			if err := l.fillJob(s, job); err != nil {
				return err
			}
			written[job.Prefix] = true
		}
		f, err := l.measureJob(s, job)
		if err != nil {
			return err
		}
		each(f)
	}
	return nil
}

// jobLoad returns a job as a load. Its keys are at most l.keys, and exactly so many if they are sessions.
func (l load) jobLoad(db bench.Redis, job bench.Job, callers int) *bench.Load {
	if job.Prefix != bench.SessionPrefix {
		l.keys = min(l.keys, int(job.Keys))
	}
	return bench.NewJob(db, job, l.complete(job.Options(), callers))
}

// fillJob writes the keys of a job. After sessions, it waits until the servers are idle.
func (l load) fillJob(s jobStore, job bench.Job) error {
	sessions := job.Prefix == bench.SessionPrefix
	callers := manyCallers // more could overload the nodes, and one refused command repeats a whole cart
	if sessions {
		callers = maxWriters
	}
	db := s.commands(callers)
	defer db.close()
	if _, err := l.jobLoad(db, job, callers).Fill(context.Background(), showFill); err != nil {
		return fmt.Errorf("write the keys of %s: %w", job.Name, err)
	}
	if !sessions {
		return nil
	}
	return settle(s)
}

// measureJob runs a job on keys that exist.
func (l load) measureJob(s jobStore, job bench.Job) (figures, error) {
	db := s.commands(manyCallers)
	defer db.close()
	if job.Op == bench.OpDelete {
		l.warm = min(l.warm, time.Duration(l.keys)*time.Microsecond) // so that most keys are left for the measured run
	}
	fmt.Fprintf(os.Stderr, "running %s for %v\n", job.Name, l.warm+l.phase)
	f, err := l.timed(s, l.jobLoad(db, job, manyCallers))
	f.Op, f.Size, f.Callers = job.Name, job.ValueBytes, manyCallers
	return f, err
}

// ofJob returns the median of a figure of a job or of goPut, or 0 if the store has not run it.
func (r rounds) ofJob(store, name string, figure func(figures) float64) float64 {
	for p := range r {
		if p.store == store && p.op == name {
			return r.median(p, figure)
		}
	}
	return 0
}

// compareJobs returns the table of the jobs in Markdown.
func (r rounds) compareJobs() string {
	var out strings.Builder
	out.WriteString("| job | a second | 0.4 | Redis | server CPU µs | 0.4 | Redis | rate against 0.4 | against Redis | goal against Redis |\n")
	out.WriteString("|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n")
	var against04, againstRedis []float64 // of the jobs that have a goal
	for _, name := range jobNames() {
		var cells []string
		for _, figure := range []func(figures) float64{rate, serverTime} {
			for _, store := range []string{thisTree, release04, jobsPeer} {
				cells = append(cells, cell("%.0f", r.ofJob(store, name, figure)))
			}
		}
		if strings.Join(cells, "") == "" {
			continue
		}
		ours := r.ofJob(thisTree, name, rate)
		to04, toRedis, goal := ours/r.ofJob(release04, name, rate), ours/r.ofJob(jobsPeer, name, rate), jobGoal(name)
		if goal > 0 {
			against04, againstRedis = append(against04, to04), append(againstRedis, toRedis)
		}
		fmt.Fprintf(&out, "| %s | %s | %s | %s | %s |\n", name, strings.Join(cells, " | "), cell("%.2f ×", to04), cell("%.2f ×", toRedis), cell("≥ %.1f", goal))
	}
	if len(against04) > 1 {
		fmt.Fprintf(&out, "| geometric mean of the %d jobs with a goal | | | | | | | %s | %s | ≥ %.1f |\n",
			len(against04), cell("%.2f ×", geometricMean(against04)), cell("%.2f ×", geometricMean(againstRedis)), meanGoal)
	}
	if ours, old := r.ofJob(thisTree, goPut, rate), r.ofJob(release03, goPut, rate); ours > 0 && old > 0 {
		fmt.Fprintf(&out, "\n%s against 0.3, which has %.0f a second: %.2f ×; the goal is ≥ 1.0\n", goPut, old, ours/old)
	}
	return out.String()
}

// jobGoal returns the goal of a job, or 0 if it has none.
func jobGoal(name string) float64 {
	switch name {
	case goPut, "set", "get":
		return 0
	case "counter":
		return counterGoal
	}
	return leastGoal
}

// cell formats a number. It returns nothing for a missing figure, and for a ratio with one.
func cell(format string, n float64) string {
	if n == 0 || math.IsNaN(n) || math.IsInf(n, 0) {
		return ""
	}
	return fmt.Sprintf(format, n)
}

func geometricMean(numbers []float64) float64 {
	product := 1.0
	for _, n := range numbers {
		product *= n
	}
	return math.Pow(product, 1/float64(len(numbers)))
}
