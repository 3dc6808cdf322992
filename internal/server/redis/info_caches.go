package redis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// evictionPolicy returns Redis' name for the policy of a database. Job queues check it, and warn if their keys can be evicted.
func evictionPolicy(caches []telemetry.CacheStatus, database kvstore.Database) string {
	if slices.ContainsFunc(caches, func(c telemetry.CacheStatus) bool { return c.Database == database }) {
		return "allkeys-lru"
	}
	return "noeviction"
}

func countEvictions(caches []telemetry.CacheStatus) (n uint64) {
	for _, c := range caches {
		n += c.Evictions
	}
	return n
}

// describeCaches returns a line of INFO for each database with a size limit.
func (t *session) describeCaches(caches []telemetry.CacheStatus) string {
	var lines strings.Builder
	for _, c := range caches {
		number, visible := t.numberOf(c.Database)
		if !visible {
			continue
		}
		fmt.Fprintf(&lines, "cache_db%d:bytes=%d,limit=%d,keys=%d,evicted_keys=%d,tombstones=%d\n", number, c.Bytes, c.Limit, c.Keys, c.Evictions, c.Tombstones)
	}
	return lines.String()
}
