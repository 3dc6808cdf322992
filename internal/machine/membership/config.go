package membership

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/calc/latency"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/joining"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Limits and defaults that other packages need.
const (
	// MaxSeeds limits the number of seeds of a node.
	MaxSeeds = gossip.MaxSeeds

	// DefaultSuspectPhi and DefaultDeadPhi are the default thresholds. They are wrong one
	// time in a hundred thousand and in a hundred million.
	DefaultSuspectPhi = 5
	DefaultDeadPhi    = 8

	// MaxPhi is the highest threshold. At 100 a peer must be silent for about twenty
	// standard deviations.
	MaxPhi = 100

	// MaxMessageBytes is the maximum size of a gossip message without its layouts. It
	// covers the records, the versions and the digest, even if all members are in one
	// bucket.
	MaxMessageBytes = 64 << 10
)

// Config has the settings of a Machine. The root package validates the settings of users.
type Config struct {
	Self       id.Node
	Start      uint64 // random number that names this run of the process
	Instance   uint64 // number that names the data directory; a new directory has a new one
	Addr       string // address at which peers reach this node
	Zone       string
	Datacentre string
	MoveFrom   string // the datacentre that this node may leave for Datacentre
	Weight     uint32
	Seed       uint64 // seed of the random numbers

	// Shards is the number of shards. The node has adopted a layout when all of them have
	// reported it.
	Shards int

	// Partitions and N apply when this node forms a cluster. Otherwise it uses those of
	// its cluster.
	Partitions, N int
	// R is the number of answers that a read needs, and W the number of nodes that must store a
	// write. They apply while the layout has no quorums. A layout change uses R to decide when
	// reads by the old layout can no longer succeed.
	R, W int

	// AntiEntropy says that the shards compare their partitions with other owners.
	AntiEntropy bool
	// Kept has the ranges of the store whose discarded records the node keeps.
	Kept kvstore.Lost
	// Format is the newest format that this node announces and agrees on. 0 means core.FormatNewest. The simulator sets
	// core.FormatOldest to upgrade clusters.
	Format core.Format

	GossipInterval time.Duration
	// SuspectPhi and DeadPhi are the thresholds of failure detection. 0 means the
	// default.
	SuspectPhi, DeadPhi float64
	// Breaker has the settings of each peer's circuit breaker. The zero value disables
	// the breakers.
	Breaker breaker.Config
	// Latency has the settings of each peer's latency window. The zero value means the
	// default.
	Latency latency.Config
	// LayoutDelay is how long the members must stay unchanged before a node plans a new
	// layout. LayoutAuto enables this planning.
	LayoutDelay time.Duration
	LayoutAuto  bool

	// Spare makes a new member without partitions, which can replace another one.
	Spare bool

	// ForceServe makes the node serve without asking its peers whether its disk is an old
	// copy.
	ForceServe bool
	// HasSetAside says that the data directory has data that the node has set aside.
	HasSetAside bool
	// Fenced says that all earlier releases refuse the data directory; see core.Out.Fence.
	Fenced bool
	// InMemory says that the node loses its data whenever it stops.
	InMemory bool
	// RedisDatabase0 is the meaning of Redis database 0 until the cluster has decided, and in a cluster that this node forms.
	// It is the zero value unless an operator has set it.
	RedisDatabase0 decision.Database0

	// CacheLimits and IP are announced to the peers; see core.Member.
	CacheLimits string
	IP          string

	// Buckets are the upper bounds of the histogram of gossip durations. Without buckets
	// there is no histogram.
	Buckets []time.Duration

	// Seeds are addresses of members. A new node that has a seed other than its own
	// address forms no cluster alone.
	Seeds []string
	// Expect is the number of equal new nodes that form a cluster together. 0 means that a
	// node without seeds forms one alone.
	Expect int
	// FixedAddr says that an earlier disk of this node may have had the same address, at which its cluster still calls it.
	// A new node without seeds then waits for CallWait before it forms a cluster.
	FixedAddr bool
}

// CallWait returns how long a node with Config.FixedAddr waits before it forms a cluster alone.
func CallWait(gossipInterval time.Duration) time.Duration { return joining.CallWait(gossipInterval) }

// validate returns all errors of the Config at once.
func (c *Config) validate() error {
	var faults []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	if err := roster.Check(initialRecord(c)); err != nil {
		faults = append(faults, err)
	}
	require(c.Shards >= 1 && c.Shards <= core.MaxShards, "%d shards; 1 to %d are allowed", c.Shards, core.MaxShards)
	require(c.N >= 1, "N is %d; at least 1 is needed", c.N)
	require(c.R >= 1, "R is %d; at least 1 is needed", c.R)
	require(c.W >= 1, "W is %d; at least 1 is needed", c.W)
	require(c.GossipInterval > 0, "the gossip interval is %v; it must be positive", c.GossipInterval)
	require(c.suspectPhi() > 0 && c.suspectPhi() < c.deadPhi() && c.deadPhi() <= MaxPhi,
		"the thresholds for suspected and dead peers are %v and %v; both must be positive, the first below the second, and the second at most %d", c.SuspectPhi, c.DeadPhi, MaxPhi)
	require(c.LayoutDelay >= 0, "the layout delay is %v; it must not be negative", c.LayoutDelay)
	b := c.Breaker
	require(b == (breaker.Config{}) || b.Failures > 0 && b.Reset > 0 && b.Successes > 0 && b.Probes >= b.Successes,
		"the breaker settings are %+v; all must be positive, and Probes must be at least Successes", b)
	require(c.Expect >= 0 && c.Expect != 1 && c.Expect <= id.MaxMembers, "%d nodes are expected; 0 or 2 to %d are allowed", c.Expect, id.MaxMembers)
	require(len(c.Seeds) <= MaxSeeds, "%d seeds; at most %d are allowed", len(c.Seeds), MaxSeeds)
	return errors.Join(faults...)
}

func (c *Config) suspectPhi() float64 { return cmp.Or(c.SuspectPhi, DefaultSuspectPhi) }

func (c *Config) deadPhi() float64 { return cmp.Or(c.DeadPhi, DefaultDeadPhi) }

// initialRecord returns this node's member record before it has joined a cluster.
func initialRecord(c *Config) core.Member {
	return core.Member{
		ID:         c.Self,
		Addr:       c.Addr,
		Zone:       c.Zone,
		Datacentre: c.Datacentre,
		Weight:     c.Weight,
		Instance:   c.Instance,
		Start:      c.Start,
		State:      core.Joining,

		CacheLimits:    c.CacheLimits,
		RedisDatabase0: c.inheritedDatabase0(),
		IP:             c.IP,
	}
}

// health returns the settings of failure detection, with their defaults.
func (c *Config) health() health.Config {
	return health.Config{
		GossipInterval: c.GossipInterval, SuspectPhi: c.suspectPhi(), DeadPhi: c.deadPhi(),
		Breaker: c.Breaker, Latency: cmp.Or(c.Latency, latency.Default()), Format: c.Format,
	}
}
