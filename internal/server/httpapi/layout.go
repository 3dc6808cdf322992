package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

const (
	layoutPath = "/v1/layout"

	// maxProgressAsks limits the requests to other nodes about their progress that run at the same
	// time, for all clients together. Further ones wait, until their time limit.
	maxProgressAsks = 16

	// progressTime is the default time for the answers of other nodes. People wait for it.
	progressTime = time.Second

	// maxProgress limits the answer of a node, in bytes. It is enough for id.MaxMembers.
	maxProgress = 1 << 20
)

// layout answers GET /v1/layout. With ?own=true it answers with what this node knows. Otherwise it
// also asks the nodes that the cluster waits for how far they are, and with ?all=true all owners for their health.
func (s *Server) layout(w http.ResponseWriter, r *http.Request) {
	q, err := parseAsk(r.URL.RawQuery, progressTime, "all", "own", "timeout")
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGet, err))
		return
	}
	st := s.Backend.Status()
	out := nodestatus.ProgressOf(&st, operator.Waits(&st), operator.Stopping(&st, time.Duration(time.Now().UnixNano())), time.UTC)
	out.Advice = operator.Advice(&st)
	if !q.own {
		ctx, cancel := context.WithTimeout(r.Context(), q.timeout)
		defer cancel()
		s.askProgress(ctx, &st, &out, nodeQuery{timeout: q.timeout, requestID: w.Header().Get(HeaderRequestID)})
		if q.all {
			s.askHealth(ctx, &st, out.Nodes)
		}
	}
	s.writeJSON(w, http.StatusOK, out)
}

// askProgress asks the nodes that the cluster waits for, except for dead ones, and adds what they
// say about themselves. If a node does not answer, its numbers are missing.
func (s *Server) askProgress(ctx context.Context, st *telemetry.ClusterStatus, out *nodestatus.Progress, q nodeQuery) {
	var asked sync.WaitGroup
	for i := range out.WaitsFor {
		wait := &out.WaitsFor[i]
		at := slices.IndexFunc(st.Members, func(m telemetry.MemberStatus) bool { return string(m.ID) == wait.Node })
		if at < 0 || st.Members[at].ID == st.Self || st.Members[at].Status == core.Dead {
			continue
		}
		asked.Go(func() {
			if s.progressAsks.Acquire(ctx, 1) != nil {
				return
			}
			defer s.progressAsks.Release(1)
			var said nodestatus.Progress
			if s.ask(ctx, st.Members[at].Addr, layoutPath, q, maxProgress, &said) == nil {
				addOwn(&out.Nodes[at], wait, &said)
			}
		})
	}
	asked.Wait()
}

// askHealth asks all nodes with partitions for their health, dead ones too. So it finds a node that has just started with an
// empty disk, of which gossip has not told this node yet.
func (s *Server) askHealth(ctx context.Context, st *telemetry.ClusterStatus, nodes []nodestatus.Node) {
	var asked sync.WaitGroup
	for i := range nodes {
		node := &nodes[i]
		if node.Partitions == 0 {
			continue
		}
		if node.ID == string(st.Self) {
			node.Health = s.healthOf(st).Status
			continue
		}
		node.Health = "silent"
		asked.Go(func() {
			if s.progressAsks.Acquire(ctx, 1) != nil {
				return
			}
			defer s.progressAsks.Release(1)
			var said healthJSON
			a, err := s.Peers.Do(ctx, &nodehttp.Request{Addr: st.Members[i].Addr, Path: "/health"}, maxProgress)
			if err == nil && json.Unmarshal(a.Body, &said) == nil && said.Node == node.ID {
				// A refill lasts until this node knows of its end, because it would refuse --may-stop until then.
				node.Health, node.Refill = said.Status, cmp.Or(said.Refill, node.Refill)
			}
		})
	}
	asked.Wait()
}

// addOwn adds what a node has said about itself.
func addOwn(node *nodestatus.Node, wait *nodestatus.Wait, said *nodestatus.Progress) {
	for i := range said.Nodes {
		if n := &said.Nodes[i]; n.ID == node.ID {
			node.Copying, node.Left, node.Delivered = n.Copying, n.Left, n.Delivered
		}
	}
	for _, w := range said.WaitsFor {
		if w.Node == node.ID {
			wait.Why = w.Why
		}
	}
}
