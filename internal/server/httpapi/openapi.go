package httpapi

import (
	"io"
	"net/http"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/server/openapi"
)

// describe answers with the description of the API.
func (s *Server) describe(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(openapi.JSON())))
	s.writeHeader(w, http.StatusOK)
	_, _ = io.WriteString(w, openapi.JSON()) // a client that has gone needs no answer
}
