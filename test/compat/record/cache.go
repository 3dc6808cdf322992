package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// The recorded cache gets twice as much as fits into released.CacheLimit.
const (
	cacheKeys       = 100
	cacheValueBytes = 20_000
)

// recordCache packs the data directory of a node that has evicted keys from a limited database. Only such a node has a cache index.
func recordCache(ctx context.Context, program, scratch, archive string) error {
	n, err := released.StartAlone(ctx, program, scratch, released.CacheLimit)
	if err != nil {
		return err
	}
	defer n.Close()
	keys := make([]released.GuardedKey, cacheKeys)
	for i := range keys {
		keys[i] = released.GuardedKey{Database: 2, Key: fmt.Append(nil, "page/", i)}
		put := func() error { return keys[i].Command(ctx, n.Addr, "SET", strings.Repeat("x", cacheValueBytes)) }
		if err := released.Await(ctx, "a write to the cache", put); err != nil {
			return err
		}
	}
	if _, err := released.AwaitCacheWithinLimit(ctx, n); err != nil {
		return err
	}

	// Eviction goes on below the limit. Without a limit that it exceeds, the node keeps the keys that are read next.
	n.Args = append(n.Args, released.LargeCacheLimit)
	if err := errors.Join(n.Stop(ctx), n.Restart(ctx), released.AwaitServing(ctx, n)); err != nil {
		return err
	}
	for i := range keys {
		if keys[i], err = keys[i].Read(ctx, n.Addr); err != nil {
			return err
		}
	}
	described := released.Guarded{Keys: keys}
	if err := errors.Join(n.Stop(ctx), described.Write(scratch)); err != nil {
		return err
	}
	return released.Pack(archive, scratch)
}
