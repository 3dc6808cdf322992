package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// The stores of -jobs.
const (
	thisTree = "dynamo"
	release  = "dynamo-0.5"
	jobsPeer = "redis-waitaof"

	releaseCommit = "46d10a72"
	tlsSuffix     = "+tls" // follows the name of a store that runs with TLS and a user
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
)

// jobFlags are the flags that only -jobs has.
type jobFlags struct {
	parts, nodeFlags string
	releaseProgram   string
	inTurns          string
	withTLS          bool
	besideRate       float64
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
	if strings.Contains(c.parts, partLarge) {
		return c.measureEntries()
	}
	parts, errParts := choose("parts", c.parts, partRates, partCosts, partRefill)
	names, errStores := choose("stores", c.stores, release, thisTree, jobsPeer)
	ops, errOps := choose("op", c.ops, jobNames()...)
	if err := errors.Join(refuseFlags("-jobs", "size"), errParts, errStores, errOps, c.applyJobDefaults()); err != nil {
		return err
	}
	c.load.ops = ops
	if c.inTurns != "" {
		return c.eachSetup(func(_ int, with setup) error { return c.compareInTurns(strings.Split(c.inTurns, ","), with, nil) })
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
func (c *command) applyJobDefaults() (err error) {
	if !isGiven("rounds") {
		c.rounds = 2
	}
	if !isGiven("seconds") {
		c.phase = 3 * time.Second
	}
	if !isGiven("keys") {
		c.keys = 100_000
	}
	if !isGiven("quiet") {
		c.quiet = 100
	}
	if c.manyKeys < 1 || c.besideRate < 0 {
		return errors.New("with -jobs, -many-keys must be greater than 0, and -beside-rate must not be negative")
	}
	c.callers = []int{manyCallers}
	if isGiven("callers") {
		c.callers, err = numbers("callers", c.counts)
	}
	return err
}

// findPrograms returns the program of each store of this project in names. It builds the releases that no flag names.
func (c *command) findPrograms(names []string) (programs map[string]string, err error) {
	programs = map[string]string{}
	for _, name := range names {
		switch name {
		case thisTree:
			programs[name], err = os.Getenv("DYNAMO"), new(dynamo).installed()
		case release:
			programs[name], err = findRelease(c.releaseProgram, releaseCommit)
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

// setup says how the clients of the jobs are connected.
type setup struct {
	callers int
	access  access
}

// eachSetup calls measure for each round and setup.
func (c *command) eachSetup(measure func(round int, with setup) error) error {
	var setups []setup
	for _, n := range c.callers {
		setups = append(setups, setup{callers: n})
	}
	if c.withTLS {
		dir, err := os.MkdirTemp(c.dir, "peer-bench-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(dir) }()
		a, err := newAccess(dir)
		if err != nil {
			return err
		}
		setups = append(setups, setup{c.callers[0], a})
	}
	for round := range c.rounds {
		for _, with := range setups {
			if err := measure(round, with); err != nil {
				return err
			}
		}
	}
	return nil
}

// measureRates starts the stores in turns, and runs the jobs on each, in each setup.
func (c *command) measureRates(names []string, programs map[string]string, record func(round int, f figures)) error {
	return c.eachSetup(func(round int, with setup) error {
		for _, name := range names {
			fmt.Fprintf(os.Stderr, "round %d of %d: starting %s\n", round+1, c.rounds, name)
			if err := c.measureSetup(name, programs[name], with, func(f figures) { record(round, f) }); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return nil
	})
}

// measureSetup runs the jobs on new servers of a store.
func (c *command) measureSetup(name, program string, with setup, record func(figures)) error {
	nodes := c.newNodes(program)
	nodes.access = with.access
	l, s := c.load, jobStore(nodes)
	if name == jobsPeer {
		s = &redisStore{processes: processes{access: with.access}, synced: true, onDisks: true}
		l.ops = slices.DeleteFunc(slices.Clone(l.ops), func(op string) bool { return op == goPut })
	}
	if err := s.installed(); err != nil {
		fmt.Fprintf(os.Stderr, "%s is left out: %v\n", name, err)
		return nil
	}
	if with.access.tls != nil {
		name += tlsSuffix
	}
	each := func(f figures) {
		f.Store = name
		record(f)
	}
	return l.withServers(name, s, 1, func() error {
		if err := l.measureGoPut(s, with.callers, each); err != nil {
			return err
		}
		return l.runJobs(s, with.callers, "", each)
	})
}

// measureGoPut measures goPut, if it is one of the operations.
func (l load) measureGoPut(s store, n int, each func(figures)) error {
	if !slices.Contains(l.ops, goPut) {
		return nil
	}
	l.size, l.keys = goPutBytes, min(l.keys, defaultKeys)
	callers := callersOf(s, max(n, manyCallers))
	if err := errors.Join(l.fill(callers), settle(s)); err != nil {
		return err
	}
	f, err := l.measurePhase(s, callers, n, "put")
	if f.Op = goPut; err == nil {
		each(f)
	}
	return err
}

// runJobs runs the jobs that are among the operations. It writes the keys of each job before, unless an earlier job has the
// same ones. If the store has sessions already, stored is the prefix of their keys.
func (l load) runJobs(s jobStore, callers int, stored string, each func(figures)) error {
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
		f, err := l.measureJob(s, job, callers)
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
func (l load) measureJob(s jobStore, job bench.Job, callers int) (figures, error) {
	db := s.commands(callers)
	defer db.close()
	if job.Op == bench.OpDelete {
		l.warm = min(l.warm, time.Duration(l.keys)*time.Microsecond) // so that most keys are left for the measured run
	}
	fmt.Fprintf(os.Stderr, "running %s for %v\n", job.Name, l.warm+l.phase)
	f, err := l.timed(s, l.jobLoad(db, job, callers))
	f.Op, f.Size, f.Callers = job.Name, job.ValueBytes, callers
	return f, err
}
