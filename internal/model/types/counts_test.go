package types

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// reset deletes the key with the context of a read that has found a set.
func (r *replica) reset(found version.Siblings) {
	r.wall += 2
	w := version.Write{Tombstone: true, Timestamp: r.wall}
	r.set, _ = r.set.PutAll(found.Clock, r.actor(), Replace(r.set, found.Clock, CountsOf(found, false, MaxContextCounts), w))
}

func TestResetLeavesOnlyLaterIncrements(t *testing.T) {
	a, b := replicas(t)
	a.hincrby(10, "x", 10)
	a.expire(1000, 1)
	exchange(a, b, "map x=10")
	b.hincrby(30, "x", 20)
	b.hincrby(5, "y", 5)
	b.hset(1, "text", "t")
	exchange(a, b, "map text=t x=30 y=5")
	found := a.set
	a.hincrby(31, "x", 1)
	b.hincrby(32, "x", 2)
	a.reset(found)
	exchange(a, b, "map x=3")

	found, older := a.set, found
	b.hincrby(7, "x", 4)
	b.reset(found)
	b.reset(older) // brings nothing back
	exchange(a, b, "map x=4")
}

func TestCountsOfKeysWithoutCounters(t *testing.T) {
	a, _ := replicas(t)
	a.sadd(1, "x")
	if counts := CountsOf(a.set, false, MaxContextCounts); counts != "" {
		t.Errorf("a set has the counts %q", counts)
	}
	if counts := CountsOf(a.set, true, MaxContextCounts); counts != UnknownCounts {
		t.Errorf("an excerpt has the counts %q", counts)
	}
}

// FuzzCounts checks that a write can use all counts that CheckCounts accepts.
func FuzzCounts(f *testing.F) {
	actor := version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: 1}}
	u := Update{Type: Map, Changes: []Change{{Action: Add, Field: []byte("n"), Number: 5}}}
	counted, _ := u.Apply(version.Siblings{}, Stamp{Actor: actor, Wall: 1})
	counts := CountsOf(counted.Set, false, MaxContextCounts)
	for end := range len(counts) + 1 {
		f.Add(string(counts[:end]))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if CheckCounts(version.Counts(text)) != nil {
			return
		}
		for _, w := range Replace(counted.Set, counted.Set.Clock, version.Counts(text), version.Write{Tombstone: true}) {
			if _, err := decodePart(&version.Version{Data: w.Data}); w.Kind == version.Count && err != nil {
				t.Errorf("the counts %q make the version %q: %v", text, w.Data, err)
			}
		}
	})
}
