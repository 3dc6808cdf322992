package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynamo-kv/dynamo/client"
)

// guarded is dynamo with guarded keys. The operation guarded-incr uses the client of Redis, and its callers are spread over
// the nodes.
type guarded struct {
	dynamo
	nodes []*redis.Client // for database 1
}

func (g *guarded) start(dir string, callers int) error {
	if err := g.dynamo.start(dir, callers); err != nil {
		return err
	}
	for _, addr := range g.cluster.Addrs() {
		g.nodes = append(g.nodes, g.redisClient(addr, 1, callers))
	}
	if err := g.cluster.Ready(context.Background()); err != nil {
		return err
	}
	return retry(30*time.Second, func(ctx context.Context) error { // the first request makes the nodes decide who votes
		_, err := g.client.Guarded("ready").Put(ctx, nil)
		return err
	})
}

func (g *guarded) ops() []string { return append(g.dynamo.ops(), "change", "guarded-incr") }

func (g *guarded) caller(i int) caller { return guardedCaller{g, g.nodes[i%len(g.nodes)]} }

type guardedCaller struct {
	store *guarded
	node  *redis.Client
}

func (c guardedCaller) do(ctx context.Context, op, key string, value []byte) (int, error) {
	switch op {
	case "put":
		_, err := c.store.client.Guarded(key).Put(ctx, value)
		return 0, err
	case "change":
		_, err := c.store.client.Guarded(key).Change(ctx, func(client.GuardedValue) ([]byte, error) { return value, nil })
		return 0, err
	case "guarded-incr":
		return 0, c.node.Incr(ctx, key).Err()
	}
	return c.store.do(ctx, op, key, value)
}

func (g *guarded) putIf(ctx context.Context, key string, value []byte, version uint64) (now uint64, won bool, err error) {
	now, err = g.client.Guarded(key).Put(ctx, value, client.IfVersion(version))
	if lost, ok := errors.AsType[*client.ConditionError](err); ok {
		return lost.Version, false, nil
	}
	return now, err == nil, err
}

func (g *guarded) victim(turn int) (int, string, error) { return turn, g.cluster[turn].ID, nil }

func (g *guarded) restart(i int) error {
	if err := g.cluster[i].Restart(context.Background()); err != nil {
		return err
	}
	g.servers[i] = g.cluster[i].Process()
	return g.cluster.Ready(context.Background())
}

func (g *guarded) settle() error {
	return retry(time.Minute, func(ctx context.Context) error {
		for i := range 64 { // each node coordinates some of them
			if _, err := g.client.Put(ctx, fmt.Sprint("ready", i), nil, nil, client.Overwrite(), client.WithW(3), client.Strict()); err != nil {
				return err
			}
		}
		return nil
	})
}

// hold sees each renewal within watchEvery, by the time that the lock has left.
func (g *guarded) hold(ctx context.Context, key string, renewed func()) error {
	const watchEvery = 5 * time.Millisecond
	lock, err := g.client.Guarded(key).Lock(ctx, client.WithTTL(lockTTL))
	if err != nil {
		return err
	}
	defer func() { _ = lock.Unlock() }() // the next fault has other keys
	var before time.Duration
	for ctx.Err() == nil && lock.Context().Err() == nil {
		left := lock.Remaining()
		if left > before {
			renewed()
		}
		before = left
		time.Sleep(watchEvery) // real time: the resolution of the measurement
	}
	return context.Cause(lock.Context()) //nolint:contextcheck // the lock has its own context
}
