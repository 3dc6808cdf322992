package calls

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/store"
)

// failingWrites is a sender whose first requests fail.
type failingWrites struct {
	kind     error
	failures int

	mu    sync.Mutex
	asked int
	ids   map[version.WriteID]bool
}

func (f *failingWrites) Send(_ context.Context, q *Request) (Result, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked++
	f.ids[q.WriteID] = true
	if f.asked <= f.failures {
		return Result{}, &store.Error{Op: q.Op.String(), Kind: f.kind, Outcome: store.Unknown}
	}
	return Result{}, nil
}

func (*failingWrites) Closed() <-chan struct{} { return nil }

// TestManyRetries checks that a batch repeats a request that timed out once, with the same
// write ID. If the retry fails as well, it does not repeat the following requests.
func TestManyRetries(t *testing.T) {
	const requests = 10
	var items []store.Item
	for i := range requests {
		items = append(items, store.Item{Key: strconv.Itoa(i), Value: []byte("v")})
	}
	for name, c := range map[string]struct {
		kind                    error
		failures, failed, asked int
	}{
		"one times out": {store.ErrTimeout, 1, 0, requests + 1},
		"all time out":  {store.ErrTimeout, 2 * requests, requests, requests + 1},
		"refused":       {store.ErrStorageFull, 2 * requests, requests, requests},
	} {
		t.Run(name, func(t *testing.T) {
			sender := &failingWrites{kind: c.kind, failures: c.failures, ids: map[version.WriteID]bool{}}
			failed := 0
			for w := range New(sender, time.Minute, time.Minute).PutMany(t.Context(), slices.Values(items)) {
				if w.Err != nil {
					failed++
				}
			}
			if failed != c.failed || sender.asked != c.asked || len(sender.ids) != requests {
				t.Errorf("%d failed, %d requests with %d write IDs; want %d, %d and %d", failed, sender.asked, len(sender.ids), c.failed, c.asked, requests)
			}
		})
	}
}
