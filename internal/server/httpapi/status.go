package httpapi

import (
	"cmp"
	"maps"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// status answers GET /v1/status. With ?all=true it also asks the other members. It ignores unknown parameters, as all
// releases do.
func (s *Server) status(w http.ResponseWriter, r *http.Request) {
	known := r.URL.Query()
	maps.DeleteFunc(known, func(name string, _ []string) bool { return name != "all" && name != "timeout" })
	q, err := parseAsk(known.Encode(), progressTime, "all", "timeout")
	if err != nil {
		s.fail(w, r, refusal(core.OpGet, err))
		return
	}
	st := s.Backend.Status()
	out := s.statusOf(&st)
	out.Availability = nodestatus.AvailabilityOf(&st, s.Policy)
	if q.all {
		s.addOthers(r.Context(), &st, &out, nodeQuery{timeout: q.timeout, requestID: w.Header().Get(HeaderRequestID)})
	}
	s.writeJSON(w, http.StatusOK, out)
}

// statusOf returns the status with all that its notes need.
func (s *Server) statusOf(st *core.ClusterStatus) nodestatus.Status {
	out := nodestatus.Of(*st, time.UTC)
	out.Advice, out.TLS, out.UsersFault = operator.Advice(st), s.TLS(), s.Users.Fault()
	out.ClientCertificates, out.SetAside = s.ClientCertificates(), s.SetAside()
	out.Disk = s.Top.Disk()
	out.RedisRefusals = s.RedisRefusals()
	out.RedisOrderWaits = s.RedisOrderWaits()
	out.SentinelSwitches = s.SentinelSwitches()
	out.NotJoined = cmp.Or(out.NotJoined, s.SeedFault())
	return out
}

func isRead(method string) bool { return method == http.MethodGet || method == http.MethodHead }
