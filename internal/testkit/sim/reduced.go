package sim

import (
	"math/rand/v2"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// drawReduced lets quorums be reduced in a quarter of the runs.
func (p *Plan) drawReduced(rng *rand.Rand) {
	if rng.IntN(4) == 0 {
		p.MinR, p.MinW = pick(rng, 0, 1, 1), 1
	}
}

// isReduced reports whether a result is a success with a reduced quorum. It is outside the promises of strict
// quorums.
func isReduced(r *clientop.Result) bool {
	return succeeded(r) && r.Acknowledged < r.Required
}

// mayReduce reports whether an operation may have a reduced quorum.
func (w *facts) mayReduce(o *operation) bool {
	least := w.plan.MinW
	if o.write == nil {
		least = w.plan.MinR
	}
	kept := o.options.Quorum == clientop.QuorumStrict || o.options.Quorum == clientop.QuorumEach || o.options.Repair == clientop.RepairBlocking
	return least > 0 && o.options.R == 0 && o.options.W == 0 && !kept
}
