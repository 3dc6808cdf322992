package wholenode

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/host/metrics"
	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/host/tracing"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
	"github.com/dynamo-kv/dynamo/internal/net/transport/mux"
	"github.com/dynamo-kv/dynamo/internal/osutil/oserr"
	"github.com/dynamo-kv/dynamo/internal/server/grpcapi"
	"github.com/dynamo-kv/dynamo/internal/server/httpapi"
	"github.com/dynamo-kv/dynamo/internal/server/redis"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
	"github.com/dynamo-kv/dynamo/internal/server/top"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

const (
	// syncInterval is the longest time for which a write is not synced, if writes do not wait
	// for the disk.
	syncInterval = time.Second
	// LeaveTime limits the time for clients to leave after Options.StopDelay. Each answer in
	// this time tells them that their connection ends.
	LeaveTime = 800 * time.Millisecond
	// StopGrace limits the time for running requests after that.
	StopGrace = time.Second
	// closeLimit is the time after which open connections of HTTP are cut, once the runtime has answered all requests.
	closeLimit = 2 * time.Second
)

// Parts are the parts of a running node. They are complete when startParts returns them, and end
// with stop.
type Parts struct {
	Engine  storage.Engine
	Runtime *runtime.Runtime
	Peers   *Peers        // the runtime closes them
	Mux     *mux.Mux      // divides the connections of the listener by protocol
	Top     *top.Recorder // counts the requests of clients

	addr     string          // host:port at which others reach the node
	bound    string          // host:port on which the node listens
	forRedis redisAddrs      // the same of the additional ports for Redis clients
	start    uint64          // names this start
	delay    time.Duration   // for which stop still answers clients
	kept     *storage.Kept   // the tables that were kept at the start; nil: none
	pollers  *poll.Group     // read the connections of peers and of clients of Redis
	tracer   *tracing.Tracer // nil if tracing is off
	backend  backend         // executes the requests of clients
	jobs     *runner.Runner
	http     *httpapi.Server    // for clients
	console  *httpapi.Console   // nil if it is off
	grpc     *grpcapi.Service   // for clients, with gRPC and frames
	redis    *redis.Server      // for clients of Redis
	client   *nodehttp.Client   // asks other nodes
	watches  *rules.Watches     // of all clients
	leaving  chan struct{}      // closed when clients must use other nodes
	replaced chan struct{}      // closed when other parts have replaced these
	failed   chan error         // the first failure outside of the runtime
	cancel   context.CancelFunc // ends syncing, the history, the log of a refill and the checks of the certificate and the seeds
	stopped  atomic.Bool        // stop was called
	routines sync.WaitGroup     // servers, and what cancel ends
}

// startParts starts a node that listens on addr. If it fails, nothing keeps running.
func (s *Service) startParts(addr string, forRedis redisAddrs, seeds []string) (*Parts, error) {
	listener, err := s.listen(addr)
	if err != nil {
		return nil, err
	}
	p := &Parts{
		addr: reachableAddr(s.options.Advertise, s.options.Addr, listener.Addr()), bound: listener.Addr().String(),
		start: random(), delay: s.options.StopDelay,
		leaving: make(chan struct{}), replaced: make(chan struct{}), failed: make(chan error, 1),
	}
	redisPorts, err := s.openWithRedisPorts(p, forRedis, seeds)
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	s.checkCertificate(p.addr)
	s.checkAnnouncedHosts(p.announced(&s.options))
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	if s.options.Console {
		p.console = p.startConsole(ctx)
	}
	p.Top = top.NewRecorder(s.id, p.Runtime)
	p.routines.Go(func() { p.Top.Run(ctx) })
	s.serve(p, listener)
	s.serveRedisPorts(p, redisPorts)
	p.routines.Go(func() { p.reportStandstills(ctx) })
	volatile := s.options.Storage.Engine == "memory" && s.options.Runtime.Node.Expect > 1
	p.routines.Go(func() { p.logRefill(ctx, s.logger, volatile) })
	p.routines.Go(func() { s.watchAside(ctx) })
	if p.kept != nil {
		k := keeper{parts: p, logger: s.logger.With("folder", p.kept.Folder), latest: core.Kept{Lost: p.kept.Lost}}
		p.routines.Go(func() { k.run(ctx) })
	}
	if s.certs != nil {
		p.routines.Go(func() { s.watchValidity(ctx) })
		p.routines.Go(func() { s.watchExpiry(ctx, p.Mux.Certificates()) })
	}
	if s.secrets != nil {
		p.routines.Go(func() { s.watchSecrets(ctx, p) })
	}
	if len(seeds) > 0 {
		p.routines.Go(func() { s.watchSeeds(ctx, p, seeds) })
	}
	if s.options.Runtime.Durability == kvstore.NoSync {
		p.routines.Go(func() { p.sync(ctx) })
	}
	return p, nil
}

// open opens the storage and starts the runtime.
func (s *Service) open(p *Parts, seeds []string) (err error) {
	if s.options.Tracing.Endpoint != "" {
		if p.tracer, err = tracing.New(s.options.Tracing); err != nil {
			return err
		}
	}
	o := s.options.Runtime
	o.EngineWork, o.Damage = runtime.NewEngineWork(), runtime.NewDamage(o.Node.Shards)
	engine, identity, err := engines.Open(s.storageOptions(p, &o))
	if err != nil {
		p.closeTracer()
		return err
	}
	if s.lacksItsPeers(engine) {
		p.closeTracer()
		return errors.Join(ErrHasPeers, engine.Close())
	}
	p.Engine = engine
	s.listAside()
	o.Node.HasSetAside = len(s.SetAside()) > 0
	o.Node.Fenced = identity.Format >= storage.FormatFenced
	o.Node.InMemory = s.options.Storage.Engine == "memory"
	if p.kept != nil {
		o.Node.Kept = p.kept.Lost
	}
	o.Engine, o.Space = engine, s.spaceMeter(engine)
	if p.tracer != nil {
		o.Tracer = p.tracer
	}
	o.Connect = func(h runtime.Handler, mono func() time.Duration) (runtime.Transport, error) {
		p.pollers = newPollers(o.Node.Shards, h.EndRound)
		peers, err := s.newPeers(h, mono, p.pollers)
		p.Peers = peers
		return peers, err
	}
	o.Node.Self, o.Node.Instance, o.Node.Addr = s.id, identity.Instance, p.addr
	o.Node.Start, o.Node.Seed, o.Node.Seeds = p.start, random(), seeds
	if p.Runtime, err = runtime.New(o); err != nil {
		p.closeTracer()
		return errors.Join(err, engine.Close())
	}
	return nil
}

// storedBytes returns the bytes that count for the limit of the memory engine.
func (p *Parts) storedBytes() int64 {
	stats := p.Runtime.StorageStats()
	return stats.MemoryBytes + stats.Headroom
}

// storageOptions returns the options of the storage with its hooks: the runtime admits the
// engine's background work and repairs damaged records, and a failure stops the node.
func (s *Service) storageOptions(p *Parts, r *runtime.Options) storage.Options {
	o := s.options.Storage
	o.OnFailure, o.OnDamage, o.Background, o.Throttled = p.Fail, r.Damage.Found, r.EngineWork, s.Throttled
	o.LowOnSpace = s.isLowOnSpace
	if s.options.MeasureSpace {
		// The node keeps the limit by refusing requests. If the engine refused a batch that is slightly too large, the node would
		// stop, and lose all its data.
		o.MemoryBytes = 0
	}
	o.TimeShare = r.EngineWork.TimeShare
	o.Discard, o.OnKept = s.discard, p.noteKept
	o.MayLog, o.OnLog = s.hasTakenOverDisk, func(l storage.Log) { r.Log = l }
	o.OnOpen = func(check func() error) { r.CheckFiles = check }
	o.OnFence = func(fence func() error) { r.Fence = fence }
	return o
}

// hasTakenOverDisk reports whether the node can no longer return to a release that does not know the log in front of pebble.
// That is so once it has a view.
func (s *Service) hasTakenOverDisk() bool {
	p := s.parts.Load()
	return p != nil && !p.stopped.Load() && p.Runtime.Agreed() != 0
}

// Throttled reports whether requests are so slow that background work is reduced.
func (s *Service) Throttled() bool {
	p := s.parts.Load()
	if p == nil {
		return false // there are no requests yet
	}
	status := p.Runtime.Status()
	return status.Background.Throttled()
}

// isLowOnSpace reports whether the node's disk is low on space or full.
func (s *Service) isLowOnSpace() bool {
	p := s.parts.Load()
	return p != nil && p.Runtime.Status().Space.State != core.SpacePlenty
}

// spaceMeter returns a function that measures the space of the storage, or nil if that is off or
// not possible.
func (s *Service) spaceMeter(engine storage.Engine) runtime.Meter {
	measure := func() (kvstore.SpaceReport, error) { return engines.Room(s.options.Storage, engine) }
	if !s.options.MeasureSpace {
		return nil
	}
	if _, err := measure(); errors.Is(err, storage.ErrRoomUnknown) {
		return nil
	}
	return measure
}

// serve starts the servers for peers and clients.
func (s *Service) serve(p *Parts, listener net.Listener) {
	o := &s.options
	p.client = nodehttp.New(nodehttp.Options{Dial: s.dialPeer, IdlePerNode: 2, MaxIdle: 16}) // it has few requests, all on behalf of users
	connections := s.connectionLimits()
	p.Mux = mux.New(s.withTLS(listener), connections, s.logger)
	var tracer rules.Tracer
	if p.tracer != nil {
		tracer = p.tracer
	}
	budget := rules.NewBudget(o.RequestMemory)
	p.jobs = runner.New(runner.Options{
		Timeout: o.Limits.Timeout, MaxBytes: o.Limits.MaxValueBytes, Agreed: p.Runtime.Agreed, ClockOffset: p.Runtime.ClockOffset,
		Backend: p.Runtime, Tracer: tracer, FirstOwner: o.LocalConditions, Budget: budget, SincePause: p.Runtime.SincePause,
	})
	p.backend = newBackend(p.Runtime, p.Top, p.jobs)
	p.watches = rules.NewWatches(p.backend, p.Runtime.Subscribe, connections.Clients, budget)
	p.redis = redis.New(redis.Options{
		Backend: p.Runtime, Runner: p.jobs, Pollers: p.pollers, Top: p.Top, Limits: o.Limits, Tracer: tracer, Users: s.users, Logger: s.logger,
		Connections: p.Mux, Version: metrics.ReadBuild().Version, InMemory: o.Storage.Engine == "memory", MaxMemory: o.Storage.MemoryBytes,
		Peers: p.Runtime, Cluster: p.Runtime, StoredKeys: p.Runtime.StoredKeys, LocalConditions: o.LocalConditions, Unordered: o.RedisUnordered,
		Database0: p.Runtime.Database0, MaxClients: connections.Clients, Sentinel: s.sentinelOptions(p), ScriptPeers: p.Runtime,
		Budget: budget, StoredBytes: p.storedBytes, SincePause: p.Runtime.SincePause, LatestStandstill: p.Runtime.LatestStandstill,
	})
	p.http = httpapi.New(httpapi.Options{
		Backend: p.backend, Batches: p.backend, Top: p.Top, Limits: o.Limits, Policy: s.Policy(), Logger: s.logger, Peers: p.client, Tracer: tracer, Users: s.users,
		Change: func(ctx context.Context, c *clientop.Change, dryRun bool, timeout time.Duration) (clientop.Reply, nodestatus.Plan) {
			return s.change(ctx, p, c, dryRun, timeout)
		},
		TLS: s.TLS, SeedFault: s.SeedFault, Watches: p.watches, Uncounted: p.Runtime,
		Compressed: p.Runtime.Compressed, Budget: budget,
		Others: s.routes(p), ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return certs.WithState(p.Peers.HTTP.ConnContext(ctx, c), c)
		},
		Origins: o.Origins, Hosts: s.hosts(), ChecksAllHosts: s.reliesOnLoopback(), Console: p.console, IdleTimeout: o.IdleTimeout, ConnState: p.Mux.ConnState,
		Describe: func(st *telemetry.ClusterStatus) nodestatus.Status { return s.describe(p, st, time.UTC) },
	})
	p.grpc = grpcapi.New(grpcapi.Options{
		Backend: p.backend, Top: p.Top, Limits: o.Limits, Tracer: tracer, Users: s.users, Logger: s.logger,
		Stopping: p.leaving, Connections: p.Mux, Clock: p.Runtime.Mono, Watches: p.watches, Budget: budget, SincePause: p.Runtime.SincePause,
		LatestStandstill: p.Runtime.LatestStandstill,
	})
	p.run("gRPC", func() error { return p.Peers.GRPC.Serve(p.Mux.HTTP2(), p.grpc.Register) })
	p.run("client frames", func() error { return p.grpc.ServeFrames(p.Mux.ClientFrames()) })
	p.run("peer frames", func() error { return p.Peers.TCP.Serve(p.Mux.Frames()) })
	p.run("Redis", func() error { return p.redis.Serve(p.Mux.Redis()) })
	p.run("HTTP", func() error { return p.http.Serve(p.Mux.HTTP1()) })
}

// run runs a server until stop. If it ends before, the node fails.
func (p *Parts) run(protocol string, serve func() error) {
	p.routines.Go(func() {
		if err := serve(); err != nil {
			p.Fail(fmt.Errorf("serve %s: %w", protocol, err))
		}
	})
}

// Fail stops the node because of an error. It does not block.
func (p *Parts) Fail(err error) {
	select {
	case p.failed <- err:
	default:
	}
}

// sync syncs the storage at intervals until ctx ends. The engine reports failures to Fail.
func (p *Parts) sync(ctx context.Context) {
	ticker := time.NewTicker(syncInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			p.Runtime.Sync()
		case <-ctx.Done():
			return
		}
	}
}

// reportStandstills tells the connections of each standstill until ctx ends.
func (p *Parts) reportStandstills(ctx context.Context) {
	for {
		select {
		case <-p.Runtime.Resumptions():
			resumed, since := p.Runtime.LatestStandstill()
			p.Mux.NoteStall(poll.Stall{End: resumed, Since: since})
		case <-ctx.Done():
			return
		}
	}
}

// stop stops everything. It first ends the requests of clients, and then those of peers. Then it stops the runtime, the
// servers and the storage. Further calls do nothing.
func (p *Parts) stop() error {
	if p.stopped.Swap(true) { // by a restart that has failed
		return nil
	}
	p.announceStop()
	grace, cancel := context.WithTimeout(context.Background(), StopGrace)
	defer cancel()
	p.http.Drain(grace)
	p.Runtime.Drain(grace) // waits for requests that do not come over HTTP
	p.Runtime.Shutdown()
	err := p.Runtime.Stop() // answers all requests that are left
	p.jobs.Stop()
	p.grpc.Close()
	p.redis.Close()
	p.backend.increments.Close()
	p.jobs.Wait()
	p.pollers.Close()
	closing, cancel := context.WithTimeout(context.Background(), closeLimit)
	defer cancel()
	httpErr := p.http.Stop(closing) // not earlier, because peers may send their messages over HTTP
	if errors.Is(httpErr, context.DeadlineExceeded) {
		httpErr = nil // connections were cut at closeLimit
	}
	p.cancel()
	err = errors.Join(err, httpErr, p.Mux.Close())
	p.routines.Wait()
	p.client.Close()
	p.closeTracer()
	return errors.Join(err, p.Engine.Close())
}

// announceStop tells load balancers and clients that the node stops; Sentinel clients get their replies first. It waits for
// Options.StopDelay, unless no client has ever connected. Then it closes the ports, and waits until
// the clients that it has accepted have left, for up to LeaveTime. Peers keep their connections.
func (p *Parts) announceStop() {
	p.http.Announce()
	p.redis.Announce()
	hadClients := p.Mux.HadClients()
	if hadClients {
		select {
		case <-time.After(p.delay):
		case <-p.Runtime.Done(): // it has failed, so no request can be answered
		}
	}
	p.Mux.StopAccepting()
	p.watches.Dismiss(p.Runtime.Done())
	if hadClients {
		close(p.leaving)
		p.Peers.GRPC.Leave()
		p.redis.Leave()
	}
	p.grpc.Leave() // also for a Go client that has only just connected, so that it sends nothing when the connection ends
	select {
	case <-p.Mux.NoClients():
	case <-time.After(LeaveTime):
	case <-p.Runtime.Done():
	}
}

func (p *Parts) closeTracer() {
	if p.tracer != nil {
		p.tracer.Close()
	}
}

// listen listens on addr.
func (s *Service) listen(addr string) (net.Listener, error) {
	if s.options.Listen != nil {
		return s.options.Listen(addr)
	}
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", addr)
	if oserr.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%s is in use; stop the program that listens there, or use another port, such as 0 for a free one: %w", addr, err)
	}
	return l, err
}

// reachableAddr returns the address at which others reach the node: advertise, or else addr. Port
// 0 becomes the port of the listener.
func reachableAddr(advertise, addr string, listener net.Addr) string {
	host, port, err := net.SplitHostPort(cmp.Or(advertise, addr))
	if err != nil {
		return listener.String() // not possible, since both addresses were checked
	}
	if _, chosen, err := net.SplitHostPort(listener.String()); err == nil && port == "0" {
		port = chosen
	}
	return net.JoinHostPort(host, port)
}

// random returns a random number that is not 0, because 0 stands for none.
func random() uint64 {
	var b [8]byte
	for {
		_, _ = rand.Read(b[:]) // it never returns an error
		if v := binary.LittleEndian.Uint64(b[:]); v != 0 {
			return v
		}
	}
}
