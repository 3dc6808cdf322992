package main

import (
	"fmt"
	"slices"
	"strings"
)

// manyKeysStore is the name in the results for dynamo-pebble with -many-keys.
const manyKeysStore = "dynamo-pebble-many"

// goal is a ratio of two figures that this project wants to reach.
type goal struct {
	text         string
	ours, theirs measured
	unit         string
	reach        string // empty: the row is only for comparison
}

// measured is a figure of a phase.
type measured struct {
	store, op string
	callers   int
	figure    func(figures) float64
}

func goals() []goal {
	const memory, durable, resp = "dynamo-memory", "dynamo-pebble", "dynamo-redis"
	rates := func(text, op string, callers int, ours, theirs, reach string) goal {
		return goal{text, measured{ours, op, callers, rate}, measured{theirs, op, callers, rate}, "/s", reach}
	}
	return []goal{
		rates("SET, 50 connections", "put", 50, resp, "redis", "≥ 1.0"),
		rates("GET of two copies, 50 connections", "get", 50, resp, "redis", "≥ 0.7"),
		rates("GET of one copy, 50 connections", "get", 50, "dynamo-redis-r1", "redis", "≥ 1.0"),
		rates("puts, 8 callers", "put", 8, memory, "redis", "≥ 0.9"),
		rates("durable puts, 8 callers", "put", 8, durable, "redis-aof", "≥ 1.0"),
		rates("durable puts, 8 callers", "put", 8, durable, "redis-waitaof", ""),
		rates("durable puts, 8 callers", "put", 8, "dynamo-lss", "redis-aof", ""),
		rates("durable puts, 64 callers", "put", 64, durable, "redis-aof", "≥ 1.3"),
		rates("durable puts, 64 callers", "put", 64, durable, "redis-waitaof", ""),
		rates("durable puts, 64 callers", "put", 64, "dynamo-lss", "redis-aof", ""),
		{"CPU time of a put, 64 callers", measured{memory, "put", 64, serverTime}, measured{"quorum", "put", 64, serverTime}, "µs", "≤ 1.7"},
		{"CPU time of a get with many keys", measured{manyKeysStore, "get", 64, serverTime}, measured{durable, "get", 64, serverTime}, "µs", "≤ 2"},
		{"CPU time of a put with many keys", measured{manyKeysStore, "put", 64, serverTime}, measured{durable, "put", 64, serverTime}, "µs", ""},
		{"p99.9 of puts at 70 %, and the mean", measured{memory, opPaced, 64, p999}, measured{memory, opPaced, 64, mean}, "ms", "≤ 10"},
		{"p99.9 of puts at 70 %, and the mean", measured{durable, opPaced, 64, p999}, measured{durable, opPaced, 64, mean}, "ms", "≤ 10"},
		{"p99 of GET with and without idle connections", measured{resp, opBesideIdle, 50, p99}, measured{resp, "get", 50, p99}, "ms", ""},
		{"memory of an idle connection", measured{resp, opBesideIdle, 50, idleKiB}, measured{"redis", opBesideIdle, 50, idleKiB}, "KiB", ""},
	}
}

func mean(f figures) float64    { return f.Mean }
func idleKiB(f figures) float64 { return f.IdleKiB }

// goalPhases returns the stores that the goals need, and the phases of each.
func goalPhases() (names []string, phases map[string][]phaseOf) {
	phases = map[string][]phaseOf{}
	for _, g := range goals() {
		for _, m := range []measured{g.ours, g.theirs} {
			if phases[m.store] == nil && m.store != manyKeysStore {
				names = append(names, m.store)
			}
			if p := (phaseOf{store: m.store, op: m.op, callers: m.callers}); !slices.Contains(phases[m.store], p) {
				phases[m.store] = append(phases[m.store], p)
			}
		}
	}
	return names, phases
}

// measureGoals measures the phases that the goals need. The store with many keys is last, and is only filled once.
func (c *command) measureGoals(record func(round int, f figures)) error {
	if err := c.chooseOneSize("-goals"); err != nil {
		return err
	}
	names, phases := goalPhases()
	names, err := installedStores(strings.Join(names, ","))
	if err != nil {
		return err
	}
	for round := range c.rounds {
		for _, name := range names {
			if err := c.measureEach(name, phases[name], func(_ int, f figures) { record(round, f) }); err != nil {
				return err
			}
		}
	}
	if c.manyKeys <= 0 || !slices.Contains(names, "dynamo-pebble") {
		return nil
	}
	many := c.load
	many.keys = c.manyKeys
	return many.measureEach("dynamo-pebble", slices.Repeat(phases[manyKeysStore], c.rounds), record)
}

// measureEach starts a store, writes all keys, and calls each with the index and the results of each phase.
func (l load) measureEach(name string, phases []phaseOf, each func(i int, f figures)) error {
	return l.withKeys(name, 0, func(s store, callers []caller) error {
		for i, p := range phases {
			f, err := l.measurePhase(s, callers, p.callers, p.op)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			f.Store = p.store
			each(i, f)
		}
		return nil
	})
}

// compareWithGoals returns the goals that have figures, as a Markdown table.
func (r rounds) compareWithGoals(size int) string {
	var out strings.Builder
	out.WriteString("| case | ours | | beside | | ratio | goal |\n|---|---|--:|---|--:|--:|--:|\n")
	of := func(m measured) float64 { return r.median(phaseOf{m.store, m.op, size, m.callers}, m.figure) }
	for _, g := range goals() {
		if ours, theirs := of(g.ours), of(g.theirs); ours > 0 && theirs > 0 {
			fmt.Fprintf(&out, "| %s | `%s` | %s %s | `%s` | %s %s | %.2f × | %s |\n",
				g.text, g.ours.store, digits(ours), g.unit, g.theirs.store, digits(theirs), g.unit, ours/theirs, g.reach)
		}
	}
	return out.String()
}

// digits returns a number with at least three digits, and without an exponent.
func digits(n float64) string {
	if n >= 100 {
		return fmt.Sprintf("%.0f", n)
	}
	return fmt.Sprintf("%.3g", n)
}
