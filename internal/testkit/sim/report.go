package sim

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// maxViolations limits the violations that a report has of each checker. One bug causes many,
// and the first ones are enough to find it.
const maxViolations = 3

// Violation is a broken promise or invariant.
type Violation struct {
	Checker string
	At      time.Duration // virtual time
	What    string
	// Key is set if a write to this key is lost or has come back. The write has put Value, or was a Delete.
	Key, Value string
	Delete     bool
}

// String describes the violation in one line.
func (v Violation) String() string {
	return fmt.Sprintf("[%s] at %v: %s", v.Checker, v.At.Round(time.Microsecond), v.What)
}

// Report is the result of a run.
type Report struct {
	Plan       *Plan
	Violations []Violation
	TraceHash  uint64 // of all inputs and effects, if Plan.Hashed is set
	Steps      uint64
	Stats      Stats
}

// Failed reports whether there is a violation.
func (r *Report) Failed() bool { return len(r.Violations) > 0 }

// Checkers returns the names of the checkers that have found violations, in the order of their
// first ones.
func (r *Report) Checkers() (names []string) {
	for _, v := range r.Violations {
		if !slices.Contains(names, v.Checker) {
			names = append(names, v.Checker)
		}
	}
	return names
}

// Stats counts the events of one run or of many.
type Stats struct {
	Runs    int
	Virtual time.Duration // virtual time with faults, without the checks at the end
	Steps   uint64
	// WithExpiries is the number of runs in which clients give keys an expiry.
	WithExpiries int

	Attempts    RetryStats
	RepliesLost uint64
	Minted      uint64
	MintedTwice uint64 // writes with more than one dot
	Spans       uint64 // of traced requests
	SlotWaits   uint64 // times that background work waited for a slot
	Queues      uint64 // times that requests of clients began to wait at a node
	Throttled   uint64 // views with fewer slots than the maximum

	Rows         RowStats
	Availability AvailabilityStats
	Upgrades     UpgradeStats

	ClientStats
	RemovalStats
	FaultStats
	HealthStats

	Fallbacks ReadsAndWrites // with votes of fallbacks
	Reduced   ReadsAndWrites // that succeeded with a reduced quorum
	Each      ReadsAndWrites // that had a quorum in each datacentre
	Sessions  SessionStats
	Types     TypeStats
	Large     LargeStats
	Reads     ReadStats
	Guarded   GuardedStats
	LostDisks LostDiskStats
	Excuses   ExcuseStats

	Transactions TransactionStats
	Operators    OperatorStats
	Datacentres  DatacentreStats
	Breakers     BreakerStats
	Hints        HintStats
	Space        SpaceStats
	Network      NetworkStats
	Disk         DiskStats
	Ingests      IngestStats
	Restores     RestoreStats
	Trees        TreeStats
	Repairs      RepairStats
}

// AvailabilityStats counts the answers for ordinary keys.
type AvailabilityStats struct {
	Answers      uint64
	Judged       uint64 // that had to be a success, or needed an excuse
	WithoutOwner uint64 // those of them for which an owner has not worked
	ToStopping   uint64 // those of them that were forwarded to an owner that stopped in order
}

// String lists the counts.
func (s *AvailabilityStats) String() string {
	return fmt.Sprintf("%d of %d answers judged (%.1f %%), %d of them with a failed owner, %d forwarded to a stopping one",
		s.Judged, s.Answers, 100*float64(s.Judged)/float64(max(1, s.Answers)), s.WithoutOwner, s.ToStopping)
}

// ReadsAndWrites counts operations.
type ReadsAndWrites struct{ Reads, Writes uint64 }

func (n *ReadsAndWrites) count(o *operation) {
	if o.write == nil {
		n.Reads++
	} else {
		n.Writes++
	}
}

// ClientStats counts the operations of clients and their results.
type ClientStats struct {
	Operations [clientop.Ops]uint64
	Blind      uint64 // puts without context
	ByRead     uint64 // writes with the context of a read
	ByPut      uint64 // writes with the context of a write, whose clock has a single dot
	Overwrites uint64
	Results    map[string]uint64 // by operation and outcome
	Retries    uint64
	Expired    uint64 // values that gets have found expired
	Dropped    uint64 // records that were stored with a dropped value
	Siblings   uint64 // gets that found more than one version
}

// RemovalStats counts the removals of deleted keys and of clock entries.
type RemovalStats struct {
	RemovedKeys            uint64 // removals of deleted keys, one for each owner
	RemovedKeysUnderFaults uint64 // those of them that happened before healing
	RemovedEntries         uint64 // removed clock entries, one for each owner
	RemovedLives           uint64 // hidden lives that rounds have removed
	RemovedEntriesInUse    uint64 // those of keys that were written between the two rounds
	TombstonesReturned     uint64 // removed tombstones that an owner stored again
	Recreated              uint64 // removed keys that were written again
	Cancelled              uint64 // cancelled removal rounds
}

// FaultStats counts faults and changes of the cluster.
type FaultStats struct {
	Faults               [faultKinds]uint64
	FaultsInLayoutChange uint64
	NodesAddedUnderFault uint64
	Restarts             uint64
	AddressChanges       uint64 // restarts with a new address
	LayoutChanges        uint64
	Bystanders           BystanderStats
	Absentees            AbsenteeStats
	Joined               uint64
	SettleTime           time.Duration // the longest time that a healed cluster needed to settle
}

// HealthStats counts the changes of statuses in the views.
type HealthStats struct {
	Suspected   uint64
	DeadAndDown uint64 // dead peers that were down
	DeadButUp   uint64 // dead peers that were up, but could not be reached or had stalled
	AliveAgain  uint64
	Detected    uint64 // checks that a node had noticed a long failure of another
}

func (s *Stats) operation(o *operation) {
	s.Operations[o.op]++
	if o.write == nil {
		return
	}
	switch c := o.write.context; {
	case o.write.overwrite:
		s.Overwrites++
	case c == nil:
		s.Blind++
	case c.fromWrite:
		s.ByPut++
	default:
		s.ByRead++
	}
}

func (s *Stats) result(o *operation, r *clientop.Result) {
	if s.Results == nil {
		s.Results = make(map[string]uint64)
	}
	if r.Fallbacks > 0 && succeeded(r) {
		s.Fallbacks.count(o)
	}
	switch {
	case isReduced(r):
		s.Reduced.count(o)
	case r.Code == contract.CodeStale:
		s.Sessions.Stale++
	case r.Code == contract.CodeStorageFull && r.Outcome == clientop.NotWritten:
		s.Space.NotWritten++
	case r.Code == contract.CodeStorageFull:
		s.Space.Unknown++
	}
	name := o.op.String() + " " + r.Code.String()
	if o.write != nil && r.Outcome != clientop.Written {
		name += " " + r.Outcome.String()
	}
	s.Results[name]++
	if len(r.Set.Versions) > 1 {
		s.Siblings++
	}
}

// Total returns the number of operations.
func (s *Stats) Total() uint64 {
	return s.Operations[clientop.OpGet] + s.Operations[clientop.OpPut] + s.Operations[clientop.OpDelete] + s.Operations[clientop.OpUpdate]
}

// FaultTotal returns the number of faults that have affected a node.
func (s *Stats) FaultTotal() (n uint64) {
	for _, f := range s.Faults {
		n += f
	}
	return n
}

// Hours returns the simulated hours.
func (s *Stats) Hours() float64 { return s.Virtual.Hours() }

// Add adds the counts of other runs.
func (s *Stats) Add(o *Stats) {
	virtual := s.Virtual + o.Virtual
	add(s, o)
	s.Virtual = virtual
}

// add adds each number in more to the same one in sum. Of two durations it keeps the longer one.
func add[T any](sum, more *T) { addCounts(reflect.ValueOf(sum).Elem(), reflect.ValueOf(more).Elem()) }

func addCounts(sum, more reflect.Value) {
	switch {
	case sum.Type() == reflect.TypeFor[time.Duration]():
		sum.SetInt(max(sum.Int(), more.Int()))
	case sum.CanInt():
		sum.SetInt(sum.Int() + more.Int())
	case sum.CanUint():
		sum.SetUint(sum.Uint() + more.Uint())
	case sum.Kind() == reflect.Array:
		for i := range sum.Len() {
			addCounts(sum.Index(i), more.Index(i))
		}
	case sum.Kind() == reflect.Map:
		if sum.IsNil() {
			sum.Set(reflect.MakeMap(sum.Type()))
		}
		for name, n := range more.Interface().(map[string]uint64) {
			sum.Interface().(map[string]uint64)[name] += n
		}
	default:
		for i := range sum.NumField() {
			addCounts(sum.Field(i), more.Field(i))
		}
	}
}

// String lists the counts.
func (s *Stats) String() string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "  %-12s "+format+"\n", append([]any{name}, args...)...)
	}
	line("simulated", "%.1f cluster-hours in %d runs, %d steps", s.Hours(), s.Runs, s.Steps)
	line("operations", "%d (%.0f an hour): %d gets, %d puts, %d deletes, %d updates; %d blind, %d by a read's context, %d by a write's, %d overwrites; %d retries",
		s.Total(), float64(s.Total())/s.Hours(), s.Operations[clientop.OpGet], s.Operations[clientop.OpPut], s.Operations[clientop.OpDelete], s.Operations[clientop.OpUpdate],
		s.Blind, s.ByRead, s.ByPut, s.Overwrites, s.Retries)
	line("availability", "%v", &s.Availability)
	line("upgrades", "%d clusters; members took a newer format %d times, %d of them during faults", s.Upgrades.Clusters, s.Upgrades.Agreed, s.Upgrades.AmidFaults)
	line("outcomes", "%s", counts(s.Results))
	line("attempts", "%d retries have cancelled an execution, %d abandoned writes were overwritten by their clients, %d contexts forgotten, %d cuts removed",
		s.Attempts.Cancelled, s.Attempts.Overwrites, s.Attempts.Forgotten, s.Attempts.RemovedCuts)
	line("versions", "%d minted, %d writes minted more than once, %d gets with siblings, %d replies lost", s.Minted, s.MintedTwice, s.Siblings, s.RepliesLost)
	line("forgetting", "%d removals of deleted keys, %d of them during faults, %d tombstones stored again, %d keys written again, %d clock entries removed, %d of them in use, %d lives removed, %d rounds cancelled", s.RemovedKeys, s.RemovedKeysUnderFaults, s.TombstonesReturned, s.Recreated, s.RemovedEntries, s.RemovedEntriesInUse, s.RemovedLives, s.Cancelled)
	line("expiry", "%d runs with ends; %d values were read after their end, %d records stored with dropped values", s.WithExpiries, s.Expired, s.Dropped)
	line("quorums", "%d reads and %d writes with a reduced quorum, %d and %d with one in each datacentre", s.Reduced.Reads, s.Reduced.Writes, s.Each.Reads, s.Each.Writes)
	line("large keys", "%d messages with a summary, %d answers with an excerpt", s.Large.Summaries, s.Large.Excerpts)
	line("reads", "%d answers with only a size, %d accepts without data, %d of them with a new version, %d writes without data, %d values left out of results",
		s.Reads.Omitted, s.Reads.KeptData, s.Reads.KeptVersions, s.Reads.KeptWrites, s.Reads.Heads)
	line("sessions", "%d gets covered what their client had seen, %d were stale", s.Sessions.Found, s.Sessions.Stale)
	line("types", "%d increments acknowledged; at the end %d count and %d are removed; %d sets compared with the history, %d answers with the model",
		s.Types.Increments, s.Types.Counted, s.Types.Removed, s.Types.Checked, s.Types.Modelled)
	line("shortcuts", "%d writes skipped for a missing key; %d reads confirmed; %d differences sent, %d of them refused",
		s.Types.Skipped, s.Types.Confirmed, s.Types.Differences, s.Types.Differed)
	line("admission", "%d times that background work waited for a slot, %d views with fewer slots than the maximum", s.SlotWaits, s.Throttled)
	line("queues", "%d times that requests of clients began to wait at a node", s.Queues)
	faults := make(map[string]uint64)
	for k, n := range s.Faults {
		faults[FaultKind(k).String()] = n
	}
	line("faults", "%d (%.0f an hour): %s", s.FaultTotal(), float64(s.FaultTotal())/s.Hours(), counts(faults))
	line("growth", "%d nodes joined, %d layout changes, %d times that nodes were added during faults, %d faults during layout changes, %d restarts, %d with a new address; settled within %v after healing",
		s.Joined, s.LayoutChanges, s.NodesAddedUnderFault, s.FaultsInLayoutChange, s.Restarts, s.AddressChanges, s.SettleTime.Round(time.Second))
	line("bystanders", "%d missed a layout change, %d of them not their first in a row", s.Bystanders.Missed, s.Bystanders.Again)
	line("absentees", "%v", &s.Absentees)
	line("health", "%d peers suspected, %d dead and down, %d dead but up, %d alive again; %d long failures detected",
		s.Suspected, s.DeadAndDown, s.DeadButUp, s.AliveAgain, s.Detected)
	line("breakers", "%d opened, %d half-open, %d closed again, %d opened again after a probe",
		s.Breakers.Opened, s.Breakers.HalfOpened, s.Breakers.Closed, s.Breakers.Reopened)
	line("hints", "%d stored, %d markers, %d removed, %d markers expired, %d refused at the limit, %d versions minted into hints; %d writes and %d reads with votes of fallbacks; %d keys equal by hints alone",
		s.Hints.Stored, s.Hints.Marked, s.Hints.Removed, s.Hints.Expired, s.Hints.Refused, s.Hints.Minted, s.Fallbacks.Writes, s.Fallbacks.Reads, s.Hints.EqualByHints)
	line("disk space", "%d sets and hints refused by full nodes, %d writes refused, %d with an unknown outcome; %d records from which full nodes removed values",
		s.Space.Refused, s.Space.NotWritten, s.Space.Unknown, s.Space.Shrunk)
	line("disks", "%d batches, %d fsyncs, %d crashes, %d unsynced batches dropped, %d kept, %d torn tails",
		s.Disk.Batches, s.Disk.Fsyncs, s.Disk.Crashes, s.Disk.Dropped, s.Disk.Survived, s.Disk.Torn)
	if t := &s.Transactions; t.Written > 0 {
		line("transactions", "%d written, %d without an effect, %d lost against a change; %d writes had to go to the first owner", t.Written, t.Skipped, t.Changed, t.AtFirstOwner)
	}
	if s.Guarded.Guards > 0 {
		line("guarded keys", "%v", &s.Guarded)
		line("redis", "%v", &s.Guarded.Redis)
	}
	if r := &s.Rows; withRows && r.Checked > 0 {
		line("rows", "%d ranges, %d short, %d with fallbacks; watchers: %d events, %d notices, %d resets, %d moves, %d restarts of a source, %d times compared",
			r.Ranges, r.ShortRanges, r.SloppyRanges, r.Events, r.Notices, r.Resets, r.Moves, r.Restarted, r.Checked)
		line("collections", "%d lists; %d rows deleted after a range", r.CollectionLists, r.DeletedRows)
		line("watches", "%d strict lists; %d forced moves to a standby with differences, %d standbys made to lag, %d breaks within rows",
			r.Lists, r.Resent, r.Lagging, r.Broken)
	}
	line("lost disks", "%v", &s.LostDisks)
	line("excuses", "%v", &s.Excuses)
	line("restores", "%d keys in acknowledged slices, %d in those with an unknown outcome, %d sent alone", s.Restores.Sliced, s.Restores.Unknown, s.Restores.Single)
	line("ingests", "%d with %d records; a shard waited for %d, and crashes lost %d", s.Ingests.Begun, s.Ingests.Records, s.Ingests.Awaited, s.Ingests.Lost)
	line("operators", "%v", &s.Operators)
	line("datacentres", "%v", &s.Datacentres)
	s.listRepairsAndMessages(line)
	return b.String()
}

// listRepairsAndMessages adds the last lines of String.
func (s *Stats) listRepairsAndMessages(line func(name, format string, args ...any)) {
	line("trees", "%d exchanges, %d partitions differed, %d keys repaired; %d trees built, %d saved, %d loaded; %d clusters settled with different owners, which were equal within %v",
		s.Trees.Exchanges, s.Trees.Differing, s.Trees.Repaired, s.Trees.Built, s.Trees.Saved, s.Trees.Loaded, s.Trees.Diverged, s.Trees.ConvergeTime.Round(time.Second))
	line("read repair", "%d sets sent, %d own replicas repaired, %d dropped; %d blocking gets, %d of them waited; %d gets after a blocking get",
		s.Repairs.Sent, s.Repairs.Own, s.Repairs.Dropped, s.Repairs.Blocking, s.Repairs.Waited, s.Repairs.Checked)
	line("messages", "%d sent, %d delivered, %d lost, %d cut, %d duplicated, %d delayed, %d refused, %d expired, %d to stopped nodes",
		s.Network.Sent, s.Network.Delivered, s.Network.Lost, s.Network.Cut, s.Network.Duplicated, s.Network.Delayed,
		s.Network.Refused, s.Network.Expired, s.Network.ToStopped)
}

// counts lists counts in one line, sorted by name.
func counts(m map[string]uint64) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(m)) {
		parts = append(parts, fmt.Sprintf("%s %d", name, m[name]))
	}
	return strings.Join(parts, ", ")
}
