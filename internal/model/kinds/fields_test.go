package kinds

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// texts draws names and values that often repeat. Some need two bytes for their length.
func texts() *rapid.Generator[string] {
	short := rapid.StringMatching(`[a-d]{0,3}`)
	return rapid.OneOf(short, short, rapid.Map(short, func(s string) string { return s + strings.Repeat("\xff", 126) }))
}

func fieldsOf(content map[string]string) (fields []types.Field) {
	for _, name := range slices.Sorted(maps.Keys(content)) {
		fields = append(fields, types.Field{Name: []byte(name), Value: []byte(content[name])})
	}
	return fields
}

func TestFieldsBehaveLikeAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		content := rapid.MapOfN(texts(), texts(), rapid.IntRange(1, 3*seekStride).Draw(t, "least"), -1).Draw(t, "content")
		changes := rapid.MapOf(texts(), texts()).Draw(t, "changes")
		check := func(what string, got []types.Field, want map[string]string) {
			if diff := cmp.Diff(fieldsOf(want), got, cmpopts.EquateEmpty()); diff != "" {
				t.Fatalf("%s (-want +got):\n%s", what, diff)
			}
		}
		common, rest, merged := map[string]string{}, maps.Clone(content), maps.Clone(content)
		for name, value := range changes {
			if old, found := content[name]; found {
				common[name] = old
			}
			delete(rest, name)
			merged[name] = value
		}

		data := EncodeFields(fieldsOf(content))
		decoded, _ := DecodeFields(data)
		check("DecodeFields", decoded, content)
		stored := StoredFields(data[1:])
		if ordinary := NewStoredFields(fieldsOf(content)); !slices.Equal(ordinary, stored) {
			t.Fatalf("NewStoredFields returns %q; want %q", ordinary, stored)
		}
		picked, _ := stored.Pick(fieldsOf(changes))
		check("Pick", picked, common)
		rank := rapid.IntRange(0, len(content)-1).Draw(t, "rank")
		check("AtRanks", stored.AtRanks([]int{rank}), map[string]string{string(decoded[rank].Name): string(decoded[rank].Value)})

		with, replaced := stored.With(nil, fieldsOf(changes))
		if !slices.Equal(with, EncodeFields(fieldsOf(merged))) || replaced != len(common) {
			t.Fatalf("With returns %q and %d", with, replaced)
		}
		without, removed := stored.Without(with, fieldsOf(changes))
		if !slices.Equal(without, EncodeFields(fieldsOf(rest))) || removed != len(common) {
			t.Fatalf("Without returns %q and %d", without, removed)
		}
	})
}

func TestDamagedFields(t *testing.T) {
	for _, data := range []string{"", "\x01", "\x02\x01a\x00", "\x01\x01a", "\x01\x01a\x02b"} {
		if got, err := DecodeFields([]byte(data)); err == nil {
			t.Errorf("%q is decoded as %q", data, got)
		}
	}
	outOfOrder := StoredFields("\x01b\x00\x01a\x00")
	if got, valid := outOfOrder.Sorted(); valid {
		t.Errorf("Sorted returns %q", got)
	}
	if got, err := outOfOrder.Decode(); len(got) != 2 {
		t.Errorf("Decode returns %q, %v; want both fields", got, err)
	}
}

func FuzzDecodeFields(f *testing.F) {
	for _, seed := range []string{"", "\x01", "\x01\x01a\x011\x01b\x00", "\x01\x01b\x00\x01a\x00", "\x03\x01b\x00\x01a\x00", "\x01\x05a", "\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		stored, _ := OpenFields(b)
		picked, _ := stored.Pick(fieldsOf(map[string]string{"b": ""}))
		decoded, valid := stored.All()
		if !valid {
			return
		}
		if again, _ := NewStoredFields(decoded).all(); !cmp.Equal(decoded, again) {
			t.Errorf("%q becomes %q, and then %q", b, decoded, again)
		}
		isB := func(f types.Field) bool { return string(f.Name) == "b" }
		if slices.ContainsFunc(picked, isB) != slices.ContainsFunc(decoded, isB) {
			t.Errorf("%q has %q, but a search finds %q", b, decoded, picked)
		}
	})
}
