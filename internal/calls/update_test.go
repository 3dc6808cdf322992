package calls

import (
	"context"
	"testing"

	"github.com/dynamo-kv/dynamo/store"
)

// withoutOwner is a readWriter whose reads fail with some votes, and whose writes succeed.
type withoutOwner struct {
	votes   store.QuorumError
	written []string
}

func (w *withoutOwner) Get(context.Context, string, ...store.Option) (*store.GetResult, error) {
	return nil, &store.Error{Op: "get", Kind: store.ErrQuorum, Cause: &w.votes}
}

func (w *withoutOwner) Put(_ context.Context, _ string, value []byte, seen *store.Context, _ ...store.Option) (*store.Context, error) {
	w.written = append(w.written, string(value))
	return seen, nil
}

func TestUpdateWritesOnFallbacksAlone(t *testing.T) {
	change := func(siblings []store.Version) ([]byte, error) { return []byte{'0' + byte(len(siblings))}, nil }
	for _, votes := range []store.QuorumError{{Acknowledged: 2, Required: 2, FallbacksOnly: true}, {Acknowledged: 1, Required: 2}} {
		via := &withoutOwner{votes: votes}
		_, _, err := updateOnce(t.Context(), via, "k", change, nil)
		if wrote := len(via.written) == 1 && via.written[0] == "0"; wrote != votes.FallbacksOnly || (err == nil) != wrote {
			t.Errorf("after a read with %+v, the update writes %q and ends with %v", votes, via.written, err)
		}
	}
}
