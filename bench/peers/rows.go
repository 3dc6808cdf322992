package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

const (
	rowBytes = 200
	// A tenth of the rows are in the collection "large", and all others in collections with rangeRows.
	rangeRows  = 100
	latestRows = 20
	besideRate = 200 // overwrites of rows a second, beside each phase
	partitions = 1024
	rowsPerKey = 10 // for each ordinary key
)

// rowStore is a store with collections of rows.
type rowStore interface {
	store
	putRow(ctx context.Context, collection, row string, value []byte) error
	// readRows reads the first or the last rows of a collection, and returns how many it has got.
	readRows(ctx context.Context, collection string, reverse bool, limit int) (int, error)
}

func (d *dynamo) putRow(ctx context.Context, collection, row string, value []byte) error {
	_, err := d.client.Collection(collection).Put(ctx, row, value, nil, client.Overwrite())
	return err
}

func (d *dynamo) readRows(ctx context.Context, collection string, reverse bool, limit int) (n int, err error) {
	for _, err = range d.client.Collection(collection).Range(ctx, client.Range{Reverse: reverse, Limit: limit}) {
		n++
	}
	return n, err
}

func (c *cassandra) putRow(ctx context.Context, collection, row string, value []byte) error {
	return c.session.Query("INSERT INTO b.rows (c, s, v) VALUES (?, ?, ?)", collection, row, value).WithContext(ctx).Exec()
}

func (c *cassandra) readRows(ctx context.Context, collection string, reverse bool, limit int) (int, error) {
	order := map[bool]string{false: "ASC", true: "DESC"}[reverse]
	rows := c.session.Query("SELECT s, v FROM b.rows WHERE c = ? ORDER BY s "+order+" LIMIT ?", collection, limit).WithContext(ctx).Iter()
	return rows.NumRows(), rows.Close()
}

// rowCaller does the operations of -rows.
type rowCaller struct {
	rowStore
	rows int
}

// collectionOf returns the collection of a row.
func (c rowCaller) collectionOf(row int) string {
	if row < c.rows/10 {
		return "large"
	}
	return "inbox/" + strconv.Itoa(row/rangeRows)
}

func (c rowCaller) do(ctx context.Context, op, key string, value []byte) (int, error) {
	row := c.rows/10 + rand.IntN(c.rows-c.rows/10)
	read := func(collection string, reverse bool, limit int) (int, error) {
		n, err := c.readRows(ctx, collection, reverse, limit)
		if err == nil && n != limit {
			err = fmt.Errorf("read %d rows of %d", n, limit)
		}
		return 0, err
	}
	switch op {
	case "range":
		return read(c.collectionOf(row), false, rangeRows)
	case "latest of many":
		return read("large", true, latestRows)
	case "latest of few":
		return read(c.collectionOf(c.rows-1), true, latestRows)
	case "overwrite":
		return 0, c.putRow(ctx, c.collectionOf(row), keyOf(row), value)
	case "new row":
		return 0, c.putRow(ctx, c.collectionOf(row), fmt.Sprint("new-", time.Now().UnixNano()), value)
	}
	return c.caller(0).do(ctx, op, key, value)
}

// rowFiller writes the row with the number of a key.
type rowFiller struct{ rowCaller }

func (c rowFiller) do(ctx context.Context, _, key string, value []byte) (int, error) {
	row, err := numberOf(key)
	return 0, errors.Join(err, c.putRow(ctx, c.collectionOf(row), key, value))
}

func repeated(c caller, n int) []caller {
	all := make([]caller, n)
	for i := range all {
		all[i] = c
	}
	return all
}

// measureRows prints the costs of rows, and those of Cassandra if it is installed and there are few enough.
func (c *command) measureRows() error {
	if c.rows%(10*rangeRows) != 0 {
		return fmt.Errorf("-rows is %d; it must be a multiple of %d", c.rows, 10*rangeRows)
	}
	if err := errors.Join(refuseFlags("-rows", "callers", "keys", "op", "out", "quiet", "rounds", "size", "stores"), new(dynamo).installed()); err != nil {
		return err
	}
	l, r := c.load, &readings{name: strconv.Itoa(c.rows)}
	l.size, l.keys = rowBytes, c.rows/rowsPerKey
	m := &moves{load: l}
	var keys, all time.Duration
	timeRefill := func(took *time.Duration) func() error {
		return func() error {
			began, err := m.replaceDisk()
			*took = time.Since(began)
			m.servers[2] = m.cluster[2].Process()
			return err
		}
	}
	restore := func(n int, key func(int) core.Key) func() error {
		return func() error {
			keys := make([]core.Key, n)
			for i := range keys {
				keys[i] = key(i)
			}
			return m.restoreKeys(keys)
		}
	}
	var flags []string
	if c.keyFile != "" {
		flags = []string{"--encryption-key-file", c.keyFile}
	}
	err := m.withCluster(flags,
		restore(l.keys, func(i int) core.Key { return core.NewKey(keyOf(i)) }), timeRefill(&keys),
		restore(c.rows, func(i int) core.Key {
			return core.NewCollection(partitions, rowCaller{rows: c.rows}.collectionOf(i)).Row([]byte(keyOf(i)))
		}),
		func() error { return l.addRowCosts(r, "", rowCaller{m.dynamo, c.rows}) }, timeRefill(&all))
	if err == nil {
		r.add("refill of a row", "at most 2 keys", 0, "%.1f keys", (all-keys).Seconds()/rowsPerKey/keys.Seconds())
		err = l.addRowsOfCassandra(r, c.rows)
	}
	return errors.Join(err, r.print())
}

func (l load) addRowsOfCassandra(r *readings, count int) error {
	s := stores()[volumePeer].(rowStore)
	if err := s.installed(); err != nil || count > volumePuts {
		fmt.Fprintf(os.Stderr, "%s is left out: it must be installed, and there must be at most %d rows\n", volumePeer, volumePuts)
		return nil //nolint:nilerr // the comparison is optional
	}
	return l.withServers(volumePeer, s, maxWriters, func() error {
		c, rows := rowCaller{s, count}, l
		rows.keys = count
		if err := errors.Join(l.fill(callersOf(s, maxWriters)), rows.fill(repeated(rowFiller{c}, maxWriters)), settle(s)); err != nil {
			return err
		}
		return l.addRowCosts(r, "Cassandra: ", c)
	})
}

// addRowCosts measures each operation beside overwrites, and compares its CPU time with that of an earlier one.
func (l load) addRowCosts(r *readings, store string, c rowCaller) error {
	costs := map[string]float64{}
	for _, phase := range []struct{ op, than, goal string }{
		{"get", "", ""},
		{"range", "get", "at most 15"},
		{"latest of few", "", ""},
		{"latest of many", "latest of few", "at most 2"},
		{"put", "", ""},
		{"overwrite", "put", "at most 1.4"},
		{"new row", "put", "at most 1.8"},
	} {
		beside, written := l.loadOf(repeated(c, manyCallers), "overwrite", 0), make(chan *bench.Result)
		go func() {
			result, _ := beside.Run(context.Background(), bench.Plan{Duration: l.warm + l.phase, Rate: besideRate}) // it has no events or deletes that could fail
			written <- result
		}()
		f, err := l.measurePhase(c, repeated(c, manyCallers), manyCallers, phase.op)
		writes := <-written
		if err != nil {
			return err
		}
		text := fmt.Sprintf("%.0f µs, %.0f a second, %d errors; writes beside: p99 %.0f ms, %d errors", f.Servers, f.Rate, f.Errors, writes.Latency.P99, writes.Errors)
		if costs[phase.op] = f.Servers; phase.than != "" {
			text = fmt.Sprintf("%.2f × %s; %s", f.Servers/costs[phase.than], phase.than, text)
		}
		r.add(store+phase.op, phase.goal, 0, "%s", text)
	}
	return nil
}

// print prints the results as a table.
func (r *readings) print() error {
	var text strings.Builder
	fmt.Fprintf(&text, "Measured on %s.\n\n| %s | measured | goal |\n|---|---|---|\n", machineName(), r.name)
	for _, x := range r.all {
		fmt.Fprintf(&text, "| %s | %s | %s |\n", x.row, x.text, x.goal)
	}
	_, err := fmt.Print(text.String())
	return err
}
