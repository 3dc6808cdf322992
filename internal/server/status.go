package server

import (
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/nodestatus"
)

func (s *Server) status(w http.ResponseWriter, r *http.Request) {
	st := s.Backend.Status()
	out := s.statusOf(&st)
	out.Availability = nodestatus.AvailabilityOf(&st, s.Policy)
	s.writeJSON(w, http.StatusOK, out)
}

// statusOf returns the status with all that its notes need.
func (s *Server) statusOf(st *core.ClusterStatus) nodestatus.Status {
	out := nodestatus.Of(*st, time.UTC)
	out.Advice, out.TLS = adviceOf(st), s.TLS()
	return out
}

func adviceOf(st *core.ClusterStatus) nodestatus.Advice {
	return nodestatus.AdviceOf(st, func(c *core.Change) bool {
		_, _, refusal := operator.Apply(st, time.Duration(time.Now().UnixNano()), c, st.Decisions)
		return refusal == ""
	})
}

func isRead(method string) bool { return method == http.MethodGet || method == http.MethodHead }
