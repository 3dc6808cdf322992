package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// The messages of a clientop.OpList.
type (
	// List asks a node for its sibling sets in the envelope's partition, in the order of the store.
	// Reply: Listed.
	List struct {
		After kvstore.Key // continue after this key; none: from the beginning
		// Hints asks a fallback for its hints instead of its replicas.
		Hints bool
		// Root is the root of the sender's hash tree for the partition; zero: there is none.
		Root TreeHash
		clientop.ListOptions
	}
	// Listed has durable sibling sets. Same means that the receiver has the same ones, because the roots of
	// both hash trees are equal. Then there is no Page.
	Listed struct {
		Same     bool
		Unfilled bool          // as in ReadReply
		Pause    time.Duration // as in PullReply
		clientop.Page
	}
)

func (*List) message()   {}
func (*Listed) message() {}
