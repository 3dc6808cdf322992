package version

import (
	"math/rand/v2"
	"testing"
)

// retriedSets returns sets that have executed random attempts at a few writes, and have merged each other.
func retriedSets(t *testing.T, rng *rand.Rand) (sets [3]Siblings) {
	t.Helper()
	var retries [4]uint8
	for step := range 10 {
		at, write := rng.IntN(len(sets)), rng.IntN(len(retries))
		if rng.IntN(3) == 0 {
			sets[at] = mergeOrFail(t, sets[at], sets[rng.IntN(len(sets))])
			continue
		}
		w := Write{ID: WriteID{1, byte(write)}, Data: []byte("x")}
		next, _ := sets[at].Put(Clock{}, Actor{Node: "a", Epoch: Epoch{Start: 1, Seq: uint64(at + 1)}}, w)
		if retries[write] > 0 {
			next = next.AsRetry(sets[at].Clock, w.ID, retries[write], int64(step))
		}
		sets[at] = next
		retries[write]++
	}
	return sets
}

func mergeOrFail(t *testing.T, a, b Siblings) Siblings {
	t.Helper()
	merged, err := Merge(a, b)
	if err != nil {
		t.Fatal(err)
	}
	return merged
}

func TestMergeWithCuts(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		s := retriedSets(t, rng)
		all := mergeOrFail(t, mergeOrFail(t, s[0], s[1]), s[2])
		if other := mergeOrFail(t, mergeOrFail(t, s[2], s[1]), s[0]); !all.Equal(other) || !all.Covers(s[0]) || s[0].Covers(all) != s[0].Equal(all) {
			t.Fatalf("the order of merges gives %+v or %+v", all, other)
		}
		for _, v := range all.Versions {
			if n := all.FindAll([]Write{{ID: v.WriteID}}).Len(); n != 1 {
				t.Fatalf("%d attempts at a write are left in %+v", n, all)
			}
		}
		b := all.AppendBinary(nil)
		decoded, rest, err := DecodeSiblings(b)
		if err != nil || len(rest) > 0 || len(b) != all.Size() || !decoded.Equal(all) {
			t.Fatalf("%+v has %d bytes for the size %d, and is decoded as %+v, %v", all, len(b), all.Size(), decoded, err)
		}
	}
}

func TestClockKeepsLatestCuts(t *testing.T) {
	var halves [2]Clock
	write := func(n int) WriteID { return WriteID{1, byte(n), byte(n >> 8)} }
	for n := range 3 * MaxCuts {
		halves[n%2] = halves[n%2].Join(CutClock(write(n), 1, int64(n)))
	}
	all := halves[0].Join(halves[1])
	if len(all.Cuts()) != MaxCuts || !all.Cancels(write(2*MaxCuts), 0) || all.Cancels(write(2*MaxCuts-1), 0) || !all.Equal(halves[1].Join(halves[0])) {
		t.Errorf("the clock has %d cuts, or not the latest ones", len(all.Cuts()))
	}
}

// Clients of release 0.9 decode contexts.
func TestContextHasNoCuts(t *testing.T) {
	cut := CutClock(WriteID{1}, 1, 1)
	if c := ContextAt(1, cut); !c.Clock.IsEmpty() {
		t.Errorf("the context has %v", c.Clock)
	}
	if _, err := ParseContext(Context{Clock: cut}.Token()); err == nil {
		t.Error("a token with a cut is accepted")
	}
}
