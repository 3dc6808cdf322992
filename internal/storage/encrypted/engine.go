package encrypted

import (
	"cmp"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Engine implements storage.Engine. It encrypts the data of another engine.
type Engine struct {
	ciphers
	base      storage.Engine
	calls     storage.CallTracker
	failure   storage.Failure // of this layer or of the engine below
	onFailure func(error)     // may be nil
}

var _ storage.Engine = (*Engine)(nil)

// fail notes a failure, and returns the first one as an ErrFailed.
func (e *Engine) fail(cause error) error {
	if e.failure.Set(storage.AsFailure(cause)) && e.onFailure != nil {
		e.onFailure(e.failure.Err())
	}
	return e.failure.Err()
}

// Get implements kvstore.Store.
func (e *Engine) Get(key []byte) ([]byte, error) {
	if err := e.calls.BeginRead(e.failure.Err); err != nil {
		return nil, err
	}
	defer e.calls.End()
	stored := e.keys.seal(key)
	b, err := e.base.Get(stored)
	return e.openValue(stored, b, err)
}

// GetEach implements kvstore.EachGetter.
func (e *Engine) GetEach(keys [][]byte, f func(i int, value []byte, err error) bool) {
	if err := e.calls.BeginRead(e.failure.Err); err != nil {
		f(0, nil, err)
		return
	}
	defer e.calls.End()
	stored := make([][]byte, len(keys))
	for i, key := range keys {
		stored[i] = e.keys.seal(key)
	}
	kvstore.GetEach(e.base, stored, func(i int, b []byte, err error) bool {
		value, err := e.openValue(stored[i], b, err)
		return f(i, value, err)
	})
}

// openValue decrypts what the engine below has returned for a stored key.
func (e *Engine) openValue(stored, b []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	value, err := e.values.open(stored, b)
	if err != nil {
		return nil, e.fail(err)
	}
	return value, nil
}

// Commit implements storage.Engine.
func (e *Engine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	if err := e.calls.Begin(); err != nil {
		done(err)
		return
	}
	defer e.calls.End()
	err := e.failure.Err()
	if err == nil {
		if err = e.values.reserve(len(batch)); err != nil {
			err = e.fail(err)
		}
	}
	if err != nil {
		e.base.Commit(nil, kvstore.NoSync, func(error) { done(err) }) // the engine below keeps the order of completions
		return
	}
	sealed := make([]kvstore.Write, len(batch))
	for i, w := range batch {
		w.Key = e.keys.seal(w.Key)
		if !w.Delete {
			w.Value, w.Kept = e.values.seal(w.Key, w.Value), 0
		}
		sealed[i] = w
	}
	e.base.Commit(sealed, d, done)
}

// Stats implements storage.Engine.
func (e *Engine) Stats() storage.Stats { return e.base.Stats() }

// Close implements storage.Engine.
func (e *Engine) Close() error {
	e.calls.Close()
	return cmp.Or(e.base.Close(), e.failure.Err())
}
