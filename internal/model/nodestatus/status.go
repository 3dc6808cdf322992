// Package nodestatus has the status of a node as JSON. The server sends it at /v1/status,
// and dynamo status prints it.
//
// To add a field, declare it here and run make docs. That copies it with its comment into the OpenAPI
// description, the console's types and the public type dynamo.Status. A released public field must stay forever; the tag
// public:"-" keeps a field out of the Go API. A method PublicX gives the public struct a field X with the method's result
// and comment, in place of the field X if there is one.
package nodestatus

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Status is a node's view of its cluster, and the state of its own work.
type Status struct {
	Node     string   `json:"node"`
	Cluster  string   `json:"cluster"`             // 16 hexadecimal digits; empty if the node has no cluster yet
	Serving  bool     `json:"serving"`             // the node answers clients
	WaitsFor string   `json:"waits_for,omitempty"` // why it is not serving
	Members  []Member `json:"members"`             // all members that have not been removed, including this node, sorted by ID
	Layout   Layout   `json:"layout"`
	// Availability says whether clients of this node can read and write, and how many more nodes may fail.
	Availability *Availability `json:"availability"`
	Advice       Advice        `json:"advice,omitzero" public:"-"`
	// MessageFormat is the format of messages on which the members have agreed. Features of a new release wait for its format.
	MessageFormat uint32 `json:"message_format,omitzero" public:"-"`
	// RemovedBy is a member that has removed this node by force. That member and this node belong to different clusters.
	RemovedBy string `json:"removed_by,omitempty"`
	// VotersLost means that all voters which this node knows have lost their disks. Nothing is decided until the node reaches
	// further members, or an operator accepts the loss.
	VotersLost bool `json:"voters_lost,omitzero"`
	// OtherLine has the nodes that follow another line of decisions since a loss was accepted. They are a second cluster.
	OtherLine []string `json:"other_line,omitempty"`
	// Stranded is set if this node reaches no majority of its members, and another cluster answers at the address of one of them.
	Stranded string `json:"stranded,omitempty"`
	// NotJoined says why this node does not join the cluster at an address in --join, and what to do. That address is in
	// another cluster, or has other encryption settings.
	NotJoined string `json:"not_joined,omitempty"`
	// SetAside has the folders with data that this node has set aside, because its disk was an old copy or was removed from
	// the cluster. They may have the only copy of some writes.
	SetAside []string `json:"set_aside,omitempty"`
	// Provisional means that this node has a new disk, which may have joined through a node that was removed.
	Provisional bool `json:"provisional,omitzero"`
	// Unverified means that this node's disk may be an old copy, so that the node takes no part in the removal of deleted keys.
	Unverified bool `json:"unverified,omitzero"`
	// Untrusted has the members with which this node exchanges no data, because its disk or theirs may have deleted values.
	Untrusted       []string `json:"untrusted,omitempty"`
	UnderReplicated bool     `json:"under_replicated"` // there are fewer than N nodes
	Reachable       int      `json:"reachable"`        // other members that have answered recently
	Isolated        bool     `json:"isolated"`         // there are other members, and none is reachable
	// ClockOffset is this node's wall clock minus the median of the cluster, in seconds. It is absent
	// if they differ by at most a second.
	ClockOffset       float64     `json:"clock_offset_seconds,omitzero" public:"-"`
	ClockTied         bool        `json:"clock_tied,omitzero" public:"-"` // the offset exceeds 10 s, but half of the members share this clock
	Transition        Transition  `json:"transition" public:"-"`
	UnownedPartitions int         `json:"leftovers" public:"-"` // partitions that this node does not own, but for which it still has keys
	AntiEntropy       AntiEntropy `json:"anti_entropy"`
	Hints             Hints       `json:"hints"`
	ReadRepair        ReadRepair  `json:"read_repair"`
	Forgetting        Forgetting  `json:"forgetting"`
	Background        Background  `json:"background"`
	Guarded           *Guarded    `json:"guarded,omitempty"`        // absent until the cluster has chosen the owners of guarded keys
	Room              Room        `json:"room,omitzero"`            // free space, and the limits below which it is low and full; absent if it is not measured
	Disk              Disk        `json:"disk,omitzero" public:"-"` // absent if the node has neither read nor synced lately
	TLS               TLS         `json:"tls,omitzero"`             // absent without TLS
	Secret            Secret      `json:"secret,omitzero"`          // absent without --secret-file
	// Replication has the lag to and from each other datacentre with its own copies. It is absent without anti-entropy.
	Replication []Replication `json:"replication,omitempty"`
	Drain       *Drain        `json:"drain,omitempty"` // absent unless this node's datacentre is leaving
	// Caches has the databases with a size limit at this node.
	Caches []Cache `json:"caches,omitempty"`
	// DifferentCacheLimits has the --cache-limit of each live member. It is absent if they all have the same limits.
	DifferentCacheLimits map[string]string `json:"different_cache_limits,omitempty"`
	// RedisDatabase0 says which keys Redis clients find in database 0. It is absent until the node is in a cluster.
	RedisDatabase0 RedisDatabase0 `json:"redis_database_0,omitzero"`
	// DifferentRedisDatabase0 has the --redis-database-0 of each live member. It is absent if they all have the same one, or the
	// cluster has decided.
	DifferentRedisDatabase0 map[string]int `json:"different_redis_database_0,omitempty"`
	// UsersFault says why the node cannot use the file --users, so that it keeps the users that it had.
	UsersFault string `json:"users_fault,omitempty"`
	// ClientCertificates has the ten certificates that expire first among those that clients of this node use, except those
	// issued for less than four weeks. With all=true it covers the cluster.
	ClientCertificates []ClientCertificate `json:"client_certificates,omitempty"`
	// RedisRefusals has the Redis commands that this node has refused as unsupported, latest first. With all=true it covers
	// the cluster.
	RedisRefusals []RedisRefusal `json:"redis_refusals,omitempty"`
	// RedisOrderWaits has the Redis databases in which most commands at this node have waited for the order of their connection,
	// during a minute of the last hour; see --redis-unordered. With all=true it covers each node.
	RedisOrderWaits []RedisOrderWait `json:"redis_order_waits,omitempty"`
	// SentinelSwitches has the last ten moves of master names that this node has announced to Redis clients, latest first.
	SentinelSwitches []SentinelSwitch `json:"sentinel_switches,omitempty"`
	// Unanswered has the members that have not answered, if the request has all=true. Their overdue keys, client certificates and refusals are missing.
	Unanswered []string `json:"unanswered,omitempty" public:"-"`
}

// Guarded is the state of guarded keys, in the opinion of this node.
type Guarded struct {
	Partitions int `json:"partitions" public:"-"`
	// Unavailable counts the partitions in which this node cannot reach a majority of the owners, so it refuses their
	// guarded keys.
	Unavailable int `json:"unavailable" public:"-"`
	// Lost counts the partitions that have lost too many disks. They stay unavailable until an operator accepts the loss.
	Lost     int      `json:"lost"`
	Changing bool     `json:"changing"`          // guarded keys are moving to new owners or disks
	Copying  []string `json:"copying,omitempty"` // the nodes that have not copied them yet
	// Lacking counts the copies of guarded keys that live owners have missed. They catch up in the background.
	Lacking uint64 `json:"lacking"`
	// Behind has the owners that lack copies, and those that have not compared their keys with the others since startup.
	Behind []string `json:"behind,omitempty"`
	// HighestVersion is the highest version that a guarded key can have at present.
	HighestVersion uint64 `json:"highest_version,string" public:"-"`
}

// TLS is what a node knows of its certificate, and of connections without TLS.
type TLS struct {
	Until   time.Time `json:"certificate_until,omitzero"` // when others stop accepting the certificate; absent if that is not known
	Fault   string    `json:"fault,omitempty"`            // why changed files are not used
	Invalid string    `json:"invalid,omitempty"`          // why others refuse the certificate at this time
	// Optional means that the node also accepts connections without TLS (--tls-optional, or --insecure with a secret).
	Optional bool `json:"optional,omitzero"`
	// LastPlain is when the node last had a connection without TLS. It is absent if there has been none since startup.
	LastPlain time.Time `json:"last_plain_connection,omitzero"`
}

// Secret is what a node knows of its secret file, and of clients that lack the password.
type Secret struct {
	// IDs has a short public hash of each secret that the node accepts. The first secret issues its certificate.
	IDs   []string `json:"ids"`
	Fault string   `json:"fault,omitempty"` // why the file cannot be used, so that the node keeps the secrets that it had
	// Optional means that the node also accepts requests without the password (--insecure).
	Optional bool `json:"optional,omitzero"`
	// LastAnonymous is when the node last accepted such a request. It is absent if there has been none since startup.
	LastAnonymous     time.Time `json:"last_anonymous_request,omitzero"`
	LastAnonymousFrom string    `json:"last_anonymous_address,omitempty"` // the address of that request's client
}

// Member is a member of the cluster.
type Member struct {
	ID         string `json:"id"`
	Address    string `json:"address"`
	Zone       string `json:"zone"`
	Datacentre string `json:"datacentre"`
	Status     string `json:"status"` // alive, suspected or dead as seen by this node
	// State is joining, active, leaving, left (it has handed over everything and can be decommissioned) or spare
	// (it has no partitions until it replaces another member).
	State      string `json:"state"`
	Partitions int    `json:"partitions" public:"-"` // the partitions that the member owns in the newest layout
	// Breaker is the state of this node's circuit breaker for the member: closed, open or
	// half-open. It is absent for this node itself.
	Breaker string `json:"breaker,omitempty"`
	// KeepsTables means that the member keeps damaged tables until it has copied their data again.
	KeepsTables bool `json:"keeps_tables,omitzero"`
	// NeedsSalvage means that it could not copy all of their data. An operator must salvage or remove the tables.
	NeedsSalvage bool `json:"needs_salvage,omitzero"`
	// DiskHangs means that the member last reported that its disk does not answer. The others count it as dead.
	DiskHangs bool `json:"disk_hangs,omitzero"`
	// DiskFull means that the member last reported that it refuses new data.
	DiskFull bool `json:"disk_full,omitzero"`
	// Unplaced means that the member's datacentre has no replicas, although other datacentres have their own.
	Unplaced bool `json:"unplaced,omitzero" public:"-"`
	// UsesDatacentre is the datacentre whose replicas answer the member's requests. It is absent unless that is not the
	// member's own, as while the member moves or waits for its first replicas.
	UsesDatacentre string `json:"uses_datacentre,omitempty" public:"-"`
	// TooOld means that the member's release is too old for the cluster, so the others refuse it.
	TooOld bool    `json:"too_old,omitzero" public:"-"`
	Refill *Refill `json:"refill,omitempty"` // absent unless it is copying its partitions to an empty disk
	// Incomplete counts the partitions that it has copied from too few filled owners since its start. They may lack
	// acknowledged writes.
	Incomplete int `json:"incomplete,omitzero"`
}

// Layout is the newest layout.
type Layout struct {
	Version    uint64 `json:"version"`         // 0 if there is no layout yet
	Name       string `json:"name" public:"-"` // number and digest
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`         // N
	R          int    `json:"r,omitzero"`       // the read quorum of requests that do not choose their own; absent without a layout
	W          int    `json:"w,omitzero"`       // the write quorum of requests that do not choose their own; absent without a layout
	Phase      string `json:"phase" public:"-"` // stable, copying (even when only guarded keys move) or moved
	// Fallbacks is the fallback limit per partition. It is absent if every node may be a fallback.
	Fallbacks int `json:"fallbacks,omitzero"`

	// The fields below are only for the Go API.

	// Owners is the number of nodes that store each key: N, or fewer in a small cluster.
	Owners int `json:"-"`
	// Blocked has the suspected and dead nodes that the copying waits for. It continues when they are back.
	Blocked []string `json:"-"`
}

// Transition counts the partitions that this node copies in the current layout change.
type Transition struct {
	Pulls int `json:"pulls"` // the partitions that the node must copy in total
	Left  int `json:"left"`  // those that are not copied yet
	// Blocked has the suspected and dead members that the layout change waits for.
	Blocked []string `json:"blocked,omitempty"`
}

// AntiEntropy is the progress of anti-entropy on this node, which compares its replicas with those of the other owners and
// repairs the differences.
type AntiEntropy struct {
	TreesBuilding int       `json:"trees_building"` // partitions whose hash tree is not built yet
	Pairs         int       `json:"pairs"`          // pairs of a partition and a peer that this node compares; of two owners, only one compares
	Compared      int       `json:"compared"`       // pairs that were compared since the start or the latest layout change
	Since         time.Time `json:"since,omitzero"` // all pairs were compared after this time; absent before that
	Repaired      uint64    `json:"keys_repaired"`  // on this node or a peer, since startup
}

// Hints describes the hints and markers that this node stores for nodes that missed writes. The counts after Pending are since
// the start of the process.
type Hints struct {
	Records   uint64    `json:"records" public:"-"` // number of keys
	Bytes     uint64    `json:"bytes"`
	MaxBytes  uint64    `json:"max_bytes"` // limit for Bytes
	Pending   []Pending `json:"pending"`
	Stored    uint64    `json:"stored"`    // hints that were stored
	Delivered uint64    `json:"delivered"` // hints that were delivered
	Refused   uint64    `json:"refused"`   // hints that were refused, because MaxBytes was reached
	Expired   uint64    `json:"expired"`   // markers, which have no data, that became too old
}

// Pending is the number of keys that have hints for a node, or for a whole datacentre.
type Pending struct {
	Target string `json:"target"` // a node, or a datacentre such as "datacentre us"
	Keys   uint64 `json:"keys"`
}

// ReadRepair counts read repairs since the process started.
type ReadRepair struct {
	Sent    uint64 `json:"sent"`    // to other owners with stale replicas
	Own     uint64 `json:"own"`     // of this node's own replica
	Dropped uint64 `json:"dropped"` // left to anti-entropy, because there were too many repairs at once
	Waited  uint64 `json:"waited"`  // blocking reads that waited for a repair
	Failed  uint64 `json:"failed"`  // repairs that an owner refused or did not acknowledge in time
}

// Forgetting counts removed tombstones and clock entries since the process started.
type Forgetting struct {
	Reaped    uint64  `json:"reaped"`               // deleted keys that were removed from this node
	Pruned    uint64  `json:"pruned"`               // clock entries that were removed from this node
	Waiting   int     `json:"waiting"`              // deleted keys that are removed after --tombstone-ttl, unless something changes
	Cancelled uint64  `json:"cancelled" public:"-"` // cancelled rounds of this node
	BlockedBy Blocker `json:"blocked_by,omitzero"`  // the member that blocks all rounds; absent if none does
	// Overdue is the oldest deleted or expired key that should already be removed: on this node, or with all=true in the
	// cluster. It is absent if there is none.
	Overdue Overdue `json:"overdue,omitzero" public:"-"`
	// Paused is layout while a layout change pauses the removal.
	Paused string `json:"paused,omitempty"`
}

// Blocker is the member that blocks all rounds.
type Blocker struct {
	ID    string    `json:"id"`
	Since time.Time `json:"since"`
}

// Background says how much background work runs on the node.
type Background struct {
	Throttled      bool    `json:"throttled"` // Slots is below --admission-max-slots, because requests are slow
	Slots          int     `json:"slots"`     // the current number of slots, each for one piece of work
	MaxSlots       int     `json:"max_slots" public:"-"`
	Held           int     `json:"held"`                    // slots in use
	Wanted         int     `json:"wanted"`                  // slots for which there is work
	BytesPerSecond int64   `json:"bytes_per_second"`        // what all slots may read and write together; 0 means no limit
	P99            float64 `json:"p99_ms"`                  // of client requests; 0 means too few requests
	Threshold      float64 `json:"threshold_ms" public:"-"` // P99 above which slots are reduced
}

// Disk has the latencies of a node's storage in a recent interval of 5 seconds.
type Disk struct {
	Read float64 `json:"read_ms"` // the mean time for reading a key, from the disk or from a cache of its blocks; 0 if there was no read
	Sync float64 `json:"sync_ms"` // the mean time for a sync; 0 if there was none
}

// Room is the disk space that the storage has left, or the memory with the memory engine, and the limits below which it is
// low and full. The sizes are in bytes.
type Room struct {
	State  string `json:"state"` // plenty, low or full; a full node refuses writes except deletes
	Free   uint64 `json:"free_bytes"`
	Total  uint64 `json:"total_bytes"`
	LowAt  uint64 `json:"low_at_bytes"`
	FullAt uint64 `json:"full_at_bytes"`
}

// Of returns the parts of a node's status that need only st; wholenode.Service.Describe adds the others. Its times are in the location at.
func Of(st telemetry.ClusterStatus, at *time.Location) Status {
	out := Status{
		Node:              string(st.Self),
		Serving:           st.Serving,
		WaitsFor:          st.WaitsFor,
		Members:           membersOf(&st),
		Layout:            Layout{Replicas: st.Replicas, R: st.Quorums.R, W: st.Quorums.W, Phase: st.ShownPhase().String()},
		NotJoined:         st.NotJoined,
		Stranded:          st.Stranded,
		RemovedBy:         string(st.ExpelledBy),
		VotersLost:        st.VotersLost,
		OtherLine:         namesOf(st.OtherLine),
		Unverified:        st.Unverified,
		Provisional:       st.Provisional,
		MessageFormat:     st.Decisions.Format,
		Untrusted:         namesOf(st.Untrusted),
		UnderReplicated:   st.UnderReplicated,
		Reachable:         st.Reachable,
		Isolated:          st.Isolated,
		ClockTied:         st.ClockTied,
		Transition:        Transition{Pulls: st.Pulls, Left: st.PullsLeft, Blocked: blockedOf(&st)},
		UnownedPartitions: st.UnownedPartitions,
		AntiEntropy: AntiEntropy{
			TreesBuilding: st.Trees.Building, Pairs: st.Trees.Pairs, Compared: st.Trees.Compared, Repaired: st.Trees.Repaired,
		},
		Hints:      hintsOf(&st),
		ReadRepair: ReadRepair(st.Repairs),
		Forgetting: removalOf(&st, at),
		Background: backgroundOf(&st.Background),
		Guarded:    guardedOf(&st),
	}
	out.Layout.Blocked = out.Transition.Blocked
	out.Replication, out.Drain = ReplicationOf(&st), DrainOf(&st)
	out.Caches = cachesOf(&st)
	out.DifferentCacheLimits = differentValues(&st, func(m *core.Member) string { return cacheLimitSetting(m.CacheLimits) })
	out.RedisDatabase0, out.DifferentRedisDatabase0 = redisDatabase0Of(&st), differentDatabases0(&st)
	if st.Cluster != 0 {
		out.Cluster = fmt.Sprintf("%016x", st.Cluster)
	}
	if newest := st.Layouts.Newest(); newest != nil {
		out.Layout.Version = newest.Name().Number
		out.Layout.Name = newest.Name().String()
		out.Layout.Partitions = newest.Partitions()
		out.Layout.Replicas = newest.Replicas()
		out.Layout.Fallbacks = newest.FallbackLimit()
		out.Layout.Owners = newest.OwnerCount()
	}
	if st.ClockOffset.Abs() > core.NormalClockError {
		out.ClockOffset = st.ClockOffset.Round(time.Millisecond).Seconds()
	}
	if st.Trees.Since > 0 {
		out.AntiEntropy.Since = time.Unix(0, int64(st.Trees.Since)).In(at)
	}
	if s := &st.Space; s.Measured {
		out.Room = Room{State: s.State.String(), Free: s.Left, Total: s.Total, LowAt: s.Low, FullAt: s.Full}
	}
	return out
}

// guardedOf returns the state of guarded keys, or nil if the cluster has had none.
func guardedOf(st *telemetry.ClusterStatus) *Guarded {
	if st.Guard == nil {
		return nil
	}
	g := st.Guarded()
	return &Guarded{
		Partitions: g.Partitions, Unavailable: g.Unavailable, Lost: g.Lost, Changing: st.GuardedKeysMove(), Copying: namesOf(g.Copying),
		Lacking: g.Lacking, Behind: namesOf(g.Behind), HighestVersion: HighestVersionOf(st),
	}
}

// HighestVersionOf returns the highest version that a guarded key can have at present, or 0 if the cluster has had none.
func HighestVersionOf(st *telemetry.ClusterStatus) uint64 {
	if st.Guard == nil {
		return 0
	}
	return uint64(core.FirstBallot(st.Guard.Name.Number+1)) - 1
}

// blockedOf returns the members that do not answer, and that a layout change or the move of guarded keys waits for.
func blockedOf(st *telemetry.ClusterStatus) []string {
	if st.Layouts.Phase != core.PhaseDone || !st.Guard.IsChanging() {
		return namesOf(st.Blocking)
	}
	return namesOf(slices.DeleteFunc(st.Guarded().Copying, func(n id.Node) bool {
		m := st.Member(n)
		return m == nil || m.Status == core.Alive
	}))
}

func namesOf(nodes []id.Node) (names []string) {
	for _, n := range nodes {
		names = append(names, string(n))
	}
	return names
}

func membersOf(st *telemetry.ClusterStatus) []Member {
	loads := loadsOf(st.Layouts.Newest())
	for _, s := range st.OtherDatacentres {
		maps.Copy(loads, loadsOf(s.Layouts.Newest()))
	}
	out := make([]Member, len(st.Members))
	for i, m := range st.Members {
		out[i] = Member{
			ID: string(m.ID), Address: m.Addr, Zone: m.Zone, Datacentre: m.Datacentre,
			Status: m.Status.String(), State: stateOf(st, &m.Member), Partitions: loads[m.ID], TooOld: m.Older,
			Refill: RefillOf(&m), Incomplete: int(m.Fill.Incomplete), DiskHangs: m.DiskHangs, Unplaced: isUnplaced(st, m.Datacentre),
			DiskFull:    isFull(st, &m),
			KeepsTables: m.Fill.Kept != core.KeptNone, NeedsSalvage: m.Fill.Kept == core.KeptNeeded,
		}
		if dc := st.DecisionsOf(m.HomeID); dc != nil && dc.Home != m.Datacentre {
			out[i].UsesDatacentre = dc.Home
		}
		if m.ID == st.Self {
			out[i].DiskHangs = st.DiskHangs
		} else {
			out[i].Breaker = m.Circuit.State.String()
		}
	}
	return out
}

// isUnplaced reports whether the cluster is divided, and a datacentre neither has replicas nor waits for them.
func isUnplaced(st *telemetry.ClusterStatus, datacentre string) bool {
	places := func(d *decision.State) bool {
		_, planned := d.DatacentreNamed(datacentre)
		return planned || d.Home == datacentre || d.Home == ""
	}
	return !places(&st.Decisions) && !slices.ContainsFunc(st.OtherDatacentres, func(s core.Datacentre) bool { return places(&s.Decisions) })
}

// stateOf returns the state of a member for people. Only members that serve are active. One that
// has left may be stopped, and a spare one has no partitions until it replaces another.
func stateOf(st *telemetry.ClusterStatus, m *core.Member) string {
	switch {
	case m.State == core.Left:
		return m.State.String()
	case st.Decisions.IsLeaving(m.Disk()):
		return core.Leaving.String() // it may not know that yet
	case m.State != core.Leaving:
		return m.State.String()
	case !st.Layouts.HasPartitions(m.ID):
		return "spare"
	case st.Layouts.Reading().Has(m.ID):
		return core.Active.String() // it was leaving, and does not know yet that it stays
	}
	return core.Joining.String() // it was spare, and does not know yet that it gets partitions
}

// loadsOf returns the number of partitions that each member owns in l, which may be nil.
func loadsOf(l *ring.Layout) map[id.Node]int {
	loads := make(map[id.Node]int)
	if l == nil {
		return loads
	}
	for p := range l.Partitions() {
		for _, n := range l.Owners(ring.Partition(p)) {
			loads[n]++
		}
	}
	return loads
}

func hintsOf(st *telemetry.ClusterStatus) Hints {
	h := &st.Hints
	out := Hints{
		Records: h.Records, Bytes: h.Bytes, MaxBytes: h.Limit, Pending: make([]Pending, len(h.Pending)),
		Stored: h.Stored, Delivered: h.Delivered, Refused: h.Refused, Expired: h.Expired,
	}
	for i, p := range h.Pending {
		out.Pending[i] = Pending{Target: st.HintTarget(p.Target), Keys: p.Keys}
	}
	return out
}

func backgroundOf(b *telemetry.Background) Background {
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	return Background{
		Throttled: b.Throttled(), Slots: b.Slots, MaxSlots: b.MaxSlots, Held: b.Held, Wanted: b.Wanted,
		BytesPerSecond: b.BytesPerSecond, P99: ms(b.P99), Threshold: ms(b.Target),
	}
}
