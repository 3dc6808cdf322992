package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

const (
	fewWatchers = 10
	timedWrites = 1000
	cutTime     = time.Minute
)

// watcher watches one collection over HTTP, and goes on at the next node after a failure.
type watcher struct {
	collection string
	resets     atomic.Int64

	mu      sync.Mutex
	rows    map[string]time.Time // when each has arrived
	current bool
}

func (w *watcher) run(ctx context.Context, addrs []string) {
	nodes, cursor := nodehttp.New(nodehttp.Options{}), ""
	for i := 0; ctx.Err() == nil; i++ {
		r := &nodehttp.Request{Method: http.MethodGet, Addr: addrs[i%len(addrs)], Path: "/v1/watch/", Key: w.collection, Query: "cursor=" + cursor}
		_, _ = nodes.Lines(ctx, r, bufio.MaxScanTokenSize, func(text []byte) bool { // await reports a watcher that stays behind
			var line struct {
				Row, Cursor string
				Reset       bool
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			switch _ = json.Unmarshal(text, &line); {
			case line.Reset:
				w.rows, cursor = map[string]time.Time{}, ""
				w.resets.Add(1)
			case line.Row != "":
				w.rows[line.Row] = time.Now()
			case line.Cursor != "":
				cursor, w.current = line.Cursor, true
			}
			return true
		})
		time.Sleep(rand.N(time.Second)) // real time: a client backs off before it connects again
	}
}

// await waits until the watcher has been current and has a row, unless that is empty. It returns when the row has arrived.
func (w *watcher) await(row string) (at time.Time, err error) {
	err = eventually.Within(context.Background(), eventually.Patience, time.Millisecond, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		at = w.rows[row]
		if w.current && (row == "" || !at.IsZero()) {
			return nil
		}
		return fmt.Errorf("the watcher of %s is not current, or lacks the row %q", w.collection, row)
	})
	return at, err
}

// watching is a cluster with watchers.
type watching struct {
	*moves
	ctx context.Context //nolint:containedctx // it ends all watchers
	all []*watcher
}

// add starts a watcher at a node.
func (s *watching) add(collection string, node int) {
	w, addrs := &watcher{collection: collection}, s.cluster.Addrs()
	s.all = append(s.all, w)
	go w.run(s.ctx, slices.Concat(addrs[node:], addrs[:node]))
}

// awaitAll returns when the last watcher has got a row.
func (s *watching) awaitAll(row string) (last time.Time, err error) {
	for _, w := range s.all {
		at, err := w.await(row)
		if err != nil {
			return last, err
		}
		last = slices.MaxFunc([]time.Time{last, at}, time.Time.Compare)
	}
	return last, nil
}

// grow adds watchers of their own collections at the first node, and measures its memory and the delay of events.
func (s *watching) grow(n int) error {
	pid := s.pids()[0]
	memory := memoryMiB(pid)
	for i := len(s.all); i < n; i++ {
		s.add("inbox/"+strconv.Itoa(i), 0)
	}
	if _, err := s.awaitAll(""); err != nil {
		return err
	}
	const idle = 15 * time.Second // three rounds of their requests
	time.Sleep(idle)              // real time: the warm-up
	before, err := cpuSeconds(s.pids()...)
	time.Sleep(idle) // real time: the interval in which CPU time is measured
	after, errAfter := cpuSeconds(s.pids()...)
	s.results.add(fmt.Sprint(n, " idle watchers"), 0, "%.0f MiB more at the node, %.2f cores of all nodes", memoryMiB(pid)-memory, (after-before)/idle.Seconds())
	var puts, delays []time.Duration
	for i := 0; i < timedWrites && err == nil; i++ {
		w, row, began := s.all[rand.IntN(n)], fmt.Sprint(n, "-", i), time.Now()
		if err := s.putRow(s.ctx, w.collection, row, make([]byte, rowBytes)); err != nil {
			return err
		}
		answered := time.Now()
		var at time.Time
		at, err = w.await(row)
		puts, delays = append(puts, answered.Sub(began)), append(delays, max(0, at.Sub(answered)))
	}
	for what, times := range map[string][]time.Duration{"a put": puts, "from its answer to the event": delays} {
		s.results.add(fmt.Sprint(n, " watchers: ", what), 0, "p50 %v, p99 %v", percentile(times, .5), percentile(times, .99))
	}
	return errors.Join(err, errAfter)
}

// percentile sorts times, and returns the one that a part of them does not exceed.
func percentile(times []time.Duration, part float64) time.Duration {
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[int(float64(len(times)-1)*part)].Round(time.Microsecond)
}

func (s *watching) resets() (n int64) {
	for _, w := range s.all {
		n += w.resets.Load()
	}
	return n
}

// killNode kills the node of the watchers, and then writes a row for each.
func (s *watching) killNode() error {
	time.Sleep(15 * time.Second) // real time: three rounds of requests, after which the cursors have all owners again
	resets, began := s.resets(), time.Now()
	s.kill(0)
	s.servers = s.servers[1:]
	l := load{keys: len(s.all), size: rowBytes}
	if err := l.fill(repeated(s, manyCallers)); err != nil {
		return err
	}
	written := time.Since(began)
	last, err := s.awaitAll("killed")
	s.results.add("their node is killed", 0, "each had a new row after %.1f s, which took %.1f s to write; %d resets", last.Sub(began).Seconds(), written.Seconds(), s.resets()-resets)
	return err
}

// do writes the row of killNode for the watcher with the number of a key.
func (s *watching) do(ctx context.Context, _, key string, value []byte) (int, error) {
	i, err := numberOf(key)
	return 0, errors.Join(err, s.putRow(ctx, s.all[i].collection, "killed", value))
}

// cutDatacentres writes a row a second on each side of a cut, with a watcher on each.
func (s *watching) cutDatacentres() error {
	if err := s.operate(s.cluster[0], "layout", "set", "--replicas", "eu=2,us=1", "--wait"); err != nil {
		return err
	}
	s.add("inbox", 0)
	s.add("inbox", 2)
	if _, err := s.awaitAll(""); err != nil {
		return err
	}
	heal, nodes := s.cutOff(2), nodehttp.New(nodehttp.Options{})
	var rows []string
	for began := time.Now(); time.Since(began) < cutTime; {
		side, row := len(rows)%2, strconv.Itoa(len(rows))
		a, err := nodes.Do(s.ctx, &nodehttp.Request{Method: http.MethodPut, Addr: s.cluster[2*side].Addr, Path: "/v1/rows/inbox", Query: "row=" + row}, bufio.MaxScanTokenSize)
		if err != nil || a.Status != http.StatusNoContent {
			return errors.Join(err, fmt.Errorf("a put during the cut: %s", a.Body))
		}
		if _, err := s.all[side].await(row); err != nil {
			return err
		}
		rows = append(rows, row)
		time.Sleep(time.Second / 2) // real time: the rate of the writes
	}
	heal()
	healed := time.Now()
	for _, row := range rows {
		if _, err := s.awaitAll(row); err != nil {
			return err
		}
	}
	s.results.add("datacentres are cut for a minute", 0, "both sides had all %d rows %.1f s after it; %d resets", len(rows), time.Since(healed).Seconds(), s.resets()-2)
	return nil
}

// measureWatchers prints the results of -watchers.
func (c *command) measureWatchers() error {
	if err := errors.Join(refuseFlags("-watchers", "callers", "keys", "op", "out", "quiet", "rounds", "size", "stores"), new(dynamo).installed()); err != nil {
		return err
	}
	r := &readings{name: strconv.Itoa(c.watchers)}
	with := func(d *dynamo, measure func(*watching) error) error {
		return c.withServers(volumeStore, d, 0, func() error {
			ctx, cancel := context.WithCancel(context.Background())
			defer cancel()
			return measure(&watching{moves: &moves{load: c.load, dynamo: d, results: r}, ctx: ctx})
		})
	}
	divided := &dynamo{engine: "pebble", datacentres: []string{"eu", "eu", "us"}}
	divided.useRelays()
	err := errors.Join(with(&dynamo{engine: "pebble"}, func(s *watching) error {
		return errors.Join(s.grow(fewWatchers), s.grow(max(c.watchers, fewWatchers)), s.killNode())
	}), with(divided, (*watching).cutDatacentres))
	return errors.Join(err, printReadings(r))
}
