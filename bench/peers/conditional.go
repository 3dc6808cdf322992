package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
)

const (
	// conditionalStores are the stores that -conditional measures by default.
	conditionalStores = "dynamo-pebble,etcd"
	manyCallers       = 64
	// ownKeys is the number of keys of each caller that does not share its keys.
	ownKeys = 16
)

// conditionalStore is a store with conditional writes, whose servers can be killed and restarted. Besides put, its callers
// have the operation change: read a key, write it if it is unchanged, and repeat that until the write has won.
type conditionalStore interface {
	store
	// putIf writes a key if it has a version; 0 means that it is missing. It returns the version that the key has afterwards.
	putIf(ctx context.Context, key string, value []byte, version uint64) (now uint64, won bool, err error)
	// victim returns the index of the server to kill in turn 0, 1 or 2, and its name for the table.
	victim(turn int) (i int, name string, err error)
	kill(i int)
	// restart starts a server that was killed, and returns when all servers work together again.
	restart(i int) error
	// settle returns when all servers work together.
	settle() error
	// useRelays makes the servers reach each other through relays, which cutOff needs. It comes before start.
	useRelays()
	cutOff(i int) (heal func())
	// hold takes a lock with lockTTL, and keeps it until ctx ends. It calls renewed when it has the lock and after each
	// renewal. It returns an error if it does not get the lock, or loses it.
	hold(ctx context.Context, key string, renewed func()) error
}

// costCase is a row of the table of costs.
type costCase struct {
	op      string
	callers int
	oneKey  bool // all callers use the same key
}

func costCases() []costCase {
	return []costCase{
		{"put", 1, false},
		{"put-if", 1, false},
		{"put", manyCallers, false},
		{"put-if", manyCallers, false},
		{"change", manyCallers, true},
		{"guarded-incr", manyCallers, true},
	}
}

// keyOwner is a caller whose keys have a prefix. It adds the operation put-if, which writes a key if it has the version that
// this caller saw last.
type keyOwner struct {
	caller
	store    conditionalStore
	prefix   string
	versions map[string]uint64
}

// keyOwners returns n callers. Their keys begin with name, and are their own unless shared is true.
func keyOwners(s conditionalStore, name string, n int, shared bool) []caller {
	callers := make([]caller, n)
	for i := range callers {
		prefix := name + "/"
		if !shared {
			prefix = fmt.Sprintf("%s/%d/", name, i)
		}
		callers[i] = &keyOwner{caller: s.caller(i), store: s, prefix: prefix, versions: map[string]uint64{}}
	}
	return callers
}

func (o *keyOwner) do(ctx context.Context, op, key string, value []byte) (int, error) {
	if op != "put-if" {
		return o.caller.do(ctx, op, o.prefix+key, value)
	}
	for { // it loses only against a write of its own whose outcome was unknown
		now, won, err := o.store.putIf(ctx, o.prefix+key, value, o.versions[key])
		if err != nil {
			return 0, err
		}
		o.versions[key] = now
		if won {
			return 0, nil
		}
	}
}

// conditionalResults are the results of -conditional.
type conditionalResults struct {
	names    []string // of the stores
	size     int
	costs    rounds
	pauses   []pauses
	renewals []renewals
}

// measureConditional measures what conditional writes cost, and how long they and the renewals of locks pause when a server fails.
func (c *command) measureConditional() error {
	names, err := c.chooseConditional()
	if err != nil {
		return err
	}
	if err := c.chooseOneSize("-conditional"); err != nil {
		return err
	}
	all := &conditionalResults{names: names, size: c.size, costs: rounds{}}
	for range c.rounds {
		for _, name := range names {
			if err := c.measureStore(name, all); err != nil {
				return err
			}
		}
	}
	var out strings.Builder
	fmt.Fprintf(&out, "Measured on %s, with values of %d bytes.\n\n", machineName(), c.size)
	if !c.onlyRenewals {
		all.writeCosts(&out)
		fmt.Fprintln(&out)
		all.writePauses(&out)
		fmt.Fprintln(&out)
	}
	all.writeRenewals(&out)
	_, err = os.Stdout.WriteString(out.String())
	return err
}

// measureStore measures one round of a store. The renewals get new servers, because relays would add to the costs.
func (c *command) measureStore(name string, all *conditionalResults) error {
	if !c.onlyRenewals {
		s := newConditional(name)
		err := c.withServers(name, s, manyCallers, func() error {
			if err := c.measureCosts(name, s, all); err != nil {
				return err
			}
			return c.measurePauses(name, s, all)
		})
		if err != nil {
			return err
		}
	}
	s := newConditional(name)
	s.useRelays()
	return c.withServers(name, s, manyCallers, func() error { return measureRenewals(name, s, all) })
}

// chooseConditional applies the defaults of -conditional, checks the flags, and returns the stores to measure.
func (c *command) chooseConditional() ([]string, error) {
	if err := refuseFlags("-conditional", "callers", "keys", "op", "out", "quiet"); err != nil {
		return nil, err
	}
	if !isGiven("stores") {
		c.stores = conditionalStores
	}
	if !isGiven("rounds") {
		c.rounds = 1
	}
	names, err := installedStores(c.stores)
	for _, name := range names {
		if newConditional(name) == nil {
			return nil, fmt.Errorf("-conditional cannot measure %s; it measures dynamo-pebble, dynamo-lss and etcd", name)
		}
	}
	return names, err
}

// newConditional returns a new store for -conditional, or nil if this one does not suit it.
func newConditional(name string) conditionalStore {
	switch s := stores()[name].(type) {
	case *dynamo:
		if s.engine != "memory" { // it loses its keys when it is killed
			return &guarded{dynamo: *s}
		}
	case *etcd:
		return s
	}
	return nil
}

// measureCosts measures each case whose operation the store has.
func (l load) measureCosts(name string, s conditionalStore, all *conditionalResults) error {
	for i, c := range costCases() {
		if c.op == "guarded-incr" && !slices.Contains(s.ops(), c.op) {
			continue
		}
		if l.keys = ownKeys; c.oneKey {
			l.keys = 1
		}
		callers := keyOwners(s, fmt.Sprint("cost-", i), c.callers, c.oneKey)
		f, err := l.measurePhase(s, callers, len(callers), c.op)
		if err != nil {
			return err
		}
		f.Store = name
		fmt.Fprintf(os.Stderr, "%s %s, %d callers: %.0f/s, p50 %.2f ms, errors %d\n", name, f.Op, f.Callers, f.Rate, f.P50, f.Errors)
		all.costs.add(f, 100)
	}
	return nil
}

// writeCosts prints the medians of the rounds as a Markdown table.
func (r *conditionalResults) writeCosts(out *strings.Builder) {
	fmt.Fprintln(out, "| callers | keys | op | store | successes/s | p50 ms | p99 ms | errors | server CPU µs | others' CPU |")
	fmt.Fprintln(out, "|--:|---|---|---|--:|--:|--:|--:|--:|--:|")
	for _, c := range costCases() {
		keys := "own"
		if c.oneKey {
			keys = "one"
		}
		for _, name := range r.names {
			p := phaseOf{name, c.op, r.size, c.callers}
			if len(r.costs[p]) == 0 {
				continue
			}
			fmt.Fprintf(out, "| %d | %s | %s | `%s` | %.0f | %.2f | %.2f | %d | %.0f | %.0f %% |\n",
				c.callers, keys, c.op, name, r.costs.median(p, rate), r.costs.median(p, p50), r.costs.median(p, p99),
				r.costs.errors(p), r.costs.median(p, serverTime), r.costs.median(p, othersShare))
		}
	}
}
