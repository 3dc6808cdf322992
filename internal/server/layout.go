package server

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/nodestatus"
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
// also asks the nodes that the cluster waits for how far they are.
func (s *Server) layout(w http.ResponseWriter, r *http.Request) {
	own, timeout, err := parseAsk(r.URL.RawQuery, progressTime)
	if err != nil {
		s.fail(w, r, refusal(core.OpGet, err))
		return
	}
	st := s.Backend.Status()
	out := nodestatus.ProgressOf(&st, operator.Waits(&st), operator.Stopping(&st, time.Duration(time.Now().UnixNano())), time.UTC)
	if !own {
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		s.askProgress(ctx, &st, &out, nodeQuery{timeout: timeout, requestID: w.Header().Get(HeaderRequestID)})
	}
	s.writeJSON(w, http.StatusOK, out)
}

// askProgress asks the nodes that the cluster waits for, except for dead ones, and adds what they
// say about themselves. If a node does not answer, its numbers are missing.
func (s *Server) askProgress(ctx context.Context, st *core.ClusterStatus, out *nodestatus.Progress, q nodeQuery) {
	var asked sync.WaitGroup
	for i := range out.WaitsFor {
		wait := &out.WaitsFor[i]
		at := slices.IndexFunc(st.Members, func(m core.MemberStatus) bool { return string(m.ID) == wait.Node })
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
