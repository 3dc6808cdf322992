//go:build long

package library

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/store"
)

func TestRangeContinuesAfterBreak(t *testing.T) {
	t.Parallel()
	onBothRows(t, func(t *testing.T, s store.RowStore) {
		c, want := s.Collection("inbox"), numberedRows(6)
		putRows(t, c, want...)
		for _, reverse := range []bool{false, true} {
			cursor, got := "", []string(nil)
			for range 3 {
				for row, err := range c.Range(t.Context(), store.Range{Reverse: reverse}, store.WithCursor(&cursor)) {
					if got = append(got, must(row, err)(t).Key); len(got)%2 == 0 {
						break
					}
				}
			}
			if !slices.Equal(got, want) || cursor != "" {
				t.Errorf("three pages have %q and leave the cursor %q; want %q and none", got, cursor, want)
			}
			slices.Reverse(want)
		}
	})
}

// All rows change during the list, so the watch is not current at its end.
func TestWatchMarksItsProgress(t *testing.T) {
	t.Parallel()
	onBothRows(t, func(t *testing.T, s store.RowStore) {
		c, rows := s.Collection("devices"), numberedRows(130)
		putRows(t, c, rows...)
		check := func(option store.Option, want ...store.EventKind) {
			t.Helper()
			cursor, cursors, kinds := "", map[string]bool{}, []store.EventKind(nil)
			for e, err := range c.Watch(t.Context(), "", store.WithCursor(&cursor), option) {
				cursors[cursor] = true
				kinds = slices.Compact(append(kinds, must(e, err)(t).Kind))
				if e.Kind == store.EventReset {
					putRows(t, c, rows...)
				} else if e.Kind == store.EventCurrent {
					break
				}
			}
			if !slices.Equal(kinds, want) || len(cursors) != 4 {
				t.Errorf("the events are %q with %d cursors; want %q with the empty one and three others", kinds, len(cursors), want)
			}
		}
		check(store.WithProgress(), "reset", "row", "listed", "row", "progress", "row", "current")
		check(store.Strict(), "reset", "row", "current")
	})
}
