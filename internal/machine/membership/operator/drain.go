package operator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// drain makes this datacentre refuse clients, so that a barrier can carry all its writes to the other datacentres. The caller has
// checked that all members know barriers.
func (a *applier) drain(datacentre string) {
	switch obstacle := nodestatus.DrainObstacle(a.st); {
	case datacentre != a.state.Home:
		a.refuseOtherDrain(datacentre)
	case a.state.Drain != 0:
		a.note("%s is already leaving", datacentre)
	case obstacle != "":
		a.refuse("%s", obstacle)
	default:
		a.state.Drain = a.state.Number + 1
	}
}

// refuseOtherDrain says where to ask for the drain of another datacentre.
func (a *applier) refuseOtherDrain(datacentre string) {
	dc := a.st.DatacentreNamed(datacentre)
	if dc == nil {
		a.refuse("there is no datacentre %s with its own copies", datacentre)
		return
	}
	i := slices.IndexFunc(a.st.Members, func(m telemetry.MemberStatus) bool { return m.HomeID == dc.ID && m.Status == core.Alive })
	if i < 0 {
		a.refuse("no node of %s answers, so it cannot be drained; repair the link or start its nodes, or use 'dynamo remove --datacentre %[1]s --force' if it is permanently lost", datacentre)
		return
	}
	a.refuse("the nodes of %s decide whether it leaves; ask one of them, for example at %s", datacentre, a.st.Members[i].Addr)
}

// cancelDrain lets this datacentre serve clients again.
func (a *applier) cancelDrain() {
	a.state.Drain = 0
	a.note("%s stays in the cluster, and serves clients again", a.state.Home)
}
