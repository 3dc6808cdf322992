//go:build long

package library

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

var agingRestarts = flag.Int("aging.restarts", 40, "rolling restarts of TestVirtualAging; a node is replaced after every ten")

const (
	restartsPerReplacement = 10
	// agingRest follows each replacement. It is long enough to remove tombstones and unused clock entries.
	agingRest = 25 * time.Minute
)

// aging is a cluster of three nodes whose keys are used after each start.
type aging struct {
	*lab
	uses  int // calls of use
	names int // node IDs that were ever used
}

// A cluster refuses no request, and counts exactly, however often its nodes have restarted and were replaced.
func TestVirtualAging(t *testing.T) {
	inLab(t, 3, 1, func(c *dynamo.Config) {
		c.Partitions, c.Shards, c.CacheBytes, c.RecordCacheBytes = 4, 1, 1<<20, 1<<20
		c.GossipInterval, c.AntiEntropyInterval, c.TombstoneTTL = 10*time.Second, 5*time.Minute, 7*time.Minute
	}, func(t *testing.T, l *lab) {
		a := &aging{lab: l, names: len(l.hosts)}
		a.awaitRest()
		a.succeed(l.hosts[0].node.Map("map").Put(t.Context(), "name", []byte("Ada")))
		first := a.restAndMeasure()
		last := first
		for round := 1; round <= *agingRestarts; round++ {
			for i := range l.hosts {
				l.restart(i)
				a.awaitRest()
				a.use(l.hosts[i].node)
			}
			if round%restartsPerReplacement == 0 {
				a.replace()
				last = a.restAndMeasure()
			}
			if round%100 == 0 {
				t.Logf("%d rolling restarts", round)
			}
		}
		a.compare(first, last)
		a.useOtherInterfaces()
	})
}

func (a *aging) succeed(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatalf("use %d, with %d node IDs so far: %v", a.uses, a.names, err)
	}
}

// counted checks the result of an increment that each use makes once.
func (a *aging) counted(n int64, err error) {
	a.t.Helper()
	a.succeed(err)
	if n != int64(a.uses) {
		a.t.Fatalf("the count is %d, want %d", n, a.uses)
	}
}

func (a *aging) awaitRest() {
	for _, h := range a.hosts {
		h.slow.Store(false) // a slow sync of a large record can stop virtual time
	}
	a.await("the cluster to rest", a.rests)
	for _, h := range a.hosts {
		testnode.AwaitReady(a.t, h.node)
	}
}

// use changes a key of each kind through a node.
func (a *aging) use(n *dynamo.Node) {
	a.uses++
	ctx, name, previous := a.t.Context(), strconv.Itoa(a.uses), strconv.Itoa(a.uses-1)
	value := []byte(name)
	a.succeed(errorOf(n.Update(ctx, "value", func([]dynamo.Version) ([]byte, error) { return value, nil })))
	a.succeed(errorOf(n.Put(ctx, "cached/"+name, value, nil, dynamo.WithTTL(time.Minute))))
	a.succeed(errorOf(n.Put(ctx, "session", value, nil, dynamo.Overwrite(), dynamo.WithTTL(time.Hour))))
	a.succeed(n.Expiry("session").SetTTL(ctx, 2*time.Hour))
	a.counted(n.Counter("counter").Add(ctx, 1))
	a.succeed(errorOf(n.Counter("rate", dynamo.WithTTL(time.Second)).Add(ctx, 1)))
	a.succeed(n.Set("growing").Add(ctx, name))
	a.succeed(n.Set("set").Add(ctx, name))
	a.succeed(n.Set("set").Remove(ctx, previous))
	a.counted(n.Map("map").Add(ctx, "visits", 1))
	rows := n.Collection("rows")
	a.succeed(errorOf(rows.Put(ctx, name, value, nil)))
	a.succeed(errorOf(rows.Delete(ctx, previous, nil, dynamo.Overwrite())))
	a.counted(rows.Counter("total").Add(ctx, 1))
	wantGuarded(a.t, n.Guarded("guarded"), name, must(n.Guarded("guarded").Change(ctx, increment))(a.t))
}

// replace gives the partitions of a node to one with a new ID. Every second time, the old node is dead. The first node stays.
func (a *aging) replace() {
	a.names++
	i, dead := 1+a.names%2, a.names%2 == 0
	first, old := a.hosts[0].node, a.hosts[i]
	if dead {
		a.stop(old.node, old.slow)
		a.await("the node to be dead", func() bool { return a.statusAt(0, i) == "dead" })
	}
	spare := clone(old.config)
	spare.Spare = true
	h := &host{name: fmt.Sprint("n", a.names), config: spare, disk: faultfs.NewDisk()}
	a.hosts[i] = h
	a.start(i)
	h.slow.Store(false)
	h.config = old.config
	a.await("the spare", func() bool { return memberOf(first.Status(), h.name).State == "spare" })
	a.succeed(errorOf(first.Replace(a.t.Context(), old.name, h.name)))
	if !dead {
		a.await("the node to leave", func() bool { return memberOf(first.Status(), old.name).State == "left" })
		a.stop(old.node, old.slow)
	}
	a.awaitRest()
}

// agingSize is a measured size, and by how much it may grow with each replaced node and the restarts before it.
type agingSize struct {
	name         string
	size, growth int
}

// agingSlack is by how much any size may differ: a clock keeps some unused entries, and numbers get longer.
const agingSlack = 400

// restAndMeasure lets the nodes remove what they can, and returns the sizes at the first node.
func (a *aging) restAndMeasure() []agingSize {
	a.pass(agingRest)
	for _, h := range a.hosts {
		a.use(h.node)
	}
	a.pass(time.Second)
	n := a.hosts[0].node
	stored := func(key string) version.Siblings { return a.copies(key)[0].Set }
	series := 0
	for _, family := range gather(a.t, n) {
		series += len(family.GetMetric())
	}
	records, control := a.records(n)
	return []agingSize{
		{"bytes of a value", stored("value").Size(), 0},
		{"bytes of a value whose TTL is extended", stored("session").Size(), 0},
		{"bytes of a counter", stored("counter").Size(), 400},
		{"bytes of a counter that expires", stored("rate").Size(), 0},
		{"bytes of a map with a name and a counter", stored("map").Size(), 400},
		{"bytes of a set whose member changes", stored("set").Size(), 0},
		{"bytes of a set that gains a member in each use", stored("growing").Size(), 2500},
		{"bytes of its context", len(version.NewContext(nil, stored("growing").Clock).Token()), 600},
		{"its clock entries", stored("growing").Clock.Len(), 33},
		{"records of a node", records, 0},
		{"bytes of its control records", control, 100},
		{"members", len(n.Status().Members), 0},
		{"series of metrics", series, 0},
		{"goroutines of all nodes", runtime.NumGoroutine(), 0},
	}
}

// records returns the number of records in the store of a node, and the bytes of those of Control.
func (a *aging) records(n *dynamo.Node) (records, controlBytes int) {
	engine := testaccess.Service(n).Parts().Engine
	for from := []byte{0}; from != nil; {
		from = must(engine.Scan(from, []byte{0xff}, kvstore.Limit{Keys: 1024, Bytes: 1 << 20}, func(key, value []byte) bool {
			if _, isJournal := kvstore.ParseJournalKey(key); !isJournal { // the journal overwrites itself in laps
				records++
			}
			if kvstore.IsControlKey(key) {
				controlBytes += len(value)
			}
			return true
		}))(a.t)
	}
	return records, controlBytes
}

// backUp takes a backup, and returns a function that restores it over the present keys.
func (a *aging) backUp() (restore func()) {
	ctx, path := a.t.Context(), filepath.Join(a.t.TempDir(), "aged.bak")
	options := nodehttp.Options{Dial: a.net.Dialer("client")}
	c := nodehttp.New(options)
	defer c.Close()
	var status nodestatus.Status
	answer := must(c.Do(ctx, &nodehttp.Request{Addr: "n1:7171", Method: http.MethodGet, Path: "/v1/status"}, 1<<20))(a.t)
	a.succeed(json.Unmarshal(answer.Body, &status))
	nodes := backup.NewNodes(&status, "n1:7171", options, func(line string) { a.t.Log(line) })
	must(backup.Take(ctx, &backup.TakeOptions{Nodes: nodes, Status: &status, Path: path, Progress: func(backup.Progress) {}}))(a.t)
	return func() {
		defer nodes.Close()
		o := &backup.RestoreOptions{Nodes: nodes, Paths: []string{path}, Replace: true, Progress: func(uint64, int64, int64) {}}
		if r := must(backup.Restore(ctx, o))(a.t); len(r.Failed) > 0 {
			a.t.Errorf("the restore has failed for %+v", r.Failed)
		}
	}
}

// compare prints the sizes, and checks their growth.
func (a *aging) compare(first, last []agingSize) {
	replaced := a.names - len(a.hosts)
	a.t.Logf("at the start, and after %d rolling restarts and %d replaced nodes:", *agingRestarts, replaced)
	for i, end := range last {
		a.t.Logf("%7d %7d  %s", first[i].size, end.size, end.name)
		slack := 20
		if strings.HasPrefix(end.name, "bytes") {
			slack = agingSlack
		}
		if most := first[i].size + replaced*end.growth + slack; end.size > most {
			a.t.Errorf("%s: %d, want at most %d", end.name, end.size, most)
		}
	}
}

// useOtherInterfaces reads, changes and replaces the set with the longest clock through HTTP, the Go client and a backup.
func (a *aging) useOtherInterfaces() {
	ctx, c := a.t.Context(), a.outsider()
	defer c.Close()
	set := c.Set("growing")
	a.counted(int64(len(must(set.Members(ctx))(a.t))), nil)
	for _, err := range c.Entries(ctx, "") {
		a.succeed(err)
	}
	for _, path := range []string{"/v1/sets/growing", "/v1/sets/growing?context=false", "/v1/keys?values"} {
		a.wantAnswer(0, http.MethodGet, path, http.StatusOK, strconv.Quote(strconv.Itoa(a.uses)))
	}
	b := a.browse("n1:7171")
	if status, _ := b.ask(http.MethodGet, "/v1/explain/growing"); status != http.StatusOK {
		a.t.Errorf("explain answers %d", status)
	}
	a.succeed(b.conn.Close())
	restore := a.backUp()
	a.succeed(set.Remove(ctx, "1"))
	a.succeed(c.Expiry("growing").SetTTL(ctx, time.Hour))
	a.succeed(errorOf(c.Delete(ctx, "growing", nil, client.Overwrite())))
	for _, h := range a.hosts {
		a.succeed(h.node.Set("growing").Add(ctx, "again"))
	}
	if got := must(set.Members(ctx))(a.t); !slices.Equal(got, []string{"again"}) {
		a.t.Errorf("after a delete and an addition the set has %d members", len(got))
	}
	restore()
	a.counted(int64(len(must(set.Members(ctx))(a.t))), nil)
}
