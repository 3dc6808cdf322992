package released

import (
	"context"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

// The flags of the node in CacheArchive.
const (
	CacheLimit      = "--cache-limit=2=1MB"   // with which it has evicted keys
	LargeCacheLimit = "--cache-limit=2=100MB" // with which it keeps the remaining ones
)

// AwaitCacheWithinLimit waits until a node has counted its only cache, and has evicted any excess. It returns the cache.
func AwaitCacheWithinLimit(ctx context.Context, n *procs.Node) (cache nodestatus.Cache, err error) {
	err = AwaitStatus(ctx, procs.Cluster{n}, "to keep its cache limit", func(s *nodestatus.Status) bool {
		if len(s.Caches) != 1 {
			return false
		}
		cache = s.Caches[0]
		return cache.State == "active" && cache.Keys > 0 && cache.Bytes <= cache.LimitBytes
	})
	return cache, err
}
