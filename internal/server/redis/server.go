package redis

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
	"github.com/dynamo-kv/dynamo/internal/server/redis/pubsub"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// Options has the options of a Server.
type Options struct {
	Backend     rules.Pipeline
	Runner      *runner.Runner // of the node; it executes the commands for guarded keys, and transactions and scripts
	Peers       pubsub.Peers
	Cluster     Cluster      // nil: PUBLISH, PUBSUB and CLIENT LIST know only the clients of this node
	ScriptPeers script.Peers // nil: scripts are not fetched from other nodes
	Sentinel    SentinelOptions
	Pollers     *poll.Group // read the connections, and must then process the Backend's queues; nil: a goroutine reads each
	Limits      rules.Limits
	Budget      *rules.Budget                  // the node's memory for requests; may be nil
	Tracer      rules.Tracer                   // nil: no traces
	Top         *top.Recorder                  // counts the commands, and has the slow ones; may be nil
	Users       *users.Guard                   // nil: clients may do everything
	Connections rules.Connections              // may be nil
	Version     string                         // of the program
	InMemory    bool                           // the node keeps no data on its disk
	MaxMemory   int64                          // for the data of such a node, in bytes; 0: no limit
	StoredBytes func() int64                   // how much of MaxMemory is taken
	StoredKeys  func() []telemetry.KeyEstimate // estimates the keys that this node stores, by database; nil: they are not known
	SincePause  rules.SincePause               // may be nil
	Logger      *slog.Logger
	MaxClients  int // the connections that the node accepts, for INFO
	// LatestStandstill may be nil.
	LatestStandstill rules.LatestStandstill
	// Database0 returns what clients get as database 0, if the node knows that; nil: ordinary keys. All other options have the
	// numbers of the stored databases.
	Database0 func() (meaning decision.Meaning, known bool)
	// LocalConditions lets ordinary keys take NX, XX and scripts, and sends all their writes to the first live owner of their key.
	LocalConditions bool
	// Unordered has the guarded databases in which a command waits only for earlier ones with a common key.
	Unordered []kvstore.Database
}

// Server serves clients of Redis. It is safe for concurrent use.
type Server struct {
	Options
	began time.Time

	catalogue catalogue
	refusals  refusalCounts
	waits     orderWaits
	broker    *pubsub.Broker
	failover  *failover
	scripts   *script.Engine
	fetcher   *script.Fetcher
	needs     needs
	conns     *frame.Server
	buffers   buffers
	open      rules.Sessions[*session]
	lastID    atomic.Int64 // of a session
	commands  atomic.Uint64
	lookups   lookups
	// peakMemory is the highest used_memory that INFO has shown.
	peakMemory atomic.Int64
	memory     *rules.Memory // of running commands and unsent replies
	arriving   *rules.Memory // of large commands that are being read, and of large transactions before EXEC
	lists      *semaphore.Weighted
	bookmarks  bookmarks
	flushes    [kvstore.MaxDatabase + 1]flushQueue // by database

	sentinelConns *frame.Server       // of the Sentinel port
	sentinelTable map[string]*command // its commands

	stop       context.CancelFunc // ends the goroutines that New has started, and closes stopped
	stopped    <-chan struct{}    // ends the pauses of commands that try again
	background sync.WaitGroup     // the goroutines that New has started, and those that close connections
}

// New returns a Server.
func New(o Options) *Server {
	if !o.InMemory { // other engines ignore the setting, so tools must not see a limit
		o.MaxMemory = 0
	}
	s := &Server{Options: o, began: time.Now(), lists: semaphore.NewWeighted(maxLists), needs: newNeeds()}
	s.memory = o.Budget.NewMemory(rules.MaxHeldBytes)
	s.arriving = o.Budget.NewMemory(rules.MaxHeldBytes)
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.stopped = ctx.Done()
	s.catalogue = newCatalogue()
	s.scripts = script.NewEngine(s.catalogue.specs)
	s.fetcher = script.NewFetcher(s.scripts, o.ScriptPeers)
	s.background.Go(func() { s.fetcher.Serve(ctx) })
	s.conns = frame.NewAsyncServer(s.serve)
	s.sentinelConns = frame.NewAsyncServer(func(conn net.Conn, ended func()) { s.serveAt(true, conn, ended) })
	s.sentinelTable = s.catalogue.newSentinelTable()
	s.broker = pubsub.NewBroker(o.Peers, o.Logger)
	s.lastID.Store(randomClientID())
	if o.Cluster != nil {
		s.background.Go(func() { s.broker.Exchange(ctx, o.Cluster) })
		s.background.Go(func() { o.Cluster.AnswerClientsAsks(ctx, s.answerClientsAsk) })
	}
	s.failover = &failover{server: s}
	if o.Sentinel.Gossip != nil {
		s.background.Go(func() { s.failover.run(ctx) })
	}
	if o.Users != nil {
		s.background.Go(func() { s.watchRights(ctx) })
	}
	return s
}

// Serve serves the connections that ln accepts, until Close or until ln is closed.
func (s *Server) Serve(ln net.Listener) error { return s.conns.Serve(ln) }

// Leave ends each connection as soon as it has answered the commands that it has begun, because the node stops. It does not wait.
func (s *Server) Leave() {
	for _, t := range s.open.Leave() {
		t.leave()
	}
}

// Close closes all connections and waits for their goroutines. The backend must have answered all requests, and Runner must be stopped.
func (s *Server) Close() {
	s.stop()
	s.conns.Close()
	s.sentinelConns.Close()
	s.broker.Close()
	s.background.Wait()
}

// ChannelStats returns the figures of publish and subscribe.
func (s *Server) ChannelStats() pubsub.Stats { return s.broker.Stats() }
