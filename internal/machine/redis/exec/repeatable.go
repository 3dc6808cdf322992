package exec

import (
	"math/rand/v2"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// Repeatable returns a script or transaction whose runs all get the same random numbers and the same Env.FirstRun. It serves one call.
//
// Whether a run counts can depend on what it has drawn, such as a branch with an unread key. If the next run drew again, that branch would
// take effect too rarely, and a key with a random name would never be among those that the node has read.
func (c Command) Repeatable() Command {
	apply := c.Apply
	var first struct {
		hasRun bool
		seed   uint64
		now    int64
	}
	c.Apply = func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		if !first.hasRun {
			first.hasRun = true
			first.seed = env.Random.Uint64()
			first.now = env.Now
		}
		env.setSeed(first.seed)
		env.FirstRun = first.now // Now goes on, so that a TTL does not count the time of earlier runs
		return apply(v, env)
	}
	return c
}

func (e *Env) setSeed(seed uint64) {
	e.Seed = seed
	e.Random = rand.New(rand.NewPCG(seed, seed))
}
