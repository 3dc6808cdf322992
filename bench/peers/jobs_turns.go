package main

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// turn is how long one cluster gets the load before the next one does. The speed of a virtual machine changes within seconds,
// and short turns let such changes affect all clusters alike.
const turn = 250 * time.Millisecond

// compareInTurns starts a cluster for each program, and prints how they differ. started has the clusters so far.
func (c *command) compareInTurns(programs []string, with setup, started []*dynamo) error {
	if len(programs) == 0 {
		return c.printTurns(started, with.callers)
	}
	nodes := c.newNodes()
	nodes.program, nodes.access = programs[0], with.access
	return c.withServers(programs[0], nodes, 1, func() error { return c.compareInTurns(programs[1:], with, append(started, nodes)) })
}

// printTurns runs the jobs on all clusters, and prints a table in Markdown.
func (l load) printTurns(clusters []*dynamo, callers int) error {
	jobs := slices.DeleteFunc(bench.Jobs(), func(j bench.Job) bool { return !slices.Contains(l.ops, j.Name) })
	means := slices.Repeat([]figures{{Rate: 1, Servers: 1}}, len(clusters))
	head, rule := fmt.Sprintf("\n| %d callers |", callers), "|---|"
	for _, d := range clusters {
		head, rule = head+" "+filepath.Base(d.program)+" |", rule+"--:|"
	}
	fmt.Printf("%s\n%s\n", head, rule)
	for i, job := range jobs {
		filled := i > 0 && jobs[i-1].Prefix == job.Prefix
		results, err := l.takeTurns(clusters, job, callers, filled)
		if err != nil {
			return err
		}
		printTurnRow(job.Name, results)
		for i, f := range results {
			means[i].Rate *= math.Pow(f.Rate, 1/float64(len(jobs)))
			means[i].Servers *= math.Pow(f.Servers, 1/float64(len(jobs)))
		}
	}
	printTurnRow("geometric mean", means)
	return nil
}

func printTurnRow(name string, results []figures) {
	fmt.Printf("| %s |", name)
	for _, f := range results {
		fmt.Printf(" %.0f/s, %.0f µs |", f.Rate, f.Servers)
	}
	fmt.Println()
}

// takeTurns gives a job to the clusters in turns. The CPU time of a cluster includes its work between its turns, such as compactions.
func (l load) takeTurns(clusters []*dynamo, job bench.Job, callers int, filled bool) ([]figures, error) {
	loads, results := make([]*bench.Load, len(clusters)), make([]figures, len(clusters))
	for i, d := range clusters {
		if !filled {
			if err := l.fillJob(d, job); err != nil {
				return nil, err
			}
		}
		db := d.commands(callers)
		defer db.close()
		loads[i] = l.jobLoad(db, job, callers)
	}
	before, err := cpuOfEach(clusters)
	if err != nil {
		return nil, err
	}
	turns := max(1, int(l.phase/turn))
	for range turns {
		for i, run := range loads {
			r, err := run.Run(context.Background(), bench.Plan{Duration: turn})
			if err != nil {
				return nil, err
			}
			showErrors(r)
			results[i].Ops += int(r.Operations)
			results[i].Rate += r.Rate / float64(turns)
		}
	}
	after, err := cpuOfEach(clusters)
	for i := range after {
		results[i].Servers = (after[i] - before[i]) * 1e6 / float64(max(1, results[i].Ops))
	}
	return results, err
}

// cpuOfEach returns the CPU time of each cluster, in seconds.
func cpuOfEach(clusters []*dynamo) (used []float64, err error) {
	used = make([]float64, len(clusters))
	for i, d := range clusters {
		if used[i], err = cpuSeconds(d.pids()...); err != nil {
			return nil, err
		}
	}
	return used, nil
}
