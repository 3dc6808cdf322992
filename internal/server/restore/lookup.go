package restore

import (
	"context"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// maxLookup limits the keys of a list, and those that are written one by one after it. So few clients write them in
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
	// unconfirmed is set if W owners may not store these versions.
	unconfirmed bool
	// minted has its versions if a slice has failed that some owners may have stored.
	minted version.Siblings
}

// lookUp yields the records in parts, with what their keys have in the cluster. It lists neighbouring keys, which takes a
// fraction of the time of single gets. If most keys there are not in the backup, gets are faster. It sorts the records.
//
// The keys of a part belong to one partition. It has up to most() of them. New keys of several lists form one part, because
// each part becomes a table at its owners, and many small tables make all reads slow.
func (w *Writer) lookUp(ctx context.Context, records []backup.Record, most func() int, yield func([]target)) {
	slices.SortFunc(records, func(a, b backup.Record) int { return a.Name().Compare(b.Name()) })
	for ; len(records) > 0 && !records[len(records)-1].Database.IsOrdinary(); records = records[:len(records)-1] {
		yield([]target{{Record: &records[len(records)-1]}}) // guarded keys are always read
	}
	layout := w.Backend.Status().Layouts.Reading()
	var part []target
	for i, dense := 0, layout != nil; i < len(records); {
		var after kvstore.Key // zero at the start of a partition
		listed := dense && i > 0
		switch {
		case listed && sharePartition(layout, records, i-1, i):
			after = records[i-1].Key
		case !listed || !sharePartition(layout, records, i, i+minSliceKeys):
			yield([]target{{Record: &records[i]}})
			i++
			continue
		}
		page, unconfirmed := w.list(ctx, layout, records[i].Key, after, len(records)-i)
		near := covered(page, layout, records[i:min(len(records), i+max(1, most()-len(part)))])
		dense = len(near) > 0 && len(page.Items) <= listedPerGet*len(near)
		targets := targetsOf(near, page.Items, unconfirmed)
		part, i = append(part, targets...), i+len(near)
		areNew := !slices.ContainsFunc(targets, func(t target) bool { return !t.stored.IsEmpty() })
		if !dense || !areNew || len(part) >= most() || !sharePartition(layout, records, i-1, i) {
			yield(part)
			part = nil
		}
	}
}

// sharePartition reports whether there is a record j, and whether it belongs to the partition of the earlier record i.
func sharePartition(layout *ring.Layout, records []backup.Record, i, j int) bool {
	return j < len(records) && layout.At(records[i].Key.Position()) == layout.At(records[j].Key.Position())
}

// list lists the keys behind after in the partition of a key, to look up n records. The page is empty if that fails.
func (w *Writer) list(ctx context.Context, layout *ring.Layout, key, after kvstore.Key, n int) (page *clientop.Page, unconfirmed []clientop.Item) {
	span := clientop.Range{After: after}
	span.First, span.Last = layout.Range(layout.At(key.Position()))
	result := w.Backend.Do(ctx, &clientop.Request{
		Op: clientop.OpList, Range: &span, Options: clientop.Options{ForWrite: !w.DryRun},
		List: &clientop.ListOptions{Limit: kvstore.Limit{Keys: min(maxLookup, listedPerGet*n)}},
	}, rules.KeysTimeout)
	if result.Code != contract.CodeOK {
		return &clientop.Page{Through: after}, nil
	}
	return result.Page, result.UnconfirmedItems
}

// covered returns the first records, as far as the page says what their keys have.
func covered(page *clientop.Page, layout *ring.Layout, records []backup.Record) []backup.Record {
	for i := range records {
		if !page.Done && records[i].Key.Compare(page.Through) > 0 || !sharePartition(layout, records, 0, i) {
			return records[:i]
		}
	}
	return records
}

// targetsOf returns records with what the items of a page have of their keys.
func targetsOf(records []backup.Record, items, unconfirmed []clientop.Item) []target {
	targets, nothing := make([]target, len(records)), new(version.Siblings)
	for i := range records {
		targets[i] = target{Record: &records[i], stored: nothing}
		for ; len(items) > 0 && items[0].Key.Compare(records[i].Key) <= 0; items = items[1:] {
			if items[0].Key.Equal(records[i].Key) {
				targets[i].stored = &items[0].Set
				targets[i].unconfirmed = slices.ContainsFunc(unconfirmed, func(it clientop.Item) bool { return it.Key.Equal(records[i].Key) })
			}
		}
	}
	return targets
}
