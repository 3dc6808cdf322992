package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

const (
	// burstMemory is the time for which the requests of a burst can slow down the background work of a node.
	burstMemory = 30 * time.Second
	// besideShare is the load beside a refill, as a share of the rate of the burst.
	besideShare = 0.1
)

// manySessions measures the parts of -jobs that need more sessions than fit into the caches of the nodes.
type manySessions struct {
	*moves
	save       bench.Job // the burst, and the load beside a refill
	besideRate float64   // requests a second; if it is 0, the burst sets it
	burstEnd   time.Time
	idleRefill time.Duration
}

// measureManySessions measures the costs and the refills, and prints a table for each round. After an error it prints what it has.
func (c *command) measureManySessions(parts []string) error {
	save, err := bench.ParseJob("save")
	l, count := c.load, 1
	l.keys, l.phase = c.manyKeys, 2*c.phase // compactions come at longer intervals
	if isGiven("rounds") {
		count = c.rounds
	}
	for round := 0; round < count && err == nil; round++ {
		r := &readings{name: fmt.Sprintf("round %d with %d sessions and GOMEMLIMIT=%s", round+1, l.keys, volumeMemory)}
		m := &manySessions{moves: &moves{load: l, results: r}, save: save, besideRate: c.besideRate}
		err = m.withNodes(c.newNodes(), m.steps(parts)...)
		err = errors.Join(err, printReadings(r))
	}
	return err
}

// steps returns the steps of some parts. The jobs that depend on warm caches run before the third node restarts, and login runs
// after the disk space is measured.
func (m *manySessions) steps(parts []string) []func() error {
	cost := func(name string) func() error {
		return func() error {
			if !slices.Contains(parts, partCosts) || !slices.Contains(m.ops, name) {
				return nil
			}
			return m.addCost(name)
		}
	}
	steps := []func() error{
		func() error { return m.fillJob(m.dynamo, job{Job: m.save}) },
		cost("get"), cost("visit"), m.copyDirectory, m.addDiskSpace, cost("login"),
	}
	if slices.Contains(parts, partRefill) {
		steps = append(steps, m.refillAfterBurst, m.refillIdle, m.refillBesideLoad)
	}
	return steps
}

// addCost runs a j on the sessions, and adds its row.
func (m *manySessions) addCost(name string) error {
	j, err := bench.ParseJob(name)
	if err != nil {
		return err
	}
	f, err := m.measureJob(m.dynamo, job{Job: j}, manyCallers)
	if err == nil {
		m.results.addRequests(name, f)
	}
	return err
}

func (m *manySessions) addDiskSpace() error {
	m.results.add("disk space of a node", m.bytes, "%.0f MB, %.0f bytes for a session", m.bytes/1e6, m.bytes/float64(m.keys))
	return nil
}

// timeRefill returns how long the refill of an empty disk takes.
func (m *manySessions) timeRefill() (time.Duration, error) {
	began, err := m.replaceDisk()
	return time.Since(began), err
}

// addRefill adds the row of a refill, with a remark after its rate.
func (m *manySessions) addRefill(row string, took time.Duration, remark string) {
	rate := m.bytes / took.Seconds()
	m.results.add(row, took.Seconds(), "%.1f s, %.1f MB/s, %.3f × cp%s", took.Seconds(), rate/1e6, rate/m.cp, remark)
}

func (m *manySessions) refillAfterBurst() error {
	burst, err := m.measureJob(m.dynamo, job{Job: m.save}, manyCallers)
	if err != nil {
		return err
	}
	m.burstEnd = time.Now()
	m.results.addRequests("burst of saves", burst)
	if m.besideRate == 0 {
		m.besideRate = max(1, besideShare*burst.Rate)
	}
	took, err := m.timeRefill()
	if err == nil {
		m.addRefill("refill right after the burst", took, "")
	}
	return err
}

func (m *manySessions) refillIdle() (err error) {
	time.Sleep(time.Until(m.burstEnd.Add(burstMemory))) // real time: how long the nodes remember the burst
	if m.idleRefill, err = m.timeRefill(); err == nil {
		m.addRefill("refill of an idle cluster", m.idleRefill, "")
	}
	return err
}

// refillBesideLoad sends saves to the two nodes that keep running, from before the third one stops until it is refilled.
func (m *manySessions) refillBesideLoad() error {
	db := redisCommands{client: m.newRedisClient(m.cluster[:2].Addrs(), 0, manyCallers)}
	defer db.close()
	ctx, stop := m.stepContext()
	defer stop()
	var beside *bench.Result
	var errBeside error
	var running sync.WaitGroup
	running.Go(func() { beside, errBeside = m.runUntilDone(ctx, db) })
	time.Sleep(m.warm) // real time: the warm-up of the load
	took, err := m.timeRefill()
	stop()
	running.Wait()
	if err := errors.Join(err, errBeside); err != nil {
		return err
	}
	showErrors(beside)
	m.addRefill("refill beside saves", took, fmt.Sprintf(", %.2f × idle; %.0f saves/s, %d failed, p99 %.0f ms",
		m.idleRefill.Seconds()/took.Seconds(), beside.Rate, beside.Errors, beside.Latency.P99))
	return nil
}

// runUntilDone sends saves at besideRate until ctx ends, which must have a deadline.
func (m *manySessions) runUntilDone(ctx context.Context, db bench.Redis) (*bench.Result, error) {
	deadline, _ := ctx.Deadline()
	return m.jobLoad(db, m.save, manyCallers).Run(ctx, bench.Plan{Duration: time.Until(deadline), Rate: m.besideRate})
}
