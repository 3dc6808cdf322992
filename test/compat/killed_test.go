//go:build long

package compat

import (
	"bytes"
	"path/filepath"
	"strings"

	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// testKilledInTransactions starts the nodes of released.ClusterTransactionsArchive in an order. They must finish the transactions
// that have committed, abort those that have not, and keep their large keys.
func (s *openedStore) testKilledInTransactions(order []string) {
	s.guarded = guardedOf(s.t, s.release, s.dir)
	s.checkUnfinished(order)

	s.open(order...)
	s.awaitComplete()
	for i := range s.guarded.Transactions {
		s.testTransaction(i, &s.guarded.Transactions[i])
	}
	s.testGuarded()
	s.stop()
	s.examine(order...)
}

// checkUnfinished checks that the present program finds the holds and receipts on the disks.
func (s *openedStore) checkUnfinished(ids []string) {
	s.t.Helper()
	var owners []released.Votes
	for _, id := range ids {
		votes, err := released.ReadVotes(filepath.Join(s.dir, id))
		s.fatal(err)
		owners = append(owners, votes)
	}
	if left := released.CountUnfinished(s.guarded.Transactions, owners); !left.HasEachKind() {
		s.t.Fatalf("the disks have the unfinished transactions %+v; want some of each kind", left)
	}
}

// testTransaction checks that a transaction has changed both of its keys or neither, and that both can be written again.
func (s *openedStore) testTransaction(i int, t *released.Transaction) {
	s.t.Helper()
	ctx := s.t.Context()
	addr, other := s.nodes[i%len(s.nodes)].Addr(), s.nodes[(i+1)%len(s.nodes)].Addr()
	held, err := t.Held.Read(ctx, addr)
	s.fatal(err)
	last, err := t.Last.Read(ctx, other)
	s.fatal(err)

	steps := released.Steps(bytes.Join(last.Values, nil))
	if steps < t.MinSteps || steps > t.MaxSteps {
		s.errorf("%s has %d steps; want between %d and %d", &last, steps, t.MinSteps, t.MaxSteps)
	}
	want := t.Prefix + strings.Repeat(released.StepText, steps)
	for _, k := range []*released.GuardedKey{&held, &last} {
		if value := bytes.Join(k.Values, nil); string(value) != want {
			s.errorf("%s has %d bytes with %d steps; want %d bytes with %d steps", k, len(value), released.Steps(value), len(want), steps)
		}
		if err := changeGuarded(ctx, other, addr, k); err != nil {
			s.errorf("%s: %v", k, err)
		}
	}
}
