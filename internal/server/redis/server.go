package redis

import (
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/frame"
	"github.com/dynamo-kv/dynamo/internal/rules"
	"github.com/dynamo-kv/dynamo/internal/users"
)

// Backend executes the requests of commands.
type Backend interface {
	rules.Backend
	// Enqueue queues q, which Process executes like Do. It passes the reply to to, before it returns or later.
	Enqueue(q *core.Request, timeout time.Duration, to core.ResultReceiver)
	// Process executes what Enqueue has queued.
	Process()
}

// Connections gets the start and end of the requests on a connection, by its remote address. A connection without
// requests may be closed to accept another one.
type Connections interface {
	BeginRequest(from net.Addr)
	EndRequest(from net.Addr)
}

// Options has the options of a Server.
type Options struct {
	Backend     Backend
	Limits      rules.Limits
	Tracer      rules.Tracer  // nil: no traces
	Users       *users.Guard  // nil: clients may do everything
	Connections Connections   // may be nil
	Version     string        // of the program
	InMemory    bool          // the node keeps no data on its disk
	MaxMemory   int64         // for the data of such a node, in bytes; 0: no limit
	StoredKeys  func() uint64 // estimates the keys that this node stores; nil: they are not known
	Logger      *slog.Logger
}

// Server serves clients of Redis. It is safe for concurrent use.
type Server struct {
	backend     Backend
	limits      rules.Limits
	tracer      rules.Tracer // nil if requests are not traced
	users       *users.Guard // nil if there are no users
	connections Connections  // may be nil
	version     string
	inMemory    bool
	maxMemory   int64
	storedKeys  func() uint64 // may be nil
	logger      *slog.Logger
	began       time.Time

	table     map[string]*command
	needs     needs
	conns     *frame.Server // connections that begin with a command in RESP
	texts     *frame.Server // connections that may also send lines of text
	open      sessions
	lastID    atomic.Int64 // of a session
	commands  atomic.Uint64
	held      atomic.Int64 // see maxHeldBytes
	lists     *semaphore.Weighted
	bookmarks bookmarks
	previous  atomic.Bool // returnsPrevious is true, and stays so
}

// New returns a Server.
func New(o Options) *Server {
	s := &Server{
		backend: o.Backend, limits: o.Limits, tracer: o.Tracer, users: o.Users, connections: o.Connections,
		version: o.Version, inMemory: o.InMemory, maxMemory: o.MaxMemory, logger: o.Logger, began: time.Now(), lists: semaphore.NewWeighted(maxLists),
		storedKeys: o.StoredKeys, table: newTable(), needs: newNeeds(), open: sessions{all: map[*session]struct{}{}},
	}
	s.conns = frame.NewServer(func(c net.Conn) { s.serve(c, false) })
	s.texts = frame.NewServer(func(c net.Conn) { s.serve(c, true) })
	return s
}

// Serve serves the connections that ln accepts, until Close or until ln is closed.
func (s *Server) Serve(ln net.Listener) error { return s.conns.Serve(ln) }

// ServeText is Serve for an address that only clients of Redis use. They may also send lines of text as commands.
func (s *Server) ServeText(ln net.Listener) error { return s.texts.Serve(ln) }

// Leave ends each connection as soon as none of its commands runs, because the node stops. It does not wait.
func (s *Server) Leave() {
	for _, t := range s.open.leave() {
		t.leave()
	}
}

// Close closes all connections and waits for their goroutines. The backend must have answered all requests.
func (s *Server) Close() {
	s.conns.Close()
	s.texts.Close()
}

// returnsPrevious reports whether the members have agreed on a format in which a write returns what it has replaced. DEL
// must also work without that, while nodes are upgraded.
func (s *Server) returnsPrevious() bool {
	if !s.previous.Load() && core.Format(s.backend.Status().Decisions.Format) >= core.FormatTypes {
		s.previous.Store(true)
	}
	return s.previous.Load()
}

// reserve reserves memory and reports whether there was enough. own is what the session already has. After the
// reservation at least as much must be left for others, so clients that do not read their replies cannot block them.
func (s *Server) reserve(own, n int64) bool {
	if left := maxHeldBytes - s.held.Add(n); left < own {
		s.held.Add(-n)
		return false
	}
	return true
}

// sessions has all open sessions.
type sessions struct {
	mu      sync.Mutex // guards the fields below
	all     map[*session]struct{}
	leaving bool
}

// add adds a session. It returns false if the node stops.
func (o *sessions) add(t *session) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all[t] = struct{}{}
	return !o.leaving
}

func (o *sessions) remove(t *session) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.all, t)
}

// leave refuses further sessions, and returns the present ones.
func (o *sessions) leave() []*session {
	o.mu.Lock()
	o.leaving = true
	o.mu.Unlock()
	return o.list()
}

func (o *sessions) list() []*session {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := make([]*session, 0, len(o.all))
	for t := range o.all {
		out = append(out, t)
	}
	return out
}
