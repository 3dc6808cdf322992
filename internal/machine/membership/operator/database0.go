package operator

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// setDatabase0 changes the meaning of Redis database 0. The caller has checked that this hides no keys.
func (a *applier) setDatabase0() {
	present := a.state.Database0.Newer(a.st.Database0)
	wanted := a.change.Database0
	self := a.st.Member(a.st.Self)
	switch {
	case len(a.st.OtherDatacentres) > 0 && a.st.OtherDatacentres[0].ID < self.HomeID:
		a.refuse("%s is a node of %s, and the nodes of the first datacentre decide this; %s", a.st.Self, a.state.Home, a.referTo(a.st.OtherDatacentres[0].ID))
	case present.IsDecided() && present.Explicit && present.Meaning == wanted:
		a.note("Redis database 0 is already %v", wanted)
	case a.allAnswer():
		a.state.Database0 = present.Next(wanted)
	}
}

// allAnswer reports whether all members are alive. Otherwise it refuses the change.
func (a *applier) allAnswer() bool {
	for i := range a.st.Members {
		if m := &a.st.Members[i]; m.Status != core.Alive && m.State != core.Left {
			a.refuse("%s does not answer, so its Redis clients might keep the present database 0; start or remove it first", m.ID)
			return false
		}
	}
	return true
}

// noteGuardedDatabase0 says what the division into datacentres means for Redis clients with their default URL.
func (a *applier) noteGuardedDatabase0() {
	if a.st.Database0.Meaning != decision.Ordinary {
		a.note("%s", DivisionOfDatabase0)
	}
}

// DivisionOfDatabase0 says what happens to a guarded Redis database 0 when a cluster is divided into datacentres.
const DivisionOfDatabase0 = "Redis database 0 is guarded, so its commands will wait for the link between the datacentres, and during a network " +
	"partition only a side with most of the copies will serve them; Redis database 100 (redis://host/100) stays local and writable"
