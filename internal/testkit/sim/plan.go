package sim

import (
	"cmp"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The size of a run. The tests require at least 2,000 operations and 20 faults in each
// cluster-hour, because a run without them would prove little.
const (
	maxNodes  = 7
	maxKeys   = 50
	maxWeight = 3 // of a node

	faultsPerHour    = 30 // without those that add nodes
	burstsPerHour    = 30 // in addition to those that go with faults
	defaultRequest   = 2 * time.Second
	defaultPeer      = 300 * time.Millisecond
	defaultPartition = 16

	// minTTL is the shortest TTL of tombstones when no disk is older than its node: twice the
	// maximum age of a message (contributing/design.md, "Message age").
	minTTL = 2 * id.MaxMessageAge
)

// Plan has all parameters of a run: the cluster, its clients, and the faults with their times.
// The same seed and length give the same plan.
type Plan struct {
	Seed   uint64
	Length time.Duration // duration of the part with faults; settling and checking follow

	// Hashed asks for Report.TraceHash. It does not change the run, but makes it slower.
	Hashed bool
	// TraceFrom and TraceUntil limit the text of a trace, which has hundreds of megabytes for an hour. A TraceUntil other than 0 also
	// ends the run.
	TraceFrom, TraceUntil time.Duration
	// StopAt has names of checkers. The run ends early when each of them has reported a violation.
	StopAt []string

	ClusterPlan
	ClientPlan
	SlicePlan
	PrefetchTime time.Duration  // the mean time of a prefetch; 0: the nodes do not prefetch
	RestoreShare float64        // of the operations of clients
	FirstFormat  core.Format    // that the nodes read at the beginning; 0: the newest one
	TrialFrom    time.Duration  // from then on no fault restarts a node for agreementTimeout; 0: there is no such pause
	Visitors     int            // of applications; see WithApplications
	Transactions bool           // see WithTransactions
	FirstOwner   bool           // the writes of mixed keys go to their first owners
	Rows         bool           // most keys are rows; see WithRows
	Guarded      *GuardedPlan   // nil: there are no guarded keys; see WithGuarded
	SmallDisks   *SmallDiskPlan // nil: disks are full only by a fault; see WithSmallDisks

	// The network and the disks without faults. Latency is the typical time of a message.
	Latency     time.Duration
	Fsync       time.Duration // typical time of an fsync
	RefuseShare float64       // share of messages to a stopped node that fail at once; others are lost
	Noise       Fault         // lost and repeated messages during the whole run

	// LimitBackground is set if Admission limits the background work.
	LimitBackground bool
	Admission       admission.SlotLimits
	Reads           ReadLimits

	Faults []Fault // in order
	Swaps  bool    // operators replace disks; see swap.go
	// measuresSpace is set if nodes know the free space of their disks.
	measuresSpace bool
	kinds         uint32 // the kinds of faults to draw, as bits; nodes are added whatever it says
	noIdleKeys    bool   // clients always use all keys
	fewStops      bool   // processes are seldom stopped, so that long tasks can finish
}

// ClusterPlan has the nodes of a run and their settings.
type ClusterPlan struct {
	Initial    int  // number of nodes at the beginning
	Nodes      int  // number of nodes at the end
	HasSpare   bool // see WithAbsentees
	Shards     int
	Partitions int
	N, R, W    int
	Strict     bool   // the configured quorum
	HintBytes  uint64 // limit of a node
	MinR, MinW int    // votes of a reduced quorum; 0: no quorum is reduced
	// HintsOnly is set if no process ends, no layout changes and anti-entropy is off, so that
	// hints alone must make all owners equal.
	HintsOnly      bool
	Gossip         time.Duration
	LayoutDelay    time.Duration // between a change of the members and the next layout
	RequestTimeout time.Duration
	PeerTimeout    time.Duration
	// AntiEntropy is the interval in which owners compare their replicas; 0: never.
	AntiEntropy     time.Duration
	Breaker         breaker.Config     // zero: no breaker ever opens
	Calls           coordinator.Config // only how coordinators choose, repeat and hedge their calls
	RepairBytes     uint64             // memory limit for read repairs of a node; 0: reads repair nothing
	BlockingShare   float64            // share of gets with blocking repair
	Seeds           []joinStyle        // how each node joins, by index
	Datacentres     []string           // by index; nil: there is only one
	Link            Link               // between the datacentres
	Zones           []string           // by index
	Weights         []uint32           // by index
	TTL             time.Duration      // of tombstones
	RemovalInterval time.Duration      // interval in which each partition is searched for keys to remove
}

// ClientPlan says what the clients of a run do, and when.
type ClientPlan struct {
	Clients     int
	Pipelined   int // number of clients that do not wait for each answer
	Keys        int
	Skewed      bool    // a few keys get most of the requests
	VaryQuorums bool    // R and W differ between requests
	ZeroIDShare float64 // share of puts whose write ID the node draws
	RetryShare  float64 // share of writes with an unknown outcome that are sent again
	ExpiryShare float64 // share of puts with an expiry
	SeenShare   float64 // share of gets that must cover what their client has seen
	TypedShare  float64 // share of operations on counters, sets and maps
	TypedKeys   int     // number of these keys, in addition to Keys
	LargeTypes  bool    // the sets and maps are large
	// LargeVersions and IndexBytes are as in node.Options.
	LargeVersions, IndexBytes int
	MixedShare                float64 // share of operations on mixed keys
	MixedKeys                 int     // number of these keys, in addition to the others
	Bursts                    []Burst // times when clients work, in order
	// NoWarmup is set if clients and faults begin at once, while the cluster forms. Otherwise
	// they begin after Warmup.
	NoWarmup bool
	Warmup   time.Duration
}

// Burst is a time in which all clients work. In a focused burst, half of the requests use one
// key and one node.
type Burst struct {
	At, For   time.Duration
	Focused   bool
	BlindPuts bool // also put values without context to the key, until it has too many siblings
	Key, Node int
}

// joinStyle is the way in which a node joins the cluster.
type joinStyle uint8

const (
	joinBySeeds joinStyle = iota // it is started with the addresses of seeds
	joinByCall                   // it forms its own cluster first, and then gets a Join request
)

// NewPlan returns the plan for a seed.
func NewPlan(seed uint64, length time.Duration) *Plan { return newPlan(seed, length, isDivided(seed)) }

func newPlan(seed uint64, length time.Duration, divided bool) *Plan {
	p := &Plan{Seed: seed, Length: length}
	datacentres := core.Stream(seed, "sim/sites")
	p.drawCluster(core.Stream(seed, "sim/cluster"))
	p.drawClients(core.Stream(seed, "sim/clients"))
	p.AntiEntropy = pick(core.Stream(seed, "sim/anti-entropy"), 10*time.Second, 30*time.Second, time.Minute, time.Minute, 0)
	p.drawHints(core.Stream(seed, "sim/hints"))
	p.drawRepair(core.Stream(seed, "sim/repair"))
	p.drawAdmission(core.Stream(seed, "sim/admission"))
	p.drawReadLimits(core.Stream(seed, "sim/reads"))
	p.drawCalls(core.Stream(seed, "sim/calling"))
	if divided {
		p.drawDatacentres(datacentres)
	}
	p.drawFaults(core.Stream(seed, "sim/faults"))
	p.drawBursts(core.Stream(seed, "sim/bursts"))
	p.drawLostDisks(core.Stream(seed, "sim/lost-disks"), core.Stream(seed, "sim/old-clocks"))
	p.drawFull(core.Stream(seed, "sim/full"))
	p.drawOperators(core.Stream(seed, "sim/operators"))
	p.drawExpiry(core.Stream(seed, "sim/expiry"))
	p.drawReduced(core.Stream(seed, "sim/reduced"))
	p.drawSessions(core.Stream(seed, "sim/sessions"))
	p.drawTypes(core.Stream(seed, "sim/types"))
	p.drawLarge(core.Stream(seed, "sim/large"))
	p.drawCommands(core.Stream(seed, "sim/commands"))
	if divided {
		p.drawLink(datacentres)
	}
	p.drawSwaps(core.Stream(seed, "sim/swaps"))
	p.drawSlices(core.Stream(seed, "sim/slices"))
	p.drawPrefetches(core.Stream(seed, "sim/prefetches"))
	p.drawDamage(core.Stream(seed, "sim/damage"))
	p.sortFaults()
	slices.SortStableFunc(p.Bursts, func(a, b Burst) int { return cmp.Compare(a.At, b.At) })
	return p
}

// Without returns a copy of the plan without some faults. The clients work at the same times.
func (p *Plan) Without(remove func(i int) bool) *Plan {
	q := *p
	q.Faults = nil
	for i, f := range p.Faults {
		if !remove(i) {
			q.Faults = append(q.Faults, f)
		}
	}
	return &q
}

// String describes the plan in one line.
func (p *Plan) String() string {
	quorum := "sloppy"
	if p.Strict {
		quorum = "strict"
	}
	return fmt.Sprintf("seed %d: %v, %d→%d nodes, N=%d R=%d W=%d %s, %d shards, %d partitions, gossip %v, %d clients, %d keys, %d faults",
		p.Seed, p.Length, p.Initial, p.Nodes, p.N, p.R, p.W, quorum, p.Shards, p.Partitions, p.Gossip.Round(time.Millisecond), p.Clients, p.Keys, len(p.Faults))
}

func (p *Plan) drawCluster(rng *rand.Rand) {
	p.Initial = 3 + rng.IntN(3)
	p.Nodes = min(p.Initial+rng.IntN(4), maxNodes)
	p.Shards = 2 + rng.IntN(3)
	p.Partitions = defaultPartition << rng.IntN(3)
	p.N = pick(rng, 3, 3, 3, 3, 3, 1, 2, 4, 5)
	switch rng.IntN(8) {
	case 0: // R and W may be too small to overlap
		p.R, p.W = 1, 1+rng.IntN(max(1, p.N-1))
	case 1:
		p.R, p.W = 1, p.N
	case 2:
		p.R, p.W = p.N, 1
	default:
		p.W = p.N/2 + 1
		p.R = p.N + 1 - p.W
	}
	p.Gossip = time.Second + drawTime(rng, 4*time.Second)
	p.LayoutDelay = pick(rng, 100*time.Millisecond, 500*time.Millisecond, 3*time.Second)
	p.RequestTimeout = defaultRequest
	p.PeerTimeout = defaultPeer
	p.TTL, p.RemovalInterval = pick(rng, minTTL, minTTL+time.Minute, minTTL+3*time.Minute), pick(rng, 10*time.Second, time.Minute)
	zones, heaviest := rng.IntN(4), 1+rng.IntN(maxWeight)
	for i := range maxNodes {
		p.Seeds = append(p.Seeds, pick(rng, joinBySeeds, joinBySeeds, joinByCall))
		zone := ""
		if zones > 1 {
			zone = fmt.Sprintf("z%d", i%zones)
		}
		p.Zones = append(p.Zones, zone)
		p.Weights = append(p.Weights, uint32(1+rng.IntN(heaviest)))
	}
	p.Latency = 50*time.Microsecond + drawTime(rng, 2*time.Millisecond)
	p.Fsync = 100*time.Microsecond + drawTime(rng, 3*time.Millisecond)
	p.RefuseShare = pick(rng, 0, 0.5, 1)
	p.Noise = Fault{Share: pick(rng, 0, 0.001, 0.02), By: pick(rng, 10*time.Millisecond, time.Second, 10*time.Second)}
}

// drawHints chooses sloppy quorums in most runs. Some runs have hardly any space for hints, and
// some have no other repair than hints.
func (p *Plan) drawHints(rng *rand.Rand) {
	p.Strict = rng.IntN(4) == 0
	p.HintBytes = pick[uint64](rng, unlimitedHints, unlimitedHints, 2<<10)
	if p.HintsOnly = rng.IntN(4) == 0; p.HintsOnly {
		p.HintBytes, p.Nodes, p.AntiEntropy = unlimitedHints, p.Initial, 0
		p.NoWarmup, p.Warmup = false, time.Minute
	}
}

// unlimitedHints is more than the hints of all keys can need.
const unlimitedHints = 256 << 20

// hintsOnlyKinds are the faults that stop no process and change no layout.
const hintsOnlyKinds = 1<<Halves | 1<<Isolate | 1<<OneWay | 1<<Loss | 1<<Duplicate | 1<<Reorder | 1<<SlowDisk | 1<<Stall | 1<<Misjudge

func (p *Plan) drawClients(rng *rand.Rand) {
	p.Clients = 4 + rng.IntN(5)
	p.Pipelined = rng.IntN(3)
	p.Keys = pick(rng, 3, 10, 25, maxKeys)
	if p.fewStops = rng.IntN(4) == 0; p.fewStops {
		p.Keys = maxKeys
	}
	p.Skewed = rng.IntN(2) == 0
	p.VaryQuorums = rng.IntN(2) == 0
	p.ZeroIDShare = pick(rng, 0, 0.2)
	p.RetryShare = pick(rng, 0, 0.3, 1)
	p.NoWarmup = rng.IntN(3) == 0
	if !p.NoWarmup {
		p.Warmup = time.Minute
	}
}

// drawFaults chooses faults and their times. Faults often happen together, and during layout
// changes.
func (p *Plan) drawFaults(rng *rand.Rand) {
	p.drawKinds(rng)
	count := max(1, p.times(faultsPerHour))
	for range count {
		at := drawTime(rng, p.Length)
		p.addFault(rng, p.drawFault(rng, at))
		for rng.IntN(4) == 0 { // more faults at about the same time
			p.addFault(rng, p.drawFault(rng, at+drawTime(rng, 3*time.Second)))
		}
	}
	if !p.HintsOnly {
		p.drawGrowth(rng)
		for range pick(rng, 0, 0, 1, 2) {
			p.drawAway(rng, drawTime(rng, p.Length), noTrigger)
		}
	}
	if !p.HintsOnly && rng.IntN(2) == 0 { // the latest acknowledged writes must survive
		p.Faults = append(p.Faults, Fault{At: p.Length, For: time.Second, Kind: Blackout, Nodes: 1<<p.Nodes - 1})
	}
	for i := range p.Faults {
		f := &p.Faults[i]
		f.At = min(max(f.At, 0), p.Length)
		f.For = min(f.For, p.Length-f.At)
	}
	p.sortFaults()
}

// sortFaults sorts the faults by time and numbers them.
func (p *Plan) sortFaults() {
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	for i := range p.Faults {
		p.Faults[i].Number = i
	}
}

// times returns how often something happens in the run that happens perHour times in an hour.
func (p *Plan) times(perHour int) int { return int(time.Duration(perHour) * p.Length / time.Hour) }

// drawKinds chooses the kinds of faults for this run: all or only some. Some faults hide the
// effects of others, so it is useful to have them apart.
func (p *Plan) drawKinds(rng *rand.Rand) {
	p.kinds = 1<<(Away+1) - 1 // drawLostDisks adds the faults that lose disks
	switch {
	case p.fewStops:
		p.kinds &^= 1<<Crash | 1<<Restart | 1<<Blackout
	case rng.IntN(2) == 0:
		p.kinds &= rng.Uint32() | 1<<rng.IntN(int(Reweigh)) // at least one that is drawn
	}
	if p.HintsOnly {
		if p.kinds &= hintsOnlyKinds; p.kinds == 0 {
			p.kinds = hintsOnlyKinds
		}
	}
}

// drawGrowth adds nodes, one or several at once, and changes weights. Without a warm-up it also
// adds the initial nodes.
func (p *Plan) drawGrowth(rng *rand.Rand) {
	first := p.Initial
	if p.NoWarmup {
		first = 1
	}
	for left := p.Nodes - first; left > 0; {
		f := Fault{At: drawTime(rng, p.Length*9/10), For: p.joinTime(), Kind: Grow, Count: min(left, pick(rng, 1, 1, 2, 3))}
		if p.Nodes-left < p.Initial {
			f.At = drawTime(rng, 5*time.Second)
		}
		left -= f.Count
		p.addLayoutChange(rng, f)
	}
	reweighs := pick(rng, 0, 0, 2, 4, 10)
	if p.fewStops {
		reweighs = 3
	}
	for i := range reweighs {
		f := Fault{At: drawTime(rng, p.Length), For: drawTime(rng, time.Second), Kind: Reweigh, Nodes: 1 << rng.IntN(p.Nodes)}
		if p.fewStops { // one after the other, so that each can finish
			f.At = (f.At + p.Length*time.Duration(i)) / time.Duration(reweighs)
			p.Faults = append(p.Faults, f)
			p.drawAway(rng, f.At, onMoved)
			continue
		}
		p.addLayoutChange(rng, f)
	}
}

// addLayoutChange adds a fault that changes the layout, and other faults, most of them in the
// middle of the layout change. Many cut the network, because that separates nodes with
// different layouts.
func (p *Plan) addLayoutChange(rng *rand.Rand, f Fault) {
	p.Faults = append(p.Faults, f)
	for range rng.IntN(5) {
		g := p.drawAnyFault(rng, f.At-2*time.Second+drawTime(rng, p.joinTime()))
		if rng.IntN(3) == 0 {
			g = Fault{At: g.At, For: g.For, Kind: Halves, Nodes: p.someNodes(rng)}
		}
		if g.On == noTrigger && rng.IntN(3) > 0 {
			g.At, g.On = f.At, pick(rng, onCopy, onMoved)
		}
		p.addFault(rng, g)
	}
}

// drawAway lets a node be away for longer than a tombstone is kept. With the trigger onMoved
// the node still has keys that it no longer owns.
func (p *Plan) drawAway(rng *rand.Rand, at time.Duration, on trigger) {
	f := Fault{At: at, Kind: Away, Nodes: 1 << rng.IntN(p.Initial), On: on}
	f.For = 2*p.removalTime() + drawTime(rng, time.Minute)
	p.Faults = append(p.Faults, f)
}

// removalTime returns how long nobody may write a key until it is removed: two searches of its
// partition, the TTL, and time for the rounds.
func (p *Plan) removalTime() time.Duration { return p.TTL + 2*p.RemovalInterval + 30*time.Second }

// someNodes draws a non-empty set of nodes, as bits.
func (p *Plan) someNodes(rng *rand.Rand) uint32 { return uint32(1 + rng.IntN(1<<p.Nodes-1)) }

// joinTime returns about how long a new node needs to become an owner without faults: gossip,
// the layout delay, and two phases.
func (p *Plan) joinTime() time.Duration {
	return 2*p.Gossip + 3*p.LayoutDelay + 3*time.Second
}

// addFault adds a fault. To a fault that waits for a commit it often adds slow disks, so that
// more data is not synced, and lost messages, so that fewer replicas have it.
func (p *Plan) addFault(rng *rand.Rand, f Fault) {
	if f.On == onCommit && rng.IntN(3) > 0 {
		slow := Fault{At: f.At - drawTime(rng, time.Second), Kind: SlowDisk, Nodes: f.Nodes, By: pick(rng, 10*time.Millisecond, 100*time.Millisecond, time.Second)}
		slow.For = f.At - slow.At + onCommit.maxWait()
		p.Faults = append(p.Faults, slow)
		if rng.IntN(2) == 0 {
			loss := slow
			loss.Kind, loss.Nodes, loss.By, loss.Share = Loss, 0, 0, pick(rng, 0.3, 0.6)
			p.Faults = append(p.Faults, loss)
		}
	}
	p.Faults = append(p.Faults, f)
}

// drawFault draws a fault of the chosen kinds.
func (p *Plan) drawFault(rng *rand.Rand, at time.Duration) Fault {
	for {
		f := p.drawAnyFault(rng, at)
		if p.kinds&(1<<f.Kind) == 0 {
			continue
		}
		if few := bits.OnesCount32(p.kinds) < int(Grow)/2; few && (f.Kind == Duplicate || f.Kind == Reorder || f.Kind == Loss) {
			f.For *= 5 // so that they overlap although there are few
		}
		return f
	}
}

func (p *Plan) drawAnyFault(rng *rand.Rand, at time.Duration) Fault {
	f := Fault{At: at, For: drawDuration(rng), Nodes: 1 << rng.IntN(p.Nodes)}
	some := p.someNodes(rng)
	switch n := rng.IntN(100); {
	case n < 20:
		f.Kind = Crash
		if rng.IntN(3) == 0 {
			f.Nodes = some
		}
	case n < 27:
		f.Kind = Restart
	case n < 33:
		f.Kind, f.Nodes = Blackout, 1<<p.Nodes-1
	case n < 41:
		f.Kind, f.Nodes = Halves, some
	case n < 49:
		f.Kind = Isolate
	case n < 55:
		f.Kind, f.Nodes = OneWay, some
	case n < 63:
		f.Kind, f.Nodes, f.Share = Loss, 0, pick(rng, 0.01, 0.1, 0.3)
	case n < 69:
		f.Kind, f.Nodes, f.Share, f.By = Duplicate, 0, pick(rng, 0.05, 0.5), drawDuration(rng)
	case n < 77:
		f.Kind, f.Nodes, f.Share, f.By = Reorder, 0, pick(rng, 0.05, 0.5), pick(rng, 10*time.Millisecond, 400*time.Millisecond, 3*time.Second)
	case n < 86:
		f.Kind, f.Nodes, f.By = SlowDisk, some, pick(rng, 50*time.Millisecond, 500*time.Millisecond, 3*time.Second)
	case n < 93:
		f.Kind, f.By = Skew, pick(rng, time.Second, 20*time.Second, 10*time.Hour)
		if rng.IntN(2) == 0 {
			f.By = -f.By
		}
	case n < 96:
		f.Kind, f.Nodes, f.Share = Misjudge, some, pick(rng, 0.3, 0.7)
	default:
		f.Kind = Stall
		f.For = min(f.For, id.MaxMessageAge/3)
	}
	if (f.Kind == Crash || f.Kind == Blackout) && rng.IntN(4) > 0 {
		f.On = onCommit
	}
	return f
}

// drawBursts lets clients work around the faults, and sometimes between them.
func (p *Plan) drawBursts(rng *rand.Rand) {
	if p.NoWarmup {
		p.Bursts = append(p.Bursts, p.drawBurst(rng, 0, 2*time.Second))
	}
	for _, f := range p.Faults {
		at := max(0, f.At-drawTime(rng, 2*time.Second))
		b := p.drawBurst(rng, at, time.Second+drawTime(rng, min(f.For, 6*time.Second)+3*time.Second))
		if f.Kind == Grow || f.Kind == Reweigh {
			b.For = p.joinTime()
		}
		if f.On == onCommit {
			b.Node = bits.TrailingZeros32(f.Nodes)
		}
		p.Bursts = append(p.Bursts, b)
	}
	for range max(1, p.times(burstsPerHour)) {
		p.Bursts = append(p.Bursts, p.drawBurst(rng, drawTime(rng, p.Length), drawTime(rng, 3*time.Second)))
	}
}

func (p *Plan) drawBurst(rng *rand.Rand, at, length time.Duration) Burst {
	return Burst{At: at, For: length, Focused: rng.IntN(2) == 0, BlindPuts: rng.IntN(150) == 0, Key: rng.IntN(p.Keys), Node: rng.IntN(p.Nodes)}
}

// drawDuration draws a duration. Most are short, and some are longer than any timeout.
func drawDuration(rng *rand.Rand) time.Duration {
	switch rng.IntN(4) {
	case 0:
		return drawTime(rng, 300*time.Millisecond)
	case 1:
		return drawTime(rng, 3*time.Second)
	case 2:
		return drawTime(rng, 20*time.Second)
	}
	return drawTime(rng, 2*id.MaxMessageAge)
}

// drawTime draws a duration in [0, limit).
func drawTime(rng *rand.Rand, limit time.Duration) time.Duration {
	if limit <= 0 {
		return 0
	}
	return time.Duration(rng.Int64N(int64(limit)))
}

func pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

// nodeID returns the ID of the node with this index.
func nodeID(i int) id.Node { return id.Node(fmt.Sprintf("n%d", i+1)) }
