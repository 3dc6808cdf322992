package writeback

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

func TestStripesKeepTheOrderOfKeys(t *testing.T) {
	keys := [][]byte{nil, {0}, {1}, bytes.Repeat([]byte{0xff}, 9)}
	for shift := range 32 {
		for lead := range uint32(64) {
			keys = append(keys, binary.BigEndian.AppendUint32([]byte{0}, lead<<shift), binary.BigEndian.AppendUint32([]byte{0}, lead<<shift-1))
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	previous := 0
	for _, key := range keys {
		number := entryOf(key).stripeNumber()
		if number < previous || number >= allStripes {
			t.Fatalf("the key %x has stripe %d of %d, and the previous key has stripe %d", key, number, allStripes, previous)
		}
		previous = number
	}
}

func TestStoreKeysAreSpreadOverStripes(t *testing.T) {
	for _, partitions := range []int{16, 1024} {
		keys := map[int]int{}
		for p := range partitions {
			at := ring.Position(p) * (math.MaxUint64/ring.Position(partitions) + 1)
			ordinary, _ := kvstore.DataRange(at, at)
			guarded, _ := kvstore.GuardedRange(at, at)
			for _, key := range [][]byte{ordinary, guarded, kvstore.DueKey(ring.Partition(p), 0, 1, nil)} {
				keys[entryOf(key).stripeNumber()]++
			}
		}
		if most := slices.Max(slices.Collect(maps.Values(keys))); most > partitions/16 {
			t.Errorf("a stripe has %d of %d partitions", most, partitions)
		}
	}
}

func TestPiecesHaveAllWritesInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		one := remove("")
		latest := map[string]kvstore.Write{}
		whole := genTable(t, "value", latest)
		whole.add(&one)
		latest[""] = one

		n := rapid.IntRange(1, 8).Draw(t, "pieces")
		var got []kvstore.Write
		for i, piece := range whole.split(n, 1) {
			writes := slices.Collect(piece)
			if len(writes) == 0 || i >= n {
				t.Errorf("piece %d of %d has %d writes", i+1, n, len(writes))
			}
			got = append(got, writes...)
		}
		want := slices.SortedFunc(maps.Values(latest), func(a, b kvstore.Write) int { return bytes.Compare(a.Key, b.Key) })
		if !slices.EqualFunc(got, want, sameWrite) {
			t.Errorf("the pieces have %+v, want %+v", got, want)
		}
	})
}

// All writers give the same keys, in several stripes, one value per batch. Each also counts in a key of its own.
func TestConcurrentCommitsAreAtomicAndOrdered(t *testing.T) {
	s := newStore(t)
	l := s.open()
	scan := func() pairs {
		var stored pairs
		logged := l.Range(nil, nil, kvstore.Limit{Keys: 100, Bytes: math.MaxInt32}, func() { stored = s.writtenBack() })
		return stored.with(logged...)
	}
	var writers sync.WaitGroup
	for writer := range 8 {
		writers.Go(func() {
			own := fmt.Sprint("own", writer)
			for i := range 200 {
				value := fmt.Sprint(writer, i)
				if err := l.tryCommit(kvstore.NoSync, put("a", value), put(own, value), put("z", value)); err != nil {
					t.Error(err)
				}
				got, found := l.Get([]byte(own))
				if !found {
					got = []byte(s.writtenBack()[own])
				}
				if all := scan(); string(got) != value || all[own] != value || all["a"] != all["z"] {
					t.Errorf("after the commit of %q, Get finds %q, and a scan %q", value, got, all)
					return
				}
			}
		})
	}
	writers.Wait()
	must(t, l.Sync())
	s.mustRecover(scan())
}
