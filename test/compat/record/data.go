package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// recordData records the data that a release writes: data directories of each engine, a layout change, unfinished transactions,
// a cache, large guarded values, backups and a file of users. Recorded data never changes: if the folder of the release exists,
// it stays as it is.
func recordData(ctx context.Context, commit, program, scratch string) error {
	parent := filepath.Join(testdata, "stores")
	folder := filepath.Join(parent, released.Short(commit))
	switch _, err := os.Stat(folder); {
	case err == nil:
		fmt.Printf("the data of this release is already in %s\n", folder)
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	unfinished, err := os.MkdirTemp(parent, "unfinished-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(unfinished) }() // after success it does not exist any more
	archive := func(name string) string { return filepath.Join(unfinished, name+released.ArchiveSuffix) }
	all, ctx := errgroup.WithContext(ctx)
	begin := func(name string, record func(nodes string) error) {
		all.Go(func() error {
			nodes, err := os.MkdirTemp(scratch, name)
			if err == nil {
				err = record(nodes)
			}
			if err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
			return err
		})
	}
	for _, s := range released.Stores() {
		begin(s.Name, func(nodes string) error { return recordStore(ctx, program, nodes, s, archive(s.Name)) })
	}
	begin(released.LayoutChangeArchive, func(nodes string) error {
		return recordLayoutChange(ctx, released.Short(commit), program, nodes, archive(released.LayoutChangeArchive))
	})
	begin("backup", func(nodes string) error { return recordBackup(ctx, program, nodes, archive("backup")) })
	begin(released.TransactionsArchive, func(nodes string) error {
		return recordTransactions(ctx, program, nodes, archive(released.TransactionsArchive), 2)
	})
	begin(released.LargeTransactionsArchive, func(nodes string) error {
		return recordTransactions(ctx, program, nodes, archive(released.LargeTransactionsArchive), largeTransactionKeys)
	})
	begin(released.ClusterTransactionsArchive, func(nodes string) error {
		return recordClusterTransactions(ctx, program, nodes, archive(released.ClusterTransactionsArchive))
	})
	begin(released.ForcedDecisionArchive, func(nodes string) error {
		return recordForcedDecision(ctx, program, nodes, archive(released.ForcedDecisionArchive))
	})
	begin(released.CacheArchive, func(nodes string) error { return recordCache(ctx, program, nodes, archive(released.CacheArchive)) })
	begin(released.LargeValuesArchive, func(nodes string) error {
		return recordLargeValues(ctx, program, nodes, archive(released.LargeValuesArchive))
	})
	begin("users", func(nodes string) error { return recordUsers(ctx, program, nodes, filepath.Join(unfinished, "users")) })
	if err := all.Wait(); err != nil {
		return err
	}
	return errors.Join(os.Chmod(unfinished, 0o755), os.Rename(unfinished, folder))
}
