package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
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
	var columns []*readings
	err = c.measureLargeValues()
	for _, keys := range counts {
		if err != nil {
			break
		}
		r := &readings{name: strconv.FormatFloat(float64(keys)/1e6, 'g', -1, 64) + " GB"}
		columns, err = append(columns, r), c.measureAmount(r, keys)
	}
	return errors.Join(err, printReadings(columns...))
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
	add := func(row string, ours, theirs figures) {
		text := describeRate(ours)
		if theirs.Rate > 0 {
			text += fmt.Sprintf("; %.2f × Cassandra (%s)", ours.Rate/theirs.Rate, describeRate(theirs))
		}
		r.add(row, ours.Servers, "%s", text)
	}
	add("puts of new keys", q.fill, peer.fill)
	r.add("bytes written for a byte of new values", q.written, "%.1f", q.written)
	add("overwrites", q.put, peer.put)
	add("gets, uniform", q.get, peer.get)
}

func describeRate(f figures) string {
	text := fmt.Sprintf("%.0f/s, %.0f µs", f.Rate, f.Servers)
	if f.Errors > 0 {
		text += fmt.Sprintf(", %d errors", f.Errors)
	}
	return text
}

// measureLargeValues measures requests with large values, and prints their table.
func (l load) measureLargeValues() error {
	l.size, l.keys, l.callers, l.ops = largeValue, largeKeys, []int{largeCallers}, []string{"put", "get"}
	r := &readings{name: "256 KiB"}
	err := l.measure(volumeStore, func(f figures) { r.addRequests(f.Op, f) })
	return errors.Join(err, printReadings(r))
}
