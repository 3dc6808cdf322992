package httpapi

import (
	"cmp"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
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
	out.Advice, out.TLS, out.UsersFault = operator.Advice(st), s.TLS(), s.Users.Fault()
	out.NotJoined = cmp.Or(out.NotJoined, s.SeedFault())
	return out
}

func isRead(method string) bool { return method == http.MethodGet || method == http.MethodHead }
