package sim

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// listChecker checks that enough filled owners have answered each list and range that passes as complete. resultChecker
// checks that such a list has the earlier writes, and availabilityChecker that it does not fail needlessly.
type listChecker struct{ *facts }

func (c listChecker) observe(e event) {
	if e, ok := e.(answered); ok && e.attempt.operation.op == clientop.OpList && succeeded(e.result) {
		c.checkComplete(e.by, e.attempt.operation, e.result)
	}
}

func (c listChecker) checkComplete(p *process, o *operation, r *clientop.Result) {
	if r.Incomplete && !o.mustBeComplete() {
		return
	}
	// The node may have got another layout since it has counted the answers.
	need := c.plan.N
	for _, v := range append(p.viewsSince(o.began), p.view) {
		if v != nil && v.ReadLayout() != nil {
			need = min(need, enoughOwners(v.ReadLayout().OwnerCount(), c.plan.W))
		}
	}
	if owners := r.Acknowledged - r.Fallbacks; r.Incomplete || owners < need {
		c.fail("complete list", "%v answers a list with %s from %d owners and %d fallbacks, incomplete: %v; it needs %d filled owners",
			p.id, o.key.key, owners, r.Fallbacks, r.Incomplete, need)
	}
}

// enoughOwners returns how many of n owners a complete list needs, as docs/guarantees.md says.
func enoughOwners(n, w int) int {
	if w == 1 && n > 2 {
		return n - 1
	}
	return n - min(w, n) + 1
}

// mustBeComplete reports whether the operation is a list or range whose client has not accepted that it may lack keys.
func (o *operation) mustBeComplete() bool {
	acceptsGaps := o.options.Partial || o.options.Quorum == clientop.QuorumSloppy && !o.options.ForWrite
	return o.op == clientop.OpList && !acceptsGaps
}

// needsOwners reports whether fallbacks cannot vote for the operation.
func (o *operation) needsOwners() bool { return o.strict || o.mustBeComplete() }
