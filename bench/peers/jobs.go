package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// The stores of -jobs.
const (
	thisTree    = "dynamo"
	guardedTree = "dynamo-guarded"
	jobsPeer    = "redis-waitaof"

	tlsSuffix = "+tls" // follows the name of a store that runs with TLS and a user
)

// The databases of guardedTree.
const (
	guardedDatabase   = 2
	unorderedDatabase = 3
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
	inTurns          string
	withTLS          bool
	withSecret       bool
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
	for _, j := range allJobs() {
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
	names, errStores := c.chooseJobStores()
	ops, errOps := choose("op", c.ops, jobNames()...)
	if err := errors.Join(refuseFlags("-jobs", "size"), errParts, errStores, errOps, c.applyJobDefaults()); err != nil {
		return err
	}
	c.load.ops = ops
	if c.withSecret {
		return c.compareSecret(names)
	}
	if c.inTurns != "" {
		return c.eachSetup(func(_ int, with setup) error { return c.compareInTurns(c.clustersInTurns(names), with, 0) })
	}
	if slices.Contains(parts, partRates) {
		if err := c.recording(func(record func(int, figures)) error { return c.measureRates(names, record) }); err != nil {
			return err
		}
	}
	if slices.Equal(parts, []string{partRates}) || !slices.Contains(names, thisTree) {
		return nil
	}
	return c.measureManySessions(parts)
}

// chooseJobStores returns the stores that -jobs measures. It fails if it needs the program of this tree, and that is missing.
func (c *command) chooseJobStores() ([]string, error) {
	names, err := choose("stores", c.stores, thisTree, guardedTree, jobsPeer)
	if c.inTurns == "" && (slices.Contains(names, thisTree) || slices.Contains(names, guardedTree)) {
		err = new(dynamo).installed()
	}
	return names, err
}

// choose returns those of the allowed names that the list of a flag has, or all if the flag is not given.
func choose(flag, list string, allowed ...string) ([]string, error) {
	if !isGiven(flag) {
		return allowed, nil
	}
	chosen := strings.Split(list, ",")
	for _, name := range chosen {
		if !slices.Contains(allowed, name) {
			return nil, fmt.Errorf("-%s has %q; %s are allowed", flag, name, strings.Join(allowed, ", "))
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

// newNodes returns a cluster for -jobs.
func (c *command) newNodes() *dynamo {
	return &dynamo{engine: "pebble", flags: strings.Fields(c.nodeFlags)}
}

// newNodesFor returns a cluster for thisTree or guardedTree.
func (c *command) newNodesFor(name string) *dynamo {
	nodes := c.newNodes()
	if name == guardedTree {
		nodes.database = guardedDatabase
		nodes.flags = append(nodes.flags, "--redis-unordered", strconv.Itoa(unorderedDatabase))
	}
	return nodes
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
func (c *command) measureRates(names []string, record func(round int, f figures)) error {
	return c.eachSetup(func(round int, with setup) error {
		for _, name := range names {
			fmt.Fprintf(os.Stderr, "round %d of %d: starting %s\n", round+1, c.rounds, name)
			if err := c.measureSetup(name, with, func(f figures) { record(round, f) }); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return nil
	})
}

// measureSetup runs the jobs on new servers of a store.
func (c *command) measureSetup(name string, with setup, record func(figures)) error {
	nodes := c.newNodesFor(name)
	nodes.access = with.access
	l, s := c.load, jobStore(nodes)
	if name == jobsPeer {
		s = &redisStore{access: with.access, synced: true}
	}
	if name != thisTree {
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
		return l.runJobs(s, with.callers, each)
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

// runJobs runs the jobs that are among the operations. It writes the keys of each job before, unless the previous job has the
// same ones.
func (l load) runJobs(s jobStore, callers int, each func(figures)) error {
	var previous job
	for _, j := range l.chosenJobs() {
		if !j.runsOn(s) {
			continue
		}
		if !j.hasKeysOf(previous) {
			if err := l.fillJob(s, j); err != nil {
				return err
			}
		}
		previous = j
		f, err := l.measureJob(s, j, callers)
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
func (l load) fillJob(s jobStore, j job) error {
	sessions := j.Prefix == bench.SessionPrefix
	callers := manyCallers // more could overload the nodes, and one refused command repeats a whole cart
	if sessions {
		callers = maxWriters
	}
	if j.isPipeline {
		l.keys = pageKeys
	}
	db := j.connect(s, callers)
	defer db.close()
	if _, err := l.jobLoad(db, j.Job, callers).Fill(context.Background(), showFill); err != nil {
		return fmt.Errorf("write the keys of %s: %w", j.Name, err)
	}
	if !sessions {
		return nil
	}
	return settle(s)
}

// measureJob runs a job on keys that exist.
func (l load) measureJob(s jobStore, j job, callers int) (figures, error) {
	db := j.connect(s, callers)
	defer db.close()
	if j.Op == bench.OpDelete {
		l.warm = min(l.warm, time.Duration(l.keys)*time.Microsecond) // so that most keys are left for the measured run
	}
	fmt.Fprintf(os.Stderr, "running %s for %v\n", j.Name, l.warm+l.phase)
	f, err := l.timed(s, l.loadFor(db, j, callers))
	f.Op, f.Size, f.Callers = j.Name, j.ValueBytes, callers
	f.Rate *= float64(j.commands())
	f.Servers /= float64(j.commands())
	return f, err
}
