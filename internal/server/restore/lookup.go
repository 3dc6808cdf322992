package restore

import (
	"context"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// maxLookup limits the keys of a list. They are written soon after, so that few clients write them in
	// between.
	maxLookup = 128

	// listedPerGet is the number of keys that are listed in about the time of a get.
	listedPerGet = 16
)

// target is a record to restore.
type target struct {
	*backup.Record
	// stored has the versions that its key has in the cluster, without their data. It is nil if the key must
	// be read.
	stored *version.Siblings
}

// lookUp sends the records to next, with what their keys have in the cluster. It lists neighbouring keys,
// which takes a fraction of the time of single gets. If most keys there are not in the backup, gets are
// faster.
func (w *Writer) lookUp(ctx context.Context, records []backup.Record, next chan<- target) {
	slices.SortFunc(records, func(a, b backup.Record) int { return a.Name().Compare(b.Name()) })
	for ; len(records) > 0 && records[len(records)-1].Database != 0; records = records[:len(records)-1] {
		next <- target{Record: &records[len(records)-1]} // guarded keys are always read
	}
	layout := w.Backend.Status().Layouts.Reading()
	for i, dense := 0, layout != nil; i < len(records); {
		if !dense || i == 0 || layout.At(records[i].Key.Position()) != layout.At(records[i-1].Key.Position()) {
			next <- target{Record: &records[i]}
			i++
			continue
		}
		page := w.listBehind(ctx, layout, records[i-1].Key, len(records)-i)
		near := covered(page, layout, records[i:])
		dense = len(near) > 0 && len(page.Items) <= listedPerGet*len(near)
		items := page.Items
		for j := range near {
			stored := &version.Siblings{}
			for len(items) > 0 && items[0].Key.Compare(near[j].Key) <= 0 {
				if items[0].Key.Equal(near[j].Key) {
					stored = &items[0].Set
				}
				items = items[1:]
			}
			next <- target{Record: &near[j], stored: stored}
		}
		i += len(near)
	}
}

// listBehind lists the keys behind a key in its partition, to look up n records. The page is empty if that
// fails.
func (w *Writer) listBehind(ctx context.Context, layout *ring.Layout, after core.Key, n int) *core.Page {
	span := core.Range{After: after}
	span.First, span.Last = layout.Range(layout.At(after.Position()))
	result := w.Backend.Do(ctx, &core.Request{
		Op: core.OpList, Range: &span,
		List: &core.ListOptions{Limit: core.Limit{Keys: min(maxLookup, listedPerGet*n)}},
	}, rules.KeysTimeout)
	if result.Code != core.CodeOK {
		return &core.Page{Through: after}
	}
	return result.Page
}

// covered returns the first records, as far as the page says what their keys have.
func covered(page *core.Page, layout *ring.Layout, records []backup.Record) []backup.Record {
	partition := layout.At(records[0].Key.Position())
	records = records[:min(len(records), maxLookup)]
	for i := range records {
		key := records[i].Key
		if !page.Done && key.Compare(page.Through) > 0 || layout.At(key.Position()) != partition {
			return records[:i]
		}
	}
	return records
}
