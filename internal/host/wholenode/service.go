package wholenode

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/host/metrics"
	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/membership"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

const (
	// formTimeout limits the time for which Start waits for a node that needs no others to
	// serve. It only has to write to its disk a few times.
	formTimeout = 5 * time.Second
	// returnTimeout limits the time for which Start waits for a former member to serve again. If
	// no peer answers, this takes half a second, unless the data may be an old copy.
	returnTimeout = time.Second
)

// Service runs a node. Its methods may be called by several goroutines at once. Those that need a
// running node return contract.ErrNotReady before Start and contract.ErrStopped after Stop.
type Service struct {
	options Options
	id      id.Node
	logger  *slog.Logger
	metrics *metrics.Collector
	certs   *certs.Store          // nil without TLS
	secrets *secretFile           // nil without a secret file
	parts   atomic.Pointer[Parts] // nil before Start
	done    chan struct{}         // closed when the node has stopped

	mu      sync.Mutex   // held while the node starts, restarts or stops
	stopped bool         // guarded by mu
	monitor *monitor     // guarded by mu; nil if there is none
	reopens reopens      // guarded by mu
	users   *users.Guard // set by Start; nil if everybody may do everything

	failure   atomic.Pointer[error]    // why the node has stopped by itself
	seedFault atomic.Pointer[string]   // see SeedFault; may be nil
	aside     atomic.Pointer[[]string] // see SetAside; may be nil

	refusals transport.LogLimiter // limits the log lines about certificates of peers
}

// New returns a Service that is not started. It reads the files with certificates.
func New(o Options) (*Service, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	logger := o.Logger
	if o.Storage.KeyFile != "" {
		logger = slog.New(withoutKeys{logger.Handler()})
	}
	self := o.Storage.Node
	s := &Service{options: o, id: self, logger: logger.With("node", string(self)), done: make(chan struct{})}
	s.options.Storage.Logger, s.options.Storage.Buckets = s.logger, o.Buckets
	s.options.Runtime.Watches = &runtime.Watches{}
	s.options.Runtime.Logger, s.options.Runtime.Node.Buckets = s.logger, o.Buckets
	s.options.Tracing.Logger, s.options.Tracing.Node = s.logger, string(self)
	s.options.Limits.Replicas, s.options.Limits.Partitions = s.replicas, s.partitions
	s.metrics = metrics.New(s.reading)
	return s, s.openCerts()
}

// Start starts the node and waits a short time until it serves. If Start fails, it may be called
// again. If it was called before, it returns contract.ErrAlreadyStarted.
func (s *Service) Start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return contract.ErrStopped
	}
	if s.parts.Load() != nil {
		return contract.ErrAlreadyStarted
	}
	s.checkSecrets()
	s.logAccess()
	if err := s.openUsers(); err != nil {
		return err
	}
	m, err := s.startMonitor()
	if err != nil {
		s.users.Close()
		return err
	}
	p, err := s.startPartsDespiteDamage(s.options.Addr, redisAddrs{data: s.options.RedisAddr, sentinel: s.options.SentinelAddr}, s.options.Seeds)
	if err != nil {
		s.users.Close()
		return errors.Join(err, m.stop())
	}
	s.monitor = m
	s.parts.Store(p)
	go s.supervise(p)
	if len(s.options.Seeds) == 0 {
		p.Runtime.Await(formTimeout+s.callWait(p), (*telemetry.ClusterStatus).HasStarted)
	} else if p.Runtime.Status().Cluster != 0 {
		p.Runtime.Await(returnTimeout, (*telemetry.ClusterStatus).HasStarted)
	}
	return nil
}

// callWait returns how long a node without seeds waits before it forms a cluster, and logs why.
func (s *Service) callWait(p *Parts) time.Duration {
	o := &s.options.Runtime.Node
	if !o.FixedAddr || p.Runtime.Status().Cluster != 0 {
		return 0
	}
	wait := membership.CallWait(o.GossipInterval)
	s.logger.Info("this node is empty and has no seeds; it forms a new cluster unless one has it as a member", "wait", wait)
	return wait
}

// supervise waits until the parts fail, and then restarts or stops the node.
func (s *Service) supervise(p *Parts) {
	var err error
	select {
	case <-s.done:
	case err = <-p.failed:
	case <-p.Runtime.Done():
		err = p.Runtime.Err()
	}
	if err == nil {
		return
	}
	if errors.Is(err, core.ErrOldDisk) || errors.Is(err, core.ErrReverted) || errors.Is(err, core.ErrRemoved) || errors.Is(err, storage.ErrReopen) {
		if err = s.restart(p, err); err == nil {
			return
		}
	}
	s.failure.Store(&err)
	s.logger.Error("the node is stopping after a failure", "error", err)
	if err := s.Stop(); err != nil {
		s.logger.Error("the node did not stop cleanly", "error", err)
	}
}

// restart starts the node again, with the members that it knows as seeds. If its data is an old
// copy (core.ErrOldDisk), it sets the data aside and keeps only the keys that it has written since its
// start. If the machine was also reverted during the run (core.ErrReverted), it does not even keep
// that: the node has used the names of versions twice, so its own writes cannot be distinguished.
// After core.ErrReverted alone the data is recent enough, and the node keeps all of it. If its disk
// was removed from the cluster (core.ErrRemoved), it keeps nothing, because what the others have
// deleted since could return. After storage.ErrReopen, the start discards the damaged records.
func (s *Service) restart(p *Parts, reason error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return nil
	}
	damaged := errors.Is(reason, storage.ErrReopen)
	if damaged {
		if err := s.reopens.allow(time.Now(), reason); err != nil {
			return err
		}
	}
	s.logger.Error("the node is restarting", "reason", reason)
	seeds, status := slices.Clone(s.options.Seeds), p.Runtime.Status()
	for _, m := range status.Members {
		if m.ID != s.id && m.State != core.Left && !slices.Contains(seeds, m.Addr) {
			seeds = append(seeds, m.Addr)
		}
	}
	if removed, ok := errors.AsType[*core.RemovedSourceError](reason); ok {
		seeds = []string{removed.Informant}
	}
	if err := p.stopInTime(); err != nil && !damaged { // a failed engine returns its failure
		return fmt.Errorf("stop the node to restart it: %w", err)
	}
	if errors.Is(reason, core.ErrOldDisk) || errors.Is(reason, core.ErrRemoved) {
		folder, err := engines.SetAside(s.options.Storage)
		if err != nil {
			return err
		}
		s.logger.Warn("the node's old data is set aside, and may have the only copy of some writes", "folder", folder)
		keepsNothing := errors.Is(reason, core.ErrReverted) || errors.Is(reason, core.ErrRemoved) || errors.Is(reason, core.ErrFormerHolder)
		if folder != "" && !keepsNothing {
			if err := s.keepWrites(folder, p.start, status.Layouts.Live); err != nil {
				return fmt.Errorf("keep what was written since the start: %w", err)
			}
		}
	}
	next, err := s.startPartsDespiteDamage(p.bound, p.forRedis, seeds[:min(len(seeds), membership.MaxSeeds)])
	if err != nil {
		return fmt.Errorf("restart the node: %w", err)
	}
	s.parts.Store(next)
	close(p.replaced)
	go s.supervise(next)
	return nil
}

// Stop stops the node. Clients that are connected still get answers for Options.StopDelay and up
// to a second more. Then running requests have another second, and the requests of peers up to
// two more. Stop is idempotent, and further callers wait for the first one.
func (s *Service) Stop() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return nil
	}
	s.stopped = true
	defer close(s.done)
	if p := s.parts.Load(); p != nil {
		defer s.users.Close()
		return errors.Join(p.stopInTime(), s.monitor.stop())
	}
	return nil
}

// Done returns a channel that is closed when the node has stopped.
func (s *Service) Done() <-chan struct{} { return s.done }

// Err returns the failure because of which the node has stopped by itself, or nil.
func (s *Service) Err() error {
	if err := s.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Limits returns the limits of requests.
func (s *Service) Limits() rules.Limits { return s.options.Limits }

// Policy returns the settings for requests that do not choose their quorum.
func (s *Service) Policy() nodestatus.Policy {
	c := &s.options.Runtime.Node.Coordinator
	return nodestatus.Policy{Strict: c.Strict, Each: c.Each, MinR: c.MinR, MinW: c.MinW}
}

// replicas returns the cluster's N, or the configured one before Start.
func (s *Service) replicas() int {
	if p := s.parts.Load(); p != nil {
		return p.Runtime.Status().Replicas
	}
	return s.options.Runtime.Node.N
}

// partitions returns the number of partitions of the node's cluster, or 0 if it has none.
func (s *Service) partitions() int {
	if p := s.parts.Load(); p != nil {
		return p.Runtime.Partitions()
	}
	return 0
}

// Addr returns the host:port at which others reach the node. Before Start it is Options.Addr.
func (s *Service) Addr() string {
	if p := s.parts.Load(); p != nil {
		return p.addr
	}
	return s.options.Addr
}

// Parts returns the parts of the node. They are for tests; a restart replaces them.
func (s *Service) Parts() *Parts { return s.parts.Load() }

// running returns the parts of a running node.
func (s *Service) running() (*Parts, error) {
	select {
	case <-s.done:
		return nil, contract.ErrStopped
	default:
	}
	p := s.parts.Load()
	if p == nil {
		return nil, contract.ErrNotReady
	}
	return p, nil
}
