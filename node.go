package dynamo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/calc/latency"
	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/host/tracing"
	"github.com/dynamo-kv/dynamo/internal/host/wholenode"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/space"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
)

// Node is a member of a cluster inside this process. Its methods may be called by several
// goroutines at once.
type Node struct {
	id      id.Node
	cfg     *Config
	service *wholenode.Service
	calls   *calls.Store
	testHandle
}

// testHandle has an unexported name, so that the field in Node has one too.
type testHandle = testaccess.Handle

// MarshalJSON returns an error, because a Node is only a handle.
func (*Node) MarshalJSON() ([]byte, error) {
	return nil, errors.New("it is a handle, and has no data; encode its Status")
}

// NewNode returns a node that is not started. It checks its arguments, and reads no files except those
// with certificates or the secret.
//
// id is the name of the node. It must be unique in the cluster and stay the same over restarts. It
// has 1 to 64 of the characters A-Z a-z 0-9 . _ -. listenAddr is the host:port for clients and
// other nodes; port 0 means any free port. A nil cfg means [DefaultConfig]. The node uses a copy
// of cfg.
//
// A node that listens beyond loopback needs Config.SecretFile, client certificates, or Config.Insecure.
//
// The error wraps ErrInvalidConfig and lists all faults.
func NewNode(id, listenAddr string, cfg *Config) (*Node, error) {
	if cfg == nil {
		cfg = DefaultConfig()
	}
	self, err := checkNode(id, listenAddr, cfg)
	if err != nil {
		return nil, err
	}
	cfg = cfg.clone()
	options := cfg.serviceOptions(self, listenAddr)
	s, err := wholenode.New(options)
	if err != nil {
		return nil, invalidConfig([]error{err})
	}
	n := &Node{id: self, cfg: cfg, service: s}
	n.calls = calls.New(sender{n, rules.ListKeys}, cfg.RequestTimeout, cfg.PeerTimeout)
	n.testHandle = testaccess.NewHandle(&n.service, options)
	return n, nil
}

// checkNode checks the arguments of NewNode.
func checkNode(name, listenAddr string, cfg *Config) (id.Node, error) {
	var f faults
	self, err := id.ParseNode(name)
	if err != nil {
		f = append(f, err)
	}
	host := f.listener("the listening address", listenAddr)
	if _, _, err := net.SplitHostPort(listenAddr); err == nil {
		f.check(!unspecified(host) || cfg.AdvertiseAddr != "",
			"AdvertiseAddr is empty and the node listens on all interfaces (%q); "+
				"set it to the host:port at which other nodes reach this one, with port 0 for the listening port", listenAddr)
	}
	cfg.checkClosed(&f, listenAddr)
	if err := cfg.Validate(); err != nil {
		return "", errors.Join(err, errors.Join(f...))
	}
	return self, invalidConfig(f)
}

// Start opens the storage and starts to listen. When it returns, the node serves, unless it waits
// for a cluster: a new node for its Seeds, and a former member for its peers. If Start fails, it
// may be called again. A stopped node cannot be started.
//
// An empty node without Seeds may have lost its disk. So unless it listens on port 0, Start takes a second and
// two gossip intervals, in which a cluster that has the node as a member finds it.
func (n *Node) Start() error {
	err := n.service.Start()
	switch {
	case errors.Is(err, ErrStopped):
		return n.unavailable("start", err)
	case errors.Is(err, ErrAlreadyStarted):
		return &Error{Op: "start", Kind: ErrAlreadyStarted}
	case errors.Is(err, wholenode.ErrHasPeers):
		return invalidConfig([]error{err, errors.New(unverifiedPeers)})
	case err != nil:
		return fmt.Errorf("dynamo: start: %w", err)
	}
	return nil
}

// Stop stops the node. If clients are connected, it tells them that it stops, and still answers
// them for Config.StopDelay and up to a second more. Then it accepts no more requests, and gives
// those that run another second. Last it answers the writes that other nodes have forwarded to it,
// which takes about 0.1 s, and at most 2 s. Stop is idempotent, and further callers wait for the first one.
// A node with more than 100 watchers takes up to 10 s longer, because it ends their watches in turn.
// If a client has used Redis Sentinel, the node first takes up to 2.2 s to answer the commands that it has begun.
//
// If the disk hangs, Stop returns an error, at most 90 s after Config.StopDelay. The data directory
// then stays locked until the disk answers.
func (n *Node) Stop() error {
	if err := n.service.Stop(); err != nil {
		return fmt.Errorf("dynamo: stop: %w", err)
	}
	return nil
}

// Done returns a channel that is closed when the node has stopped, after Stop or by itself.
func (n *Node) Done() <-chan struct{} { return n.service.Done() }

// Err returns the failure because of which the node has stopped by itself, or nil.
func (n *Node) Err() error { return n.service.Err() }

// ID returns the name of the node.
func (n *Node) ID() string { return string(n.id) }

// Addr returns the host:port at which clients and other nodes reach the node. Before Start it is
// the one that NewNode got.
func (n *Node) Addr() string { return n.service.Addr() }

// Join makes the node a member of the cluster at these addresses, and waits until it has the
// cluster's layout. The node must be alone and have no keys, or already be a member. To let a new
// node wait for its cluster as long as necessary, use Config.Seeds instead.
//
// The error is ErrJoinRefused, ErrTimeout if there is no answer within 30 seconds, or ErrStopped.
func (n *Node) Join(seeds []string) error {
	seeds = trimmed(seeds)
	var f faults
	f.check(len(seeds) > 0, "there are no seeds; give the address of at least one node of the cluster")
	for _, seed := range seeds {
		f.address("seeds", seed, false)
	}
	if len(f) > 0 {
		return &Error{Op: "join", Kind: ErrInvalidRequest, Detail: errors.Join(f...).Error()}
	}
	if n.cfg.peerRule().NoPeers {
		return &Error{Op: "join", Kind: ErrJoinRefused, Detail: unverifiedPeers}
	}
	reply, err := n.service.Join(seeds)
	if err != nil {
		return n.unavailable("join", err)
	}
	if code := reply.Result.Code; code != contract.CodeOK {
		return &Error{Op: "join", Kind: code.Info().Err, Detail: reply.Detail}
	}
	return nil
}

// Ready waits until the node serves, its layout has N owners, and no partition is being copied.
// From then on the cluster tolerates the loss of N-W nodes for writes, and of N-R nodes for reads.
// It does not wait for nodes that refill an empty disk; [Node.AwaitLayout] does.
// If ctx ends before, the error says what is missing.
func (n *Node) Ready(ctx context.Context) error { return n.await(ctx, "ready", notReady) }

// await waits until missing, which says what the status of the node lacks, returns nothing.
func (n *Node) await(ctx context.Context, op string, missing func(telemetry.ClusterStatus) string) error {
	detail := ""
	err := n.service.Await(ctx, func(st telemetry.ClusterStatus) bool {
		detail = missing(st)
		return detail == ""
	})
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ctx.Err()):
		return &Error{Op: op, Kind: endOf(ctx), Detail: detail, Cause: err}
	}
	return n.unavailable(op, err)
}

// Status returns what the node knows of its cluster. Before Start and after Stop it says that the
// node does not serve.
func (n *Node) Status() Status {
	st, err := n.service.Status()
	if err != nil {
		return Status{Node: string(n.id), WaitsFor: err.Error(), Layout: Layout{Replicas: n.cfg.N}, UnderReplicated: true}
	}
	return convertStatus(new(n.service.Describe(&st, time.Local)))
}

// Metrics returns a collector of the node's metrics for a registry of your program.
// docs/metrics.md lists them. The node also serves them at /metrics. Before Start, and if
// Config.Metrics.Enabled is false, there are none.
//
// If a program has several nodes, distinguish them by a label:
//
//	for _, n := range nodes {
//		prometheus.WrapRegistererWith(prometheus.Labels{"node": n.ID()}, registry).MustRegister(n.Metrics())
//	}
func (n *Node) Metrics() prometheus.Collector { return n.service.Metrics() }

// unavailable returns the error of a call to a node that is not started (ErrNotReady) or stopped
// (ErrStopped). If the node has stopped by itself, the error has the failure.
func (n *Node) unavailable(op string, kind error) *Error {
	e := &Error{Op: op, Kind: kind, Cause: n.Err()}
	switch {
	case errors.Is(kind, ErrNotReady):
		e.Detail = "the node has not been started"
	case e.Cause != nil:
		e.Detail = e.Cause.Error()
	}
	return e
}

// serviceOptions returns the options of the service that runs a node with this configuration.
func (c *Config) serviceOptions(self id.Node, listenAddr string) wholenode.Options {
	o := wholenode.Options{
		Addr: listenAddr, MonitorAddr: c.MonitorAddr, RedisAddr: c.RedisAddr, Advertise: c.AdvertiseAddr, Seeds: c.Seeds, Users: c.Users,
		RedisAdvertise: c.RedisAdvertiseAddr,
		SentinelAddr:   c.SentinelAddr,
		MasterAliases:  c.SentinelAliases,
		Storage:        c.storageOptions(self),
		Tracing:        tracing.Options{Endpoint: c.Tracing.Endpoint, SampleRatio: c.Tracing.SampleRatio},
		Limits:         rules.Limits{MaxValueBytes: c.MaxValueBytes, Timeout: c.RequestTimeout}, MaxClients: c.MaxConnections,
		IdleTimeout: cmp.Or(c.IdleTimeout, settings.DefaultIdleTimeout),
		StopDelay:   cmp.Or(c.StopDelay, settings.DefaultStopDelay),
		Transport:   c.Transport, Origins: c.CORSOrigins, Hosts: c.AllowedHosts, Console: c.Console, LocalConditions: c.RedisConditions == RedisConditionsLocal,
		TLS: c.TLS, CertFiles: certs.Files{Cert: c.TLSCert, Key: c.TLSKey, CA: c.TLSCA},
		PeerRule: c.peerRule(), SecretFile: c.SecretFile, PlainClients: c.PlainClients, Open: c.isOpen(listenAddr),
		MeasureSpace: c.Room.Enabled, Logger: c.Logger,
	}
	o.RequestMemory = cmp.Or(c.RequestMemoryBytes, settings.DefaultRequestMemory(debug.SetMemoryLimit(-1)))
	o.RedisUnordered, _ = settings.ParseDatabases(c.RedisUnordered) // Validate has checked it
	if c.Metrics.Enabled {
		o.Buckets = c.Metrics.Buckets
	}
	if c.Sync == SyncInterval {
		o.Runtime.Durability = kvstore.NoSync
	}
	n := &o.Runtime.Node
	n.Zone, n.Datacentre, n.Weight = c.Zone, c.Datacentre, c.Weight
	n.MoveFrom = c.MoveFrom
	n.IP = c.AdvertiseIP
	n.RedisDatabase0 = settings.Database0Of(c.RedisDatabase0)
	n.Shards = cmp.Or(c.Shards, settings.DefaultShards(runtime.GOMAXPROCS(0), debug.SetMemoryLimit(-1)))
	o.Storage.Cores = min(n.Shards, runtime.GOMAXPROCS(0))
	n.Coordinator = c.coordinatorConfig()
	n.Partitions, n.N = c.Partitions, c.N
	n.MaxHintBytes = uint64(c.MaxHintBytes)
	n.CacheLimits, _ = settings.ParseCacheLimits(c.CacheLimit) // Validate has checked it
	n.RecordCacheBytes, n.PackedCacheBytes = divideRecordCache(int(c.RecordCacheBytes))
	n.ReadBytes = o.RequestMemory / readShare
	n.LargeVersions, n.IndexBytes = largeVersions, int(c.RecordCacheBytes)/indexShare
	if c.StorageEngine != memory.Name {
		n.JournalBytes = share.Of(journalBytes, n.Shards)
	}
	if engines.Ingests(o.Storage.Engine) {
		n.SliceBytes = sliceBytes(o.Storage.WithDefaults().CacheBytes)
	}
	n.GossipInterval = c.GossipInterval
	n.SuspectPhi, n.DeadPhi = c.SuspectPhi, c.DeadPhi
	n.AntiEntropyInterval, n.ScrubInterval = c.AntiEntropyInterval, c.ScrubInterval
	n.LayoutAuto, n.LayoutDelay, n.ForceServe, n.Spare = c.LayoutAuto, c.LayoutDelay, c.ForceServe, c.Spare
	n.Expect = c.Expect
	n.FixedAddr = hasFixedPort(listenAddr)
	n.TombstoneTTL, n.TombstoneInterval = c.TombstoneTTL, c.TombstoneInterval

	if b := &c.CircuitBreaker; b.Enabled {
		n.Breaker = breaker.Config{
			Failures: b.FailureThreshold, Reset: b.ResetTimeout, Probes: b.HalfOpenMaxRequests, Successes: b.SuccessThreshold,
		}
	}
	n.Latency = latency.Config{Size: c.CoordinatorSelection.Window, MaxAge: c.CoordinatorSelection.MaxAge}
	a := &c.Admission
	n.Admit, n.Admission = a.Enabled, admission.SlotLimits{
		Target: a.LatencyThreshold, MinSlots: a.MinSlots, MaxSlots: a.MaxSlots, Window: a.Window, BytesPerSecond: a.BytesPerSecond,
		TimeShare: a.TimeShare,
	}
	n.Space = space.Thresholds{
		Low:  space.Threshold{Bytes: uint64(c.Room.LowBytes), Share: c.Room.LowShare},
		Full: space.Threshold{Bytes: uint64(c.Room.FullBytes), Share: c.Room.FullShare},
	}
	return o
}

// hasFixedPort reports whether a listening address names its port, and does not leave the choice to the system.
func hasFixedPort(addr string) bool {
	_, port, _ := net.SplitHostPort(addr) // checkNode has checked it
	return strings.Trim(port, "0") != ""
}

// coordinatorConfig returns the settings of requests.
func (c *Config) coordinatorConfig() coordinator.Config {
	out := coordinator.Config{
		R: c.R, W: c.W, MinR: c.MinR, MinW: c.MinW, Strict: c.Quorum == QuorumStrict, Each: c.Quorum == QuorumEach,
		PeerTimeout: c.PeerTimeout, ReadAll: c.Read.Fanout == FanoutAll, ReadHedge: c.Read.Hedge,
		Select: c.CoordinatorSelection.Enabled, ProbeShare: c.CoordinatorSelection.ProbeShare, RepairBytes: clientop.DefaultRepairBytes,
	}
	if r := &c.Retry; r.Enabled {
		out.Retry = backoff.Policy{Retries: r.MaxRetries, Base: r.InitialDelay, Factor: r.Multiplier, Max: r.MaxDelay, Jitter: r.Jitter}
	}
	return out
}

// storageOptions returns the options of the node's storage.
func (c *Config) storageOptions(self id.Node) storage.Options {
	return storage.Options{
		Engine: engines.Canonical(c.StorageEngine), Dir: cmp.Or(c.StoragePath, filepath.Join("dynamo-data", string(self))), Node: self,
		KeyFile: c.EncryptionKeyFile, CacheBytes: c.CacheBytes, MemoryBytes: c.MaxMemoryBytes, ScrubInterval: c.ScrubInterval,
		ContinuedBytes: c.RecordCacheBytes / indexShare / 2, // an index needs at least twice the size of its record
	}
}

// divideRecordCache divides the cache of records. Decoded records are the fastest to read, and packed ones need the least
// memory. So only a small cache keeps all records decoded.
func divideRecordCache(bytes int) (decoded, packed int) {
	const small, decodedShare = 32 << 20, 8
	decoded = max(min(bytes, small), bytes/decodedShare)
	return decoded, bytes - decoded
}

const (
	// largeVersions is the number of versions from which a set or map gets an index.
	largeVersions = 64
	// These indexes may take 1/indexShare of the cache of records.
	indexShare = 4
	// The large values of running reads may take 1/readShare of the budget for requests, in addition to it. Each has several copies.
	readShare = 4
)

// journalBytes is the smallest lap in a shard's journal of hash trees. It is small beside the space that an engine needs anyway.
const journalBytes = 256 << 10

// sliceBytes returns the size of a slice, which becomes one table. A node has about ten slices at once.
// Smaller slices would make too many tables, and larger ones would let requests for their keys wait too long.
func sliceBytes(cacheBytes int64) int { return int(min(max(1<<20, cacheBytes/16), 16<<20)) }
