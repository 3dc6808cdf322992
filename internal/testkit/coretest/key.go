package coretest

import (
	"os"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// withRows reports whether the environment variable DYNAMO_ROWS asks for rows in place of ordinary keys, so that the same
// scenarios test both.
func withRows() bool { return os.Getenv("DYNAMO_ROWS") != "" }

// Key returns the ordinary key with a name. With DYNAMO_ROWS it returns a row of the collection with that name, which is in the
// same partition.
func Key[T string | []byte](partitions int, name T) kvstore.Key {
	if !withRows() {
		return kvstore.NewKey(name)
	}
	return kvstore.NewCollection(partitions, name).Row([]byte("row"))
}
