package settings

import (
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/space"
)

// minCacheLimit refuses a size whose unit was forgotten, which would evict the whole database.
const minCacheLimit = 1_000_000

// cacheLimits is for a text that ParseCacheLimits reads.
func cacheLimits() *Limits {
	return &Limits{
		text: "databases 0 and 2 to 15, each with one size of at least 1MB, such as 0=10GiB,3=500MiB",
		allow: func(v any) bool {
			_, ok := ParseCacheLimits(v.(string))
			return ok
		},
	}
}

// ParseCacheLimits returns the limits in a text such as "2=10GiB,3=500MiB". An empty text has none.
func ParseCacheLimits(text string) (limits core.CacheLimits, ok bool) {
	if text == "" {
		return limits, true
	}
	for part := range strings.SplitSeq(text, ",") {
		name, size, _ := strings.Cut(part, "=")
		number, err := strconv.Atoi(strings.TrimSpace(name))
		if err != nil {
			return core.CacheLimits{}, false
		}
		database, err := kvstore.GuardedDatabase(number)
		if err != nil || database < core.FirstCacheDatabase || limits[database] != 0 {
			return core.CacheLimits{}, false
		}
		if limits[database], ok = space.ParseSize(size); !ok || limits[database] < minCacheLimit {
			return core.CacheLimits{}, false
		}
	}
	return limits, true
}
