package settings

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// guardedDatabases is for a text that ParseDatabases reads.
func guardedDatabases() *Limits {
	return &Limits{
		text: "numbers or ranges between 0 and 15, such as 0 or 2-15 or 1,4-6",
		allow: func(v any) bool {
			_, ok := ParseDatabases(v.(string))
			return ok
		},
	}
}

// ParseDatabases returns the stored databases with guarded keys that a text such as "1,4-6" names, in ascending order. An empty text
// names none.
func ParseDatabases(text string) (databases []kvstore.Database, ok bool) {
	if text == "" {
		return nil, true
	}
	set, ok := kvstore.ParseNumbers(text)
	if !ok || set.Has(kvstore.OrdinaryDatabase) {
		return nil, false
	}
	return slices.Collect(set.All()), true
}
