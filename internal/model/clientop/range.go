package clientop

import (
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Range is a part of a partition.
type Range struct {
	First, Last ring.Position // both included
	After       kvstore.Key   // continue after this key; the zero key means the start
	Keys        bool          // whether the reply lists the keys
}

// RangeSum is the sum of a node's durable replicas in a Range, as far as one step reads.
type RangeSum struct {
	Sum   merkle.Hash // of the keys' hashes in the hash trees
	Keys  []kvstore.Key
	After kvstore.Key // the last key that was read
	More  bool        // whether the range has keys after that one
}
