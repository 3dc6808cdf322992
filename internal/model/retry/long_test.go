package retry

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A network partition separates two writes of a client, so the context of the second one does not cover the first one.
func TestLongContextKeepsEarlierWrites(t *testing.T) {
	var long version.Clock
	for seq := range uint64(id.LongClockEntries + 1) {
		long = long.Join(clockOf(seq + 2))
	}
	first := clockOf(1)
	r := Receipt{}.After(Write{Acknowledged: true, Context: first}).After(Write{Acknowledged: true, Context: long})
	if !r.ForOverwrite().Dominates(first) {
		t.Error("an overwrite would leave the first write")
	}
}

// The cluster removes entries only from long clocks, so only their receipts could bring such entries back.
func TestLongContextIsForgottenSoon(t *testing.T) {
	for entries, want := range map[int]int{id.ShortenClockEntries: id.ShortenClockEntries, id.ShortenClockEntries + 1: 0} {
		var context version.Clock
		for start := range uint64(entries) {
			actor := version.Actor{Node: "a", Epoch: version.Epoch{Start: start + 1, Seq: 1}}
			context = context.Join(version.DotClock(version.Dot{Actor: actor, Counter: 1}))
		}
		written := Receipt{}.After(Write{Acknowledged: true, Overwrites: true, Context: context, At: int64(time.Hour)})
		r, err := ParseToken(written.Token(), 0)
		if err != nil {
			t.Fatal(err)
		}
		soon, later := r.RememberedAt(int64(time.Hour+keepLongFor)).ForOverwrite(), r.RememberedAt(int64(time.Hour+time.Minute)).ForOverwrite()
		if soon.Len() != entries || later.Len() != want {
			t.Errorf("of %d entries, %d are left at first, and %d after a minute; want %d", entries, soon.Len(), later.Len(), want)
		}
	}
}
