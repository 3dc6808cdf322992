package version

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestExpiry compares the functions for values that end with their definitions for each version.
func TestExpiry(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, at := genSiblings(t), int64(rapid.IntRange(0, 6).Draw(t, "at"))
		read, dropped, rest := s.ReadAt(at), s.Drop(at), s.WithoutEnded(at)
		gone, live := len(s.Versions) > 0, 0
		for i, v := range s.Versions {
			ends := v.Expires
			if slices.ContainsFunc(s.Versions, func(end Version) bool { return end.Kind == End && end.Life == v.Life }) {
				ends = endOfLife
			}
			ended := v.Dropped || !v.Tombstone && ends != 0 && ends <= at
			if got := read.Versions[i]; got.Dot != v.Dot || got.Tombstone != (v.Tombstone || ended) || got.IsLive() == (v.Tombstone || ended) {
				t.Fatalf("at %d %v reads as %v", at, v, got)
			}
			if got := dropped.Versions[i]; got.Dropped != ended || got.Dropped && got.Data != nil || !got.sameWrite(&v) {
				t.Fatalf("at %d %v is dropped as %v", at, v, got)
			}
			gone = gone && (v.Tombstone || ends != 0 && ends <= at)
			if !ended {
				live++
			}
		}
		if s.IsGone(at) != gone {
			t.Fatalf("at %d %v is gone: %v", at, s, !gone)
		}
		if len(rest.Versions) != live || s.CountNotEnded(at) != live || !rest.Clock.Equal(s.Clock) {
			t.Fatalf("at %d %v has the rest %v", at, s, rest)
		}
		if err := dropped.Validate(); err != nil {
			t.Fatal(err)
		}
		if !s.Covers(dropped) || !s.Stores(dropped) || dropped.Stores(s) != dropped.Equal(s) {
			t.Fatalf("%v does not have all of %v", s, dropped)
		}
		if m := mustMerge(t, dropped, s); !m.Equal(s) {
			t.Fatalf("merging %v with %v gives %v", dropped, s, m)
		}
	})
}
