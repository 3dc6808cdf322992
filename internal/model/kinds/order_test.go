package kinds

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

func hasName(name []byte) func(types.Field) bool {
	return func(f types.Field) bool { return bytes.Equal(f.Name, name) }
}

// insertInto is Fields.Insert for a plain list.
func insertInto(list, changed []types.Field) []types.Field {
	for _, f := range changed {
		if i := slices.IndexFunc(list, hasName(f.Name)); i >= 0 {
			list[i] = f
		} else {
			list = append(list, f)
		}
	}
	return list
}

func TestSmallHashBehavesLikeAList(t *testing.T) {
	text := rapid.Map(rapid.StringMatching(`[a-c]{0,2}`), func(s string) []byte { return []byte(s) })
	fields := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) types.Field {
		return types.Field{Name: text.Draw(t, "name"), Value: text.Draw(t, "value")}
	}), 1, 4)
	rapid.Check(t, func(t *rapid.T) {
		var hash Fields
		var list []types.Field
		for range 20 {
			changed, before := fields.Draw(t, "changed"), len(list)
			var data []byte
			var n int
			if rapid.IntRange(0, 2).Draw(t, "step") > 0 {
				list = insertInto(list, changed)
				data, n = hash.Insert(nil, changed)
			} else {
				list = slices.DeleteFunc(list, func(f types.Field) bool { return slices.ContainsFunc(changed, hasName(f.Name)) })
				data, n = hash.Without(nil, SortFields(changed))
			}
			hash, _ = OpenFields(data)
			all, _ := hash.All()
			if diff := cmp.Diff(list, all, cmpopts.EquateEmpty()); diff != "" || n != max(len(list)-before, before-len(list)) {
				t.Fatalf("%d of %d fields were added or removed (-want +got):\n%s", n, before, diff)
			}
			sorted := EncodeFields(SortFields(slices.Clone(list)))
			if !bytes.Equal(WithoutInsertionOrder(types.Map, data), sorted) || HasInsertionOrder(types.Map, data) == bytes.Equal(data[1:], sorted[1:]) {
				t.Fatalf("the hash is stored as %q, and sorted as %q", data, sorted)
			}
			wanted := SortFields(fields.Draw(t, "wanted"))
			picked, _ := hash.Pick(wanted)
			want, _ := StoredFields(sorted[1:]).Pick(wanted)
			if diff := cmp.Diff(want, picked, cmpopts.EquateEmpty()); diff != "" {
				t.Fatalf("Pick (-want +got):\n%s", diff)
			}
		}
	})
}

func TestHashIsSortedOnceItIsNotSmall(t *testing.T) {
	longest := []byte(strings.Repeat("z", maxSmallBytes))
	var descending []types.Field
	for i := range maxSmallFields {
		descending = append(descending, types.Field{Name: fmt.Appendf(nil, "%064d", maxSmallFields-i), Value: longest})
	}
	largest, _ := OpenFields(EncodeHash(descending))
	if all, _ := largest.All(); !cmp.Equal(all, descending) {
		t.Fatal("the largest small hash has lost its order")
	}
	two, _ := OpenFields(EncodeHash(descending[:2]))
	for name, tt := range map[string]struct {
		hash   Fields
		change types.Field
		length int
	}{
		"a further field": {largest, types.Field{Name: longest}, maxSmallFields + 1},
		"a long name":     {two, types.Field{Name: append(longest, 'z')}, 3},
		"a long value":    {two, types.Field{Name: descending[0].Name, Value: append(longest, 'z')}, 2},
	} {
		data, _ := tt.hash.Insert(nil, []types.Field{tt.change})
		if all, isSorted := StoredFields(data[1:]).Sorted(); data[0] != fieldsFormat || !isSorted || len(all) != tt.length {
			t.Errorf("after %s, the hash has the format %d and %d sorted fields; want %d", name, data[0], len(all), tt.length)
		}
	}
}
