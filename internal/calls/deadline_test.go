package calls

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

// failing is a sender whose requests fail after a delay.
type failing struct {
	kind  error
	after time.Duration
}

func (f failing) Send(_ context.Context, q *Request) (Result, error) {
	time.Sleep(f.after)
	return Result{}, NotExecuted(q, f.kind, "")
}

func (failing) Closed() <-chan struct{} { return nil }

func TestErrorsNameTheDeadline(t *testing.T) {
	get := func(ctx context.Context, s *Store) error {
		_, err := s.Get(ctx, "k")
		return err
	}
	update := func(ctx context.Context, s *Store) error {
		_, err := s.Update(ctx, "k", store.LastWriteWins)
		return err
	}
	getMany := func(ctx context.Context, s *Store) error {
		return slices.Collect(s.GetMany(ctx, slices.Values([]string{"a", "b"})))[0].Err
	}
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		call   func(context.Context, *Store) error
		sender failing
		want   bool
	}{
		"a timeout shortly before it": {get, failing{store.ErrTimeout, 91 * ms}, true},
		"a search that it has ended":  {get, failing{store.ErrStale, 80 * ms}, true},
		"a broken connection":         {get, failing{store.ErrTimeout, ms}, false},
		"another error":               {get, failing{store.ErrWrongType, 99 * ms}, false},
		"a pause of an update":        {update, failing{store.ErrQuorum, 0}, true},
		"a pause of a batch":          {getMany, failing{store.ErrOverloaded, 0}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 100*ms)
			defer cancel()
			err := c.call(ctx, New(c.sender, time.Second, time.Second))
			if !errors.Is(err, c.sender.kind) || errors.Is(err, context.DeadlineExceeded) != c.want {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
