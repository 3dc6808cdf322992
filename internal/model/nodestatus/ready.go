package nodestatus

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// WhyNotFilled says what a node's new disk must still copy before a rolling restart may continue, or returns "". A readiness probe
// also takes the node away from clients, so the result is "" unless another node has copied more.
func WhyNotFilled(st *telemetry.ClusterStatus) string {
	self := st.Member(st.Self)
	if self == nil {
		return ""
	}
	isFilled := func(m telemetry.MemberStatus) bool {
		ownsIn := func(dc core.Datacentre) bool { return dc.Layouts.HasPartitions(m.ID) }
		owns := st.Layouts.HasPartitions(m.ID) || slices.ContainsFunc(st.OtherDatacentres, ownsIn)
		return owns && m.Status != core.Dead && !m.Fill.IsFilling()
	}
	// Guarded keys can wait for an operator. A datacentre that has all ordinary keys must keep its clients meanwhile.
	isComplete := func(m telemetry.MemberStatus) bool {
		return isFilled(m) && m.HomeID == self.HomeID && !lacksGuardedKeys(st, &m)
	}
	switch {
	case self.Fill.IsFilling() && slices.ContainsFunc(st.Members, isFilled):
		return "this node " + RefillOf(self).Doing()
	case lacksGuardedKeys(st, self) && slices.ContainsFunc(st.Members, isComplete):
		return "this node has not finished copying its guarded keys; 'dynamo layout' says what it waits for"
	}
	return ""
}

// lacksGuardedKeys reports whether a member owns guarded keys with a disk that it has lost. Having copied them is not enough: its copies
// count only when the cluster has decided that the change of owners is over.
func lacksGuardedKeys(st *telemetry.ClusterStatus, m *telemetry.MemberStatus) bool {
	if st.Guard == nil {
		return false
	}
	disk := st.Guard.Live[0].DiskOf(m.ID)
	return disk.Instance != 0 && !st.HasDisk(disk)
}
