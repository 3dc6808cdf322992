package compressed

import (
	"cmp"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Add returns the driver with compression. Its engine reads compressed and other records, and
// compresses new ones if the format of the data directory allows it.
func Add(d storage.Driver) storage.Driver {
	plain := d
	d.Compresses = true
	d.Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
		e, err := plain.Open(dir, create, o.DecodeDiscarded(decodePair))
		if err != nil {
			return nil, err
		}
		return &engine{Engine: e, compress: o.Compress}, nil
	}
	d.Check = func(dir string, o storage.CheckOptions, x storage.Examiner) error {
		return plain.Check(dir, o, examiner{x})
	}
	return d
}

func decodePair(key, stored []byte) (sameKey, value []byte, err error) {
	value, err = decode(key, stored)
	return key, value, err
}

// engine is an engine with compressed records.
type engine struct {
	storage.Engine
	compress bool // whether new records are compressed
}

// Get implements kvstore.Store.
func (e *engine) Get(key []byte) ([]byte, error) {
	value, err := e.Engine.Get(key)
	if err != nil {
		return nil, err
	}
	return decode(key, value)
}

// GetEach implements kvstore.EachGetter.
func (e *engine) GetEach(keys [][]byte, f func(i int, value []byte, err error) bool) {
	kvstore.GetEach(e.Engine, keys, func(i int, value []byte, err error) bool {
		if err == nil {
			value, err = decode(keys[i], value)
		}
		return f(i, value, err)
	})
}

// Scan implements kvstore.Store. Its limit is for the decompressed records.
func (e *engine) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	budget := storage.NewBudget(limit)
	var damage error
	next, err = e.Engine.Scan(from, to, limit, func(key, value []byte) bool {
		if value, damage = decode(key, value); damage != nil {
			return false
		}
		budget.Take(key, value)
		return f(key, value) && !budget.Spent()
	})
	if err = cmp.Or(err, damage); err != nil {
		return nil, err
	}
	return next, nil
}

// Commit implements storage.Engine.
func (e *engine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	if !e.compress {
		e.Engine.Commit(batch, d, done)
		return
	}
	smaller := make([]kvstore.Write, len(batch))
	for i, w := range batch {
		w.Value, w.Kept = encode(w.Key, w.Value), 0
		smaller[i] = w
	}
	e.Engine.Commit(smaller, d, done)
}

// examiner decompresses what a check finds.
type examiner struct{ storage.Examiner }

// Pair implements storage.Examiner.
func (x examiner) Pair(key, value []byte) {
	record, err := decode(key, value)
	if err != nil {
		x.Fault(storage.Fault{Offset: -1, Key: key, What: err.Error(), Cost: storage.CostStore})
		return
	}
	x.Examiner.Pair(key, record)
}

// damaged returns the error for a record that cannot be decompressed. The engine has verified
// its checksum, so a bug has written it.
func damaged(err error) error {
	return fmt.Errorf("%w: a compressed record is damaged: %w", storage.ErrFailed, err)
}
