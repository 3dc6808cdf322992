package settings

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// minCacheLimit refuses a size whose unit was forgotten, which would evict the whole database.
	minCacheLimit = 1_000_000
	maxCacheLimit = 1 << 60
)

// cacheLimits is for a text that ParseCacheLimits reads.
func cacheLimits() *Limits {
	return &Limits{
		text: fmt.Sprintf("databases between %d and %d, each with one size of at least 1MB, such as 2=10GiB,3=500MiB", core.FirstCacheDatabase, core.MaxDatabase),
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
		database, err := strconv.Atoi(strings.TrimSpace(name))
		if err != nil || database < core.FirstCacheDatabase || database > core.MaxDatabase || limits[database] != 0 {
			return core.CacheLimits{}, false
		}
		if limits[database], ok = parseCacheSize(size); !ok {
			return core.CacheLimits{}, false
		}
	}
	return limits, true
}

// parseCacheSize returns the bytes of a size such as "1.5GiB". The letter case of the unit does not matter.
func parseCacheSize(text string) (bytes uint64, ok bool) {
	factors := map[string]float64{
		"": 1, "b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
	}
	text = strings.ToLower(strings.TrimSpace(text))
	unit := strings.TrimLeft(text, "0123456789.")
	number, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	size := number * factors[strings.TrimSpace(unit)]
	if err != nil || size < minCacheLimit || size > maxCacheLimit {
		return 0, false
	}
	return uint64(size), true
}
