package kinds

import (
	"maps"
	"math"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

const storedMembers = "\x02" + "\x01b\xff\xf0\x00\x00\x00\x00\x00\x00" + "\x00\x3f\xf8\x00\x00\x00\x00\x00\x00" + "\x01a\x3f\xf8\x00\x00\x00\x00\x00\x00"

func TestDecodeMembers(t *testing.T) {
	members := []Member{{[]byte("b"), math.Inf(-1)}, {[]byte{}, 1.5}, {[]byte("a"), 1.5}}
	if got, err := DecodeMembers([]byte(storedMembers)); err != nil || !reflect.DeepEqual(got, members) {
		t.Errorf("DecodeMembers returns %v, %v", got, err)
	}
}

func membersOf(scores map[string]float64) (members []Member) {
	for name, score := range scores {
		members = append(members, Member{[]byte(name), score})
	}
	slices.SortFunc(members, CompareMembers)
	return members
}

func TestMembersBehaveLikeAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		score := rapid.SampledFrom([]float64{math.Inf(-1), -1, 0, 1.5, math.Inf(1)})
		scores := rapid.MapOfN(texts(), score, 1, -1).Draw(t, "scores")
		changes := rapid.MapOf(texts(), score).Draw(t, "changes")
		members := membersOf(scores)
		data := EncodeMembers(members)
		if got, err := DecodeMembers(data); !reflect.DeepEqual(got, members) {
			t.Fatalf("DecodeMembers returns %v, %v", got, err)
		}

		var changedRanks []int
		for rank, m := range members {
			if found, err := FindMembers(data, m.Name); !maps.Equal(found, map[string]Place{string(m.Name): {rank, m.Score}}) {
				t.Fatalf("FindMembers returns %v, %v for the rank %d", found, err, rank)
			}
			if _, isChanged := changes[string(m.Name)]; isChanged {
				changedRanks = append(changedRanks, rank)
			}
		}
		set, _ := OpenMembers(data)
		maps.Copy(scores, changes)
		if got := set.Replace(changedRanks, membersOf(changes)); !slices.Equal(got, EncodeMembers(membersOf(scores))) {
			t.Fatalf("Replace returns %q", got)
		}
		first := rapid.IntRange(1, len(members)).Draw(t, "first")
		end := rapid.IntRange(first, len(members)).Draw(t, "end")
		if got := set.Without(first, end); !slices.Equal(got, EncodeMembers(slices.Delete(members, first, end))) {
			t.Fatalf("Without returns %q", got)
		}
	})
}

func TestDamagedMembers(t *testing.T) {
	for _, data := range []string{"", "\x02", "\x01" + storedMembers[1:], storedMembers[:len(storedMembers)-1], storedMembers + storedMembers[1:], string(EncodeMembers([]Member{{Score: math.NaN()}}))} {
		if got, err := DecodeMembers([]byte(data)); err == nil {
			t.Errorf("%q is decoded as %v", data, got)
		}
	}
}

func FuzzDecodeMembers(f *testing.F) {
	f.Add([]byte(storedMembers))
	f.Fuzz(func(t *testing.T, data []byte) {
		set, _ := OpenMembers(data)
		places, _ := FindMembers(data, []byte("a"))
		members, err := DecodeMembers(data)
		if err != nil {
			return
		}
		if a, found := places["a"]; set.Len() != len(members) || found && string(members[a.Rank].Name) != "a" {
			t.Errorf("%v is opened with %d members, and has %v", members, set.Len(), places)
		}
		if again, err := DecodeMembers(EncodeMembers(members)); err != nil || !reflect.DeepEqual(again, members) {
			t.Errorf("%v becomes %v, %v", members, again, err)
		}
	})
}
