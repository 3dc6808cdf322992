package pebble

import (
	"bytes"
	"cmp"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Scan implements kvstore.Store.
func (e *Engine) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	e.ingester.awaitRange(from, to)
	if err := e.calls.BeginRead(e.failed); err != nil {
		return nil, err
	}
	defer e.calls.End()
	if to != nil && bytes.Compare(from, to) >= 0 {
		return nil, nil
	}
	bounds := pebble.IterOptions{LowerBound: toPebbleKey(from), PointKeyFilters: blockFilters(limit.Only)}
	if to != nil {
		bounds.UpperBound = toPebbleKey(to)
	}
	var stored *pebble.Iterator
	logged := e.log.Range(from, to, limit, func() { stored, err = e.db.NewIter(&bounds) })
	if err == nil {
		next, err = scanWithin(limit, stored, logged, func(key, value []byte) bool {
			if !limit.Borrows {
				value = clone(value)
			}
			return f(clone(key), value)
		})
	}
	if err != nil {
		return nil, e.stopEngine(err)
	}
	return next, nil
}

// scanWithin is eachPair with a limit. next is the first key that f did not get, or nil.
func scanWithin(limit kvstore.Limit, stored *pebble.Iterator, logged []kvstore.Write, f func(key, value []byte) bool) (next []byte, err error) {
	budget, stopped := storage.NewBudget(limit), false
	err = eachPair(stored, logged, func(key, value []byte) bool {
		if stopped || budget.Spent() {
			next = clone(key)
			return false
		}
		budget.Take(key, value)
		stopped = !f(key, value)
		return true
	})
	return next, err
}

// eachPair calls f for the pairs of an iterator, as the sorted writes of the log have changed them, until f returns false. It
// closes the iterator. The arguments of f are valid only during the call.
func eachPair(stored *pebble.Iterator, logged []kvstore.Write, f func(key, value []byte) bool) (err error) {
	defer func() { err = cmp.Or(err, stored.Close()) }()
	for hasStored := stored.First(); hasStored || len(logged) > 0 && stored.Error() == nil; {
		order := -1 // of the stored key, against the logged one
		if !hasStored {
			order = 1
		} else if len(logged) > 0 {
			order = bytes.Compare(fromPebbleKey(stored.Key()), logged[0].Key)
		}
		var w kvstore.Write
		if order >= 0 {
			w, logged = logged[0], logged[1:]
		} else {
			w.Key = fromPebbleKey(stored.Key())
			w.Value, err = stored.ValueAndErr()
		}
		if err != nil || !w.Delete && !f(w.Key, w.Value) {
			return err
		}
		if order <= 0 {
			hasStored = stored.Next()
		}
	}
	return stored.Error()
}
