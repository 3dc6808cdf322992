package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// An attempt that is interrupted releases its keys without waiting for its other requests. If a hold or a reservation came after the
// release, nobody would end it, and all requests for the key would wait until it counts as abandoned. So the attempt's node
// holds the release back until these requests have ended.

// attemptAt is an attempt at one of its keys.
type attemptAt struct {
	attempt  uint64
	position ring.Position // two keys with the same one only make a release wait for both
}

func (r *request) attemptAt() attemptAt { return attemptAt{r.Guarded.Step.ID, r.Key.Position()} }

// countStep counts the start (1) or the end (-1) of a request, if it may hold or reserve its key.
func (r *request) countStep(change int) {
	if step := r.Guarded.Step; step == nil || step.CleansUp() {
		return
	}
	at := r.attemptAt()
	r.m.openSteps[at] += change
	if r.m.openSteps[at] == 0 {
		delete(r.m.openSteps, at)
	}
}

// wouldOvertake reports whether the request is a release whose attempt has an earlier request for the key that has not ended.
func (r *request) wouldOvertake() bool {
	return r.Guarded.Step.Is(clientop.ReleaseStep) && r.m.openSteps[r.attemptAt()] > 0
}
