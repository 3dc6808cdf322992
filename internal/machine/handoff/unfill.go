package handoff

import (
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Disk describes the disk of a node that does not run.
type Disk struct {
	Store   kvstore.Store
	Self    id.Node
	Cluster uint64
	Layouts core.LayoutState
	Joined  bool // see core.View
}

// Unfill returns the writes after which a disk copies some sorted partitions again from their beginning. The same batch must
// mark the disk as joined: if it has formed its cluster, its other partitions get the records that say they are filled.
func (d *Disk) Unfill(partitions []ring.Partition) (writes []kvstore.Write, err error) {
	for p := range ring.Partition(d.Layouts.Reading().Partitions()) {
		_, lost := slices.BinarySearch(partitions, p)
		switch {
		case lost:
			writes = append(writes, kvstore.Write{Key: kvstore.PullKey(p), Delete: true})
		case !d.Joined && (d.Layouts.Live[0].Owns(d.Self, p) || d.Layouts.Reading().Owns(d.Self, p)):
			value, err := d.Store.Get(kvstore.PullKey(p))
			if err != nil && !errors.Is(err, kvstore.ErrNotFound) {
				return nil, err
			}
			stored, err := decodeProgress(value)
			if err != nil || stored.Cluster != d.Cluster {
				stored = progress{Cluster: d.Cluster}
			}
			stored.Filled = true
			writes = append(writes, kvstore.Write{Key: kvstore.PullKey(p), Value: stored.encode()})
		}
	}
	return writes, nil
}
