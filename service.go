package dynamo

import (
	"cmp"
	"path/filepath"
	"runtime"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/calc/latency"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/host/tracing"
	"github.com/dynamo-kv/dynamo/internal/host/wholenode"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/space"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
)

// serviceOptions returns the options of the service that runs a node with this configuration.
func (c *Config) serviceOptions(self id.Node, listenAddr string) wholenode.Options {
	o := wholenode.Options{
		Addr: listenAddr, MonitorAddr: c.MonitorAddr, RedisAddr: c.RedisAddr, Advertise: c.AdvertiseAddr, Seeds: c.Seeds, Users: c.Users,
		Storage: c.storageOptions(self),
		Tracing: tracing.Options{Endpoint: c.Tracing.Endpoint, SampleRatio: c.Tracing.SampleRatio},
		Limits:  rules.Limits{MaxValueBytes: c.MaxValueBytes, Timeout: c.RequestTimeout}, MaxClients: c.MaxConnections,
		IdleTimeout: cmp.Or(c.IdleTimeout, settings.DefaultIdleTimeout),
		StopDelay:   cmp.Or(c.StopDelay, settings.DefaultStopDelay),
		Transport:   c.Transport, Origins: c.CORSOrigins, Hosts: c.AllowedHosts, Console: c.Console, LocalConditions: c.RedisConditions == RedisConditionsLocal,
		TLS: c.TLS, CertFiles: certs.Files{Cert: c.TLSCert, Key: c.TLSKey, CA: c.TLSCA},
		PeerRule:     certs.Rule{NodeCertificates: c.NodeCertificates, Plain: c.TLSOptional},
		MeasureSpace: c.Room.Enabled, Logger: c.Logger,
	}
	if c.Metrics.Enabled {
		o.Buckets = c.Metrics.Buckets
	}
	if c.Sync == SyncInterval {
		o.Runtime.Durability = core.NoSync
	}
	n := &o.Runtime.Node
	n.Zone, n.Datacentre, n.Weight = c.Zone, c.Datacentre, c.Weight
	n.MoveFrom = c.MoveFrom
	n.Shards = cmp.Or(c.Shards, min(max(2, runtime.GOMAXPROCS(0)), core.MaxShards-1))
	n.Coordinator = c.coordinatorConfig()
	n.Coordinator.MinGroup = 2 // a single request costs less without a group
	n.Partitions, n.N = c.Partitions, c.N
	n.MaxHintBytes = uint64(c.MaxHintBytes)
	n.RecordCacheBytes, n.PackedCacheBytes = divideRecordCache(int(c.RecordCacheBytes))
	if c.StorageEngine != memory.Name {
		n.JournalBytes = journalBytes
	}
	if engines.Ingests(o.Storage.Engine) {
		n.SliceBytes = sliceBytes(o.Storage.WithDefaults().CacheBytes)
	}
	n.GossipInterval = c.GossipInterval
	n.SuspectPhi, n.DeadPhi = c.SuspectPhi, c.DeadPhi
	n.AntiEntropyInterval, n.ScrubInterval = c.AntiEntropyInterval, c.ScrubInterval
	n.LayoutAuto, n.LayoutDelay, n.ForceServe, n.Spare = c.LayoutAuto, c.LayoutDelay, c.ForceServe, c.Spare
	n.Expect = c.Expect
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
	}
	n.Space = space.Thresholds{
		Low:  space.Threshold{Bytes: uint64(c.Room.LowBytes), Share: c.Room.LowShare},
		Full: space.Threshold{Bytes: uint64(c.Room.FullBytes), Share: c.Room.FullShare},
	}
	return o
}

// coordinatorConfig returns the settings of requests.
func (c *Config) coordinatorConfig() coordinator.Config {
	out := coordinator.Config{
		R: c.R, W: c.W, MinR: c.MinR, MinW: c.MinW, Strict: c.Quorum == QuorumStrict, Each: c.Quorum == QuorumEach,
		PeerTimeout: c.PeerTimeout, ReadAll: c.Read.Fanout == FanoutAll, ReadHedge: c.Read.Hedge,
		Select: c.CoordinatorSelection.Enabled, ProbeShare: c.CoordinatorSelection.ProbeShare, RepairBytes: core.DefaultRepairBytes,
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
	}
}

// divideRecordCache divides the cache of records. Decoded records are the fastest to read, and packed ones need the least
// memory. So only a small cache keeps all records decoded.
func divideRecordCache(bytes int) (decoded, packed int) {
	const small, decodedShare = 32 << 20, 8
	decoded = max(min(bytes, small), bytes/decodedShare)
	return decoded, bytes - decoded
}

// journalBytes is the smallest lap in a shard's journal of hash trees. It is small beside the space that an engine needs anyway.
const journalBytes = 256 << 10

// sliceBytes returns the size of a slice, which becomes one table. A node has about ten slices at once, or two for each shard if that
// is more. Smaller slices would make too many tables, and larger ones would let requests for their keys wait too long.
func sliceBytes(cacheBytes int64) int { return int(min(max(1<<20, cacheBytes/16), 16<<20)) }
