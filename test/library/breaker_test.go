//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/store"
)

// A node and a client both say that a request has failed while an owner's breaker is open, and whether to repeat it.
func TestOpenBreakerInErrors(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"node", "client"} {
		t.Run(name, func(t *testing.T) {
			testnode.Run(t, func(t *testing.T) { openBreakerInErrors(t, name) })
		})
	}
}

func openBreakerInErrors(t *testing.T, through string) {
	c := testnode.Config(2)
	c.Retry.Enabled = false
	nodes := testnode.StartCluster(t, 2, c)
	awaitLayout(t, nodes[0])
	s := map[string]store.Store{"node": nodes[0], "client": connect(t, nodes[0])}[through]
	put(t, nodes[0], "k", "v", nil)
	stop(t, nodes[1])
	eventually.Succeeds(t, "the breaker for n2 to open", func() error {
		if _, err := nodes[0].Get(t.Context(), "k", store.Strict()); !errors.Is(err, store.ErrBreakerOpen) {
			return fmt.Errorf("the read has returned: %w", err)
		}
		return nil
	})
	if state := memberOf(nodes[0].Status(), "n2").Breaker; state == "closed" {
		t.Errorf("the status says that the breaker for n2 is %s", state)
	}
	_, read := s.Get(t.Context(), "k")
	_, write := s.Put(t.Context(), "k", nil, nil, store.Overwrite())
	for _, err := range []error{read, write} {
		wantError(t, err, store.ErrBreakerOpen, "the circuit breaker is open for n2")
		if _, counted := errors.AsType[*store.QuorumError](err); !counted || !store.IsTemporary(err) {
			t.Errorf("the error has no QuorumError, or is not temporary: %v", err)
		}
	}
	e, _ := errors.AsType[*store.Error](write)
	if !store.IsRetryable(read) || store.IsRetryable(write) != (e.Outcome == store.NotWritten) {
		t.Errorf("IsRetryable is wrong for the read (%v) or the write (%v)", read, write)
	}
	_, err := s.Get(t.Context(), "missing", store.WithR(1))
	if !errors.Is(err, store.ErrKeyNotFound) || errors.Is(err, store.ErrBreakerOpen) {
		t.Errorf("a read that needs no other node: %v", err)
	}
}
