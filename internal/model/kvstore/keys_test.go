package kvstore_test

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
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
		data, hint := kvstore.NewKey(key).Data(), kvstore.NewKey(key).Hint()
		dataFrom, dataTo := kvstore.DataRange(first, last)
		hintFrom, hintTo := kvstore.HintRange(first, last)
		if !in(data, dataFrom, dataTo) || !in(hint, hintFrom, hintTo) || in(hint, dataFrom, dataTo) || in(data, hintFrom, hintTo) {
			t.Fatalf("the key %x has the data key %x and the hint key %x; the ranges are [%x, %x) and [%x, %x)", key, data, hint, dataFrom, dataTo, hintFrom, hintTo)
		}
		if first > 0 {
			if from, to := kvstore.HintRange(0, first-1); in(hint, from, to) {
				t.Fatalf("the hint key %x is also in the range before its partition", hint)
			}
		}
		all, end := kvstore.AllHints()
		if !in(hint, all, end) || in(data, all, end) || !kvstore.IsHintKey(hint) || kvstore.IsHintKey(data) || !kvstore.IsDataKey(data) {
			t.Fatalf("the kinds of the hint key %x and the data key %x are wrong", hint, data)
		}
		if !bytes.Equal(kvstore.ClientKey(hint), key) {
			t.Fatalf("ClientKey(%x) = %x; want %x", hint, kvstore.ClientKey(hint), key)
		}
	})
}

func TestTallyKeys(t *testing.T) {
	from, to := kvstore.AllHintTallies()
	for _, p := range []ring.Partition{0, 1, 255, 256, 65535} {
		k := kvstore.HintTallyKey(p)
		if got := kvstore.TallyPartition(k); got != p || bytes.Compare(k, from) < 0 || bytes.Compare(k, to) >= 0 {
			t.Errorf("the tally key %x of partition %d belongs to partition %d or is out of range", k, p, got)
		}
	}
}

func TestKeysOfTreesAndData(t *testing.T) {
	from, to := kvstore.SavedTrees()
	for _, p := range []ring.Partition{0, 1, 1<<16 - 1} {
		key := kvstore.TreeKey(p)
		if got, ok := kvstore.TreePartition(key); !ok || got != p {
			t.Errorf("the tree key of partition %d belongs to partition %d, ok is %v", p, got, ok)
		}
		if bytes.Compare(key, from) < 0 || bytes.Compare(key, to) >= 0 || kvstore.IsDataKey(key) {
			t.Errorf("the tree key of partition %d is not in the range of trees", p)
		}
	}
	key := []byte("some key")
	data := kvstore.NewKey(key).Data()
	if _, ok := kvstore.TreePartition(data); ok || !kvstore.IsDataKey(data) || kvstore.DataPosition(data) != ring.Hash(key) {
		t.Error("a data key is not recognized or has the wrong position")
	}
	if control := kvstore.ControlKey("identity"); kvstore.IsDataKey(control) {
		t.Error("a record of Control is taken for data")
	}
}
