package node_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// largeMap is a map with the fields "0", "1" and so on, at three owners.
type largeMap struct {
	*owners
	key kvstore.Key
}

func newLargeMap(t *testing.T, fields int) largeMap {
	m := largeMap{newOwners(t), newKey("large")}
	q := m.change(types.Put, upTo(fields)...)
	q.Options.Expires = int64(2 * time.Hour)
	m.run(q)
	return m
}

// upTo returns the numbers below n.
func upTo(n int) (all []int) {
	for i := range n {
		all = append(all, i)
	}
	return all
}

func (m largeMap) change(a types.Action, fields ...int) clientop.Request {
	u := &types.Update{Type: types.Map}
	for _, f := range fields {
		u.Changes = append(u.Changes, types.Change{Action: a, Field: fmt.Append(nil, f), Value: []byte("1"), Number: 1})
	}
	return clientop.Request{Op: clientop.OpUpdate, Key: m.key, Update: u}
}

func (m largeMap) expire(at time.Duration) clientop.Request {
	return clientop.Request{Op: clientop.OpUpdate, Key: m.key, Update: types.ExpireUpdate(), Options: clientop.Options{Expires: int64(at)}}
}

func (m largeMap) get(field int) clientop.Request {
	return clientop.Request{Op: clientop.OpGet, Key: m.key, Names: types.NamesOf(fmt.Sprint(field)), Options: clientop.Options{Typed: true}}
}

func (m largeMap) transaction(field int) clientop.Request {
	steps := []types.Step{{Update: m.change(types.Add, field).Update}, {Update: types.ExpireUpdate(), Expires: int64(3*time.Hour) + int64(field)}}
	return clientop.Request{Op: clientop.OpUpdate, Key: m.key, Update: &types.Update{Transaction: &types.Transaction{Steps: steps, Reads: types.NoNames()}}}
}

// at runs a request at a node, and returns its result. The writes do not reach the nodes that miss them.
func (m largeMap) at(n id.Node, q clientop.Request, missedBy ...id.Node) clientop.Result {
	m.missWrites = missedBy
	if q.Op == clientop.OpGet {
		q.Options.R = len(m.shards)
	} else {
		q.Options.W = len(m.shards) - len(missedBy)
	}
	m.submit(n, q)
	m.deliverAll()
	return m.latest
}

// shows returns the type of the key, and whether it has a field at a time, by a read of only that field.
func (m largeMap) shows(field int, at time.Duration) (types.Type, bool) {
	typ, fields := types.ReadOnly(m.at("n1", m.get(field)).Set, int64(at), types.Map, [][]byte{fmt.Append(nil, field)})
	return typ, len(fields) > 0
}

// costOf returns the cost of a request while all three owners get such requests at once.
func (m largeMap) costOf(fields int, request func(field int) clientop.Request) jobCost {
	const requests = 3000 // so many that the record is written anew some times
	var before, after runtime.MemStats
	m.cost = jobCost{}
	runtime.ReadMemStats(&before)
	for i := 0; i < requests; i += 3 {
		for j, n := range []id.Node{"n1", "n2", "n3"} {
			m.submit(n, request((i+j)*7%fields))
		}
		if successes := m.deliverAll(); successes != 3 {
			m.t.Fatalf("%d of 3 requests have succeeded", successes)
		}
	}
	runtime.ReadMemStats(&after)
	return m.cost.per(requests, &before, &after)
}

// TestCostOfLargeKeys has the same limits for a map with 200 fields and one with 10,000.
func TestCostOfLargeKeys(t *testing.T) {
	long.Only(t)
	for _, fields := range []int{200, types.MaxFields} {
		m := newLargeMap(t, fields)
		for _, job := range []struct {
			name    string
			request func(field int) clientop.Request
			most    jobCost
		}{
			{"put", func(f int) clientop.Request { return m.change(types.Put, f) }, jobCost{0, 6, 650, 2500, 135, 34000}},
			{"add", func(f int) clientop.Request { return m.change(types.Add, f) }, jobCost{0, 6, 650, 2700, 135, 42000}},
			{"transaction", m.transaction, jobCost{0, 6, 1000, 3100, 230, 62000}},
			{"get", m.get, jobCost{0, 2, 10, 0, 12, 6000}},
		} {
			m.costOf(fields, job.request).mustBeWithin(t, fmt.Sprint(job.name, " with ", fields, " fields"), job.most)
		}
	}
}

func TestLargeKeyKeepsItsLimit(t *testing.T) {
	m := newLargeMap(t, types.MaxFields-1)
	for i, step := range []struct {
		request clientop.Request
		want    contract.Code
	}{
		{m.change(types.Put, -1, -2), contract.CodeSetTooLarge},
		{m.change(types.Put, -1), contract.CodeOK},
		{m.change(types.Add, -1), contract.CodeOK},
		{m.transaction(-2), contract.CodeSetTooLarge},
		{m.change(types.Remove, 0), contract.CodeOK},
		{m.transaction(-2), contract.CodeOK},
	} {
		if got := m.at("n1", step.request).Code; got != step.want {
			t.Errorf("step %d ends with %v, want %v", i, got, step.want)
		}
	}
}

// A repeated increment counts once, also after another one has replaced its version.
func TestLargeKeyRecognizesRepeatedWrite(t *testing.T) {
	m := newLargeMap(t, 100)
	q := m.change(types.Add, 0)
	q.Options.WriteID[0], q.Options.Repeat = 1, clientop.RepeatUnanswered
	got := []int64{m.at("n1", q, "n2").Number, m.at("n2", q).Number, m.at("n1", m.change(types.Add, 0)).Number, m.at("n3", q).Number}
	if want := []int64{2, 2, 3, 3}; !slices.Equal(got, want) {
		t.Errorf("the numbers are %v, want %v", got, want)
	}
}

func (m largeMap) storesField(n id.Node, field int) bool {
	set := m.at(n, clientop.Request{Op: clientop.OpInspect, Key: m.key}).Set
	_, fields := types.ReadOnly(set, int64(time.Hour), types.Map, [][]byte{fmt.Append(nil, field)})
	return len(fields) > 0
}

// useUpRepair lets n1 find different excerpts. It repairs the key, and relies on excerpts for the next seconds.
func (m largeMap) useUpRepair() {
	m.at("n2", m.change(types.Put, -1), "n3")
	if m.shows(0, time.Hour); !m.storesField("n3", -1) {
		m.t.Error("a read of one field has not repaired the key")
	}
}

// n3 misses a removal. The next write replaces the tombstone, and n3 must not vote for it while it has the removed field.
func summaryAfterMissedRemoval(t *testing.T) string {
	m := newLargeMap(t, 100)
	m.at("n1", m.change(types.Remove, 5), "n3")
	m.at("n1", m.change(types.Put, 6))
	if m.storesField("n3", 5) {
		return "n3 has voted, and still has the removed field"
	}
	return ""
}

// n1 misses a removal and an earlier expiry, and then reads single fields.
func excerptAfterMissedWrites(t *testing.T) string {
	m := newLargeMap(t, 100)
	m.useUpRepair()
	m.at("n2", m.change(types.Remove, 5), "n1")
	m.at("n2", m.change(types.Put, 6), "n1")
	m.at("n2", m.expire(90*time.Minute), "n1")
	_, removed := m.shows(5, time.Hour)
	_, before := m.shows(7, time.Hour)
	_, after := m.shows(7, 91*time.Minute)
	if removed || !before || after || len(m.latest.Set.Versions) > 5 {
		return fmt.Sprintf("the removed field exists: %v; another one before and after the expiry: %v, %v", removed, before, after)
	}
	return ""
}

// Two owners each remove the fields that are then the sample and the newest addition of the other one. The key still exists.
func excerptsWithoutSample(t *testing.T) string {
	m := newLargeMap(t, 100)
	m.useUpRepair()
	order := append(upTo(100), -1)
	slices.SortFunc(order, func(a, b int) int { return slices.Compare(m.get(a).Names, m.get(b).Names) })
	var halves [2][]int
	for i, field := range slices.Delete(order, 50, 51) {
		halves[i%2] = append(halves[i%2], field)
	}
	m.submit("n1", m.change(types.Remove, halves[0]...))
	m.at("n2", m.change(types.Remove, halves[1]...), "n1", "n2", "n3")
	if typ, _ := m.shows(-2, time.Hour); typ != types.Map {
		return fmt.Sprint("the key has the type ", typ)
	}
	return ""
}

func TestLargeKeyScenarios(t *testing.T) {
	for _, scenario := range []func(*testing.T) string{summaryAfterMissedRemoval, excerptAfterMissedWrites, excerptsWithoutSample} {
		if wrong := scenario(t); wrong != "" {
			t.Error(wrong)
		}
	}
}

// The index can be the only copy in memory. It takes the place of a record that the disk has lost.
func TestIndexReplacesDamagedRecord(t *testing.T) {
	m := newLargeMap(t, 400)
	huge := m.change(types.Put, 0)
	huge.Update.Changes[0].Value = make([]byte, 3<<20) // too much for the cache of records
	m.at("n1", huge)
	for _, s := range m.shards {
		s.store.Damage(m.key.Data())
	}
	s := m.shards["n2"]
	s.Damaged(s.now, core.Damage{Keys: [][]byte{m.key.Data()}}, &s.out)
	m.carryOut(s)
	if _, err := s.store.Get(m.key.Data()); err != nil {
		t.Errorf("the record was not written again: %v", err)
	}
	many := upTo(types.MaxNames + 1) // they need the whole record
	if got := m.at("n1", m.change(types.Remove, many...)).Number; got != int64(len(many)) {
		t.Errorf("%d fields are removed, want %d", got, len(many))
	}
}
