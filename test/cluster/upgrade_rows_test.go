//go:build upgrade

package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

const (
	rowCollections = 6 // enough for each node to own some
	rowPause       = 200 * time.Millisecond
	rowsInUse      = 60 // of each collection; more than a client can write within changePause
)

// rowClients put and delete rows, each in its own collection.
type rowClients struct {
	u           *upgrade
	collections []*collection
}

// collection has what a client has written to its rows, and what a watcher has seen of that.
type collection struct {
	name string

	mu      sync.Mutex // locked during each change and each check
	rng     *rand.Rand
	model   model // each row is a field of the key name
	tried   int   // number of changes
	done    int   // number of acknowledged changes
	watched content
	cursor  string // of the watch
}

// startRows starts the clients. Nodes must have the quorum "strict".
func (u *upgrade) startRows() {
	r := &rowClients{u: u}
	for i := range rowCollections {
		c := &collection{name: fmt.Sprint("rows-", i), rng: rand.New(rand.NewPCG(u.seed, uint64(i))), watched: content{}}
		for _, row := range c.rng.Perm(rowsInUse) {
			c.model.items = append(c.model.items, &item{key: c.name, field: fmt.Sprint(row), write: "HSET", remove: "HDEL", states: []state{{}}})
		}
		r.collections = append(r.collections, c)
	}
	nodes := u.nodes
	repeat(u.t, rowCollections, rowPause, func(i, _ int) {
		if err := r.collections[i].change(nodes); errors.Is(err, errUnexpected) {
			u.t.Errorf("%v\n%s", err, u.timeline(nil))
		}
	})
	u.rows = r
}

// change puts or deletes the next row through one of the nodes.
func (c *collection) change(nodes []*process) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tried++
	row, began := c.model.items[c.tried%rowsInUse], time.Now()
	if row.retired || began.Before(row.changeable) {
		return nil
	}
	_, after := row.next(c.rng, fmt.Sprint(c.tried))
	method, path := http.MethodDelete, "/v1/rows/"+c.name+"?overwrite&row="+row.field
	if after.exists {
		method = http.MethodPut
	}
	a, err := nodes[c.rng.IntN(len(nodes))].request(apiTimeout, method, path, []byte(after.value), nil)
	outcome := outcomeOf(err)
	if err == nil {
		outcome, err = a.outcome()
	}
	if outcome == audit.Done {
		c.done++
	}
	row.changed(after, outcome, began, time.Now(), fmt.Sprintf("%s %s %s: error: %v", method, path, after.value, err))
	return err
}

// acknowledged returns the number of acknowledged changes.
func (c *collection) acknowledged() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.done
}

// each runs a step for all collections at the same time, with the addresses of the running nodes.
func (r *rowClients) each(step func(c *collection, addrs []string) error) {
	r.u.t.Helper()
	var addrs []string
	for i, p := range r.u.all {
		if r.u.running[i] != nodeKilled && r.u.running[i] != nodeStopped {
			addrs = append(addrs, p.Addr)
		}
	}
	eachBy(r.u.t, rowCollections, rowCollections, func(i int) error { return step(r.collections[i], addrs) })
}

// awaitChanges waits until each collection has changed with the present mix of releases.
func (r *rowClients) awaitChanges() {
	r.u.t.Helper()
	r.each(func(c *collection, _ []string) error {
		before := c.acknowledged()
		return r.u.retry("a change of "+c.name, func() error {
			if c.acknowledged() == before {
				return errors.New("none has succeeded")
			}
			return nil
		})
	})
}

// checkRanges checks that ranges have all acknowledged changes at once. Their cursors go from node to node.
func (r *rowClients) checkRanges() {
	r.u.t.Helper()
	r.each(func(c *collection, addrs []string) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		var rows []released.Row
		if err := r.u.retry("a range of "+c.name, func() (err error) {
			rows, err = released.Range(r.u.t.Context(), addrs, c.name)
			return err
		}); err != nil {
			return err
		}
		found := content{}
		applyRows(found, rows)
		sorted := slices.IsSortedFunc(rows, func(a, b released.Row) int { return strings.Compare(a.Row, b.Row) })
		if !sorted || len(found) != len(rows) {
			return fmt.Errorf("with %s: a range of %s repeats rows or is not in order: %v", r.u.mix(), c.name, rows)
		}
		return r.compare(c, found)
	})
}

// checkWatches continues each watch at any node, with a cursor from the previous mix of releases, until it has all
// acknowledged changes.
func (r *rowClients) checkWatches() {
	r.u.t.Helper()
	r.each(func(c *collection, addrs []string) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		return r.u.retry("a watch of "+c.name, func() error {
			lines, err := released.Watch(r.u.t.Context(), addrs[c.rng.IntN(len(addrs))], c.name, c.cursor)
			if err != nil {
				return err
			}
			applyRows(c.watched, lines)
			c.cursor = lines[len(lines)-1].Cursor
			return r.compare(c, c.watched)
		})
	})
}

// applyRows updates the values of rows with the result of a range or a watch.
func applyRows(values content, lines []released.Row) {
	for _, line := range lines {
		switch {
		case line.Reset:
			clear(values)
		case line.Deleted:
			delete(values, line.Row)
		case len(line.Values) > 0:
			values[line.Row] = string(line.Values[0].Data) // only a change with an unknown outcome leaves different siblings
		}
	}
}

// compare returns an error for each row that differs from what was written.
func (r *rowClients) compare(c *collection, found content) error {
	var errs []error
	for _, f := range c.model.check(c.name, found, time.Now(), time.Now()) {
		errs = append(errs, fmt.Errorf("with %s: %s\nhistory:\n%s", r.u.mix(), f.text, r.u.timeline(f.history)))
	}
	return errors.Join(errs...)
}
