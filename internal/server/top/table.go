package top

import (
	"cmp"
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/calc/spacesaving"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// buckets is the number of parts of a table, each with its own lock. With 16 slots in each, a table keeps the names that have
// more than about 1/256 of the requests, of the bytes or of the CPU time.
const buckets = 16

// table counts the load of the busiest keys, or of the busiest clients. It is safe for concurrent use.
type table struct {
	seed    maphash.Seed // random, so that no client can choose names with the same hash
	buckets [buckets]bucket
}

// bucket counts the names with some of the hashes.
type bucket struct {
	mu                         sync.Mutex // guards the fields below
	total                      Load       // exact
	byRequests, byBytes, byCPU sketch
}

// sketch has the names and loads for the slots of a summary. A load counts from when its name has got the slot.
type sketch struct {
	summary spacesaving.Summary
	rows    [spacesaving.Slots]struct {
		Target
		Load
	}
}

// add counts a request. It does not keep the memory of the name.
func (t *table) add(target Target, l Load) {
	hash := maphash.Bytes(t.seed, target.Name) + uint64(target.Space)
	b := &t.buckets[hash%buckets]
	b.mu.Lock()
	b.total = b.total.plus(l)
	b.byRequests.add(hash, l.Requests, target, l)
	b.byBytes.add(hash, max(1, l.Bytes), target, l)
	b.byCPU.add(hash, max(1, l.CPU), target, l)
	b.mu.Unlock()
}

func (s *sketch) add(hash, weight uint64, target Target, l Load) {
	slot, isNew := s.summary.Add(hash, weight)
	row := &s.rows[slot]
	if isNew {
		row.Space = target.Space
		row.Name = append(row.Name[:0], target.Name...)
		row.Load = Load{}
	}
	row.Load = row.plus(l)
}

// read returns the busiest names, and the load of all names. With reset, the table then begins again.
func (t *table) read(reset bool) (busiest loads, total Load) {
	busiest = loads{}
	for i := range t.buckets {
		b := &t.buckets[i]
		b.mu.Lock()
		total = total.plus(b.total)
		b.byRequests.copyTo(busiest)
		b.byBytes.copyTo(busiest)
		b.byCPU.copyTo(busiest)
		if reset {
			b.total = Load{}
			b.byRequests.summary = spacesaving.Summary{}
			b.byBytes.summary = spacesaving.Summary{}
			b.byCPU.summary = spacesaving.Summary{}
		}
		b.mu.Unlock()
	}
	return busiest, total
}

func (s *sketch) copyTo(all loads) {
	for slot := range s.rows {
		row := &s.rows[slot]
		// Several sketches may have a name. The one that has had it the longest has counted most of the same requests.
		if n := nameOf(row.Target); s.summary.IsUsed(slot) && row.Requests > all[n].Requests {
			all[n] = row.Load
		}
	}
}

func (l Load) plus(o Load) Load {
	return Load{Requests: l.Requests + o.Requests, Bytes: l.Bytes + o.Bytes, CPU: l.CPU + o.CPU, Size: max(l.Size, o.Size)}
}

// name is a Target that can be the key of a map. The text of a client's name is its Sender.id.
type name struct {
	space kvstore.Database
	text  string
}

func nameOf(t Target) name { return name{t.Space, string(t.Name)} }

// loads has the loads of keys, or of clients.
type loads map[name]Load

func (all loads) add(more loads) {
	for n, l := range more {
		all[n] = all[n].plus(l)
	}
}

// byRequests, byBytes and byCPU are the orders of the tables, the highest load first.
func byRequests(a, b Load) int {
	return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(b.Bytes, a.Bytes))
}

func byBytes(a, b Load) int {
	return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(b.Requests, a.Requests))
}

func byCPU(a, b Load) int { return cmp.Compare(b.CPU, a.CPU) }

// first returns up to limit names in an order. Equal loads have a random order: by an alphabetical one, users could work out a
// hidden name from its place among their own keys.
func (all loads) first(limit int, order func(a, b Load) int) []name {
	names := slices.SortedFunc(maps.Keys(all), func(a, b name) int { return order(all[a], all[b]) })
	return names[:min(limit, len(names))]
}

// trimmed returns the loads that are among the first MaxRows in any order.
func (all loads) trimmed() loads {
	kept := loads{}
	for _, n := range slices.Concat(all.first(MaxRows, byRequests), all.first(MaxRows, byBytes), all.first(MaxRows, byCPU)) {
		kept[n] = all[n]
	}
	return kept
}

func (all loads) asKeys(limit int, order func(a, b Load) int) []BusyKey {
	rows := []BusyKey{}
	for _, n := range all.first(limit, order) {
		rows = append(rows, BusyKey{keyOf(Target{n.space, []byte(n.text)}), all[n]})
	}
	return rows
}

func (all loads) asClients(limit int, order func(a, b Load) int) []BusyClient {
	rows := []BusyClient{}
	for _, n := range all.first(limit, order) {
		rows = append(rows, BusyClient{clientOf(n), all[n]})
	}
	return rows
}
