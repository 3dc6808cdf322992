package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	volumeValue  = 1 << 10 // bytes in a value
	volumeMemory = "1GiB"  // of a node, as much as the heap of Cassandra
	volumeStore  = "dynamo-pebble"
	volumePeer   = "cassandra-sync"

	// volumePuts is the most keys that puts write. Ten million would take hours, so the others are restored before.
	volumePuts = 1_000_000

	largeValue   = 256 << 10
	largeCallers = 16
	largeKeys    = 1000
)

// reading is one cell of the table of -volume.
type reading struct {
	row, goal string
	text      string
	cost      float64 // for a byte or an operation, in any unit; it shows what gets slower with more data
}

// readings are the results for one amount of data, or for one store.
type readings struct {
	name string // heading of their column
	all  []reading
}

// add adds a result. It prints it at once, because a run takes long.
func (r *readings) add(row, goal string, cost float64, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.all = append(r.all, reading{row, goal, text, cost})
	fmt.Fprintf(os.Stderr, "%s: %s: %s\n", r.name, row, text)
}

// find returns the result of a row. It is empty if the run has failed before this row.
func (r *readings) find(row string) reading {
	i := slices.IndexFunc(r.all, func(x reading) bool { return x.row == row })
	if i < 0 {
		return reading{}
	}
	return r.all[i]
}

// measureVolume measures requests and the moving of data with each amount of data. After an error it prints what it has.
func (c *command) measureVolume() error {
	if err := refuseFlags("-volume", "callers", "keys", "op", "out", "quiet", "rounds", "size", "stores"); err != nil {
		return err
	}
	counts, err := numbers("volume", c.volume)
	if err != nil {
		return err
	}
	if err := stores()[volumeStore].installed(); err != nil {
		return err
	}
	large, err := c.measureLarge()
	var columns []*readings
	for _, keys := range counts {
		if err != nil {
			break
		}
		r := &readings{name: strconv.FormatFloat(float64(keys)/1e6, 'g', -1, 64) + " GB"}
		columns, err = append(columns, r), c.measureAmount(r, keys)
	}
	_, printErr := fmt.Printf("Measured on %s.\n\n%s\n%s", machineName(), volumeTable(columns), large.compareLarge())
	return errors.Join(err, printErr)
}

// measureAmount fills one store after the other with so many sessions.
func (l load) measureAmount(r *readings, keys int) error {
	l.keys, l.size, l.json = keys, volumeValue, true
	var theirs *requests
	if s := stores()[volumePeer]; s.installed() != nil {
		fmt.Fprintf(os.Stderr, "%s is left out: %v\n", volumePeer, s.installed())
	} else if l.keys <= volumePuts {
		err := l.withServers(volumePeer, s, maxWriters, func() (err error) {
			theirs, err = l.measureRequests(s)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", volumePeer, err)
		}
	}
	return l.measureMoves(r, func(s store) error {
		ours, err := l.measureRequests(s)
		if err == nil {
			ours.addTo(r, theirs)
		}
		return err
	})
}

// requests are the costs of requests to a store.
type requests struct {
	fill     figures // puts of new keys; the CPU time includes the compactions that follow
	written  float64 // bytes that a server writes to its disk for a byte of these values
	get, put figures
}

// measureRequests writes the last volumePuts keys to a store that has the others, and then reads and overwrites random ones.
func (l load) measureRequests(s store) (*requests, error) {
	callers := callersOf(s, maxWriters)
	cpu, err := cpuSeconds(s.pids()...)
	if err != nil {
		return nil, err
	}
	written, began := deviceBytes(l.dir), time.Now()
	keys := min(l.keys, volumePuts)
	if err := l.fillFrom(l.keys-keys, callers); err != nil {
		return nil, fmt.Errorf("write the keys: %w", err)
	}
	q := &requests{fill: figures{Rate: float64(keys) / time.Since(began).Seconds()}}
	if err := settle(s); err != nil {
		return nil, err
	}
	after, err := cpuSeconds(s.pids()...)
	if err != nil {
		return nil, err
	}
	q.fill.Servers = 1e6 * (after - cpu) / float64(keys)
	q.written = (deviceBytes(l.dir) - written) / float64(len(s.pids())) / float64(keys) / float64(l.size)
	if q.get, err = l.measurePhase(s, callers, manyCallers, "get"); err != nil {
		return nil, err
	}
	q.put, err = l.measurePhase(s, callers, manyCallers, "put")
	return q, err
}

// addTo adds the rows of the requests. theirs is nil if Cassandra is not installed.
func (q *requests) addTo(r *readings, theirs *requests) {
	peer := cmp.Or(theirs, new(requests))
	add := func(row, goal string, ours, theirs figures) {
		text := describeRate(ours)
		if theirs.Rate > 0 {
			text += fmt.Sprintf("; %.2f × Cassandra (%s)", ours.Rate/theirs.Rate, describeRate(theirs))
		}
		r.add(row, goal, ours.Servers, "%s", text)
	}
	add("puts of new keys", "2 × Cassandra", q.fill, peer.fill)
	r.add("bytes written for a byte of new values", "at most 3.5", q.written, "%.1f", q.written)
	add("overwrites", "2 × Cassandra", q.put, peer.put)
	add("gets, uniform", "cost at most 1.5 ×", q.get, peer.get)
}

func describeRate(f figures) string {
	text := fmt.Sprintf("%.0f/s, %.0f µs", f.Rate, f.Servers)
	if f.Errors > 0 {
		text += fmt.Sprintf(", %d errors", f.Errors)
	}
	return text
}

// volumeTable returns a Markdown table with a column for each readings. If there are several, a further column
// compares the costs of the last and the first.
func volumeTable(columns []*readings) string {
	if len(columns) == 0 {
		return ""
	}
	var out strings.Builder
	head := []string{""}
	for _, c := range columns {
		head = append(head, c.name)
	}
	if len(columns) > 1 {
		head = append(head, "cost, last to first")
	}
	fmt.Fprintf(&out, "| %s | goal |\n|---|%s---|\n", strings.Join(head, " | "), strings.Repeat("--:|", len(head)-1))
	for _, first := range columns[0].all {
		cells, last := []string{first.row}, first
		for _, c := range columns {
			last = c.find(first.row)
			cells = append(cells, last.text)
		}
		switch {
		case len(columns) == 1:
		case first.cost > 0 && last.cost > 0:
			cells = append(cells, fmt.Sprintf("%.2f ×", last.cost/first.cost))
		default:
			cells = append(cells, "")
		}
		fmt.Fprintf(&out, "| %s | %s |\n", strings.Join(cells, " | "), first.goal)
	}
	return out.String()
}

// measureLarge measures requests with large values.
func (l load) measureLarge() (rounds, error) {
	l.size, l.keys, l.callers, l.ops = largeValue, largeKeys, []int{largeCallers}, []string{"put", "get"}
	all := rounds{}
	names, err := installedStores(volumeStore + ",redis-aof,nats-sync")
	for _, name := range names {
		err = l.measure(name, func(f figures) {
			fmt.Fprintf(os.Stderr, "256 KiB: %s %s: %s\n", name, f.Op, describeRate(f))
			all.add(f, 100)
		})
		if err != nil {
			break
		}
	}
	return all, err
}

// compareLarge returns the results of measureLarge as a Markdown table.
func (r rounds) compareLarge() string {
	var out strings.Builder
	fmt.Fprintf(&out, "| 256 KiB, %d callers | ours | beside | theirs | ratio | goal |\n|---|--:|---|--:|--:|--:|\n", largeCallers)
	for _, c := range []struct {
		op, theirs string
		goal       float64
	}{{"put", "redis-aof", 1}, {"put", "nats-sync", 1}, {"get", "nats-sync", 0.5}} {
		ours := r.median(phaseOf{volumeStore, c.op, largeValue, largeCallers}, rate)
		if theirs := r.median(phaseOf{c.theirs, c.op, largeValue, largeCallers}, rate); theirs > 0 {
			fmt.Fprintf(&out, "| %s | %.0f/s | `%s` | %.0f/s | %.2f × | %.1f × |\n", c.op, ours, c.theirs, theirs, ours/theirs, c.goal)
		}
	}
	return out.String()
}
