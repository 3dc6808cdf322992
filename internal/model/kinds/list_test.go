package kinds

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestListBehavesLikeASlice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		element := rapid.Map(texts(), func(s string) []byte { return []byte(s) })
		want := rapid.SliceOfN(element, 1, -1).Draw(t, "elements")
		stored := EncodeList(want)
		original := slices.Clone(stored)
		list, err := OpenList(stored)
		if err != nil {
			t.Fatal(err)
		}

		t.Repeat(map[string]func(*rapid.T){
			"replace": func(t *rapid.T) {
				first := rapid.IntRange(0, len(want)).Draw(t, "first")
				end := rapid.IntRange(first, len(want)).Draw(t, "end")
				added := rapid.SliceOfN(element, 0, 3).Draw(t, "added")
				list.Replace(first, end, added...)
				want = slices.Replace(want, first, end, added...)
			},
			"remove": func(t *rapid.T) {
				var ranks []int
				var kept [][]byte
				for rank, e := range want {
					if rapid.Bool().Draw(t, "is removed") {
						ranks = append(ranks, rank)
					} else {
						kept = append(kept, e)
					}
				}
				list.Remove(ranks)
				want = kept
			},
			"": func(t *rapid.T) {
				if list.Len() != len(want) || !bytes.Equal(list.Encode(), EncodeList(want)) || !bytes.Equal(stored, original) {
					t.Fatalf("the list has %d elements in %q, and its source is %q; want %q", list.Len(), list.Encode(), stored, want)
				}
				for rank, e := range list.Backward() {
					if !bytes.Equal(e, want[rank]) {
						t.Fatalf("the rank %d has %q; want %q", rank, e, want[rank])
					}
				}
			},
		})
	})
}
