package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/dynamo-kv/dynamo/test/internal/released"
)

const (
	// keyPairs is the number of concurrent transactions. With that many, most kills meet some of them before and some after the commit.
	keyPairs = 16
	// killAfter is the number of transactions of one pair after which the node is killed. By then the clients are out of step.
	killAfter = 20
	// killAfterLarge is that number for large transactions. It is lower, to keep their archive small.
	killAfterLarge = 2
	// maxKills limits the attempts to get both kinds of unfinished transactions.
	maxKills = 50
	// largeTransactionKeys is above the limit of release 0.6, which is 128.
	largeTransactionKeys = 130
)

// keyPair is two keys to which each transaction appends released.StepText. A transaction holds the first key, and commits at the last one.
type keyPair struct {
	held, last released.GuardedKey
	between    []released.GuardedKey // further keys of the transaction, which only make it large
}

// recordTransactions packs the data directory of a node that was killed during transactions across guarded keys. At least one
// has committed and still holds a key, and one holds a key and has not committed. Each transaction uses size keys.
func recordTransactions(ctx context.Context, program, scratch, archive string, size int) error {
	pairs := make([]keyPair, keyPairs)
	transactions := make([]released.Transaction, keyPairs)
	for i := range pairs {
		pairs[i].held = released.GuardedKey{Database: 1, Key: fmt.Append(nil, i, "/held")}
		pairs[i].last = released.GuardedKey{Database: 1, Key: fmt.Append(nil, i, "/last")}
		transactions[i] = released.Transaction{Held: pairs[i].held, Last: pairs[i].last}
		for j := range size - 2 {
			pairs[i].between = append(pairs[i].between, released.GuardedKey{Database: 1, Key: fmt.Append(nil, i, "/key", j)})
		}
	}
	for attempt := range maxKills {
		folder := filepath.Join(scratch, fmt.Sprint(attempt))
		if err := killDuringTransactions(ctx, program, folder, pairs); err != nil {
			return err
		}
		stored, err := released.ReadVotes(filepath.Join(folder, "n1"))
		if err != nil {
			return err
		}
		if left := released.CountUnfinished(transactions, []released.Votes{stored}); left.Committed == 0 || left.Undecided == 0 {
			continue
		}
		if err := describeOutcomes(ctx, program, folder, pairs); err != nil {
			return err
		}
		return released.Pack(archive, folder)
	}
	return fmt.Errorf("none of %d kills has left both a committed and an undecided transaction", maxKills)
}

// killDuringTransactions starts a node with a client for each pair. The first client that ends kills the node.
func killDuringTransactions(ctx context.Context, program, folder string, pairs []keyPair) error {
	n, err := released.StartAlone(ctx, program, folder)
	if err != nil {
		return err
	}
	ended := make(chan error, len(pairs))
	var clients sync.WaitGroup
	for i := range pairs {
		clients.Go(func() { ended <- pairs[i].appendSteps(ctx, n.Addr) })
	}
	err = <-ended // the other clients fail because of the kill
	n.Close()
	clients.Wait()
	return err
}

func (p *keyPair) appendSteps(ctx context.Context, addr string) error {
	keys := append([]released.GuardedKey{p.held, p.last}, p.between...)
	steps := killAfter
	if len(p.between) > 0 {
		steps = killAfterLarge
	}
	for range steps {
		if err := released.CommandForAll(ctx, addr, keys, "APPEND", released.StepText); err != nil {
			return err
		}
	}
	return nil
}

// describeOutcomes writes what the release reads after a restart. It uses a copy of the folder, because reads finish transactions.
func describeOutcomes(ctx context.Context, program, folder string, pairs []keyPair) error {
	copied := folder + "-copy"
	if err := os.CopyFS(copied, os.DirFS(folder)); err != nil {
		return err
	}
	n, err := released.StartAlone(ctx, program, copied)
	if err != nil {
		return err
	}
	defer n.Close()
	var outcomes released.Guarded
	for i := range pairs {
		held, err := pairs[i].held.Read(ctx, n.Addr)
		if err != nil {
			return err
		}
		last, err := pairs[i].last.Read(ctx, n.Addr)
		if err != nil {
			return err
		}
		if changed := last.Changed(&held.Content); changed != "" {
			return fmt.Errorf("%s differs from the other key of its transactions: %s", &held, changed)
		}
		outcomes.Keys = append(outcomes.Keys, held, last)
	}
	return outcomes.Write(folder)
}
