package dynamo

import (
	"context"
	"iter"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// KeysFrom is Node.Keys with pages from read.
func KeysFrom(ctx context.Context, n *Node, read rules.Lister, prefix string, options []Option) iter.Seq2[string, error] {
	return calls.New(sender{n, read}, time.Minute, time.Minute).Names(ctx, clientop.OpListKeys, prefix, options)
}
