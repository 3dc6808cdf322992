package rules

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
)

// maxWritesAtOnce limits the writes of one call that run at once. They share syncs, and leave room for other clients.
const maxWritesAtOnce = 32

// confirmingDeletes returns the Backend for the lists and ranges of a query. With ForWrite, its client deletes what they show, by the
// W and the quorum in the options. A page is then returned when W nodes store each key that it shows as missing. Otherwise a repeated
// delete would skip a key whose tombstone is on one node.
func confirmingDeletes(b Backend, options clientop.Options) Backend {
	if !options.ForWrite {
		return b
	}
	return confirmingBackend{b, clientop.Options{W: options.W, Quorum: options.Quorum}}
}

type confirmingBackend struct {
	Backend
	options clientop.Options // of the confirmations
}

// Do implements Backend.
func (b confirmingBackend) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	began := time.Now()
	q.Options.Quorum = b.options.Quorum // forRanges may have changed it
	result := b.Backend.Do(ctx, q, timeout)
	if result.Code != contract.CodeOK {
		return result
	}
	var writes []*clientop.Request
	for _, it := range result.UnconfirmedItems {
		if !expiry.Exists(it.Set, time.Now().UnixNano()) {
			confirmation := clientop.Confirmation(it.Key, it.Set.Clock)
			confirmation.Options = b.options
			writes = append(writes, confirmation)
		}
	}
	if written := writeAll(ctx, b.Backend, writes, timeout-time.Since(began)); written.Code != contract.CodeOK {
		return written
	}
	return result
}

// writeAll executes writes, several at a time and each with the timeout. It stops at the first failure, and returns its result.
func writeAll(ctx context.Context, b Backend, writes []*clientop.Request, timeout time.Duration) clientop.Result {
	for some := range slices.Chunk(writes, maxWritesAtOnce) {
		var running sync.WaitGroup
		results := make([]clientop.Result, len(some))
		for i, q := range some {
			running.Go(func() { results[i] = b.Do(ctx, q, timeout) })
		}
		running.Wait()
		if i := slices.IndexFunc(results, func(r clientop.Result) bool { return r.Code != contract.CodeOK }); i >= 0 {
			return results[i]
		}
	}
	return clientop.Result{Code: contract.CodeOK}
}
