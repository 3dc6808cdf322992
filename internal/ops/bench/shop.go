package bench

import (
	"context"

	"github.com/dynamo-kv/dynamo/internal/ops/bench/keys"
)

// The keys of a shop beside its sessions. Its first writes create them.
const (
	shopLimits = 8000
	shopCarts  = 3000
)

// NewShop returns a load with the requests of a web shop. 60 % read a session, and count as OpGet. The others count as OpPut.
// o must be the options of a job with sessions.
func NewShop(db Redis, o Options) *Load {
	o.Workload = Workload{Name: "shop", Distribution: keys.Uniform, shares: [ops]float64{OpGet: 0.6, OpPut: 0.4}}
	return newLoad(o, func(ctx context.Context, c *caller, op Op, i uint64) error {
		call := &jobCall{db, c, i, keyName(c.opts.Prefix, i)}
		switch op {
		case OpGet:
			return readSession(ctx, call)
		case OpPut:
			return writeForShop(ctx, call)
		case opClean:
			return deleteSession(ctx, call)
		default:
			return saveSession(ctx, call)
		}
	})
}

// writeForShop sends a random write. Of eight, three extend a session, three save one, and one each changes a rate limit and a cart.
func writeForShop(ctx context.Context, c *jobCall) error {
	switch n := c.caller.random.IntN(8); {
	case n < 3:
		return extendSession(ctx, c)
	case n < 6:
		return saveSession(ctx, c)
	case n < 7:
		c.key = keyName("bench:limit:", c.number%shopLimits)
		return count(ctx, c)
	}
	c.key = keyName("bench:cart:", c.number%shopCarts)
	_, err := c.increment(ctx, 1, "HINCRBY", c.key, c.caller.random.IntN(maxCartItems), 1)
	return err
}
