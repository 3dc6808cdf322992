// Peer-bench compares replicated key-value stores. Each store runs as three server processes on
// loopback, and this process sends the load. README.md describes the stores.
//
//	peer-bench -out results.jsonl
//	peer-bench -stores redis -callers 16 -rounds 1
//	peer-bench -jobs
//	peer-bench -day
//	peer-bench -conditional
//	peer-bench -renewals
//	peer-bench -volume 1000000,10000000
//	peer-bench -rows 10000000
//	peer-bench -watchers 10000
//	peer-bench -table results.jsonl
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Without -keys a run uses defaultKeys, or fewer if their values would exceed defaultBytes. Several stores keep all values in memory.
const (
	defaultKeys  = 10_000
	defaultBytes = 256 << 20
)

type command struct {
	load
	jobFlags
	dayFlags
	jobs           bool
	stores         string
	rounds         int
	out            string
	table          string
	chart          string
	quiet          float64
	disk           bool
	list           bool
	conditional    bool
	onlyRenewals   bool
	volume         string
	manyKeys       int
	rows, watchers int
	keyFile        string
	serve          string
	server         config
	sizes          string
	counts         string
	ops            string
	seconds        float64
	warm           float64
	addrs          string
}

func main() {
	var c command
	flag.StringVar(&c.stores, "stores", "redis,redis-waitaof,nats-sync,etcd,dynamo-redis,dynamo-memory,dynamo-pebble", "stores to measure, in this order, separated by commas")
	flag.StringVar(&c.sizes, "size", "100", "bytes in a value; several sizes are separated by commas")
	flag.StringVar(&c.counts, "callers", "1,64", "number of concurrent callers; several numbers are separated by commas")
	flag.StringVar(&c.ops, "op", "put,get", "operations, separated by commas; empty for all operations of a store")
	flag.IntVar(&c.rounds, "rounds", 3, "number of times that each store is started and measured")
	flag.Float64Var(&c.seconds, "seconds", 4, "length of a phase in seconds")
	flag.Float64Var(&c.warm, "warm", 1, "seconds of load before each phase that are not measured; Java programs need 20")
	flag.IntVar(&c.keys, "keys", defaultKeys, "number of keys; all are written before the first phase; if it is not set, their values have at most 256 MiB")
	flag.StringVar(&c.dir, "dir", "", "parent of the data directories (default: the folder for temporary files)")
	flag.StringVar(&c.out, "out", "", "append the results of each phase to this file, as a line of JSON")
	flag.StringVar(&c.table, "table", "", "measure nothing; print the tables for a file that -out has written")
	flag.Float64Var(&c.quiet, "quiet", 5, "leave out phases in which other processes used more than this percentage of the CPU time")
	flag.BoolVar(&c.disk, "disk", false, "only measure small writes with fdatasync")
	flag.BoolVar(&c.conditional, "conditional", false, "measure conditional writes, and their pauses when a server fails (default stores: "+conditionalStores+")")
	flag.BoolVar(&c.onlyRenewals, "renewals", false, "measure only the last part of -conditional: the pauses of the renewals of locks")
	flag.BoolVar(&c.jobs, "jobs", false, "measure sessions, rate limits, carts and refills, beside Redis; README.md has its stores and defaults")
	flag.StringVar(&c.parts, "parts", "", "with -jobs: some of rates, costs and refill, separated by commas (default: these three); or large, with numbers of entries in -size")
	flag.StringVar(&c.nodeFlags, "node-flags", "", "with -jobs or -day: further flags of dynamo serve, separated by spaces; {n} stands for the number of the node")
	flag.StringVar(&c.inTurns, "in-turns", "", "with -jobs or -day: compare only these builds of dynamo, separated by commas, in turns")
	flag.BoolVar(&c.withTLS, "tls", false, "with -jobs: also measure the rates with TLS and a user, for the first number of callers")
	flag.BoolVar(&c.withSecret, "secret", false, "with -jobs: compare only a cluster with a secret to one with --insecure, in turns")
	flag.Float64Var(&c.besideRate, "beside-rate", 0, "with -jobs: requests a second beside a refill (default: a tenth of the peak); with -day: in place of -peak-share")
	flag.IntVar(&c.manyKeys, "many-keys", 400_000, "with -jobs: number of sessions for the parts costs and refill")
	flag.StringVar(&c.chart, "chart", "", "with -jobs: draw the rates of 64 callers beside those of Redis into this SVG file; with -day: the latest day")
	flag.BoolVar(&c.day, "day", false, "measure the latencies of a shop beside backups, pipelines, failures and other events")
	flag.StringVar(&c.events, "events", "", "with -day: some of its events, separated by commas (default: all)")
	flag.BoolVar(&c.guardedKeys, "guarded", false, "with -day: use guarded keys")
	flag.BoolVar(&c.cloudDisk, "cloud-disk", false, "with -day: model a cloud volume and little memory; -in-turns then names git revisions, and . is the working tree")
	flag.BoolVar(&c.turnover, "turnover", false, "with -day: in place of the events, write 500 new sessions a second for 20 minutes, and report their removal")
	flag.Float64Var(&c.peakShare, "peak-share", besideShare, "with -day: the rate of the shop, as a share of its peak rate")
	flag.StringVar(&c.volume, "volume", "", "measure requests and the moving of data with so many keys of 1 KiB; several numbers are separated by commas")
	flag.IntVar(&c.rows, "rows", 0, "measure ranges and writes with so many rows of 200 bytes, beside ordinary keys")
	flag.StringVar(&c.keyFile, "encryption-key-file", "", "with -rows: encrypt the disks with the key in this file")
	flag.IntVar(&c.watchers, "watchers", 0, "measure so many watchers at a node, and a watch while two datacentres are cut")
	flag.BoolVar(&c.list, "list", false, "list the stores")
	flag.StringVar(&c.serve, "serve", "", "internal: run a server of this store")
	flag.IntVar(&c.server.id, "id", 0, "internal")
	flag.StringVar(&c.addrs, "addrs", "", "internal")
	flag.Parse()
	if err := c.run(); err != nil {
		fmt.Fprintln(os.Stderr, "peer-bench:", err)
		os.Exit(1)
	}
}

func (c *command) run() error {
	switch {
	case flag.NArg() > 0:
		return fmt.Errorf("unexpected argument %q; -help prints the usage", flag.Arg(0))
	case c.serve != "":
		return c.runServer()
	case c.list:
		for _, name := range slices.Sorted(maps.Keys(stores())) {
			fmt.Println(name)
		}
		return nil
	case c.disk:
		times, err := syncTimes(c.dir)
		if err != nil {
			return err
		}
		n := len(times)
		fmt.Printf("fdatasync: p50 %v, p99 %v, p99.9 %v\n", times[n/2], times[n*99/100], times[n*999/1000])
		return nil
	case c.table != "":
		all, err := readRounds(c.table, c.quiet)
		if err != nil {
			return err
		}
		return c.print(all)
	}
	if c.rounds < 1 || c.keys < 1 || c.seconds <= 0 || c.warm < 0 {
		return errors.New("-rounds, -keys and -seconds must be greater than 0, and -warm must not be negative")
	}
	c.phase = time.Duration(c.seconds * float64(time.Second))
	c.load.warm = time.Duration(c.warm * float64(time.Second))
	if c.day {
		return c.measureDays()
	}
	if err := refuseFlags("a run without -day", "events", "peak-share", "guarded", "cloud-disk", "turnover"); err != nil {
		return err
	}
	if c.jobs {
		return c.measureJobs()
	}
	if err := refuseFlags("a run without -jobs", "parts", "node-flags", "in-turns", "tls", "secret", "beside-rate", "many-keys", "chart"); err != nil {
		return err
	}
	if c.conditional || c.onlyRenewals {
		return c.measureConditional()
	}
	if c.volume != "" {
		return c.measureVolume()
	}
	if c.rows > 0 {
		return c.measureRows()
	}
	if c.watchers > 0 {
		return c.measureWatchers()
	}
	return c.recording(c.measureAll)
}

// runServer runs a server until a signal ends this process.
func (c *command) runServer() error {
	if c.serve != "nats" {
		return fmt.Errorf("unknown server %q", c.serve)
	}
	c.server.dir, c.server.addrs = c.dir, strings.Split(c.addrs, ",")
	if err := serveNATS(c.server); err != nil {
		return err
	}
	select {}
}

// recording calls measure, which passes the results of each phase to record, and prints the tables.
func (c *command) recording(measure func(record func(round int, f figures)) error) error {
	out := io.Discard
	if c.out != "" {
		f, err := os.OpenFile(c.out, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		out = f
	}
	lines := json.NewEncoder(out)
	all := rounds{}
	err := measure(func(round int, f figures) {
		fmt.Fprintf(os.Stderr, "round %d: %s %s, %d callers: %.0f/s, p50 %.2f ms, servers %.0f µs, errors %d\n",
			round+1, f.Store, f.Op, f.Callers, f.Rate, f.P50, f.Servers, f.Errors)
		if !all.add(f, c.quiet) {
			fmt.Fprintf(os.Stderr, "  left out, because other processes used %.0f %% of the CPU time; see -quiet\n", f.Others)
		}
		if err := lines.Encode(f); err != nil {
			fmt.Fprintln(os.Stderr, "peer-bench:", err)
		}
	})
	if err != nil {
		return err
	}
	return c.print(all)
}

func (c *command) measureAll(record func(round int, f figures)) error {
	sizes, err := numbers("size", c.sizes)
	if err != nil {
		return err
	}
	if c.callers, err = numbers("callers", c.counts); err != nil {
		return err
	}
	if c.ops != "" {
		c.load.ops = strings.Split(c.ops, ",")
	}
	names, err := installedStores(c.stores)
	if err != nil {
		return err
	}
	for round := range c.rounds {
		for _, c.size = range sizes {
			if !isGiven("keys") {
				c.keys = min(defaultKeys, max(defaultBytes/c.size, 1))
			}
			for _, name := range names {
				if err := c.measure(name, func(f figures) { record(round, f) }); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c *command) print(all rounds) error {
	if len(all) == 0 && c.jobs {
		return errors.New("no job was measured; see -stores, -op and -quiet")
	}
	if len(all) == 0 {
		return fmt.Errorf("other processes used more than %.0f %% of the CPU time in every phase; -quiet raises the limit", c.quiet)
	}
	var out strings.Builder
	fmt.Fprintf(&out, "Measured on %s.\n\n", machineName())
	if c.jobs {
		fmt.Fprintln(&out, all.compareJobs())
	}
	all.writeMedians(&out)
	if _, err := os.Stdout.WriteString(out.String()); err != nil || c.chart == "" {
		return err
	}
	image, err := all.drawJobs()
	if err != nil {
		return err
	}
	return os.WriteFile(c.chart, image, 0o644)
}

// isGiven reports whether the command line has a flag.
func isGiven(name string) (given bool) {
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	return given
}

// refuseFlags returns an error if the command line has one of some flags, which do not apply to a mode.
func refuseFlags(mode string, names ...string) error {
	if i := slices.IndexFunc(names, isGiven); i >= 0 {
		return fmt.Errorf("-%s does not apply to %s", names[i], mode)
	}
	return nil
}

// chooseOneSize sets the size of values for a mode that measures only one.
func (c *command) chooseOneSize(mode string) error {
	sizes, err := numbers("size", c.sizes)
	if err != nil {
		return err
	}
	if len(sizes) > 1 {
		return fmt.Errorf("-size is %s; %s measures one size", c.sizes, mode)
	}
	c.size = sizes[0]
	return nil
}

func numbers(name, list string) (all []int, err error) {
	for s := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(s))
		if err != nil || n < 1 {
			return nil, fmt.Errorf("-%s: %q is not a number greater than 0", name, s)
		}
		all = append(all, n)
	}
	return all, nil
}
