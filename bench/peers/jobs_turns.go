package main

import (
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// turn is how long one cluster gets the load before the next one does. The speed of a virtual machine changes within seconds,
// and short turns let such changes affect all clusters alike.
const turn = 250 * time.Millisecond

// clustersInTurns returns a cluster for each program of -in-turns and each kind of keys among some stores. The kinds have their
// own clusters, so that background work counts for the kind that has caused it.
func (c *command) clustersInTurns(names []string) (clusters []*dynamo) {
	for program := range strings.SplitSeq(c.inTurns, ",") {
		for _, name := range names {
			if name != jobsPeer {
				nodes := c.newNodesFor(name)
				nodes.program, nodes.label = program, filepath.Base(program)
				clusters = append(clusters, nodes)
			}
		}
	}
	return clusters
}

// compareSecret compares a cluster with a secret to an open one in turns, for each kind of keys among some stores.
func (c *command) compareSecret(names []string) error {
	if err := refuseFlags("-secret", "in-turns", "tls", "parts"); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(c.dir, "peer-bench-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	secret, err := newSecretAccess(dir)
	if err != nil {
		return err
	}
	return c.eachSetup(func(_ int, with setup) error {
		for _, name := range names {
			if name == jobsPeer {
				continue
			}
			open, closed := c.newNodesFor(name), c.newNodesFor(name)
			open.label, open.flags = "insecure", append(open.flags, "--insecure")
			closed.label, closed.access = "secret", secret
			if err := c.compareInTurns([]*dynamo{open, closed}, with, 0); err != nil {
				return err
			}
		}
		return nil
	})
}

// compareInTurns starts the clusters behind those that are started, and prints how all differ.
func (c *command) compareInTurns(clusters []*dynamo, with setup, started int) error {
	if started == len(clusters) {
		return c.printTurns(clusters, with.callers)
	}
	nodes := clusters[started]
	if with.access.tls != nil {
		nodes.access = with.access
	}
	return c.withServers(nodes.label, nodes, 1, func() error { return c.compareInTurns(clusters, with, started+1) })
}

// turnResult is what a cluster has needed for a job. It is zero if the cluster cannot run the job.
type turnResult struct {
	rate    float64 // commands a second
	cpu     float64 // of the servers, in µs for each command
	written float64 // to files and sockets, in kB for each command
}

// printTurns runs the jobs on all clusters, and prints a table in Markdown.
func (l load) printTurns(clusters []*dynamo, callers int) error {
	head, rule := fmt.Sprintf("\n| %d callers |", callers), "|---|"
	for _, d := range clusters {
		head, rule = fmt.Sprintf("%s %s, database %d |", head, d.label, d.database), rule+"--:|"
	}
	fmt.Printf("%s\n%s\n", head, rule)
	var previous job
	var writing [][]turnResult
	for _, j := range l.chosenJobs() {
		results, err := l.takeTurns(clusters, j, callers, j.hasKeysOf(previous))
		if err != nil {
			return err
		}
		previous = j
		printTurnRow(j.Name, results)
		if countsAsWrite(j.Name) {
			writing = append(writing, results)
		}
	}
	if len(writing) > 1 {
		printTurnRow(fmt.Sprintf("geometric mean of %d jobs that write", len(writing)), meanOfTurns(writing))
	}
	return nil
}

func meanOfTurns(rows [][]turnResult) []turnResult {
	means, exponent := slices.Repeat([]turnResult{{1, 1, 1}}, len(rows[0])), 1/float64(len(rows))
	for _, row := range rows {
		for i, r := range row {
			means[i].rate *= math.Pow(r.rate, exponent)
			means[i].cpu *= math.Pow(r.cpu, exponent)
			means[i].written *= math.Pow(r.written, exponent)
		}
	}
	return means
}

// printTurnRow prints the results of a job. Each rate is also given relative to that of the first cluster.
func printTurnRow(name string, results []turnResult) {
	fmt.Printf("| %s |", name)
	for _, r := range results {
		if r.rate != 0 {
			fmt.Printf(" %.0f/s%s, %.0f µs, %.1f kB", r.rate, cell(" (%.2f)", r.rate/results[0].rate), r.cpu, r.written)
		}
		fmt.Print(" |")
	}
	fmt.Println()
}

// takeTurns gives a job to the clusters in turns. The CPU time of a cluster includes its work between its turns, such as compactions.
func (l load) takeTurns(clusters []*dynamo, j job, callers int, filled bool) ([]turnResult, error) {
	loads := map[int]*bench.Load{}
	for i, d := range clusters {
		if !j.runsOn(d) {
			continue
		}
		if !filled {
			if err := l.fillJob(d, j); err != nil {
				return nil, err
			}
		}
		db := j.connect(d, callers)
		defer db.close()
		loads[i] = l.loadFor(db, j, callers)
	}
	before, err := usageOfEach(clusters)
	if err != nil {
		return nil, err
	}
	results, commands := make([]turnResult, len(clusters)), make([]float64, len(clusters))
	took := make([]time.Duration, len(clusters))
	for range max(1, l.phase/turn) {
		for _, i := range slices.Sorted(maps.Keys(loads)) {
			began := time.Now()
			r, err := loads[i].Run(context.Background(), bench.Plan{Duration: turn})
			if err != nil {
				return nil, err
			}
			showErrors(r)
			took[i] += time.Since(began) // a pipeline may end long after its turn
			commands[i] += float64(r.Operations) * float64(j.commands())
		}
	}
	after, err := usageOfEach(clusters)
	if err != nil {
		return nil, err
	}
	for i := range loads {
		n := max(1, commands[i])
		results[i] = turnResult{n / took[i].Seconds(), (after[i].cpu - before[i].cpu) * 1e6 / n, (after[i].written - before[i].written) / 1e3 / n}
	}
	return results, nil
}

// clusterUsage has the CPU time of a cluster in seconds, and the bytes that it has written to files and sockets.
type clusterUsage struct{ cpu, written float64 }

func usageOfEach(clusters []*dynamo) (used []clusterUsage, err error) {
	used = make([]clusterUsage, len(clusters))
	for i, d := range clusters {
		if used[i].cpu, err = cpuSeconds(d.pids()...); err != nil {
			return nil, err
		}
		for _, pid := range d.pids() {
			used[i].written += writtenBytes(pid)
		}
	}
	return used, nil
}
