package storage

import "github.com/dynamo-kv/dynamo/internal/model/space"

// Size formats a number of bytes with a unit, such as "1.5 MiB".
func Size(n uint64) string { return space.Size(n) }
