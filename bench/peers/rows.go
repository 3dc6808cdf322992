package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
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

func (d *dynamo) putRow(ctx context.Context, collection, row string, value []byte) error {
	_, err := d.client.Collection(collection).Put(ctx, row, value, nil, client.Overwrite())
	return err
}

// readRows reads the first or the last rows of a collection, and returns how many it has got.
func (d *dynamo) readRows(ctx context.Context, collection string, reverse bool, limit int) (n int, err error) {
	for _, err = range d.client.Collection(collection).Range(ctx, client.Range{Reverse: reverse, Limit: limit}) {
		n++
	}
	return n, err
}

// rowCaller does the operations of -rows.
type rowCaller struct {
	*dynamo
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

func repeated(c caller, n int) []caller {
	all := make([]caller, n)
	for i := range all {
		all[i] = c
	}
	return all
}

// measureRows prints the costs of rows.
func (c *command) measureRows() error {
	if c.rows%(10*rangeRows) != 0 {
		return fmt.Errorf("-rows is %d; it must be a multiple of %d", c.rows, 10*rangeRows)
	}
	if err := errors.Join(refuseFlags("-rows", "callers", "keys", "op", "out", "quiet", "rounds", "size", "stores"), new(dynamo).installed()); err != nil {
		return err
	}
	l, r := c.load, &readings{name: strconv.Itoa(c.rows) + " rows"}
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
	restore := func(n int, key func(int) kvstore.Key) func() error {
		return func() error {
			keys := make([]kvstore.Key, n)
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
		restore(l.keys, func(i int) kvstore.Key { return kvstore.NewKey(keyOf(i)) }), timeRefill(&keys),
		restore(c.rows, func(i int) kvstore.Key {
			return kvstore.NewCollection(partitions, rowCaller{rows: c.rows}.collectionOf(i)).Row([]byte(keyOf(i)))
		}),
		func() error { return l.addRowCosts(r, rowCaller{m.dynamo, c.rows}) }, timeRefill(&all))
	if err == nil {
		r.add("refill of a row", 0, "%.1f keys", (all-keys).Seconds()/rowsPerKey/keys.Seconds())
	}
	return errors.Join(err, printReadings(r))
}

// addRowCosts measures each operation beside overwrites, and compares its CPU time with that of an earlier one.
func (l load) addRowCosts(r *readings, c rowCaller) error {
	costs := map[string]float64{}
	for _, phase := range []struct{ op, than string }{
		{"get", ""},
		{"range", "get"},
		{"latest of few", ""},
		{"latest of many", "latest of few"},
		{"put", ""},
		{"overwrite", "put"},
		{"new row", "put"},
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
		r.add(phase.op, 0, "%s", text)
	}
	return nil
}
