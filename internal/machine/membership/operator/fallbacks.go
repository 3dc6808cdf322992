package operator

import (
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// setFallbacks changes the limit of fallbacks in this datacentre. The caller has checked that all members read such layouts.
func (a *applier) setFallbacks() {
	limit := a.change.Fallbacks
	if limit < 0 || limit > ring.MaxFallbacks {
		a.refuse("%d fallbacks; 1 to %d are allowed, or all", limit, ring.MaxFallbacks)
		return
	}
	a.state.Fallbacks = a.state.Fallbacks.WithLimit(limit)
	if limit != ring.AllFallbacks {
		a.note("a write will need %d of the %d nodes that may store its key", a.st.Quorums.W, min(a.layout.OwnerCount()+limit, len(a.layout.Members())))
	}
	for i := range a.st.OtherDatacentres {
		if s := &a.st.OtherDatacentres[i]; s.Decisions.Fallbacks.Limit != limit {
			a.note("datacentre %s keeps its own setting; repeat this command at one of its nodes", s.Name())
		}
	}
}
