//go:build upgrade

package cluster

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	remote "github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

const (
	writerClients = 4
	writerReaders = 8
	writerItems   = 36 // items of each client
	writerNumbers = 8  // numbers to which all clients add
	writerPause   = 25 * time.Millisecond
)

// writers are clients that change values, counters, sets and maps, over HTTP, with the Go client and
// with commands of Redis.
type writers struct {
	u       *upgrade
	readers []map[string]api // for checks
	names   []string         // of the APIs
	stop    func()           // ends the clients
	// changing is read-locked by each change, and locked by checks, which need to know what is written.
	changing sync.RWMutex

	mu     sync.Mutex
	model  model
	number int            // number of values, items and keys that were named
	done   map[string]int // successful changes with the present mix of releases, by command and by API
}

// startWriters starts the clients. Nodes must have the quorum "strict", so that each read finds all
// acknowledged changes.
func (u *upgrade) startWriters() {
	u.t.Helper()
	cfg := remote.DefaultConfig()
	cfg.Timeout, cfg.AttemptTimeout = apiTimeout, apiTimeout // changePause does not allow for a second attempt beside the first
	var addrs []string
	for _, p := range u.nodes {
		addrs = append(addrs, p.Addr)
	}
	shared, err := remote.New(u.t.Context(), addrs, cfg)
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(shared.Close)
	w := &writers{u: u, names: []string{"HTTP", "Go client", "Redis"}, done: make(map[string]int)}
	nodes := u.nodes
	apis := func(rng *rand.Rand) map[string]api {
		pick := func() *process { return nodes[rng.IntN(len(nodes))] }
		redis := &redisAPI{pick: pick}
		u.t.Cleanup(redis.close)
		return map[string]api{"HTTP": httpAPI{pick}, "Go client": goAPI{shared}, "Redis": redis}
	}
	for i := range writerReaders {
		w.readers = append(w.readers, apis(rand.New(rand.NewPCG(u.seed, uint64(writerClients+i)))))
	}
	for range writerNumbers {
		w.addNumber()
	}
	var clients [writerClients]*writer
	for i := range clients {
		rng := rand.New(rand.NewPCG(u.seed, uint64(i)))
		clients[i] = &writer{writers: w, name: fmt.Sprint("c", i+1), rng: rng, apis: apis(rng)}
		for range writerItems {
			clients[i].addItem()
		}
	}
	w.stop = repeat(u.t, writerClients, writerPause, func(client, _ int) { clients[client].act() })
	u.writers = w
}

// forgetChanges makes awaitChanges wait for later changes.
func (w *writers) forgetChanges() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.done)
}

// awaitChanges waits until each command has succeeded with the present mix of releases, and each API.
func (w *writers) awaitChanges() {
	w.u.t.Helper()
	w.u.until("changes of every kind", func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, kind := range slices.Concat(w.names, []string{"SET", "DEL", "INCRBY", "SADD", "SREM", "HSET", "HDEL", "HINCRBY"}) {
			if w.done[kind] == 0 {
				return fmt.Errorf("no change by %s has succeeded", kind)
			}
		}
		return nil
	})
}

// check reads all keys, each through one of the APIs, and compares them with what was written. It ends the
// test if something is wrong.
func (w *writers) check() {
	w.u.t.Helper()
	w.changing.Lock()
	defer w.changing.Unlock()
	types := w.model.keys()
	keys := slices.Sorted(maps.Keys(types))
	faults := make([][]fault, len(keys))
	eachBy(w.u.t, writerReaders, len(keys), func(i int) error {
		by := w.names[i/writerReaders%len(w.names)]
		var found content
		var began, ended time.Time
		err := w.u.retry("a read of "+keys[i]+" by "+by, func() (err error) {
			began = time.Now()
			found, err = w.readers[i%writerReaders][by].read(types[keys[i]], keys[i]) // eachBy always uses the same goroutine for it
			ended = time.Now()
			return err
		})
		faults[i] = w.model.check(keys[i], found, began, ended)
		return err
	})
	for _, f := range slices.Concat(faults...) {
		w.u.t.Errorf("with %s: %s\nhistory:\n%s", w.u.mix(), f.text, w.u.timeline(f.history))
	}
	if w.u.t.Failed() {
		w.u.t.FailNow()
	}
}

// newNumber returns a new number, which names something or is a value.
func (w *writers) newNumber() int {
	w.number++
	return w.number
}

// addNumber adds a counter, or a field of a map to which clients add.
func (w *writers) addNumber() {
	n := w.newNumber()
	if n%2 == 0 {
		w.model.numbers = append(w.model.numbers, &number{typ: isCounter, key: fmt.Sprint("counter-", n)})
	} else {
		w.model.numbers = append(w.model.numbers, &number{typ: isMap, key: fmt.Sprint("map-", n/2%4), field: fmt.Sprint("number-", n)})
	}
}

// writer is one client.
type writer struct {
	*writers
	name  string
	rng   *rand.Rand
	apis  map[string]api
	items []*item // that only this client changes
	named int     // number of items so far
}

func (c *writer) addItem() {
	it := newItem(c.name, c.named)
	it.changeable = time.Now().Add(time.Duration(c.rng.Int64N(int64(changePause)))) // so that there are always some
	c.named++
	c.items, c.model.items = append(c.items, it), append(c.model.items, it)
}

// act makes a random change.
func (c *writer) act() {
	c.changing.RLock()
	defer c.changing.RUnlock()
	by := c.names[c.rng.IntN(len(c.names))]
	next, record := c.choose(time.Now())
	began := time.Now()
	outcome, err := c.apis[by].change(next)
	ended := time.Now()
	what := fmt.Sprintf("%s, %s: %s", c.name, by, strings.Join(next, " "))
	if err != nil {
		what += fmt.Sprintf(": %s: %v", [...]string{audit.Unknown: "unknown", audit.NotWritten: "not written"}[outcome], err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	record(outcome, began, ended, what)
	if outcome == audit.Done {
		c.done[next[0]]++
		c.done[by]++
	}
	if errors.Is(err, errUnexpected) {
		c.u.t.Errorf("%s\n%s", what, c.u.timeline(nil))
	}
}

type recordFunc func(outcome audit.Outcome, began, ended time.Time, what string)

// choose returns the next change, and a function that records the result.
func (c *writer) choose(now time.Time) (command, recordFunc) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := c.rng.IntN(len(c.items))
	if it := c.items[at]; now.After(it.changeable) {
		next, after := it.next(c.rng, fmt.Sprint(c.newNumber()))
		return next, func(outcome audit.Outcome, began, ended time.Time, what string) {
			it.changed(after, outcome, began, ended, what)
			if it.retired {
				c.items = slices.Delete(c.items, at, at+1)
				c.addItem()
			}
		}
	}
	n := c.model.numbers[len(c.model.numbers)-1-c.rng.IntN(writerNumbers)]
	amount := 1 + c.rng.Int64N(1<<40)
	next := command{"INCRBY", n.key, fmt.Sprint(amount)}
	if n.typ == isMap {
		next = command{"HINCRBY", n.key, n.field, fmt.Sprint(amount)}
	}
	return next, func(outcome audit.Outcome, _, ended time.Time, what string) {
		n.changed(amount, outcome, ended, what)
		if len(n.unknown) == maxUnknown {
			c.addNumber()
		}
	}
}
