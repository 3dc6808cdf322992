package httpapi

import "net/http"

// Announce tells clients that the server is stopping. /health answers 503 from now on, so
// that load balancers use other nodes. Every response closes its connection, so that no
// client loses a request that it has just sent. The server still executes requests.
func (s *Server) Announce() { s.stopping.Store(true) }

// writeHeader sends the header of a response to a client.
func (s *Server) writeHeader(w http.ResponseWriter, status int) {
	if s.stopping.Load() {
		w.Header().Set("Connection", "close")
	}
	w.WriteHeader(status)
}
