package server

import (
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/nodestatus"
)

func (s *Server) status(w http.ResponseWriter, r *http.Request) {
	out := nodestatus.Of(s.Backend.Status(), time.UTC)
	out.TLS = s.TLS()
	s.writeJSON(w, http.StatusOK, out)
}

func isRead(method string) bool { return method == http.MethodGet || method == http.MethodHead }
