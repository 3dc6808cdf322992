package httpapi

import (
	"context"
	"net/http"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// peerStatus has the fields of the status that a node collects from others. It has no members, so that all answers together
// grow only in proportion to the cluster.
type peerStatus struct {
	Node               string                         `json:"node"`
	Forgetting         nodestatus.Forgetting          `json:"forgetting"`
	ClientCertificates []nodestatus.ClientCertificate `json:"client_certificates,omitempty"`
	RedisRefusals      []nodestatus.RedisRefusal      `json:"redis_refusals,omitempty"`
	RedisOrderWaits    []nodestatus.RedisOrderWait    `json:"redis_order_waits,omitempty"`
}

// statusForPeer answers another node that collects the status of all members.
func (s *Server) statusForPeer(w http.ResponseWriter, _ *http.Request) {
	st := s.Describe(new(s.Backend.Status()))
	s.writeJSON(w, http.StatusOK, peerStatus{
		Node: st.Node, Forgetting: st.Forgetting, ClientCertificates: st.ClientCertificates,
		RedisRefusals: st.RedisRefusals, RedisOrderWaits: st.RedisOrderWaits,
	})
}

// addOthers adds the overdue keys, client certificates, refusals and waits of the other members to a status. It asks only those that are
// alive, because the others would delay the answer.
func (s *Server) addOthers(ctx context.Context, st *telemetry.ClusterStatus, out *nodestatus.Status, q nodeQuery) {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	var asked sync.WaitGroup
	answers := make([]peerStatus, len(st.Members))
	for i := range st.Members {
		if m := &st.Members[i]; m.ID != st.Self && m.Status == core.Alive {
			asked.Go(func() { answers[i] = s.askStatus(ctx, m.Addr, q) })
		}
	}
	asked.Wait()
	for i, said := range answers {
		switch m := &st.Members[i]; {
		case said.Node == string(m.ID):
			if said.Forgetting.Overdue.IsOlder(out.Forgetting.Overdue) {
				out.Forgetting.Overdue = said.Forgetting.Overdue
			}
			out.ClientCertificates = append(out.ClientCertificates, said.ClientCertificates...)
			out.RedisRefusals = append(out.RedisRefusals, said.RedisRefusals...)
			out.RedisOrderWaits = append(out.RedisOrderWaits, said.RedisOrderWaits...)
		case m.ID != st.Self && m.State != core.Left:
			out.Unanswered = append(out.Unanswered, string(m.ID))
		}
	}
	out.ClientCertificates = nodestatus.FirstToExpire(out.ClientCertificates)
	out.RedisRefusals = nodestatus.MergeRefusals(out.RedisRefusals)
	out.RedisOrderWaits = nodestatus.LatestOrderWaits(out.RedisOrderWaits)
}

// askStatus returns the answer of the node at an address, or the zero value if there is none.
func (s *Server) askStatus(ctx context.Context, addr string, q nodeQuery) (said peerStatus) {
	if s.progressAsks.Acquire(ctx, 1) != nil {
		return peerStatus{}
	}
	defer s.progressAsks.Release(1)
	if s.ask(ctx, addr, statusPath, q, maxProgress, &said) != nil {
		return peerStatus{}
	}
	return said
}
