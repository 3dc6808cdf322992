//go:build watchers

package balancers

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

var (
	watcherCount   = flag.Int("watchers.count", 10_000, "number of watchers")
	watcherProgram = flag.String("watchers.program", program, "the program of the nodes")
	watcherKill    = flag.Bool("watchers.kill", false, "kill the nodes instead of stopping them; other requests may then fail")
)

const (
	// perProxy is the number of watchers for each HAProxy, so that no process needs more than 16,384 open files.
	perProxy = 5000
	// perCollection is the number of watchers of each collection.
	perCollection = 10
	// Each writer changes one busy collection twice a second, and others and expiring keys as often.
	writers    = 20
	writePause = 500 * time.Millisecond
)

// crowd has watchers and writers that use the cluster through HAProxy.
type crowd struct {
	t           *testing.T
	proxies     []*balancer
	watchers    []*watcher
	collections int
	requests    atomic.Int64 // of the writers
	failures    atomic.Int64
}

// TestWatchersInRollingRestart, which `make watchers-check` runs, restarts all nodes in turn. Each watcher must end with the right
// rows, under 1 % may be reset, and no other request may fail.
func TestWatchersInRollingRestart(t *testing.T) {
	nodes := procs.NewCluster(*watcherProgram, t.TempDir(), 3, "--partitions", "16", "--layout-delay", "0s", "--stop-delay", "3s")
	t.Cleanup(nodes.Close)
	if err := errors.Join(nodes.Start(t.Context(), procs.AnyPort), nodes.Ready(t.Context())); err != nil {
		t.Fatal(err)
	}
	c := &crowd{t: t, collections: max(writers, *watcherCount/perCollection)}
	for range (*watcherCount + perProxy - 1) / perProxy {
		c.proxies = append(c.proxies, startHAProxyFor(t, nodes.Addrs(), perProxy+1000))
	}
	c.awaitNodes()
	stopWriters := c.startWriters()
	c.startWatchers()
	for _, n := range nodes {
		began, stop := time.Now(), func() error { return n.Stop(t.Context()) }
		if *watcherKill {
			stop = n.Kill
		}
		if err := stop(); err != nil {
			t.Fatal(err)
		}
		c.awaitCursors() // so each watcher that has followed this node has moved
		if err := errors.Join(n.Restart(t.Context()), nodes.Ready(t.Context())); err != nil {
			t.Fatal(err)
		}
		c.awaitNodes()
		t.Logf("a restart took %v; %d watchers were reset so far", time.Since(began).Round(time.Second), c.count((*watcher).wasReset))
	}
	stopWriters()
	c.awaitRows()
	reset := c.count((*watcher).wasReset)
	t.Logf("%d watchers have the right rows, and %d were reset; %d of %d other requests have failed", len(c.watchers), reset, c.failures.Load(), c.requests.Load())
	if reset*100 >= len(c.watchers) || c.failures.Load() > 0 && !*watcherKill {
		t.Error("under 1 % of the watchers may be reset, and no other request may fail")
	}
}

func (c *crowd) awaitNodes() {
	for _, b := range c.proxies {
		(&clients{t: c.t, balancer: b}).awaitAllNodes()
	}
}

// pause waits for about a time, and reports whether ctx goes on.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d/2 + rand.N(d)):
		return true
	case <-ctx.Done():
		return false
	}
}

//nolint:contextcheck // a request that has begun must end after the stop, or it would count as failed
func (c *crowd) startWriters() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	c.t.Cleanup(running.Wait)
	for i := range writers {
		running.Go(func() {
			for n := 0; pause(ctx, writePause); n++ {
				c.changeRow(i, n)
				c.changeRow(i+writers*rand.N(c.collections/writers), n)
				c.send(http.MethodPut, fmt.Sprintf("/v1/kv/token-%d-%d?ttl=2s", i, n), "x")
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// changeRow puts or deletes a row. Some rows expire.
func (c *crowd) changeRow(collection, n int) {
	path := fmt.Sprintf("/v1/rows/c%d?overwrite&row=2026-12-30T10:00:%02d.000Z", collection, rand.N(60))
	switch rand.N(8) {
	case 0:
		c.send(http.MethodDelete, path, "")
	case 1:
		c.send(http.MethodPut, path+"&ttl=2s", fmt.Sprint(n))
	default:
		c.send(http.MethodPut, path, fmt.Sprint(n))
	}
}

func (c *crowd) send(method, path, body string) {
	b := c.proxies[int(c.requests.Add(1))%len(c.proxies)]
	if status, answer, err := b.do(c.t.Context(), method, path, body); status != http.StatusNoContent && c.failures.Add(1) <= 10 {
		c.t.Logf("%s %s: %d %s, %v", method, path, status, answer, err)
	}
}

// startWatchers starts them in groups, because a Unix socket refuses connections when its backlog is full.
func (c *crowd) startWatchers() {
	var running sync.WaitGroup
	c.t.Cleanup(running.Wait)
	for i := range *watcherCount {
		w := &watcher{collection: i % c.collections, client: &http.Client{Transport: c.proxies[i/perProxy].client.Transport}, rows: map[string]string{}}
		c.watchers = append(c.watchers, w)
		running.Go(func() { w.run(c.t.Context()) })
		if len(c.watchers)%500 == 0 || len(c.watchers) == *watcherCount {
			eventually.Succeeds(c.t, "the first lists", func() error { return c.all(func(w *watcher) bool { return w.cursor != "" }) })
		}
	}
}

func (c *crowd) count(is func(*watcher) bool) (n int) {
	for _, w := range c.watchers {
		w.mu.Lock()
		if is(w) {
			n++
		}
		w.mu.Unlock()
	}
	return n
}

func (c *crowd) all(is func(*watcher) bool) error {
	if n := c.count(is); n < len(c.watchers) {
		return fmt.Errorf("only %d of %d watchers have them", n, len(c.watchers))
	}
	return nil
}

// awaitCursors waits until each watcher has got a further cursor.
func (c *crowd) awaitCursors() {
	since := time.Now()
	eventually.Succeeds(c.t, "new cursors", func() error { return c.all(func(w *watcher) bool { return w.heard.After(since) }) })
}

// awaitRows waits until each watcher has what all replicas have together.
func (c *crowd) awaitRows() {
	eventually.Succeeds(c.t, "the right rows", func() error {
		c.awaitCursors()
		want := make([]map[string]string, c.collections)
		for i := range want {
			var page struct{ Rows []watchLine }
			status, answer, err := c.proxies[0].do(c.t.Context(), http.MethodGet, fmt.Sprintf("/v1/rows/c%d?r=3&quorum=strict", i), "")
			if status != http.StatusOK || json.Unmarshal([]byte(answer), &page) != nil {
				return errors.Join(fmt.Errorf("a range: %d %s", status, answer), err)
			}
			want[i] = map[string]string{}
			for _, row := range page.Rows {
				want[i][row.Row] = string(row.Values)
			}
		}
		return c.all(func(w *watcher) bool { return maps.Equal(w.rows, want[w.collection]) })
	})
}

// watcher keeps a copy of a collection, as a program for release 0.4 does.
type watcher struct {
	collection int
	client     *http.Client

	mu     sync.Mutex // guards the fields below; only run changes them
	rows   map[string]string
	cursor string
	heard  time.Time // of the cursor
	lists  int
}

type watchLine struct {
	Reset, Deleted bool
	Row, Cursor    string
	Values         json.RawMessage
}

func (w *watcher) wasReset() bool { return w.lists > 1 }

func (w *watcher) run(ctx context.Context) {
	w.follow(ctx)
	for pause(ctx, time.Second) {
		w.follow(ctx)
	}
}

// follow reads events until the connection ends.
func (w *watcher) follow(ctx context.Context) {
	address := fmt.Sprintf("http://localhost/v1/watch/c%d?cursor=%s", w.collection, w.cursor)
	r, _ := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody) // the URL is valid
	answer, err := w.client.Do(r)
	if err != nil {
		return
	}
	defer func() { _ = answer.Body.Close() }()
	for lines := json.NewDecoder(answer.Body); ; {
		var line watchLine
		if lines.Decode(&line) != nil {
			return
		}
		w.apply(&line)
	}
}

func (w *watcher) apply(line *watchLine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case line.Reset:
		clear(w.rows)
		w.cursor = ""
		w.lists++
	case line.Cursor != "":
		w.cursor, w.heard = line.Cursor, time.Now()
	case line.Deleted:
		delete(w.rows, line.Row)
	case line.Row != "":
		w.rows[line.Row] = string(line.Values)
	}
}
