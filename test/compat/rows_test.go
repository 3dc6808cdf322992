//go:build long

package compat

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// exists reports whether a key was neither deleted nor expired when it was recorded.
func exists(k *released.Key) bool { return len(k.Values)+len(k.Fields) > 0 }

// compareCollections checks that ranges and watches find the recorded rows. Unlike gets, they need the index of rows.
func compareCollections(ctx context.Context, release, addr string, keys []released.Key) error {
	collections := make(map[string][]string)
	for i := range keys {
		if k := &keys[i]; k.IsRow() && exists(k) {
			collections[string(k.Key)] = append(collections[string(k.Key)], string(k.Row))
		}
	}
	if released.HasRows(release) && len(collections) == 0 {
		return errors.New("no rows are recorded")
	}
	for name, want := range collections {
		slices.Sort(want)
		rows, err := released.Range(ctx, []string{addr}, name)
		if err != nil {
			return err
		}
		if got := sortKeys(rows); !slices.Equal(got, want) {
			return fmt.Errorf("a range of %q has the rows %.30q; want %.30q", name, got, want)
		}
		lines, err := released.Watch(ctx, addr, name, "")
		if err != nil {
			return err
		}
		got := sortKeys(lines)
		slices.Sort(got)
		if got = slices.Compact(got); !slices.Equal(got, want) { // a watch may repeat rows
			return fmt.Errorf("a watch of %q has the rows %.30q; want %.30q", name, got, want)
		}
	}
	return nil
}

// sortKeys returns the sort keys of the rows that exist.
func sortKeys(rows []released.Row) (all []string) {
	for i := range rows {
		if r := &rows[i]; r.SortKey() != "" && !r.Deleted {
			all = append(all, r.SortKey())
		}
	}
	return all
}
