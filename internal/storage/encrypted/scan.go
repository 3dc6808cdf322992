package encrypted

import (
	"bytes"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Scan implements kvstore.Store. It reads all pairs before it calls f. To find the first key that
// is not returned, it reads up to the second header behind the last returned pair.
func (e *Engine) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	if err := e.calls.BeginRead(e.failure.Err); err != nil {
		return nil, err
	}
	defer e.calls.End()
	if to != nil && bytes.Compare(from, to) >= 0 {
		return nil, nil
	}
	s := scan{engine: e, from: from, to: to, budget: storage.NewBudget(limit)}
	start, end := bounds(from, to)
	if err := e.stream(start, end, s.add); err != nil {
		return nil, err
	}
	if !s.ended {
		s.finishGroup()
	}
	if s.err != nil {
		return nil, e.fail(s.err)
	}
	for i, p := range s.found {
		if !f(p.key, p.value) && i+1 < len(s.found) {
			return s.found[i+1].key, nil
		}
	}
	return s.next, nil
}

// stream calls f for the pairs of the engine below in [start, end), until f returns false. f
// must not use the engine.
func (e *Engine) stream(start, end []byte, f func(key, value []byte) bool) error {
	if s, ok := e.base.(storage.Streamer); ok {
		return s.Stream(start, end, f)
	}
	_, err := e.base.Scan(start, end, kvstore.Limit{Keys: math.MaxInt, Bytes: math.MaxInt}, f)
	return err
}

// scan collects the pairs of a scan.
type scan struct {
	engine   *Engine
	from, to []byte
	budget   storage.Budget
	found    []pair // with decrypted values

	header []byte // of the keys in group; nil if no other key can have it
	group  []pair // keys with the same header, sorted; no more than the budget needs

	ended bool // next or err is known
	next  []byte
	err   error
}

// pair is a key with its value. stored is the key in the engine.
type pair struct{ key, stored, value []byte }

// add takes the next pair of the engine. It returns false when the scan has ended.
func (s *scan) add(stored, value []byte) bool {
	if s.header == nil || len(stored) <= len(s.header) || !bytes.HasPrefix(stored, s.header) {
		s.finishGroup()
		s.header = nil
		if n := kvstore.HeaderLen(stored); n < len(stored) {
			s.header = stored[:n]
		}
	}
	if s.ended {
		return false
	}
	key, err := s.engine.keys.open(stored)
	if err != nil {
		s.err, s.ended = err, true
		return false
	}
	if bytes.Compare(key, s.from) >= 0 && (s.to == nil || bytes.Compare(key, s.to) < 0) {
		s.insert(pair{key, stored, value})
	}
	return true
}

// insert adds a pair to the group. It drops the last ones if the scan ends before them.
func (s *scan) insert(p pair) {
	i, _ := slices.BinarySearchFunc(s.group, p, func(a, b pair) int { return bytes.Compare(a.key, b.key) })
	s.group = slices.Insert(s.group, i, p)
	budget := s.budget
	for i, p := range s.group[:len(s.group)-1] {
		if budget.Spent() {
			s.group = slices.Delete(s.group, i+1, len(s.group))
			return
		}
		budget.Take(p.key, p.value[min(len(p.value), valueOverhead):])
	}
}

// finishGroup takes the pairs of the group, as far as the budget allows.
func (s *scan) finishGroup() {
	for _, p := range s.group {
		if s.budget.Spent() {
			s.next, s.ended = p.key, true
			return
		}
		value, err := s.engine.values.open(p.stored, p.value)
		if err != nil {
			s.err, s.ended = err, true
			return
		}
		p.value = value
		s.budget.Take(p.key, value)
		s.found = append(s.found, p)
	}
	s.group = s.group[:0]
}
