package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/bench/peers/clouddisk"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/plot"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/resp"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

const (
	// shopCallers limits the connections of the shop. At a fixed rate it uses only as many as it has requests under way.
	shopCallers = 128
	// shopDatabase has the guarded keys of the shop, and cacheDatabase those of the event clear.
	shopDatabase, cacheDatabase = 2, 15
	// peakTime is for how long the peak rate of the shop is measured.
	peakTime = 5 * time.Second
	// longestEvent limits the time for which the shop runs beside one event. With it, a point of the chart covers a second.
	longestEvent = 10 * time.Minute
	// aftermath is for how long the shop goes on after an event.
	aftermath = 500 * time.Millisecond

	// A day is repeated if the host has stolen more than maxStolen of the CPU time, but at most maxRepeats times.
	maxStolen  = 0.03
	maxRepeats = 2
)

// dayFlags are the flags that only -day has.
type dayFlags struct {
	day         bool
	events      string
	peakShare   float64
	guardedKeys bool
	cloudDisk   bool
	turnover    bool
}

// day is one cluster that serves a shop at a fixed rate, while one event after the other happens. The shop uses the first two nodes.
type day struct {
	*moves
	sessions bench.Job
	fourth   *procs.Node // from the event join on

	outcomes []outcome // of the events so far
	chart    plot.Chart
	seconds  float64 // of the events so far
	stolen   float64 // CPU seconds that the host has taken meanwhile
}

// measureDays runs days with each program in turns, and prints their medians.
func (c *command) measureDays() error {
	events, err := c.applyDayDefaults()
	if err != nil {
		return err
	}
	builds, err := os.MkdirTemp("", "peer-bench-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(builds) }()
	columns, err := c.dayColumns(builds)
	if err != nil {
		return err
	}
	var latest *day
	for round := range c.rounds {
		for i := range columns {
			fmt.Fprintf(os.Stderr, "round %d of %d: starting %s\n", round+1, c.rounds, columns[i].program)
			if latest, err = c.runUndisturbedDay(columns[i].program, events); err != nil {
				return err
			}
			columns[i].days = append(columns[i].days, latest.outcomes)
		}
	}
	title := fmt.Sprintf("A shop with %d sessions and %.0f requests a second", c.keys, c.besideRate)
	if c.guardedKeys {
		title += ", in guarded keys"
	}
	if c.cloudDisk {
		title += ", on modelled disks"
	}
	fmt.Printf("\n%s. Measured on %s.\n\n%s", title, machineName(), dayTable(columns))
	if c.chart == "" {
		return nil
	}
	latest.chart.Title = title
	return os.WriteFile(c.chart, plot.SVG(latest.chart), 0o644)
}

// dayColumns returns a column for each program. With -cloud-disk it builds them below a folder.
func (c *command) dayColumns(builds string) (columns []dayColumn, err error) {
	programs := cmp.Or(c.inTurns, os.Getenv("DYNAMO"))
	if c.cloudDisk {
		programs = cmp.Or(c.inTurns, workingTree)
	}
	for program := range strings.SplitSeq(programs, ",") {
		if c.cloudDisk {
			dir, err := os.MkdirTemp(builds, "")
			if err != nil {
				return nil, err
			}
			if program, err = buildWithDiskModel(program, dir); err != nil {
				return nil, err
			}
		}
		columns = append(columns, dayColumn{program: program})
	}
	return columns, nil
}

// applyDayDefaults sets the flags that are not given to the defaults of -day, and returns the chosen events.
func (c *command) applyDayDefaults() ([]event, error) {
	if !isGiven("seconds") {
		c.phase = 20 * time.Second
	}
	if !isGiven("keys") {
		c.keys = 100_000
	}
	if c.cloudDisk && !isGiven("keys") {
		c.keys = 1_000_000
	}
	if c.cloudDisk && !isGiven("beside-rate") && !isGiven("peak-share") {
		c.besideRate = 300
	}
	if c.peakShare <= 0 || c.peakShare > 1 || c.besideRate < 0 {
		return nil, errors.New("-peak-share must be greater than 0 and at most 1, and -beside-rate must not be negative")
	}
	var names []string
	for _, e := range dayEvents() {
		names = append(names, e.name)
	}
	chosen, err := choose("events", c.events, names...)
	if slices.Contains(chosen, "leave") && !slices.Contains(chosen, "join") {
		return nil, errors.New("-events has leave, which needs join")
	}
	events := slices.DeleteFunc(dayEvents(), func(e event) bool { return !slices.Contains(chosen, e.name) })
	if c.turnover {
		events = []event{{"turnover", condition, (*day).turnOver}}
		err = refuseFlags("-turnover", "events")
	}
	errFlags := refuseFlags("-day", "jobs", "stores", "size", "callers", "op", "parts", "tls", "many-keys", "out")
	return events, errors.Join(err, errFlags, (&dynamo{program: c.inTurns}).installed())
}

// runUndisturbedDay repeats a day until the host has left the machine its cores.
func (c *command) runUndisturbedDay(program string, events []event) (*day, error) {
	for range 1 + maxRepeats {
		d, err := c.runDay(program, events)
		if err != nil {
			return nil, err
		}
		stolen := d.stolen / d.seconds / float64(runtime.NumCPU())
		fmt.Fprintf(os.Stderr, "the host has stolen %.1f %% of the CPU time\n", 100*stolen)
		if stolen <= maxStolen {
			return d, nil
		}
	}
	return nil, fmt.Errorf("the host has stolen more than %.0f %% of the CPU time in %d days in a row; try again later", 100*maxStolen, 1+maxRepeats)
}

// runDay starts a cluster, writes its sessions, and runs the events.
func (c *command) runDay(program string, events []event) (*day, error) {
	sessions, err := bench.ParseJob("save")
	if err != nil {
		return nil, err
	}
	nodes := c.newNodes()
	nodes.program = program
	nodes.memory = volumeMemory
	if c.guardedKeys {
		nodes.database = shopDatabase
	}
	d := &day{moves: &moves{load: c.load, dynamo: nodes}, sessions: sessions}
	return d, c.withServers(filepath.Base(program), nodes, 0, func() error {
		if err := d.fillJob(nodes, job{Job: sessions}); err != nil {
			return err
		}
		if c.cloudDisk {
			if err := d.moveToCloudDisks(); err != nil {
				return err
			}
		}
		db := d.connect(nodes.cluster[:2], shopCallers)
		defer db.Close()
		shop := bench.NewShop(db, d.complete(sessions.Options(), shopCallers))
		if c.turnover { // the shop only reads, because its rate limits would count as expired sessions
			reads, err := bench.ParseJob("get")
			if err != nil {
				return err
			}
			shop = d.jobLoad(db, reads, shopCallers)
		}
		if err := c.chooseShopRate(shop, nodes); err != nil {
			return err
		}
		return d.run(shop, c.besideRate, events)
	})
}

// connect returns a client that repeats no command, so that each failure counts.
func (d *day) connect(nodes procs.Cluster, callers int) *resp.DB {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	return resp.New(nodes.Addrs(), d.database, callers, dial, credentials.Credentials{})
}

// chooseShopRate measures the peak rate in the first day. All later ones get the same share of it.
func (c *command) chooseShopRate(shop *bench.Load, nodes *dynamo) error {
	if c.besideRate > 0 {
		return nil
	}
	peak, err := shop.Run(context.Background(), bench.Plan{Duration: peakTime})
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "the peak rate is %.0f requests a second\n", peak.Rate)
	c.besideRate = max(1, c.peakShare*peak.Rate)
	return settle(nodes)
}

// run runs the shop for the warm-up, and then beside each event.
func (d *day) run(shop *bench.Load, rate float64, events []event) error {
	if _, err := shop.Run(context.Background(), bench.Plan{Duration: d.warm, Rate: rate}); err != nil {
		return err
	}
	before, errBefore := readUsage(nil)
	for _, e := range events {
		if err := d.runBeside(shop, rate, e); err != nil {
			return fmt.Errorf("event %s: %w", e.name, err)
		}
	}
	after, errAfter := readUsage(nil)
	d.stolen = after.stolen - before.stolen
	return errors.Join(errBefore, errAfter)
}

// runBeside runs the shop during an event, and at least for a phase.
func (d *day) runBeside(shop *bench.Load, rate float64, e event) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	longest := longestEvent
	if e.name == "turnover" {
		longest += d.turnoverTime()
	}
	before, errBefore := d.diskCounts()
	var result *bench.Result
	var errShop error
	var running sync.WaitGroup
	running.Go(func() { result, errShop = shop.Run(ctx, bench.Plan{Duration: longest, Rate: rate}) })

	began := time.Now()
	err := e.happen(d)
	times := 1
	for ; err == nil && e.kind == repeatedTask && time.Since(began) < d.phase; times++ {
		err = e.happen(d)
	}
	took := time.Since(began)
	time.Sleep(max(aftermath, d.phase-took)) // real time: the length of the measurement
	stop()
	running.Wait()
	disk, errAfter := d.diskCounts()
	disk.Add(before, -1)
	if err := errors.Join(err, errShop, errBefore, errAfter); err != nil {
		return err
	}
	if e.kind == condition {
		took = 0
	}
	d.record(e.name, result, took/time.Duration(times), disk)
	return nil
}

// record adds an event to the outcomes and to the chart. It prints the outcome at once, because a day takes long.
func (d *day) record(name string, r *bench.Result, task time.Duration, disk clouddisk.Counts) {
	o := outcome{
		event: name, reads: r.ByOp[bench.OpGet.String()].Latency, writes: r.ByOp[bench.OpPut.String()].Latency,
		failed: r.Errors, task: task, requests: r.Rate * r.Seconds, disk: disk,
	}
	d.outcomes = append(d.outcomes, o)
	fmt.Fprintf(os.Stderr, "%s: %s\n", name, strings.Join(dayCells([]outcome{o}), " | "))
	showErrors(r)

	d.chart.Marks = append(d.chart.Marks, bench.Mark{Seconds: d.seconds, Name: name})
	for _, p := range r.Timeline {
		p.Seconds += d.seconds
		d.chart.Points = append(d.chart.Points, p)
	}
	d.seconds += r.Seconds
}
