package dynamo

import (
	"crypto/tls"
	"log/slog"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/settings"
)

// The first paragraph of each field's comment is generated from the table in internal/host/settings.

// Config has the settings of a node. Start with [DefaultConfig] and change the fields that you
// need: a zero field means zero, not the default. All nodes of a cluster should have the same N,
// R, W and Partitions. If they differ, the cluster uses the N and Partitions of the node that
// formed it, and each request the R and W of its coordinator.
type Config struct {
	// Number of owners per key in a new cluster, between 1 and 16; dynamo layout set changes it
	// later (default 3).
	//
	// A cluster with fewer nodes stores each key on all of them, and reports that it is
	// under-replicated.
	N int
	// Replicas that must answer a read, at least 1 and at most N; dynamo layout set overrides it
	// (default 2).
	//
	// If R+W > N, a strict read sees every write that ended before the read began.
	R int
	// Replicas that must store a write, at least 1 and at most N; dynamo layout set overrides it
	// (default 2).
	W int
	// Default quorum: sloppy, strict or each; with sloppy, fallbacks may act for unreachable
	// owners; with strict, only owners count; with each, a request needs a strict quorum in
	// every datacentre (default sloppy).
	//
	// Fallbacks keep writes going while any W nodes can be reached. They deliver to the owners
	// what these have missed. A request can choose another quorum.
	Quorum string
	// Minimum replicas with which a read succeeds if no more can be reached, at least 0 and at
	// most R; 0 means R.
	//
	// A read from fewer than R replicas can miss writes. Requests with an R of their own, Strict or
	// BlockingRepair are not affected.
	MinR int
	// Minimum replicas with which a write succeeds if no more can be reached, at least 0 and at
	// most W; 0 means W.
	//
	// A write on fewer than W replicas is lost if their disks are lost before other nodes have it. The
	// QuorumMet of the request says how many have it. Requests with a W of their own or Strict are not
	// affected.
	MinW int
	// Hint storage limit, in bytes, at least 1048576; if unset, dynamo serve uses a 50th of the
	// disk if that is more (default 1073741824).
	//
	// At the limit, this node refuses new hints, and coordinators ask other fallbacks.
	MaxHintBytes int64
	// Number of partitions, a power of two up to 65536; cannot change after a cluster is formed
	// (default 1024).
	//
	// About 30 for each node divide the keys evenly.
	Partitions int

	// Storage engine: pebble, lss, bolt, badger or memory; boltdb means bolt; memory loses all
	// data when the node stops (default pebble).
	StorageEngine string
	// Data directory; if empty, dynamo-data/ID in the working directory.
	//
	// The memory engine does not use it.
	StoragePath string
	// File with the key that encrypts all data on disk; if empty, the data is not encrypted.
	//
	// It has 32 random bytes, or their text in hexadecimal digits or base64. With several keys, each
	// line has a name and a key: the first one encrypts, and all decrypt. A node does not start with
	// data that needs another key. The memory engine does not use the file.
	EncryptionKeyFile string
	// Storage engine cache size, in bytes, between 1048576 and 1099511627776; if unset, dynamo
	// serve uses up to an eighth of the memory (default 67108864).
	//
	// Only pebble and badger have such a cache. That of pebble includes its memory tables.
	CacheBytes int64
	// Record cache size, in bytes, between 1048576 and 1099511627776, or 0 (off); if unset,
	// dynamo serve uses up to an eighth of the memory with pebble, and a 32nd with other engines
	// (default 33554432).
	//
	// The engine does not read these records again. Up to 32 MiB or an eighth of the cache,
	// whichever is more, holds decoded records. Each needs about 700 bytes besides its key and
	// value. The rest holds encoded records, which need about 120.
	RecordCacheBytes int64
	// Limit for the data in the memory engine, in bytes, at least 1048576, or 0 (no limit); if
	// unset, dynamo serve uses half of the memory.
	//
	// A record needs about 180 bytes besides its key and value. Close to the limit the node is full,
	// as Room describes. Other engines do not use it.
	MaxMemoryBytes int64
	// Sizes per node above which the least recently used keys of a database are evicted, even
	// locks: databases 0 and 2 to 15, each with one size of at least 1MB, such as
	// 0=10GiB,3=500MiB; if empty, nothing is evicted.
	CacheLimit string
	// Period in which the node reads and checks all stored data once, between 1m and 8760h, or 0
	// (off) (default 168h0m0s).
	//
	// This finds damage on the disk before anybody reads it. The other owners replace the lost
	// records. It is background work, which Admission limits.
	ScrubInterval time.Duration
	// When a write counts as stored: always or interval; with always, after it is synced to
	// disk; with interval, up to a second before it is synced (default always).
	//
	// With interval, writes are faster, but a write is lost if all nodes that acknowledged it
	// crash within that second.
	Sync string

	// Default request timeout, between 1ms and 1m; writes of values above 64 KiB get 1s more per
	// MiB (default 2s).
	RequestTimeout time.Duration
	// Time that a peer has to answer before the next one is asked, at least 1ms and at most
	// RequestTimeout (default 300ms).
	PeerTimeout time.Duration
	// Maximum size of an ordinary or guarded value, in bytes, between 1 and 16777216; the other
	// guarded types can have 16 MiB (default 1048576).
	MaxValueBytes int
	// Memory for the requests and unread replies of all clients, in bytes, at least 16777216, or
	// 0 (up to a quarter of the memory).
	//
	// An embedded node knows its memory only from GOMEMLIMIT. Calls of the methods of Node do not count.
	RequestMemoryBytes int64
	// Maximum client connections, between 1 and 100000, or 0 (as many as the open file limit
	// allows).
	//
	// At the limit, a new connection closes the one that has been idle for longest. The storage
	// and the connections to other nodes always keep their share of the open files.
	MaxConnections int
	// Time after which an idle HTTP connection is closed, between 1s and 24h, or 0 (11m); set it
	// higher than in your load balancers (default 11m0s).
	//
	// If a node closes idle connections before a load balancer does, some requests get the
	// status 502.
	IdleTimeout time.Duration
	// Time for which a stopping node still answers clients, between 0s and 5m; 0 means 200ms;
	// load balancers must notice the stop in this time (default 200ms).
	//
	// Meanwhile /health returns 503.
	StopDelay time.Duration
	// Number of event loops for the partitions, between 1 and 4095, or 0 (one per core, at most
	// one per 256 MiB of memory, from 2 to 32).
	Shards int
	// File with the users who may use the cluster, and their rights; if empty, the user default
	// of SecretFile may do everything, or everybody without a secret.
	//
	// The command dynamo user edits it, and the node reads it again when it changes. It is about
	// requests over the network, not about the methods of Node. With it, client certificates are
	// optional, even if TLS requires them.
	Users string
	// Origins whose pages may use the HTTP API in a browser, such as https://shop.example; if
	// empty, none.
	CORSOrigins []string
	// Additional host names by which browsers may reach this node, such as db.example or
	// *.db.example; with SecretFile, its certificate has them too.
	//
	// Browsers may always use IP addresses, localhost, the name of the machine, those in the node's
	// addresses, and any name over TLS. Other names are refused, because a foreign page can point its
	// own name at a node (DNS rebinding). Programs may use any name, unless the node listens on loopback
	// and asks for no password.
	AllowedHosts []string
	// Serve the web console at this node's address (default true).
	Console bool
	// Additional host:port for Redis clients, such as :6379; if empty, they use the main
	// address.
	RedisAddr string
	// Host:port at which Redis Sentinel clients reach this node; if empty, redis-listen, or else
	// the advertised address.
	RedisAdvertiseAddr string
	// Additional host:port that answers only as Redis Sentinel, such as :26379;
	// StackExchange.Redis and redis-rs need it.
	SentinelAddr string
	// Additional master names that mean the same as mymaster, for programs with a fixed name.
	SentinelAliases []string
	// Keys that Redis clients get as database 0 in a new cluster: guarded, ordinary, or a
	// database between 1 and 15; if not set, guarded; a cluster that was upgraded from release
	// 0.9 keeps its meaning, so keep this setting during the upgrade.
	RedisDatabase0 int
	// Whether ordinary keys, which are Redis database 100, accept NX, XX and scripts: off or
	// local; local is unsafe for locks, because each datacentre and each side of a network
	// partition has its own winner (default off).
	RedisConditions string
	// Redis databases in which a command waits only for earlier commands on its connection that
	// share a key: numbers or ranges between 0 and 15, such as 0 or 2-15 or 1,4-6; for caches
	// and rate limiters; an unlock can then overtake a write whose reply the client has not
	// awaited.
	RedisUnordered string

	// Protocol for messages to peers: tcp, grpc or http; tcp is the fastest, http sends JSON and
	// is the slowest; every node accepts all of them (default tcp).
	//
	// grpc is for networks that only let HTTP/2 through, and http for reading the messages. The
	// nodes of a cluster may differ.
	Transport string
	// Addresses of nodes in the cluster to join.
	//
	// A new node without seeds forms a cluster of its own. If it gets seeds later, it joins their
	// cluster only while it is alone and has no keys. Up to 256 addresses are allowed.
	Seeds []string
	// Number of new nodes that wait for each other and then form a cluster, between 2 and 1024,
	// or 0 (off); give all of them the same number, and the same addresses to join.
	//
	// They serve requests when all of them have joined. A node that finds a cluster joins it,
	// whatever the number is.
	Expect int
	// Host:port at which other nodes reach this one; if empty, the listening address.
	//
	// It is necessary if the node listens on all interfaces. Port 0 means the listening port.
	AdvertiseAddr string
	// IP address to which the host name in advertise-addr leads; other nodes try it first, so
	// that they need not wait for DNS after it has changed.
	AdvertiseIP string
	// Name of the failure domain, such as a rack or an availability zone, up to 64 bytes of
	// UTF-8; replicas are in different zones if possible.
	Zone string
	// Name of the datacentre, up to 64 bytes of UTF-8; each can have its own copies of all keys,
	// see dynamo layout set.
	Datacentre string
	// Former datacentre of a node that moves to another one and hands over its replicas, up to
	// 64 bytes of UTF-8.
	MoveFrom string
	// Share of the keys relative to other nodes, between 1 and 65536 (default 1).
	Weight uint32

	// Interval between gossip rounds, between 10ms and 1m (default 1s).
	GossipInterval time.Duration
	// Phi above which a silent node is suspected (-log10 of the probability of the silence),
	// above 0 and below DeadPhi (default 5).
	//
	// With lower thresholds a node detects failures sooner, but makes more mistakes.
	SuspectPhi float64
	// Phi above which a silent node is considered dead, between 0 and 100 (default 8).
	DeadPhi float64
	// Period in which two nodes compare their shared partitions once, between 10ms and 24h, or 0
	// (off) (default 1m0s).
	//
	// A node with 0 still answers the comparisons of others.
	AntiEntropyInterval time.Duration

	// Assign partitions to new nodes automatically (default true).
	LayoutAuto bool
	// Time without membership changes before the layout changes, between 0s and 1h (default 1s).
	//
	// So nodes that start together get their partitions together.
	LayoutDelay time.Duration
	// Join without partitions, to replace another node later.
	Spare bool

	// Do not ask peers whether the data is an old copy; use it once, if the other members are
	// lost.
	//
	// Otherwise a node whose data was last in use more than five minutes ago waits until half of
	// the other members have answered. If one of them knows a newer state of the data, the node
	// sets its data aside.
	ForceServe bool
	// Minimum time between a delete and the removal of its tombstone, between 7m and 8760h
	// (default 168h0m0s).
	//
	// The time begins again when a node joins or restarts, so it must be shorter than the time
	// between restarts.
	TombstoneTTL time.Duration
	// Interval between scans for tombstones that can be removed (garbage collection), between 1s
	// and 24h (default 1m0s).
	TombstoneInterval time.Duration

	Admission            AdmissionConfig
	Room                 RoomConfig
	CircuitBreaker       CircuitBreakerConfig
	Retry                RetryConfig
	CoordinatorSelection CoordinatorSelectionConfig
	Read                 ReadConfig
	// Additional host:port that serves only /live, /health and /metrics, without TLS; if empty,
	// off.
	MonitorAddr string
	Metrics     MetricsConfig
	Tracing     TracingConfig

	// File with the cluster secret from dynamo secret new, the same on all nodes; turns TLS on,
	// and gives the user default a password.
	//
	// The node derives a certificate authority from the secret, and issues its own certificate. It reads
	// the file again when it changes. A node that listens beyond loopback needs this, client
	// certificates, or Insecure.
	SecretFile string
	// Let the node listen beyond loopback although anyone who reaches it can read and change all
	// data; with SecretFile, also accept peers and clients that do not use the secret yet.
	Insecure bool
	// Also accept clients on other machines without TLS; they need a password, which anyone on
	// the network can then read.
	PlainClients bool

	// File with this node's certificate, for the host of its address; turns TLS on.
	//
	// The node reads this file and the next two again when they change.
	TLSCert string
	// File with the certificate's private key.
	TLSKey string
	// File with the certificate authorities of nodes and clients; if empty, nodes need a
	// certificate that the system trusts, and clients need none.
	TLSCA string
	// Accept messages between nodes only with a certificate that names the sending node, so that
	// clients cannot impersonate nodes.
	//
	// The certificate has the node's ID as a URI name, such as dynamo://node/n1.
	NodeCertificates bool
	// Also accept connections without TLS, and connect without TLS to nodes that have no TLS;
	// use it only while a cluster moves to TLS.
	TLSOptional bool

	// TLS encrypts all connections, of clients and between nodes, in place of the files above. It
	// needs the node's certificate, and the authorities that the node trusts as a server and as a
	// client. The certificates of other nodes must be for the hosts of their addresses. NewNode
	// does not copy it, so do not change it later.
	TLS *tls.Config

	// Logger receives the node's log. nil discards it. Requests and event loops call its
	// handler, which must not block: one that writes to a pipe or a network needs a bounded
	// queue. If the handler has a method Dropped() uint64, the metrics show its result.
	Logger *slog.Logger `json:"-"`
}

// AdmissionConfig limits background work: delivering hints, comparing and repairing replicas,
// moving partitions, listing keys, removing tombstones and compaction. Beside clients it gets TimeShare of the time.
// Each piece of work needs a slot. While requests are slower than LatencyThreshold there are fewer slots, but always
// MinSlots, so that the work goes on.
type AdmissionConfig struct {
	// Slow down background work and pipelines when other clients are active (default true).
	Enabled bool
	// P99 request latency above which background work is reduced, between 1ms and 1m (default
	// 100ms).
	//
	// Below four fifths of it, the slots come back.
	LatencyThreshold time.Duration
	// Minimum number of background slots, at least 1 and at most Admission.MaxSlots (default 1).
	MinSlots int
	// Maximum number of background slots, between 1 and 1024 (default 10).
	MaxSlots int
	// Number of recent requests for the p99 latency, between 10 and 100000 (default 1000).
	Window int
	// Limit for background work, in bytes per second; each of the Admission.MaxSlots slots gets
	// an equal share, which must be at least 65536, or 0 (no limit).
	//
	// A small key counts as 2 KiB, because moving it costs as much.
	BytesPerSecond int64
	// Share of time that each shard and compaction may spend on background work under client
	// load, between 0.01 and 1, or 0 (a fifth) (default 0.2).
	//
	// A higher share makes refills and backups faster, and the requests beside them slower.
	TimeShare float64
}

// RoomConfig says how much space a node keeps free in the file system of its data directory, or
// below MaxMemoryBytes. A full node accepts deletes but no other writes, and nothing else that it
// would have to store. It still serves reads. If no other node has space either, writes return
// [ErrStorageFull]. The node recovers when the free space is a quarter above the limit.
//
// The node always keeps free what the storage engine needs for its own work, up to a quarter of
// the total.
type RoomConfig struct {
	// Measure free disk space or memory, and refuse writes if it runs out (default true).
	//
	// Otherwise the node stops with an error when its disk or memory is really full.
	Enabled bool
	// Free disk space below which a node warns, in bytes, at least Room.FullBytes (default
	// 21474836480).
	LowBytes int64
	// Free share of the disk below which a node warns, if that is less than Room.LowBytes; at
	// least Room.FullShare and below 1 (default 0.15).
	LowShare float64
	// Free disk space below which a node refuses writes except deletes, in bytes, at least 0
	// (default 2147483648).
	FullBytes int64
	// Free share of the disk below which a node refuses writes except deletes, if that is less
	// than Room.FullBytes; at least 0 (default 0.05).
	FullShare float64
}

// CircuitBreakerConfig says when a node stops calling a peer that does not answer, and when it
// tries again.
type CircuitBreakerConfig struct {
	// Stop calls to a peer after repeated failures (default true).
	Enabled bool
	// Consecutive failed calls that open a peer's circuit breaker, between 1 and 1000 (default
	// 5).
	//
	// While it is open, others are asked at once instead.
	FailureThreshold int
	// Time after which an open breaker allows probes, between 100ms and 1h (default 30s).
	ResetTimeout time.Duration
	// Maximum concurrent probes, between 1 and 100 (default 3).
	HalfOpenMaxRequests int
	// Successful probes that close the breaker, at least 1 and at most
	// CircuitBreaker.HalfOpenMaxRequests (default 2).
	//
	// If a probe fails before that, the breaker opens again.
	SuccessThreshold int
}

// RetryConfig says how a node retries calls to peers. It never retries after the deadline of the
// request.
type RetryConfig struct {
	// Retry failed calls to peers that are safe to repeat (default true).
	Enabled bool
	// Maximum retries per call, between 0 and 10 (default 3).
	MaxRetries int
	// Delay before the first retry, at least 1ms and at most Retry.MaxDelay (default 100ms).
	InitialDelay time.Duration
	// Factor by which the delay grows with each retry, between 1 and 10 (default 2).
	Multiplier float64
	// Random variation of delays, as a fraction, between 0 and 1 (default 0.2).
	Jitter float64
	// Maximum delay, including jitter, between 1ms and 1m (default 5s).
	MaxDelay time.Duration
}

// CoordinatorSelectionConfig says which owner of a key a node asks first.
type CoordinatorSelectionConfig struct {
	// Send requests to the fastest owners first (default true).
	//
	// The fastest owner is the one with the lowest p99 latency. Owners without a known latency
	// follow, in the order of the preference list.
	Enabled bool
	// Number of latency samples kept per peer, between 10 and 1000 (default 100).
	//
	// Hedged reads use them too.
	Window int
	// How long a latency sample counts, between 1s and 24h (default 5m0s).
	MaxAge time.Duration
	// Share of requests that also probe an owner that was not chosen, between 0 and 1 (default
	// 0.01).
	//
	// This is how a node notices that another owner has become faster. Requests do not wait for
	// such probes.
	ProbeShare float64
}

// ReadConfig says how many owners a read asks.
type ReadConfig struct {
	// Owners that a read asks first: quorum or all; quorum means R of them (default quorum).
	//
	// With quorum, a read asks others only if these are slow or fail. With all, it costs more,
	// but does not wait for a slow owner.
	Fanout string
	// Ask one more owner if the first ones are slower than usual (default true).
	//
	// That is, slower than the p95 of their latencies.
	Hedge bool
}

// MetricsConfig says what a node measures. See [Node.Metrics].
type MetricsConfig struct {
	// Serve /metrics, and measure durations (default true).
	Enabled bool
	// Upper bounds of the histogram buckets, 1 to 64, ascending, up to 1h (default 100µs,
	// 250µs, 500µs, 1ms, 2.5ms, 5ms, 10ms, 25ms, 50ms, 100ms, 250ms, 500ms, 1s, 2.5s, 5s,
	// 10s).
	//
	// Each bucket is a time series. Native histograms do not use them.
	Buckets []time.Duration
}

// TracingConfig says which requests a node traces, and where it sends the traces.
type TracingConfig struct {
	// URL of an OpenTelemetry collector for OTLP over gRPC, http://host:port or
	// https://host:port; empty means off.
	Endpoint string
	// Share of requests that are traced if the client has not decided, between 0 and 1 (default
	// 0.01).
	//
	// The traceparent of a request, or the span in the context of a call, decides first.
	SampleRatio float64
}

// The values of Config.Sync.
const (
	SyncAlways   = "always"
	SyncInterval = "interval"
)

// The values of Config.Quorum.
const (
	QuorumSloppy = "sloppy"
	QuorumStrict = "strict"
	QuorumEach   = "each"
)

// The values of Config.RedisDatabase0 besides the numbers 1 to 15. [Node.SetRedisDatabase0] takes them too.
const (
	RedisDatabase0Guarded  = 16  // guarded keys in a database of their own
	RedisDatabase0Ordinary = 100 // the ordinary keys, which are also Redis database 100
)

// The values of Config.RedisConditions.
const (
	RedisConditionsOff   = "off"
	RedisConditionsLocal = "local"
)

// The values of Config.Transport.
const (
	TransportTCP  = "tcp"
	TransportGRPC = "grpc"
	TransportHTTP = "http"
)

// The values of ReadConfig.Fanout.
const (
	FanoutQuorum = "quorum"
	FanoutAll    = "all"
)

// DefaultConfig returns a valid configuration, which the caller may change.
func DefaultConfig() *Config {
	c := new(Config)
	settings.SetDefaults(c)
	return c
}

// clone returns a copy that shares only the logger and the TLS configuration with c. Its seeds and host names
// have no spaces around them.
func (c *Config) clone() *Config {
	out := *c
	out.Seeds = trimmed(c.Seeds)
	out.CORSOrigins = slices.Clone(c.CORSOrigins)
	out.AllowedHosts = trimmed(c.AllowedHosts)
	out.SentinelAliases = trimmed(c.SentinelAliases)
	out.Metrics.Buckets = slices.Clone(c.Metrics.Buckets)
	return &out
}
