package httpapi

import (
	"maps"
	"net/http"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// status answers GET /v1/status. With ?all=true it also asks the other members. It ignores unknown parameters.
func (s *Server) status(w http.ResponseWriter, r *http.Request) {
	known := r.URL.Query()
	maps.DeleteFunc(known, func(name string, _ []string) bool { return name != "all" && name != "timeout" })
	q, err := parseAsk(known.Encode(), progressTime, "all", "timeout")
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGet, err))
		return
	}
	st := s.Backend.Status()
	out := s.Describe(&st)
	if q.all {
		s.addOthers(r.Context(), &st, &out, nodeQuery{timeout: q.timeout, requestID: w.Header().Get(HeaderRequestID)})
	}
	s.writeJSON(w, http.StatusOK, out)
}

func isRead(method string) bool { return method == http.MethodGet || method == http.MethodHead }
