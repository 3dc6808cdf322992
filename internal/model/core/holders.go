package core

import (
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// IsHolder reports whether a member may store keys of a partition.
func (*View) IsHolder(id.Node, ring.Partition) bool { return true }

// LimitsFallbacks reports whether some members may not.
func (*View) LimitsFallbacks() bool { return false }
