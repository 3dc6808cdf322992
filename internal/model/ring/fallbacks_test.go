package ring

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// limitedLayout returns a layout with 1024 partitions and N=3.
func limitedLayout(t *testing.T, nodes, zones, limit int) *Layout {
	t.Helper()
	var members []Member
	for i := range nodes {
		members = append(members, Member{ID: id.Node(fmt.Sprint("n", i)), Zone: fmt.Sprint("z", i%zones), Weight: 1})
	}
	l, err := Form(1024, 3, members)
	if err == nil {
		l, err = l.WithFallbackLimit(limit)
	}
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestFallbacksAreSpread(t *testing.T) {
	for _, c := range []struct{ nodes, zones, limit int }{{1, 1, 3}, {3, 3, 1}, {4, 1, 3}, {9, 3, 3}, {12, 6, 3}, {100, 3, 3}, {60, 1, MaxFallbacks}} {
		l, want := limitedLayout(t, c.nodes, c.zones, c.limit), min(3+c.limit, c.nodes)
		held := map[id.Node]int{}
		for p := range Partition(l.Partitions()) {
			list, inZone, distinct := l.AppendPreference(nil, p, -1), map[string]int{}, 0
			for _, m := range l.Members() {
				if l.IsHolder(m.ID, p) != slices.Contains(list, m.ID) {
					t.Fatalf("%v: IsHolder(%s, %d) contradicts the list %v", c, m.ID, p, list)
				}
				if l.IsHolder(m.ID, p) {
					distinct++
					held[m.ID]++
					inZone[m.Zone]++
				}
				if inZone[m.Zone] > want/c.zones {
					t.Fatalf("%v: too many of %v are in zone %s", c, list, m.Zone)
				}
			}
			if len(list) != want || distinct != want || !slices.Equal(list[:l.OwnerCount()], l.Owners(p)) {
				t.Fatalf("%v: partition %d has the holders %v; want %d, the owners first", c, p, list, want)
			}
		}
		for n, count := range held {
			if mean := l.Partitions() * want / c.nodes; count > mean*4/3 {
				t.Errorf("%v: %s holds %d partitions; the mean is %d", c, n, count, mean)
			}
		}
	}
}

func TestFallbackLimitStays(t *testing.T) {
	l := limitedLayout(t, 7, 3, 2)
	for name, derive := range map[string]func() (*Layout, error){
		"plan":    func() (*Layout, error) { return l.Plan(2, l.Members()[1:], 2) },
		"replace": func() (*Layout, error) { return l.Replace(2, "n1", Member{ID: "new", Weight: 1}) },
		"quorums": func() (*Layout, error) { return l.WithQuorums(Majority(3)) },
	} {
		next, err := derive()
		if err != nil {
			t.Fatal(err)
		}
		decoded, err := DecodeLayout(next.AppendBinary(nil))
		if err != nil || decoded.FallbackLimit() != 2 || decoded.Name() != next.Name() || !slices.Equal(decoded.fallbackIndexes, next.fallbackIndexes) {
			t.Errorf("%s: the decoded layout has other fallbacks; error: %v", name, err)
		}
	}
	if lifted, err := l.WithFallbackLimit(AllFallbacks); err != nil || lifted.AppendBinary(nil)[0] != formatVersion || !lifted.IsHolder("spare", 0) {
		t.Errorf("a layout without a limit differs from those of the first release; error: %v", err)
	}
	for _, limit := range []int{-1, MaxFallbacks + 1} {
		if _, err := l.WithFallbackLimit(limit); !errors.Is(err, ErrInvalid) {
			t.Errorf("the limit %d gives the error %v", limit, err)
		}
	}
}

// TestFallbacksOfVersion3 pins the choice of fallbacks. They are not encoded, so all releases must compute the same ones.
func TestFallbacksOfVersion3(t *testing.T) {
	owners := make([]uint16, 64*3)
	for i := range owners {
		owners[i] = uint16(i % 60)
	}
	l := newLayout(1, Name{}, 6, 3, Quorums{}, 3, limitedLayout(t, 60, 4, 3).Members(), owners)
	got := fmt.Sprintf("%v %016x", l.Name(), xxhash.Sum64String(fmt.Sprint(l.fallbackIndexes)))
	if want := "1-02dc6285 c26e3be62a2f10b6"; got != want {
		t.Errorf("the name and the digest of the fallbacks are %s; want %s", got, want)
	}
}
