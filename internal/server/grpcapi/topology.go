package grpcapi

import (
	"bytes"
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// Topology handles a unary call.
func (s *Service) Topology(ctx context.Context, _ *dynamov1.TopologyRequest) (*dynamov1.TopologyReply, error) {
	defer s.markIdle(s.markBusy(ctx))
	st := s.Backend.Status()
	if st.Layouts.Reading() == nil {
		return nil, status.Error(codes.Unavailable, "the node is not ready; it waits for "+st.WaitsFor)
	}
	return topologyOf(st), nil
}

// Watch sends the topology as soon as there is one, and again after each change, until the
// client or the node ends the call.
func (s *Service) Watch(_ *dynamov1.TopologyRequest, stream grpc.ServerStreamingServer[dynamov1.TopologyReply]) error {
	s.markIdle(s.markBusy(stream.Context())) // marks the connection as one of a client, without a request
	var sent []byte
	var sentStatus telemetry.ClusterStatus // the status that sent was made from
	access := s.sessionOf(stream.Context())
	for {
		if err := checkCall(stream.Context(), access, dynamov1.KV_Watch_FullMethodName, usedKeys{}); err != nil {
			return refusal(clientop.OpGet, err).status()
		}
		changed := s.Backend.Changed()
		st := s.Backend.Status()
		if st.Draining { // the client then follows another datacentre
			return status.Error(codes.Unavailable, "the node's datacentre is leaving; use another datacentre")
		}
		// Under load the status changes thousands of times a second. Most of these changes
		// do not affect the topology, which is large.
		if st.Layouts.Reading() != nil && !sameTopology(&st, &sentStatus) {
			sentStatus = st
			b, err := topologyOf(st).MarshalVT()
			if err != nil {
				return err
			}
			if !bytes.Equal(b, sent) {
				if err := stream.SendMsg(frame.Of(b)); err != nil {
					return err
				}
				sent = b
			}
		}
		select {
		case <-changed:
		case <-s.Stopping:
			return status.Error(codes.Unavailable, "the node is stopping; use another node")
		case <-stream.Context().Done():
			return status.FromContextError(stream.Context().Err()).Err()
		}
	}
}

// sameTopology reports whether two statuses of a node have the same topology. It may return
// false for equal topologies.
func sameTopology(a, b *telemetry.ClusterStatus) bool {
	return a.Cluster == b.Cluster && a.DiskHangs == b.DiskHangs && a.Decisions.Home == b.Decisions.Home && slices.Equal(a.Layouts.Live, b.Layouts.Live) &&
		a.Layouts.Reading() == b.Layouts.Reading() &&
		slices.EqualFunc(a.Members, b.Members, func(a, b telemetry.MemberStatus) bool {
			return a.ID == b.ID && a.Addr == b.Addr && a.Zone == b.Zone && a.Datacentre == b.Datacentre && a.HomeID == b.HomeID &&
				(a.State == core.Left) == (b.State == core.Left) && a.Status == b.Status
		})
}

// topologyOf returns the topology for clients. The status must have a layout. Equal
// statuses give equal bytes.
func topologyOf(st telemetry.ClusterStatus) *dynamov1.TopologyReply {
	l := st.Layouts.Reading()
	out := &dynamov1.TopologyReply{
		Cluster:    st.Cluster,
		Layout:     st.Layouts.Newest().Name().Number,
		Partitions: uint32(l.Partitions()),
		Replicas:   uint32(l.Replicas()),
		Width:      uint32(l.OwnerCount()),
		Owners:     make([]uint32, 0, l.Partitions()*l.OwnerCount()),
		Datacentre: st.Decisions.Home,
	}
	indexes := make(map[id.Node]uint32, len(st.Members))
	add := func(n *dynamov1.TopologyNode) uint32 {
		index := uint32(len(out.Nodes))
		indexes[id.Node(n.Id)] = index
		out.Nodes = append(out.Nodes, n)
		return index
	}
	self := st.Member(st.Self)
	for i := range st.Members {
		if m := &st.Members[i]; m.State != core.Left {
			add(&dynamov1.TopologyNode{
				Id: string(m.ID), Address: m.Addr, Zone: m.Zone, Health: healthOf(&st, m),
				Datacentre: servedBy(m, self, st.Decisions.Home),
			})
		}
	}
	for p := range l.Partitions() {
		for _, owner := range l.Owners(ring.Partition(p)) {
			index, ok := indexes[owner]
			if !ok { // this node has no record of the owner yet
				index = add(&dynamov1.TopologyNode{Id: string(owner)})
			}
			out.Owners = append(out.Owners, index)
		}
	}
	return out
}

// servedBy returns the datacentre whose copies a member serves, or nothing if all datacentres share their
// copies. own is the datacentre of this node, self.
func servedBy(m, self *telemetry.MemberStatus, own string) string {
	if self == nil || m.HomeID == self.HomeID {
		return own
	}
	return m.Datacentre
}

func healthOf(st *telemetry.ClusterStatus, m *telemetry.MemberStatus) dynamov1.NodeHealth {
	s := core.Alive
	switch {
	case m.ID != st.Self:
		s = m.Status
	case st.DiskHangs:
		s = core.Dead
	}
	return dynamov1.NodeHealth(s) // the numbers are the same
}
