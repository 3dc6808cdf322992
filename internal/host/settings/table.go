package settings

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/calc/latency"
	"github.com/dynamo-kv/dynamo/internal/host/metrics"
	"github.com/dynamo-kv/dynamo/internal/machine/membership"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/space"
	"github.com/dynamo-kv/dynamo/internal/net/transport/mux"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

const (
	day = 24 * time.Hour

	// DefaultIdleTimeout is longer than the 10 minutes of Google's load balancers, which
	// cannot be changed. Those of others have shorter ones.
	DefaultIdleTimeout = 11 * time.Minute
	// HintShare says that dynamo serve lets hints use a 50th of a large disk. Those of a terabyte are delivered in ten minutes
	// at the first rate of background work.
	HintShare = 50
	// DefaultStopDelay is long enough for requests that are under way from any place in the
	// world.
	DefaultStopDelay = 200 * time.Millisecond

	// MinSlotBytes is the least that each background slot may move in a second. It is enough
	// for the smallest piece of any work.
	MinSlotBytes = 64 << 10
)

// All returns the settings in the order of the fields of dynamo.Config.
func All() []Setting {
	return slices.Concat(replication(), storing(), requests(), cluster(), background(), calls(), observation(), security())
}

func setting(field, flag string, byDefault any, limits *Limits, text string) Setting {
	return Setting{Field: field, Flag: flag, Default: byDefault, Limits: limits, Text: text}
}

func replication() []Setting {
	return []Setting{
		setting("N", "n", 3, between(1, ring.MaxReplicas),
			"number of owners per key in a new cluster, %s; dynamo layout set changes it later"),
		setting("R", "r", 2, atLeast(1),
			"replicas that must answer a read, %s and at most N; dynamo layout set overrides it"),
		setting("W", "w", 2, atLeast(1),
			"replicas that must store a write, %s and at most N; dynamo layout set overrides it"),
		setting("Quorum", "quorum", "sloppy", oneOf("sloppy", "strict", "each"),
			"default quorum: %s; with sloppy, fallbacks may act for unreachable owners; with strict, only owners count; with each, a request needs a strict quorum in every datacentre"),
		setting("MinR", "min-r", 0, atLeast(0),
			"minimum replicas with which a read succeeds if no more can be reached, %s and at most R; 0 means R"),
		setting("MinW", "min-w", 0, atLeast(0),
			"minimum replicas with which a write succeeds if no more can be reached, %s and at most W; 0 means W"),
		// The least is a value of the default size for each of a few shards.
		setting("MaxHintBytes", "max-hint-bytes", int64(1<<30), atLeast[int64](1<<20),
			"hint storage limit, in bytes, %s; if unset, dynamo serve uses a 50th of the disk if that is more"),
		setting("Partitions", "partitions", 1024, powerOfTwo(id.MaxPartitions),
			"number of partitions, %s; cannot change after a cluster is formed"),
	}
}

func storing() []Setting {
	var names []string
	for _, d := range engines.Drivers() {
		names = append(names, d.Name)
	}
	caches := between[int64](1<<20, 1<<40) // from a few blocks to more memory than machines have
	return []Setting{
		setting("StorageEngine", "engine", "pebble", oneOf(names...).orAlias(engines.BoltAlias),
			"storage engine: %s; boltdb means bolt; memory loses all data when the node stops"),
		setting("StoragePath", "data", "", nil,
			"data directory; if empty, dynamo-data/ID in the working directory"),
		setting("EncryptionKeyFile", "encryption-key-file", "", nil,
			"file with the key that encrypts all data on disk; if empty, the data is not encrypted"),
		setting("CacheBytes", "cache-bytes", int64(storage.DefaultCacheBytes), caches,
			"storage engine cache size, in bytes, %s; if unset, dynamo serve uses up to an eighth of the memory"),
		setting("RecordCacheBytes", "record-cache-bytes", int64(32<<20), orZero("off", caches),
			"record cache size, in bytes, %s; if unset, dynamo serve uses up to an eighth of the memory with pebble, and a 32nd with other engines"),
		setting("MaxMemoryBytes", "max-memory-bytes", int64(0), orZero("no limit", atLeast[int64](1<<20)),
			"limit for the data in the memory engine, in bytes, %s; if unset, dynamo serve uses half of the memory"),
		setting("CacheLimit", "cache-limit", "", cacheLimits(),
			"sizes per node above which the least recently used keys of a database are evicted, even locks: %s; if empty, nothing is evicted"),
		setting("ScrubInterval", "scrub-interval", 7*day, orZero("off", between(time.Minute, 365*day)),
			"period in which the node reads and checks all stored data once, %s"),
		setting("Sync", "sync", "always", oneOf("always", "interval"),
			"when a write counts as stored: %s; with always, after it is synced to disk; with interval, up to a second before it is synced"),
	}
}

func requests() []Setting {
	return []Setting{
		setting("RequestTimeout", "request-timeout", 2*time.Second, between(rules.MinTimeout, rules.MaxTimeout),
			"default request timeout, %s; writes of values above 64 KiB get 1s more per MiB"),
		setting("PeerTimeout", "peer-timeout", 300*time.Millisecond, atLeast(rules.MinTimeout),
			"time that a peer has to answer before the next one is asked, %s and at most RequestTimeout"),
		setting("MaxValueBytes", "max-value-bytes", id.DefaultMaxValueBytes, between(1, id.MaxValueBytes),
			"maximum size of an ordinary or guarded value, in bytes, %s; the other guarded types can have 16 MiB"),
		setting("RequestMemoryBytes", "request-memory-bytes", int64(0), orZero("up to a quarter of the memory", atLeast[int64](minRequestBytes)),
			"memory for the requests and unread replies of all clients, in bytes, %s"),
		setting("MaxConnections", "max-connections", 0, orZero("as many as the open file limit allows", between(1, mux.MaxClients)),
			"maximum client connections, %s"),
		setting("IdleTimeout", "idle-timeout", DefaultIdleTimeout, orZero(format(DefaultIdleTimeout), between(time.Second, day)),
			"time after which an idle HTTP connection is closed, %s; set it higher than in your load balancers"),
		setting("StopDelay", "stop-delay", DefaultStopDelay, between(0, 5*time.Minute),
			"time for which a stopping node still answers clients, %s; 0 means "+format(DefaultStopDelay)+"; load balancers must notice the stop in this time"),
		setting("Shards", "shards", 0, orZero("one per core, at most one per 256 MiB of memory, from 2 to 32", between(1, core.MaxShards-1)),
			"number of event loops for the partitions, %s"),
		setting("Users", "users", "", nil,
			"file with the users who may use the cluster, and their rights; if empty, the user default of SecretFile may do everything, or everybody without a secret"),
		setting("CORSOrigins", "cors-origins", []string(nil), nil,
			"origins whose pages may use the HTTP API in a browser, such as https://shop.example; if empty, none"),
		setting("AllowedHosts", "allowed-hosts", []string(nil), nil,
			"additional host names by which browsers may reach this node, such as db.example or *.db.example; with SecretFile, its certificate has them too"),
		setting("Console", "console", true, nil,
			"serve the web console at this node's address"),
		setting("RedisAddr", "redis-listen", "", nil,
			"additional host:port for Redis clients, such as :6379; if empty, they use the main address"),
		setting("RedisAdvertiseAddr", "redis-advertise-addr", "", nil,
			"host:port at which Redis Sentinel clients reach this node; if empty, redis-listen, or else the advertised address"),
		setting("SentinelAddr", "sentinel-listen", "", nil,
			"additional host:port that answers only as Redis Sentinel, such as :26379; StackExchange.Redis and redis-rs need it"),
		setting("SentinelAliases", "sentinel-aliases", []string(nil), nil,
			"additional master names that mean the same as mymaster, for programs with a fixed name"),
		setting("RedisDatabase0", "redis-database-0", 0, database0(),
			"keys that Redis clients get as database 0 in a new cluster: %s; if not set, guarded; a cluster that was upgraded from release 0.9 keeps its meaning, so keep this setting during the upgrade"),
		setting("RedisConditions", "redis-conditions", "off", oneOf("off", "local").orAlias(""),
			"whether ordinary keys, which are Redis database 100, accept NX, XX and scripts: %s; local is unsafe for locks, because each datacentre and each side of a network partition has its own winner"),
		setting("RedisUnordered", "redis-unordered", "", guardedDatabases(),
			"Redis databases in which a command waits only for earlier commands on its connection that share a key: %s; for caches and rate limiters; an unlock can then overtake a write whose reply the client has not awaited"),
	}
}

func cluster() []Setting {
	return []Setting{
		setting("Transport", "transport", "tcp", oneOf("tcp", "grpc", "http"),
			"protocol for messages to peers: %s; tcp is the fastest, http sends JSON and is the slowest; every node accepts all of them"),
		setting("Seeds", "join", []string(nil), nil,
			"addresses of nodes in the cluster to join"),
		setting("Expect", "expect", 0, orZero("off", between(2, id.MaxMembers)),
			"number of new nodes that wait for each other and then form a cluster, %s; give all of them the same number, and the same addresses to join"),
		setting("AdvertiseAddr", "advertise-addr", "", nil,
			"host:port at which other nodes reach this one; if empty, the listening address"),
		setting("AdvertiseIP", "advertise-ip", "", nil,
			"IP address to which the host name in advertise-addr leads; other nodes try it first, so that they need not wait for DNS after it has changed"),
		setting("Zone", "zone", "", upToBytes(ring.MaxZoneBytes),
			"name of the failure domain, such as a rack or an availability zone, %s; replicas are in different zones if possible"),
		setting("Datacentre", "datacentre", "", upToBytes(ring.MaxZoneBytes),
			"name of the datacentre, %s; each can have its own copies of all keys, see dynamo layout set"),
		setting("MoveFrom", "move-from", "", upToBytes(ring.MaxZoneBytes),
			"former datacentre of a node that moves to another one and hands over its replicas, %s"),
		setting("Weight", "weight", uint32(1), between[uint32](1, 1<<16),
			"share of the keys relative to other nodes, %s"),
		setting("GossipInterval", "gossip-interval", time.Second, between(10*time.Millisecond, time.Minute),
			"interval between gossip rounds, %s"),
		setting("SuspectPhi", "suspect-phi", float64(membership.DefaultSuspectPhi), nil,
			"phi above which a silent node is suspected (-log10 of the probability of the silence), above 0 and below DeadPhi"),
		setting("DeadPhi", "dead-phi", float64(membership.DefaultDeadPhi), between[float64](0, membership.MaxPhi),
			"phi above which a silent node is considered dead, %s"),
		setting("AntiEntropyInterval", "anti-entropy-interval", time.Minute, orZero("off", between(10*time.Millisecond, day)),
			"period in which two nodes compare their shared partitions once, %s"),
		setting("LayoutAuto", "layout-auto", true, nil,
			"assign partitions to new nodes automatically"),
		setting("LayoutDelay", "layout-delay", time.Second, between(0, time.Hour),
			"time without membership changes before the layout changes, %s"),
		setting("Spare", "spare", false, nil,
			"join without partitions, to replace another node later"),
		setting("ForceServe", "force-serve", false, nil,
			"do not ask peers whether the data is an old copy; use it once, if the other members are lost"),
		setting("TombstoneTTL", "tombstone-ttl", 7*day, between(id.MinTombstoneTTL, 365*day),
			"minimum time between a delete and the removal of its tombstone, %s"),
		setting("TombstoneInterval", "tombstone-interval", time.Minute, between(time.Second, day),
			"interval between scans for tombstones that can be removed (garbage collection), %s"),
	}
}

func background() []Setting {
	slots, thresholds := admission.DefaultLimits(), space.DefaultThresholds()
	return []Setting{
		setting("Admission.Enabled", "admission-enabled", true, nil,
			"slow down background work and pipelines when other clients are active"),
		setting("Admission.LatencyThreshold", "admission-latency-threshold", slots.Target, between(time.Millisecond, time.Minute),
			"p99 request latency above which background work is reduced, %s"),
		setting("Admission.MinSlots", "admission-min-slots", slots.MinSlots, atLeast(1),
			"minimum number of background slots, %s and at most Admission.MaxSlots"),
		setting("Admission.MaxSlots", "admission-max-slots", slots.MaxSlots, between(1, 1024),
			"maximum number of background slots, %s"),
		setting("Admission.Window", "admission-window", slots.Window, between(admission.MinSamples, 100_000),
			"number of recent requests for the p99 latency, %s"),
		setting("Admission.BytesPerSecond", "admission-bytes-per-second", slots.BytesPerSecond, orZero("no limit", atLeast(int64(MinSlotBytes))),
			"limit for background work, in bytes per second; each of the Admission.MaxSlots slots gets an equal share, which must be %s"),
		setting("Admission.TimeShare", "admission-time-share", slots.TimeShare, orZero("a fifth", between(0.01, 1.0)),
			"share of time that each shard and compaction may spend on background work under client load, %s"),

		setting("Room.Enabled", "room-enabled", true, nil,
			"measure free disk space or memory, and refuse writes if it runs out"),
		setting("Room.LowBytes", "room-low-bytes", int64(thresholds.Low.Bytes), atLeast[int64](0),
			"free disk space below which a node warns, in bytes, at least Room.FullBytes"),
		setting("Room.LowShare", "room-low-share", thresholds.Low.Share, atLeast(0.0),
			"free share of the disk below which a node warns, if that is less than Room.LowBytes; at least Room.FullShare and below 1"),
		setting("Room.FullBytes", "room-full-bytes", int64(thresholds.Full.Bytes), atLeast[int64](0),
			"free disk space below which a node refuses writes except deletes, in bytes, %s"),
		setting("Room.FullShare", "room-full-share", thresholds.Full.Share, atLeast(0.0),
			"free share of the disk below which a node refuses writes except deletes, if that is less than Room.FullBytes; %s"),
	}
}

func calls() []Setting {
	circuit, retry, window := breaker.Default(), backoff.Default(), latency.Default()
	return []Setting{
		setting("CircuitBreaker.Enabled", "circuit-breaker-enabled", true, nil,
			"stop calls to a peer after repeated failures"),
		setting("CircuitBreaker.FailureThreshold", "circuit-breaker-failure-threshold", circuit.Failures, between(1, 1000),
			"consecutive failed calls that open a peer's circuit breaker, %s"),
		setting("CircuitBreaker.ResetTimeout", "circuit-breaker-reset-timeout", circuit.Reset, between(100*time.Millisecond, time.Hour),
			"time after which an open breaker allows probes, %s"),
		setting("CircuitBreaker.HalfOpenMaxRequests", "circuit-breaker-half-open-max-requests", circuit.Probes, between(1, 100),
			"maximum concurrent probes, %s"),
		setting("CircuitBreaker.SuccessThreshold", "circuit-breaker-success-threshold", circuit.Successes, atLeast(1),
			"successful probes that close the breaker, %s and at most CircuitBreaker.HalfOpenMaxRequests"),
		setting("Retry.Enabled", "retry-enabled", true, nil,
			"retry failed calls to peers that are safe to repeat"),
		setting("Retry.MaxRetries", "retry-max-retries", retry.Retries, between(0, 10),
			"maximum retries per call, %s"),
		setting("Retry.InitialDelay", "retry-initial-delay", retry.Base, atLeast(time.Millisecond),
			"delay before the first retry, %s and at most Retry.MaxDelay"),
		setting("Retry.Multiplier", "retry-multiplier", retry.Factor, between[float64](1, 10),
			"factor by which the delay grows with each retry, %s"),
		setting("Retry.Jitter", "retry-jitter", retry.Jitter, between[float64](0, 1),
			"random variation of delays, as a fraction, %s"),
		setting("Retry.MaxDelay", "retry-max-delay", retry.Max, between(time.Millisecond, time.Minute),
			"maximum delay, including jitter, %s"),
		setting("CoordinatorSelection.Enabled", "coordinator-selection-enabled", true, nil,
			"send requests to the fastest owners first"),
		// Of fewer latencies, the p99 would only be the highest one.
		setting("CoordinatorSelection.Window", "coordinator-selection-window", window.Size, between(10, latency.MaxSize),
			"number of latency samples kept per peer, %s"),
		setting("CoordinatorSelection.MaxAge", "coordinator-selection-max-age", window.MaxAge, between(time.Second, day),
			"how long a latency sample counts, %s"),
		setting("CoordinatorSelection.ProbeShare", "coordinator-selection-probe-share", 0.01, between[float64](0, 1),
			"share of requests that also probe an owner that was not chosen, %s"),
		setting("Read.Fanout", "read-fanout", "quorum", oneOf("quorum", "all"),
			"owners that a read asks first: %s; quorum means R of them"),
		setting("Read.Hedge", "read-hedge", true, nil,
			"ask one more owner if the first ones are slower than usual"),
	}
}

func observation() []Setting {
	return []Setting{
		setting("MonitorAddr", "monitor-listen", "", nil,
			"additional host:port that serves only /live, /health and /metrics, without TLS; if empty, off"),
		setting("Metrics.Enabled", "metrics-enabled", true, nil,
			"serve /metrics, and measure durations"),
		setting("Metrics.Buckets", "metrics-buckets", metrics.DefaultBuckets(), nil,
			"upper bounds of the histogram buckets, 1 to 64, ascending, up to 1h"),
		setting("Tracing.Endpoint", "tracing-endpoint", "", nil,
			"URL of an OpenTelemetry collector for OTLP over gRPC, http://host:port or https://host:port; empty means off"),
		setting("Tracing.SampleRatio", "tracing-sample-ratio", 0.01, between[float64](0, 1),
			"share of requests that are traced if the client has not decided, %s"),
	}
}

func security() []Setting {
	return []Setting{
		setting("SecretFile", "secret-file", "", nil,
			"file with the cluster secret from dynamo secret new, the same on all nodes; turns TLS on, and gives the user default a password"),
		setting("Insecure", "insecure", false, nil,
			"let the node listen beyond loopback although anyone who reaches it can read and change all data; with SecretFile, also accept peers and clients that do not use the secret yet"),
		setting("PlainClients", "plain-clients", false, nil,
			"also accept clients on other machines without TLS; they need a password, which anyone on the network can then read"),
		setting("TLSCert", "tls-cert", "", nil,
			"file with this node's certificate, for the host of its address; turns TLS on"),
		setting("TLSKey", "tls-key", "", nil,
			"file with the certificate's private key"),
		setting("TLSCA", "tls-ca", "", nil,
			"file with the certificate authorities of nodes and clients; if empty, nodes need a certificate that the system trusts, and clients need none"),
		setting("NodeCertificates", "node-certificates", false, nil,
			"accept messages between nodes only with a certificate that names the sending node, so that clients cannot impersonate nodes"),
		setting("TLSOptional", "tls-optional", false, nil,
			"also accept connections without TLS, and connect without TLS to nodes that have no TLS; use it only while a cluster moves to TLS"),
	}
}
