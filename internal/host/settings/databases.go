package settings

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// guardedDatabases is for a text that ParseDatabases reads.
func guardedDatabases() *Limits {
	return &Limits{
		text: fmt.Sprintf("numbers or ranges between 1 and %d, such as 1 or 2-15 or 1,4-6", core.MaxDatabase),
		allow: func(v any) bool {
			_, ok := ParseDatabases(v.(string))
			return ok
		},
	}
}

// ParseDatabases returns the databases with guarded keys that a text such as "1,4-6" names, in ascending order. An empty text
// names none.
func ParseDatabases(text string) (databases []uint8, ok bool) {
	if text == "" {
		return nil, true
	}
	for part := range strings.SplitSeq(text, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, firstOK := parseDatabase(from)
		last, lastOK := parseDatabase(to)
		if !firstOK || !lastOK || first > last {
			return nil, false
		}
		for database := first; database <= last; database++ {
			databases = append(databases, database)
		}
	}
	slices.Sort(databases)
	return slices.Compact(databases), true
}

func parseDatabase(text string) (database uint8, ok bool) {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 8)
	return uint8(n), err == nil && n >= 1 && n <= core.MaxDatabase
}
