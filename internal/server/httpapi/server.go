package httpapi

import (
	"context"
	"errors"
	"hash/maphash"
	"log/slog"
	"maps"
	"math"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/auditlog"
	"github.com/dynamo-kv/dynamo/internal/server/console"
	"github.com/dynamo-kv/dynamo/internal/server/restore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// The limits of a connection. They bound the cost of slow or hostile clients.
const (
	headerTimeout = 10 * time.Second // a header has only a few packets
	bodyTimeout   = 60 * time.Second // for the first progressBytes; see byProgress
	// writeTimeout counts from the end of the header. It includes the body, the longest
	// request, and 60 s for the response.
	writeTimeout = bodyTimeout + rules.MaxTimeout + 60*time.Second
	// maxHeader is enough for the longest context and all other headers.
	maxHeader = 2 * id.MaxContextBytes
)

// Options has the options of a Server.
type Options struct {
	Backend rules.Backend
	Limits  rules.Limits
	// Batches executes the requests of batches.
	Batches rules.Starter
	// Budget is the node's memory for requests. It may be nil.
	Budget *rules.Budget
	// Uncounted executes the requests that dynamo top leaves out. nil means Backend.
	Uncounted rules.Backend
	// Compressed, if not nil, gets the time of each step of compressing a backup. It may wait, to slow the backup down.
	Compressed func(ring.Partition, time.Duration)
	// Watches runs the watches and the reads that wait.
	Watches *rules.Watches
	// Policy says which quorums requests have by default.
	Policy nodestatus.Policy
	// Tracer starts the traces of requests. nil means no traces.
	Tracer rules.Tracer
	// Users says what clients may do. nil means that they may do everything.
	Users *users.Guard
	// Origins are those whose pages may use the API in a browser.
	Origins []string
	// Hosts are the names by which browsers may reach the node, besides IP addresses and localhost. One that begins
	// with "*." stands for all names below a domain.
	Hosts []string
	// ChecksAllHosts applies Hosts to all clients, and not only to browsers.
	ChecksAllHosts bool
	// Console is nil if the console is off.
	Console *Console
	// Top has the busiest keys and the slow requests, which Backend reports to it. nil means that there is no /v1/top.
	Top *top.Recorder
	// Peers is the client for requests to other nodes on behalf of a client.
	Peers *nodehttp.Client
	// Change changes the cluster.
	Change Changer
	// Describe returns the whole status for a result of Backend.Status. If it is nil, the status has only what follows from that result.
	Describe func(*telemetry.ClusterStatus) nodestatus.Status
	// TLS returns the state of the node's certificate. It may be nil.
	TLS func() nodestatus.TLS
	// SeedFault returns why the node cannot connect to a seed, or nothing. It may be nil.
	SeedFault func() string
	// Others has handlers for further paths, which must match exactly. One of PeerPaths that ends with a slash is the
	// beginning of others.
	Others map[string]http.Handler
	// IdleTimeout is the time after which an idle connection is closed.
	IdleTimeout time.Duration
	// ConnState is called when a connection becomes active or idle, as in http.Server. It
	// may be nil.
	ConnState func(net.Conn, http.ConnState)
	// ConnContext is called for each new connection and returns the context of its
	// requests. It may be nil.
	ConnContext func(ctx context.Context, c net.Conn) context.Context
	Logger      *slog.Logger
}

// Server answers HTTP requests. It is an http.Handler and safe for concurrent use. Serve
// runs it on a listener.
type Server struct {
	Options
	routes   map[string]route // by the results of patternOf
	paths    string           // the served paths, for the error about an unknown path
	bodies   budget
	explains *semaphore.Weighted
	http     *http.Server
	stopping atomic.Bool // set by Announce
	once     onceIDs

	// Each running request of a client holds one unit of running. Stop sets stopped and takes all units.
	running *semaphore.Weighted
	stopped atomic.Bool

	progressAsks, overviews, sizeReports *semaphore.Weighted

	codec               *backup.Codec
	frames              sync.Pool           // of *[]byte, for the frames of backups
	transfers, restores *semaphore.Weighted // see maxTransfers
	restoreTurns        restore.Turns
	audit               auditlog.Transfers

	// The values of headers that never change. A value is shown as bytes, not as a page of
	// this origin, and must not be cached.
	anything, noSniff, noStore []string
}

// New returns a server that does not listen yet.
func New(o Options) *Server {
	if o.Describe == nil {
		o.Describe = func(st *telemetry.ClusterStatus) nodestatus.Status { return operator.StatusOf(st, o.Policy, time.UTC) }
	}
	if o.TLS == nil {
		o.TLS = func() nodestatus.TLS { return nodestatus.TLS{} }
	}
	if o.SeedFault == nil {
		o.SeedFault = func() string { return "" }
	}
	s := &Server{
		Options: o, bodies: newBudget(o.Budget), explains: semaphore.NewWeighted(maxExplains), progressAsks: semaphore.NewWeighted(maxProgressAsks),
		codec: backup.NewPacedCodec(maxTransferBytes, o.Compressed), transfers: semaphore.NewWeighted(maxTransfers), restores: semaphore.NewWeighted(maxTransfers),
		restoreTurns: restore.NewTurns(), once: onceIDs{seed: maphash.MakeSeed()},
		anything: []string{"application/octet-stream"}, noSniff: []string{"nosniff"}, noStore: []string{"no-store"},
		running: semaphore.NewWeighted(math.MaxInt64), overviews: semaphore.NewWeighted(maxOverviews), sizeReports: semaphore.NewWeighted(maxSizeReports),
	}
	s.routes = s.newRoutes()
	others := slices.Sorted(maps.Keys(o.Others))
	for i, path := range others {
		if strings.HasSuffix(path, "/") {
			others[i] += "{key}"
		}
	}
	if o.Console != nil {
		others = append(others, overviewPath, rightsPrefix+"{key}", contentPrefix+"{key}")
	}
	s.paths = strings.Join(append(others, "/v1/counters/{key}, /v1/sets/{key}, /v1/maps/{key}, /v1/guarded/{key}, /v1/ttl/{key}, /v1/explain/{key}, "+
		"/v1/rows/{collection}, /v1/range/{collection}, /v1/watch/{collection}, /v1/collections/{collection}, /v1/collections, /v1/keys, /v1/sizes, /v1/guarded, /v1/batch, /v1/backup, /v1/restore, /v1/status, /v1/top, /v1/layout, /v1/layout/fallbacks, /v1/layout/redis-database-0, /v1/layout/cancel, /v1/layout/accept-loss, /v1/leave, /v1/remove, /v1/replace, /v1/may-stop, /v1/openapi.json and /health"), ", ")
	s.http = &http.Server{
		Handler:           s,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       headerTimeout + bodyTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       o.IdleTimeout,
		MaxHeaderBytes:    maxHeader,
		ConnState:         o.ConnState,
		ConnContext:       withClient(o.ConnContext),
		ErrorLog:          slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug),
	}
	return s
}

// Serve accepts connections on l until Stop. Then it returns nil.
func (s *Server) Serve(l net.Listener) error {
	if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Drain refuses new requests of clients, and waits until the running ones have ended or ctx ends. The server still serves
// the other paths, over which nodes send their messages. Call Announce some time earlier, so that clients can use other nodes.
func (s *Server) Drain(ctx context.Context) {
	s.Announce()
	if !s.stopped.Swap(true) {
		_ = s.running.Acquire(ctx, math.MaxInt64) // if ctx ends, Stop waits for the requests that are left
	}
}

// Stop calls Drain, and then closes the listeners and the connections. It cuts the requests that still run when ctx ends.
func (s *Server) Stop(ctx context.Context) error {
	s.Drain(ctx)
	err := s.http.Shutdown(ctx)
	if err == nil {
		return nil
	}
	return errors.Join(err, s.http.Close())
}

// ServeHTTP answers one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer s.logPanic(w)
	w.Header()[HeaderRequestID] = requestID(r.Header)
	w.Header()["Cache-Control"] = s.noStore
	showClock(w, r)
	if _, expects := r.Header["Expect"]; expects {
		r = withContinueBody(r)
	}
	if fromBrowser(r.Header) && !s.admitBrowser(w, r) {
		return
	}
	if !s.admitHost(w, r) {
		return
	}
	if s.Console != nil && console.Serve(w, r) { // before the check of the user, because the page asks for one
		return
	}
	path := r.URL.EscapedPath()
	pattern := patternOf(path)
	if s.Users != nil && !s.admit(w, r, pattern) {
		return
	}
	if other, ok := s.Others[pattern]; ok {
		other.ServeHTTP(w, r)
		return
	}
	if path == "/health" { // also while the server is stopping
		s.serve(w, r, read(s.health))
		return
	}
	if s.stopped.Load() || !s.running.TryAcquire(1) {
		s.fail(w, r, failed(opOf(r), clientop.NotExecuted(contract.CodeStopped)))
		return
	}
	defer s.running.Release(1)
	if route, ok := s.routes[pattern]; ok {
		s.nameClient(r, pattern)
		s.serve(w, r, route)
		return
	}
	s.unknownPath(w, r)
}

// unknownPath refuses a request whose path does not exist.
func (s *Server) unknownPath(w http.ResponseWriter, r *http.Request) {
	s.fail(w, r, failure{
		status:  http.StatusNotFound,
		Code:    codeNoSuchPath,
		Message: "unknown path; use PUT, GET or DELETE /v1/kv/{key} with a percent-encoded key, " + s.paths,
	})
}
