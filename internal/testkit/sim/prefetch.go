package sim

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// modeTime is how long a node stays in one core.PrefetchMode.
const modeTime = 3 * time.Second

// drawPrefetches gives a third of the runs nodes that prefetch.
func (p *Plan) drawPrefetches(rng *rand.Rand) {
	if rng.IntN(3) == 0 {
		p.PrefetchTime = pick(rng, 200*time.Microsecond, 2*time.Millisecond)
	}
}

// prefetched is the input that tells a shard that a prefetch has ended.
type prefetched struct{ job core.PrefetchJob }

// String leaves out the addresses of the job's functions, which differ between builds.
func (prefetched) String() string { return "job" }

// prefetchMode returns the present mode of a node. It changes often, because work must also go on after such a change.
func (w *world) prefetchMode(p *process) core.PrefetchMode {
	if w.plan.PrefetchTime == 0 {
		return core.PrefetchNothing
	}
	modes := [...]core.PrefetchMode{core.PrefetchAll, core.PrefetchNothing, core.PrefetchAll, core.PrefetchBackground}
	return modes[(int(w.now/modeTime)+p.index)%len(modes)]
}

// beginPrefetches lets the jobs of a drain end in a random order. They need not read, because a prefetch has no result. The
// prefetch for a message only delays it, which the network does too.
func (w *world) beginPrefetches(p *process, l *loop) {
	for _, job := range l.out.Prefetches {
		takes := time.Duration(w.rng.ExpFloat64() * float64(w.plan.PrefetchTime))
		w.inProcess(p, w.now+takes, func() { w.input(p, l.index, prefetched{job}) })
	}
}
