package store

import "time"

// KeyType is the type of a key.
type KeyType string

// The types.
const (
	TypeValue KeyType = "value" // also a counter
	TypeSet   KeyType = "set"
	TypeMap   KeyType = "map"
)

// Entry is a listed key with its content. The caller may change all of it.
type Entry struct {
	Key  string
	Type KeyType

	// Values are the siblings of a value or a counter, and Context covers them, as in a [GetResult]. A guarded key has
	// one value without a clock and a timestamp, and its Version in place of a context.
	Values  []Version
	Context *Context
	Version uint64

	Members []string          // of a set, in order
	Fields  map[string][]byte // of a map

	// Expires is when the key expires, or zero if it never does. Of siblings the newest one counts.
	Expires time.Time
	// Omitted says that the content is left out. Either it has more than 2 MiB, so read the key itself, or it is a guarded
	// set or map, which only Redis clients can read.
	Omitted bool
}
