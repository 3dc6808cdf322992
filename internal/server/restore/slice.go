package restore

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

const (
	// minSliceKeys is the fewest keys in a slice. Fewer ones need at most two rounds of maxWriters single writes.
	minSliceKeys = 32

	// sliceTimeout is the time for a slice. It leaves time to write the keys one by one.
	sliceTimeout = timeout / 3
)

// writeSlice writes the keys of which the cluster has no record in one request, if there are enough of them. The targets must
// be sorted, and belong to one partition. It returns those that are left, and whether a slice has failed.
func (w *Writer) writeSlice(ctx context.Context, targets []target) (left []target, failed bool) {
	q := &clientop.Request{Op: clientop.OpRestoreSlice}
	var sliced []target
	now := time.Now().UnixNano()
	for i, t := range targets {
		if t.stored == nil || !t.stored.IsEmpty() || i > 0 && t.Key.Equal(targets[i-1].Key) {
			left = append(left, t)
			continue
		}
		values := liveValues(t.Record, now)
		writes, err := writesOf(t.Record, values, t.stored.Clock)
		if err != nil || len(writes) == 0 || w.checkValues(values) != nil {
			left = append(left, t) // restoreKey says why
			continue
		}
		sliced, q.Slice = append(sliced, t), append(q.Slice, clientop.RestoredKey{Key: t.Key, Writes: writes})
		q.Options.Typed = q.Options.Typed || hasParts(writes)
	}
	if len(sliced) < minSliceKeys {
		return targets, false
	}
	q.Key = q.Slice[0].Key
	result := w.Backend.Do(ctx, q, sliceTimeout)
	if result.Code == contract.CodeOK {
		return left, false
	}
	if result.Page != nil {
		for i, item := range result.Page.Items {
			sliced[i].minted = item.Set
		}
	}
	return append(left, sliced...), true
}
