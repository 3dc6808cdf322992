package core_test

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// TestHintRangeOfAPartition checks that the hint keys of a partition form one range, separate
// from its data keys.
func TestHintRangeOfAPartition(t *testing.T) {
	in := func(k, from, to []byte) bool { return bytes.Compare(k, from) >= 0 && bytes.Compare(k, to) < 0 }
	rapid.Check(t, func(t *rapid.T) {
		key := rapid.SliceOfN(rapid.Byte(), 1, 40).Draw(t, "key")
		bits := rapid.IntRange(0, 16).Draw(t, "bits")
		at := ring.Hash(key)
		first := at
		last := ^ring.Position(0)
		if bits > 0 {
			first = at >> (64 - bits) << (64 - bits)
			last = first | (1<<(64-bits) - 1)
		} else {
			first = 0
		}
		data, hint := core.NewKey(key).Data(), core.NewKey(key).Hint()
		dataFrom, dataTo := core.DataRange(first, last)
		hintFrom, hintTo := core.HintRange(first, last)
		if !in(data, dataFrom, dataTo) || !in(hint, hintFrom, hintTo) || in(hint, dataFrom, dataTo) || in(data, hintFrom, hintTo) {
			t.Fatalf("the key %x has the data key %x and the hint key %x; the ranges are [%x, %x) and [%x, %x)", key, data, hint, dataFrom, dataTo, hintFrom, hintTo)
		}
		if first > 0 {
			if from, to := core.HintRange(0, first-1); in(hint, from, to) {
				t.Fatalf("the hint key %x is also in the range before its partition", hint)
			}
		}
		all, end := core.AllHints()
		if !in(hint, all, end) || in(data, all, end) || !core.IsHintKey(hint) || core.IsHintKey(data) || !core.IsDataKey(data) {
			t.Fatalf("the kinds of the hint key %x and the data key %x are wrong", hint, data)
		}
		if !bytes.Equal(core.ClientKey(hint), key) {
			t.Fatalf("ClientKey(%x) = %x; want %x", hint, core.ClientKey(hint), key)
		}
	})
}

func TestTallyKeys(t *testing.T) {
	from, to := core.AllHintTallies()
	for _, p := range []ring.Partition{0, 1, 255, 256, 65535} {
		k := core.HintTallyKey(p)
		if got := core.TallyPartition(k); got != p || bytes.Compare(k, from) < 0 || bytes.Compare(k, to) >= 0 {
			t.Errorf("the tally key %x of partition %d belongs to partition %d or is out of range", k, p, got)
		}
	}
}

func TestHintReportsAddUp(t *testing.T) {
	a := core.HintReport{Bytes: 1, Limit: 10, Records: 1, Pending: []core.HintsPending{{Target: "a", Keys: 1}, {Target: "c", Keys: 2}}, Stored: 5}
	b := core.HintReport{Bytes: 2, Limit: 10, Records: 2, Pending: []core.HintsPending{{Target: "b", Keys: 4}, {Target: "c", Keys: 1}}, Delivered: 3, Refused: 1, Expired: 2}
	sum := a.Plus(b)
	want := []core.HintsPending{{Target: "a", Keys: 1}, {Target: "b", Keys: 4}, {Target: "c", Keys: 3}}
	if !slices.Equal(sum.Pending, want) || sum.Bytes != 3 || sum.Limit != 20 || sum.Records != 3 ||
		sum.Stored != 5 || sum.Delivered != 3 || sum.Refused != 1 || sum.Expired != 2 {
		t.Errorf("%+v", sum)
	}
	if a.Pending[1].Keys != 2 {
		t.Error("Plus has changed its receiver")
	}
}
