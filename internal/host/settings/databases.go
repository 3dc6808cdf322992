package settings

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// guardedDatabases is for a text that ParseDatabases reads.
func guardedDatabases() *Limits {
	return &Limits{
		text: fmt.Sprintf("numbers or ranges between 1 and %d, such as 1 or 2-15 or 1,4-6", kvstore.MaxDatabase),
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
	set, ok := kvstore.ParseDatabases(text)
	if !ok || set.Has(0) {
		return nil, false
	}
	for database := range uint8(kvstore.MaxDatabase + 1) {
		if set.Has(database) {
			databases = append(databases, database)
		}
	}
	return databases, true
}
