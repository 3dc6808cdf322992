package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// largePairs is the number of key pairs whose values exceed 1 MiB.
const largePairs = 2

// recordClusterTransactions packs the data directories of three nodes that were killed together during transactions across
// guarded keys. The nodes also have guarded keys that exceed the limits of ordinary ones.
func recordClusterTransactions(ctx context.Context, program, scratch, archive string) error {
	for attempt := range maxKills {
		folder := filepath.Join(scratch, strconv.Itoa(attempt))
		described, err := killClusterDuringTransactions(ctx, program, folder)
		if err != nil {
			return err
		}
		var owners []released.Votes
		for _, id := range []string{"n1", "n2", "n3"} {
			votes, err := released.ReadVotes(filepath.Join(folder, id))
			if err != nil {
				return err
			}
			owners = append(owners, votes)
		}
		if !released.CountUnfinished(described.Transactions, owners).HasEachKind() {
			continue
		}
		for i := range described.Transactions {
			describeSteps(&described.Transactions[i], owners)
		}
		return errors.Join(described.Write(folder), released.Pack(archive, folder))
	}
	return fmt.Errorf("none of %d kills has left a committed, an undecided and a large transaction", maxKills)
}

// killClusterDuringTransactions starts a cluster in which each node owns all keys, writes the large keys, and starts a client for
// each pair of keys. The first client that ends kills the nodes.
func killClusterDuringTransactions(ctx context.Context, program, folder string) (described released.Guarded, err error) {
	c := &recording{ctx: ctx, nodes: released.NewCluster(program, folder, "--engine", "pebble", "--n", "3", "--max-value-bytes", "2MiB")}
	defer c.nodes.Close()
	if err := released.Start(ctx, c.nodes, unusedAddr); err != nil {
		return described, err
	}

	// The cluster chooses its voters at the first write. Without the early keys, the first large key would be described without any.
	if err := errors.Join(c.writeEarlyGuarded(), released.AwaitStable(ctx, c.nodes)); err != nil {
		return described, err
	}
	c.addLargeKeys()
	if err := errors.Join(c.writeGuarded(first, c.nodes), released.AwaitStable(ctx, c.nodes)); err != nil {
		return described, err
	}
	described = c.describeGuarded()
	coordinator := c.nodes[0]
	if described.Transactions, err = preparePairs(ctx, coordinator); err != nil {
		return described, err
	}

	ended := make(chan error, keyPairs)
	var clients sync.WaitGroup
	for _, t := range described.Transactions {
		pair := keyPair{held: t.Held, last: t.Last}
		clients.Go(func() { ended <- pair.appendSteps(ctx, coordinator.Addr) })
	}
	err = <-ended // the other clients fail because of the kill

	// The coordinator dies first, so that the other owners mostly store the same states.
	c.nodes.Close()
	clients.Wait()
	return described, err
}

// addLargeKeys adds guarded keys above 1 MiB, and collections with more entries than an ordinary one may have.
func (c *recording) addLargeKeys() {
	var members, scored []string
	for i := range types.MaxFields + 1 {
		members = append(members, strconv.Itoa(i))
		scored = append(scored, "1", strconv.Itoa(i))
	}
	c.addGuarded(0, "large", func(w *guardedWriter) { w.put("", largeValue()) })
	c.addGuarded(0, "large before", func(w *guardedWriter) { w.put("", largeValue()); w.put("", "small") })
	c.addGuarded(0, "large set", func(w *guardedWriter) { w.command("SADD", members...) })
	c.addGuarded(2, "large sorted set", func(w *guardedWriter) { w.command("ZADD", scored...) })
	c.addGuarded(2, "large map", func(w *guardedWriter) {
		for _, field := range []string{"a", "b", "c", "d"} { // together above the 4 MiB that a transaction may write
			w.command("HSET", field, largeValue())
		}
	})
}

// preparePairs returns the keys of the transactions, and writes the prefixes of the large ones.
func preparePairs(ctx context.Context, n *procs.Node) ([]released.Transaction, error) {
	all := make([]released.Transaction, keyPairs)
	for i := range all {
		t := &all[i]
		t.Held = released.GuardedKey{Database: 1, Key: fmt.Append(nil, i, "/held")}
		t.Last = released.GuardedKey{Database: 1, Key: fmt.Append(nil, i, "/last")}
		if i >= largePairs {
			continue
		}
		t.Prefix = largeValue()
		if err := errors.Join(t.Held.Command(ctx, n.Addr, "SET", t.Prefix), t.Last.Command(ctx, n.Addr, "SET", t.Prefix)); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// describeSteps notes how many transactions have committed, according to the owners of the last key.
func describeSteps(t *released.Transaction, owners []released.Votes) {
	var steps []int
	for _, votes := range owners {
		steps = append(steps, released.Steps(votes.Of(&t.Last).Value.Data))
	}
	t.MinSteps, t.MaxSteps = slices.Min(steps), slices.Max(steps)
}

// largeValue returns 1.2 MB that compress well.
func largeValue() string { return strings.Repeat("a large value. ", 80_000) }
