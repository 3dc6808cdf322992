package httpjson

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// The paths for the messages between nodes.
const (
	HelloPath     = "/rpc/hello"
	EnvelopesPath = "/rpc/envelopes"
)

// EnvelopesReply is the response to a batch. It has the numbers of delivered envelopes and
// of those whose kinds only newer nodes know.
type EnvelopesReply struct {
	Delivered int    `json:"delivered"`
	Unknown   int    `json:"unknown,omitempty"`
	Part      string `json:"part,omitempty"` // PartTaken or PartRefused, for a part
	Error     string `json:"error,omitempty"`
}

// The results for a part of a large message. If a part is refused, the message is dropped.
const (
	PartTaken   = "taken"
	PartRefused = "refused"
)

// Server receives the requests of peers. It is safe for concurrent use.
type Server struct {
	t      *transport.Transport
	bodies Bodies
	fail   Failer
	logger *slog.Logger

	mu      sync.RWMutex
	closed  bool
	inbound sync.WaitGroup // batches that are being received; Add needs mu
}

// NewServer returns a server whose Routes pass the messages of peers to t.
func NewServer(t *transport.Transport, logger *slog.Logger) *Server {
	return &Server{
		t: t, bodies: NewBodies(transport.Silence), logger: logger,
		fail: FailAs(func(message string) any { return EnvelopesReply{Error: message} }, logger),
	}
}

// connected is the context key for the pause count at the start of a connection.
type connected struct{}

// ConnContext stores the pause count of this process in the context of a new connection.
// The HTTP server must call it for each connection. Requests over a connection that is older
// than the latest pause are refused.
func (s *Server) ConnContext(ctx context.Context, _ net.Conn) context.Context {
	return context.WithValue(ctx, connected{}, s.t.Pauses())
}

// Routes returns the handlers for peers, by path.
func (s *Server) Routes() map[string]http.Handler {
	return map[string]http.Handler{
		HelloPath:     http.HandlerFunc(s.hello),
		EnvelopesPath: http.HandlerFunc(s.envelopes),
	}
}

// hello sends the hello to a new connection.
func (s *Server) hello(w http.ResponseWriter, r *http.Request) {
	if !CheckMethod(w, r, http.MethodGet, s.fail) {
		return
	}
	Write(w, http.StatusOK, Hello{Node: string(s.t.Self()), Protocol: protocol, Format: core.FormatNewest}, s.logger)
}

// envelopes receives a batch.
func (s *Server) envelopes(w http.ResponseWriter, r *http.Request) {
	if !CheckMethod(w, r, http.MethodPost, s.fail) {
		return
	}
	if !s.beginBatch() {
		s.fail(w, http.StatusServiceUnavailable, "this node is stopping")
		return
	}
	defer s.inbound.Done()
	raw, release, ok := s.bodies.Read(w, r, wire.MaxJSONBytes, s.fail)
	if !ok {
		return
	}
	defer release()
	if since, ok := r.Context().Value(connected{}).(uint64); !ok || since != s.t.Pauses() {
		w.Header().Set("Connection", "close")
		s.fail(w, http.StatusServiceUnavailable, fmt.Sprintf("node %s was suspended since you connected; connect again", s.t.Self()))
		return
	}
	result, answer, err := s.t.ReceiveJSON(raw, SendersOf(r.Context()), r.RemoteAddr)
	status, reply := http.StatusOK, EnvelopesReply{Delivered: result.Delivered, Unknown: result.Unknown}
	if answer != nil {
		reply.Part = PartTaken
		if answer.Refused {
			reply.Part = PartRefused
		}
	}
	if err != nil {
		status, reply.Error = http.StatusBadRequest, err.Error()
	}
	Write(w, status, reply, s.logger)
}

// beginBatch counts a batch that is about to be received. It returns false if the server is
// closed. If it returns true, the caller must call inbound.Done.
func (s *Server) beginBatch() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return false
	}
	s.inbound.Add(1)
	return true
}

// Close refuses further batches, and waits until none is being received. The HTTP server owns the
// connections.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.inbound.Wait()
}
