package salvage

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// ReadAside calls each with the keys of a store that was set aside, if they were written at the time since or later. It
// leaves out guarded keys, and keys that are deleted or have expired.
func ReadAside(ctx context.Context, store kvstore.Store, since time.Time, each func(*backup.Block) error) error {
	now := time.Now().UnixNano()
	isRecent := func(v version.Version) bool { return !time.Unix(0, v.Timestamp).Before(since) }
	return replica.ScanKeys(store, func(items []clientop.Item) error {
		var block backup.Block
		for _, item := range items {
			if !slices.ContainsFunc(item.Set.Versions, isRecent) {
				continue
			}
			if r := backup.RecordOf(item.Key, item.Set, now); len(r.Values) > 0 {
				block.Records = append(block.Records, r)
			}
		}
		return cmp.Or(ctx.Err(), each(&block))
	})
}

// Database0Of returns the meaning of Redis database 0 in the cluster of a store that was set aside, or "" if it is not known.
func Database0Of(store kvstore.Store) string {
	state, err := stored.Load(store)
	if err != nil || !state.Decisions.Database0.IsDecided() { // the keys of a damaged store can still be read
		return ""
	}
	return state.Decisions.Database0.Meaning.String()
}
