package nodestatus

import "cmp"

// Home returns the datacentre whose replicas answer the member's requests.
func (m *Member) Home() string { return cmp.Or(m.UsesDatacentre, m.Datacentre) }

// Home returns the datacentre whose replicas answer this node's requests, or "" if all nodes share one set of replicas.
func (st *Status) Home() (name string) {
	owned := 0
	for i := range st.Members {
		m := &st.Members[i]
		owned += m.Partitions
		if m.ID == st.Node {
			name = m.Home()
		}
	}
	hasQuorumEach := st.Availability != nil && st.Availability.Each != nil
	exceedsLayout := owned > st.Layout.Partitions*st.Layout.Replicas // for nodes that do not serve
	if !hasQuorumEach && !exceedsLayout {
		return ""
	}
	return name
}
