package dynamo

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/layouts"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// Status is a node's view of its cluster, and the state of its own work. It is a snapshot.
type Status struct {
	Node    string
	Cluster string // 16 hexadecimal digits; empty if the node has no cluster yet
	// Serving says whether the node answers requests. If it does not, WaitsFor says what is
	// missing.
	Serving      bool
	WaitsFor     string
	Members      []Member // sorted by ID; includes this node
	Layout       Layout
	Availability Availability
	// RemovedBy is a member that has removed this node by force, or empty. They belong to two
	// clusters now.
	RemovedBy string
	// VotersLost means that all voters which this node knows have lost their disks. Nothing is decided until the node reaches
	// further members, or an operator accepts the loss.
	VotersLost bool
	// OtherLine has the nodes that follow another line of decisions since a loss was accepted. They are a second cluster.
	OtherLine []string
	// Stranded is set if this node reaches no majority of its members, and another cluster answers at the address of one of them.
	Stranded string
	// NotJoined names an address of Config.Seeds that is in another cluster or has other TLS settings, and says why this
	// node does not join that cluster and what to do. It is empty if there is no such address.
	NotJoined string
	// SetAside has the folders with data that this node has set aside, because its disk was an old copy or was removed from
	// the cluster. They may have the only copy of some writes.
	SetAside []string
	// Provisional means that this node has a new disk, which may have joined through a node that was removed.
	Provisional bool
	// Unverified means that this node's disk may be an old copy, so that the node takes no part in the removal of deleted keys.
	// Untrusted has the members with which it exchanges no data, because its disk or theirs may have deleted values.
	Unverified bool
	Untrusted  []string
	// UnderReplicated means that the cluster has fewer than N nodes to store a key.
	UnderReplicated bool
	// Reachable is the number of other members that have answered this node recently.
	// Isolated means that there are other members, and none is reachable.
	Reachable   int
	Isolated    bool
	AntiEntropy AntiEntropy
	Replication []Replication // to and from each other datacentre with its own copies
	Drain       Drain         // zero unless this node's datacentre is leaving
	Hints       Hints
	ReadRepair  ReadRepair
	Forgetting  Forgetting
	Background  Background
	Guarded     GuardedStatus // zero until the cluster has chosen the owners of guarded keys
	Room        Room
	TLS         TLSStatus // zero without TLS
	// Caches has the databases that Config.CacheLimit limits.
	Caches []CacheStatus
	// DifferentCacheLimits has the Config.CacheLimit of each live member. It is nil if they all have the same limits.
	DifferentCacheLimits map[string]string
	// DifferentRedisDatabase0 has the Config.RedisDatabase0 of each live member. It is nil if they all have the same one.
	DifferentRedisDatabase0 map[string]int
	// UsersFault says why the node cannot use the file Config.Users, so that it keeps the users that it had.
	UsersFault string
	// ClientCertificates has the ten certificates that expire first among those that clients of this node use, without those
	// that are issued for less than four weeks.
	ClientCertificates []ClientCertificate
	// RedisRefusals has the commands of Redis that this node has refused as unsupported, the latest first.
	RedisRefusals []RedisRefusal
	// RedisOrderWaits has the databases of Redis in which most commands at this node have waited for the order of their
	// connection, during a minute of the last hour. See Config.RedisUnordered.
	RedisOrderWaits []RedisOrderWait
	// SentinelSwitches has the last ten moves of master names that this node has announced to Redis clients, the latest first.
	SentinelSwitches []SentinelSwitch
}

// SentinelSwitch says that a master name of Redis Sentinel has moved to another node.
type SentinelSwitch struct {
	Name string    // the master name
	From string    // the node that had the name
	To   string    // the node that got it
	At   time.Time // when this node announced the switch
}

// RedisOrderWait describes up to a minute in which most commands for a database of Redis have waited, because their
// connections had earlier commands for other keys.
type RedisOrderWait struct {
	Database int       // 1 to 15
	Commands uint64    // the commands with keys that the node got in that time
	Waited   uint64    // those of them that have waited
	Last     time.Time // the time of the latest wait
	Client   string    // the address of the client that had it
}

// RedisRefusal counts how often a command of Redis was refused for one reason, since the start of the node.
type RedisRefusal struct {
	Command  string // its name, or "other"
	Reason   string // such as needs_guarded_keys or undeclared_key
	Helps    string // database, setting, upgrade or nothing
	Advice   string // the reason and what helps, for people
	Count    uint64
	Last     time.Time // the time of the latest refusal
	Client   string    // the address of the client that got it
	Database int       // the database that this client had selected
}

// Availability says whether a node's clients can read and write, and how many more nodes may fail.
type Availability struct {
	Summary string // the availability in one line, for people
	// Available means that reads and writes with the node's settings work for all keys, also for guarded ones. Reduced
	// means that some work only because of Config.MinR or Config.MinW.
	Available, Reduced bool
	// Ordinary is Available without guarded keys. Both are false if the node refuses all TTLs because of its clock.
	Ordinary bool
	// Reads and Writes are those with the node's settings, and Strict is both with a strict quorum. A read needs at least
	// one filled owner.
	Reads, Writes, Strict Margin
	// Each is zero unless datacentres have their own copies, and Guarded until the cluster has chosen the owners of
	// guarded keys.
	Each, Guarded Margin
}

// Margin says how close one kind of request is to failing. A node that refills counts as not filled for all its partitions.
type Margin struct {
	Unavailable int // partitions in which it fails
	MayFail     int // further nodes, whichever they are, without which it works in all partitions
}

// GuardedStatus says whether guarded keys have all their copies. [Availability] says whether they can be used.
type GuardedStatus struct {
	// Lost counts the partitions that have lost too many disks. They stay unavailable until an operator accepts the loss.
	Lost int
	// Changing means that guarded keys move to new owners or disks. Copying has the nodes that have not copied them yet.
	Changing bool
	Copying  []string
	// Lacking counts the copies that live owners have missed, and get in the background. Behind has these owners, and
	// those that have not compared their keys with the others since their start.
	Lacking uint64
	Behind  []string
}

// CacheStatus describes a database with a size limit at one node. The counters begin at the start of the node.
type CacheStatus struct {
	Database int
	// State is "active", "counting" (the size is still too low), "catching_up" (only the other owners evict) or "upgrading"
	// (nothing is evicted until the upgrade from release 0.7 or earlier is complete).
	State         string
	Bytes         uint64 // of the keys and values that the node stores
	LimitBytes    uint64
	AllowedBytes  uint64 // the limit, or less while the disk is low on space
	Keys          uint64
	Tombstones    uint64        // small records of evicted, expired and deleted keys, which stay while an owner is down
	Evictions     uint64        // keys that this node has evicted from all their owners
	DelayedWrites uint64        // writes of this node's clients that were slowed down, because they outran eviction
	WriteDelay    time.Duration // by which each write is slowed down at present
}

// Refill is the progress of a node that copies its partitions to an empty disk. The numbers count since the start of its
// process.
type Refill struct {
	Partitions, Left int    // that it had to copy, and that it has not copied yet
	Bytes            uint64 // of the keys and values that it has copied
	BytesPerSecond   uint64 // the recent rate
	// BytesLeft and TimeLeft are estimates; 0: there is none.
	BytesLeft uint64
	TimeLeft  time.Duration
	WaitsFor  string // a member that must answer and does not, or empty
}

// ClientCertificate is a certificate that a client uses.
type ClientCertificate struct {
	Name  string    // its common name, or else another name or its serial number
	Until time.Time // when it or its authority expires
}

// TLSStatus is what a node knows of its certificate, and of connections without TLS.
type TLSStatus struct {
	// Until is when others stop to accept the certificate. It is zero if that is not known.
	Until time.Time
	// Fault says why the node does not use certificate files that have changed. It is empty if there
	// is no reason.
	Fault string
	// Invalid says why others refuse the certificate at this time. It is empty if it is valid.
	Invalid string
	// Optional means that the node also accepts connections without TLS (Config.TLSOptional).
	// LastPlain is when there was last one, or zero if there was none since the start.
	Optional  bool
	LastPlain time.Time
}

// Room is the free disk space of a node, in bytes, or its free memory with the engine memory.
type Room struct {
	// State is "plenty", "low" or "full". A full node refuses writes except deletes. State
	// is empty if the space is not measured.
	State string
	// Free is the space that is left of Total. The state is low or full if Free is at most
	// LowAt or FullAt.
	Free, Total   uint64
	LowAt, FullAt uint64
}

// Background says how much background work runs on a node.
type Background struct {
	// Throttled means that requests are too slow, so that there are fewer slots than
	// Admission.MaxSlots.
	Throttled bool
	Slots     int // current number of slots, each for one piece of work
	Held      int // slots in use
	Wanted    int // slots that the running and the waiting work needs
	// BytesPerSecond limits what all slots may read and write together. 0 means no limit.
	BytesPerSecond int64
	P99            time.Duration // of the latest requests; 0 means too few requests
}

// ReadRepair counts the repairs by reads that this node coordinated, since its start.
type ReadRepair struct {
	Sent    uint64 // to owners with stale replicas
	Own     uint64 // of this node's own replica
	Dropped uint64 // stale owners that are left to anti-entropy, because there were too many repairs at once
	Waited  uint64 // reads with BlockingRepair that waited for a repair
	Failed  uint64 // repairs that an owner refused or did not acknowledge in time
}

// Hints describes what a node stores for other nodes that missed writes.
type Hints struct {
	Bytes, MaxBytes uint64
	Pending         map[string]uint64 // number of keys, by the ID of the node that they are for, or "datacentre us"
	Stored          uint64            // hints that were stored since the start
	Delivered       uint64            // hints that were delivered since the start
	Refused         uint64            // hints that were refused since the start, because MaxBytes was reached
	Expired         uint64            // markers, which have no data, that became too old since the start
}

// Forgetting reports on garbage collection: how many tombstones and vector clock entries a node has removed
// since its start.
type Forgetting struct {
	Reaped  uint64 // deleted keys that were removed from this node
	Pruned  uint64 // entries that were removed from the clocks of keys
	Waiting int    // deleted keys that are removed after Config.TombstoneTTL, unless something changes
	// BlockedBy is the member that blocks the removal: it does not answer, or has another
	// list of members. It is empty if no member does.
	BlockedBy    string
	BlockedSince time.Time
	// OverdueSince is when the oldest deleted or expired key of this node should have been removed, or zero if no key is
	// overdue. OverdueFor is the member that this key waits for, or empty if no member is the cause.
	OverdueSince time.Time
	OverdueFor   string
	// Paused says why no key is removed: "upgrade" until all members run the new release, or "layout" until a layout change
	// ends. Otherwise it is empty.
	Paused string
}

// Member is a member of the cluster, as another node sees it.
type Member struct {
	ID      string
	Address string
	Zone    string
	// Datacentre is the one in the member's configuration.
	Datacentre string
	Status     string // alive, suspected or dead in the opinion of the node that is asked
	// State is "active" if the member serves. Otherwise it is "joining", "leaving", "left" if it
	// can be stopped for good, or "spare" if it has no partitions until it replaces another member.
	State string
	// Breaker is the state of the circuit breaker for this member, on the node that is
	// asked: closed, open or half-open. It is empty for that node itself.
	Breaker string
	Refill  Refill // zero unless the member copies its partitions to an empty disk
	// Incomplete counts the partitions that it has copied from too few filled owners since its start. They may lack
	// acknowledged writes.
	Incomplete int
	// KeepsTables means that the member keeps damaged tables until it has copied their data again.
	KeepsTables bool
	// NeedsSalvage means that it could not copy all of their data. An operator must salvage or remove the tables.
	NeedsSalvage bool
	// DiskHangs means that the member has last reported that its disk does not answer. The others count it as dead.
	DiskHangs bool
	// DiskFull means that the member has last reported that it refuses new data.
	DiskFull bool
}

// Layout is the newest assignment of partitions to nodes.
type Layout struct {
	Version    uint64 // 0 if there is no layout yet
	Partitions int
	Replicas   int // N
	R, W       int // of requests that do not choose their own; 0 if there is no layout yet
	Owners     int // number of nodes that store each key: N, or fewer in a small cluster
	Fallbacks  int // limit for each partition, or AllFallbacks
	// Stable means that no partition, and no guarded key, is being copied from one node to another.
	Stable bool
	// Blocked has the suspected and dead nodes that the copying waits for. It continues when
	// they are back.
	Blocked []string
}

// AntiEntropy is the progress of anti-entropy on a node: it compares its replicas with
// those of the other owners, and repairs the differences.
type AntiEntropy struct {
	TreesBuilding int // partitions whose hash tree is not built yet
	// Pairs is the number of pairs of a partition and a peer that this node compares. Of two
	// owners, only one compares. Compared is the number of pairs that were compared since
	// the start of the node or its newest layout.
	Pairs, Compared int
	// Since is a time after which every pair was compared. It is zero before that.
	Since    time.Time
	Repaired uint64 // keys that were repaired since the start, on this node or a peer
}

// statusOf converts a status to the public types. st is what it was made from, and has the figures that the JSON rounds or lacks.
func statusOf(s nodestatus.Status, st *core.ClusterStatus) Status {
	out := Status{
		Node: s.Node, Cluster: s.Cluster, Serving: s.Serving, WaitsFor: s.WaitsFor,
		Layout: Layout{
			Version: s.Layout.Version, Partitions: s.Layout.Partitions, Replicas: s.Layout.Replicas, R: s.Layout.R, W: s.Layout.W,
			Stable: st.ShownPhase() == core.PhaseDone, Blocked: s.Transition.Blocked, Fallbacks: s.Layout.Fallbacks,
		},
		RemovedBy: s.RemovedBy, NotJoined: s.NotJoined, Stranded: s.Stranded, UnderReplicated: s.UnderReplicated, Reachable: s.Reachable, Isolated: s.Isolated,
		Provisional: s.Provisional, Unverified: s.Unverified, Untrusted: s.Untrusted, VotersLost: s.VotersLost, OtherLine: s.OtherLine,
		AntiEntropy: AntiEntropy(s.AntiEntropy),
		Replication: replicationOf(s.Replication), Drain: drainOf(s.Drain),
		Hints: Hints{
			Bytes: s.Hints.Bytes, MaxBytes: s.Hints.MaxBytes, Pending: make(map[string]uint64, len(s.Hints.Pending)),
			Stored: s.Hints.Stored, Delivered: s.Hints.Delivered, Refused: s.Hints.Refused, Expired: s.Hints.Expired,
		},
		ReadRepair: ReadRepair(s.ReadRepair),
		Forgetting: Forgetting{
			Reaped: s.Forgetting.Reaped, Pruned: s.Forgetting.Pruned, Waiting: s.Forgetting.Waiting,
			BlockedBy: s.Forgetting.BlockedBy.ID, BlockedSince: s.Forgetting.BlockedBy.Since,
			OverdueSince: s.Forgetting.Overdue.Since, OverdueFor: s.Forgetting.Overdue.WaitsFor, Paused: s.Forgetting.Paused,
		},
		Background: Background{
			Throttled: s.Background.Throttled, Slots: s.Background.Slots, Held: s.Background.Held, Wanted: s.Background.Wanted,
			BytesPerSecond: s.Background.BytesPerSecond, P99: st.Background.P99,
		},
		Room: Room(s.Room), TLS: TLSStatus(s.TLS), UsersFault: s.UsersFault, SetAside: s.SetAside,
		Availability:         availabilityOf(s.Availability),
		Members:              convertEach(s.Members, memberOf),
		Caches:               convertEach(st.Caches, cacheOf),
		DifferentCacheLimits: s.DifferentCacheLimits, DifferentRedisDatabase0: s.DifferentRedisDatabase0,
		ClientCertificates: convertEach(s.ClientCertificates, func(c nodestatus.ClientCertificate) ClientCertificate { return ClientCertificate(c) }),
		RedisRefusals:      convertEach(s.RedisRefusals, func(r nodestatus.RedisRefusal) RedisRefusal { return RedisRefusal(r) }),
		RedisOrderWaits:    convertEach(s.RedisOrderWaits, func(w nodestatus.RedisOrderWait) RedisOrderWait { return RedisOrderWait(w) }),
		SentinelSwitches:   convertEach(s.SentinelSwitches, func(w nodestatus.SentinelSwitch) SentinelSwitch { return SentinelSwitch(w) }),
	}
	if l := st.Layouts.Newest(); l != nil {
		out.Layout.Owners = l.OwnerCount()
	}
	if g := s.Guarded; g != nil {
		out.Guarded = GuardedStatus{Lost: g.Lost, Changing: g.Changing, Copying: g.Copying, Lacking: g.Lacking, Behind: g.Behind}
	}
	for _, p := range s.Hints.Pending {
		out.Hints.Pending[p.Target] = p.Keys
	}
	return out
}

func convertEach[From, To any](all []From, convert func(From) To) (out []To) {
	for _, one := range all {
		out = append(out, convert(one))
	}
	return out
}

func memberOf(m nodestatus.Member) Member {
	return Member{
		ID: m.ID, Address: m.Address, Zone: m.Zone, Datacentre: m.Datacentre, Status: m.Status, State: m.State, Breaker: m.Breaker,
		Refill: refillOf(m.Refill), Incomplete: m.Incomplete, DiskHangs: m.DiskHangs, KeepsTables: m.KeepsTables, NeedsSalvage: m.NeedsSalvage,
		DiskFull: m.DiskFull,
	}
}

func cacheOf(c core.CacheStatus) CacheStatus {
	return CacheStatus{
		Database: int(c.Database), State: c.State.String(), Bytes: c.Bytes, LimitBytes: c.Limit, AllowedBytes: c.Allowed, Keys: c.Keys,
		Tombstones: c.Tombstones, Evictions: c.Evictions, DelayedWrites: c.Delayed, WriteDelay: c.Delay,
	}
}

func refillOf(r *nodestatus.Refill) Refill {
	if r == nil {
		return Refill{}
	}
	return Refill{
		Partitions: r.Partitions, Left: r.Left, Bytes: r.Bytes, BytesPerSecond: r.BytesPerSecond, BytesLeft: r.BytesLeft,
		TimeLeft: time.Duration(r.SecondsLeft) * time.Second, WaitsFor: r.WaitsFor,
	}
}

func availabilityOf(a *nodestatus.Availability) Availability {
	none := new(nodestatus.Margin)
	return Availability{
		Summary: a.Summary, Available: a.Available, Reduced: a.Reduced, Reads: Margin(a.Reads), Writes: Margin(a.Writes), Strict: Margin(a.Strict),
		Ordinary: a.Ordinary, Each: Margin(*cmp.Or(a.Each, none)), Guarded: Margin(*cmp.Or(a.Guarded, none)),
	}
}

// notReady returns what Ready waits for, or nothing if the node is ready.
func notReady(st core.ClusterStatus) string {
	if !st.Serving {
		return st.WaitsFor
	}
	owners, version := 0, uint64(0)
	if l := st.Layouts.Newest(); l != nil {
		owners, version = l.OwnerCount(), l.Name().Number
	}
	switch {
	case owners < st.Replicas:
		return fmt.Sprintf("%d of %d nodes are in the layout", owners, st.Replicas)
	case st.Layouts.Phase != core.PhaseDone:
		return fmt.Sprintf("layout %d is being filled", version)
	case guardedKeysAdvance(&st):
		return "guarded keys are moving to new owners"
	}
	return ""
}

// guardedKeysAdvance reports whether guarded keys move, and need no operator for it. A program that starts during a cut or
// after a loss must get ready for its ordinary keys.
func guardedKeysAdvance(st *core.ClusterStatus) bool {
	waits := layouts.GuardedWaits(st)
	return len(waits) > 0 && st.Guarded().Lost == 0 &&
		!slices.ContainsFunc(waits, func(w core.Wait) bool { return st.Member(w.Node).Status != core.Alive })
}

// StatusChange is a change of the health of another node, as this node sees it.
type StatusChange struct {
	Member string // ID of the other node
	// From and To are alive, suspected or dead, as in [Member]. From is none for a new member,
	// and To is none for a member that has left.
	From, To string
	Time     time.Time // when this node noticed the change
	// Missed is the number of changes that were dropped before this one, because the caller was
	// too slow. [Node.Status] has the present state.
	Missed int
}

// Subscribe returns the changes of the health of other nodes from now on. Nodes can see this
// differently.
//
//	changes, err := node.Subscribe(ctx)
//	if err != nil {
//		return err
//	}
//	for change := range changes {
//		log.Print(change.Member, " is ", change.To)
//	}
//
// The loop waits for the next change. It ends with ctx, or when the node has stopped and all
// earlier changes are returned. After a break, another loop can continue. The node never waits for
// the loop: it keeps up to 1024 changes and then drops the oldest ones, which StatusChange.Missed
// counts. For the state at the beginning, call [Node.Status] after Subscribe; a change may be in
// both.
//
// Each call is a separate subscription. End its ctx when you no longer need it. The error is
// ErrNotReady before Start, and ErrStopped after Stop.
func (n *Node) Subscribe(ctx context.Context) (iter.Seq[StatusChange], error) {
	changes, err := n.service.Watch(ctx)
	if err != nil {
		return nil, n.unavailable("subscribe", err)
	}
	return func(yield func(StatusChange) bool) {
		for c, missed := range changes {
			if !yield(StatusChange{
				Member: string(c.Peer), From: c.From.String(), To: c.To.String(), Time: c.Time, Missed: missed,
			}) {
				return
			}
		}
	}, nil
}
