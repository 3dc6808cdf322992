package calls

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Each write overlaps the previous one, and returns another clock entry, as if the cluster had removed the earlier ones.
func TestReceiptOfOverlappingWritesStaysShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const key = 1
		r := newReceipts()
		for start := range uint64(10 * id.ShortenClockEntries) {
			actor := version.Actor{Node: "a", Epoch: version.Epoch{Start: start + 1, Seq: 1}}
			written := retry.Write{Acknowledged: true, Context: version.DotClock(version.Dot{Actor: actor, Counter: 1})}
			r.note(key, receipt{}, written, time.Time{})
			time.Sleep(10 * time.Second)
		}
		if entries := r.of(key).Len(); entries > id.ShortenClockEntries+1 {
			t.Errorf("the receipt has %d entries", entries)
		}
	})
}
