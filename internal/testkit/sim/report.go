package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
)

// maxViolations limits the violations that a report has of each checker. One bug causes many,
// and the first ones are enough to find it.
const maxViolations = 3

// Violation is a broken promise or invariant.
type Violation struct {
	Checker string
	At      time.Duration // virtual time
	What    string
}

// String describes the violation in one line.
func (v Violation) String() string {
	return fmt.Sprintf("[%s] at %v: %s", v.Checker, v.At.Round(time.Microsecond), v.What)
}

// Report is the result of a run.
type Report struct {
	Plan       *Plan
	Violations []Violation
	TraceHash  uint64
	Steps      uint64
	Stats      Stats
}

// Failed reports whether there is a violation.
func (r *Report) Failed() bool { return len(r.Violations) > 0 }

// Checkers returns the names of the checkers that have found violations, in the order of their
// first ones.
func (r *Report) Checkers() []string {
	var names []string
	seen := make(map[string]bool)
	for _, v := range r.Violations {
		if !seen[v.Checker] {
			seen[v.Checker] = true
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

	Operations  [core.Ops]uint64
	Blind       uint64 // puts without context
	ByRead      uint64 // writes with the context of a read
	ByPut       uint64 // writes with the context of a write, whose clock has a single dot
	Overwrites  uint64
	Results     map[string]uint64 // by operation and outcome
	Retries     uint64
	Ended       uint64 // values that gets have found ended
	Dropped     uint64 // records that were stored with a dropped value
	Undisturbed uint64 // answers without a recent fault, which must be successful
	Siblings    uint64 // gets that found more than one version
	Judged      uint64 // times that the content of a mixed key was judged

	RepliesLost        uint64
	Minted             uint64
	MintedTwice        uint64 // writes with more than one dot
	Reaped             uint64 // removals of deleted keys, one for each owner
	ReapedUnderFaults  uint64 // those of them that happened before healing
	Pruned             uint64 // removed clock entries, one for each owner
	PrunedInUse        uint64 // those of keys that were written between the two rounds
	TombstonesReturned uint64 // reaped tombstones that an owner stored again
	Recreated          uint64 // reaped keys that were written again
	Cancelled          uint64 // cancelled rounds of forgetting
	Spans              uint64 // of traced requests
	SlotWaits          uint64 // times that background work waited for a slot
	Throttled          uint64 // views with fewer slots than the maximum

	Faults               [faultKinds]uint64
	FaultsInLayoutChange uint64
	NodesAddedUnderFault uint64
	Restarts             uint64
	AddressChanges       uint64 // restarts with a new address
	LayoutChanges        uint64
	Joined               uint64
	SettleTime           time.Duration // the longest time that a healed cluster needed to settle

	// Changes of statuses in the views.
	Suspected   uint64
	DeadAndDown uint64 // dead peers that were down
	DeadButUp   uint64 // dead peers that were up, but could not be reached or had stalled
	AliveAgain  uint64
	Detected    uint64 // checks that a node had noticed a long failure of another

	Reduced   ReducedStats
	Each      EachStats
	Sessions  SessionStats
	Types     TypeStats
	LostDisks LostDiskStats
	Operators OperatorStats
	Sites     SiteStats
	Breakers  BreakerStats
	Hints     HintStats
	Space     SpaceStats
	Network   NetworkStats
	Disk      DiskStats
	Trees     TreeStats
	Repairs   RepairStats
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

func (s *Stats) result(o *operation, r *core.Result) {
	if s.Results == nil {
		s.Results = make(map[string]uint64)
	}
	if r.Fallbacks > 0 && (r.Code == core.CodeOK || r.Code == core.CodeNotFound) {
		if o.write == nil {
			s.Hints.Reads++
		} else {
			s.Hints.Writes++
		}
	}
	switch {
	case isReduced(r) && o.write == nil:
		s.Reduced.Reads++
	case isReduced(r):
		s.Reduced.Writes++
	case r.Code == core.CodeStale:
		s.Sessions.Stale++
	}
	s.countStorageFull(r)
	name := o.op.String() + " " + r.Code.String()
	if o.write != nil && r.Outcome != core.Written {
		name += " " + r.Outcome.String()
	}
	s.Results[name]++
	if len(r.Set.Versions) > 1 {
		s.Siblings++
	}
}

// Total returns the number of operations.
func (s *Stats) Total() uint64 {
	return s.Operations[core.OpGet] + s.Operations[core.OpPut] + s.Operations[core.OpDelete] + s.Operations[core.OpUpdate]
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
	s.Runs += o.Runs
	s.Virtual += o.Virtual
	s.Steps += o.Steps
	for i := range s.Operations {
		s.Operations[i] += o.Operations[i]
	}
	s.Blind += o.Blind
	s.ByRead += o.ByRead
	s.ByPut += o.ByPut
	s.Overwrites += o.Overwrites
	if s.Results == nil {
		s.Results = make(map[string]uint64)
	}
	for k, n := range o.Results {
		s.Results[k] += n
	}
	s.Retries += o.Retries
	s.Judged += o.Judged
	s.Ended += o.Ended
	s.Dropped += o.Dropped
	s.Undisturbed += o.Undisturbed
	s.Siblings += o.Siblings
	s.RepliesLost += o.RepliesLost
	s.Minted += o.Minted
	s.MintedTwice += o.MintedTwice
	s.Spans += o.Spans
	s.Reaped += o.Reaped
	s.ReapedUnderFaults += o.ReapedUnderFaults
	s.Pruned += o.Pruned
	s.PrunedInUse += o.PrunedInUse
	s.TombstonesReturned += o.TombstonesReturned
	s.Recreated += o.Recreated
	s.Cancelled += o.Cancelled
	s.SlotWaits += o.SlotWaits
	s.Throttled += o.Throttled
	for i := range s.Faults {
		s.Faults[i] += o.Faults[i]
	}
	s.FaultsInLayoutChange += o.FaultsInLayoutChange
	s.NodesAddedUnderFault += o.NodesAddedUnderFault
	s.Restarts += o.Restarts
	s.AddressChanges += o.AddressChanges
	s.LayoutChanges += o.LayoutChanges
	s.Joined += o.Joined
	s.SettleTime = max(s.SettleTime, o.SettleTime)
	s.Suspected += o.Suspected
	s.DeadAndDown += o.DeadAndDown
	s.DeadButUp += o.DeadButUp
	s.AliveAgain += o.AliveAgain
	s.Detected += o.Detected
	s.Reduced.add(&o.Reduced)
	s.Each.add(&o.Each)
	s.Sessions.add(&o.Sessions)
	s.Types.add(&o.Types)
	s.LostDisks.add(&o.LostDisks)
	s.Operators.add(&o.Operators)
	s.Sites.add(&o.Sites)
	s.Breakers.add(&o.Breakers)
	s.Hints.add(&o.Hints)
	s.Space.add(&o.Space)
	s.Network.add(&o.Network)
	s.Disk.add(&o.Disk)
	s.Trees.add(&o.Trees)
	s.Repairs.add(&o.Repairs)
}

func (n *NetworkStats) add(o *NetworkStats) {
	n.Sent += o.Sent
	n.Delivered += o.Delivered
	n.Lost += o.Lost
	n.Cut += o.Cut
	n.Duplicated += o.Duplicated
	n.Delayed += o.Delayed
	n.Refused += o.Refused
	n.Expired += o.Expired
	n.ToStopped += o.ToStopped
}

func (d *DiskStats) add(o *DiskStats) {
	d.Batches += o.Batches
	d.Fsyncs += o.Fsyncs
	d.Crashes += o.Crashes
	d.Dropped += o.Dropped
	d.Torn += o.Torn
	d.Survived += o.Survived
}

// String lists the counts.
func (s *Stats) String() string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "  %-12s "+format+"\n", append([]any{name}, args...)...)
	}
	line("simulated", "%.1f cluster-hours in %d runs, %d steps", s.Hours(), s.Runs, s.Steps)
	line("operations", "%d (%.0f an hour): %d gets, %d puts, %d deletes, %d updates; %d blind, %d by a read's context, %d by a write's, %d overwrites; %d retries; %d without a recent fault",
		s.Total(), float64(s.Total())/s.Hours(), s.Operations[core.OpGet], s.Operations[core.OpPut], s.Operations[core.OpDelete], s.Operations[core.OpUpdate],
		s.Blind, s.ByRead, s.ByPut, s.Overwrites, s.Retries, s.Undisturbed)
	line("outcomes", "%s", counts(s.Results))
	line("versions", "%d minted, %d writes minted more than once, %d gets with siblings, %d replies lost", s.Minted, s.MintedTwice, s.Siblings, s.RepliesLost)
	line("forgetting", "%d removals of deleted keys, %d of them during faults, %d tombstones stored again, %d keys written again, %d clock entries pruned, %d of them in use, %d rounds cancelled", s.Reaped, s.ReapedUnderFaults, s.TombstonesReturned, s.Recreated, s.Pruned, s.PrunedInUse, s.Cancelled)
	line("expiry", "%d values were read after their end, %d records stored with dropped values", s.Ended, s.Dropped)
	line("quorums", "%d reads and %d writes with a reduced quorum, %d and %d with one in each datacentre", s.Reduced.Reads, s.Reduced.Writes, s.Each.Reads, s.Each.Writes)
	line("sessions", "%d gets covered what their client had seen, %d were stale", s.Sessions.Found, s.Sessions.Stale)
	line("types", "%d increments acknowledged; at the end %d count and %d are removed; %d sets compared with the history", s.Types.Increments, s.Types.Counted, s.Types.Removed, s.Types.Checked)
	line("admission", "%d times that background work waited for a slot, %d views with fewer slots than the maximum", s.SlotWaits, s.Throttled)
	faults := make(map[string]uint64)
	for k, n := range s.Faults {
		faults[FaultKind(k).String()] = n
	}
	line("faults", "%d (%.0f an hour): %s", s.FaultTotal(), float64(s.FaultTotal())/s.Hours(), counts(faults))
	line("growth", "%d nodes joined, %d layout changes, %d times that nodes were added during faults, %d faults during layout changes, %d restarts, %d with a new address; settled within %v after healing",
		s.Joined, s.LayoutChanges, s.NodesAddedUnderFault, s.FaultsInLayoutChange, s.Restarts, s.AddressChanges, s.SettleTime.Round(time.Second))
	line("health", "%d peers suspected, %d dead and down, %d dead but up, %d alive again; %d long failures detected",
		s.Suspected, s.DeadAndDown, s.DeadButUp, s.AliveAgain, s.Detected)
	line("breakers", "%d opened, %d half-open, %d closed again, %d opened again after a probe",
		s.Breakers.Opened, s.Breakers.HalfOpened, s.Breakers.Closed, s.Breakers.Reopened)
	line("hints", "%d stored, %d markers, %d removed, %d markers expired, %d refused at the limit, %d versions minted into hints; %d writes and %d reads with votes of fallbacks; %d keys equal by hints alone",
		s.Hints.Stored, s.Hints.Marked, s.Hints.Removed, s.Hints.Expired, s.Hints.Refused, s.Hints.Minted, s.Hints.Writes, s.Hints.Reads, s.Hints.EqualByHints)
	line("disk space", "%d sets and hints refused by full nodes, %d writes refused, %d with an unknown outcome; %d records from which full nodes removed values",
		s.Space.Refused, s.Space.NotWritten, s.Space.Unknown, s.Space.Shrunk)
	line("disks", "%d batches, %d fsyncs, %d crashes, %d unsynced batches dropped, %d kept, %d torn tails",
		s.Disk.Batches, s.Disk.Fsyncs, s.Disk.Crashes, s.Disk.Dropped, s.Disk.Survived, s.Disk.Torn)
	line("lost disks", "%v", &s.LostDisks)
	line("operators", "%v", &s.Operators)
	line("datacentres", "%v", &s.Sites)
	line("trees", "%d exchanges, %d partitions differed, %d keys repaired; %d trees built, %d saved, %d loaded; %d clusters settled with different owners, which were equal within %v",
		s.Trees.Exchanges, s.Trees.Differing, s.Trees.Repaired, s.Trees.Built, s.Trees.Saved, s.Trees.Loaded, s.Trees.Diverged, s.Trees.ConvergeTime.Round(time.Second))
	line("read repair", "%d sets sent, %d own replicas repaired, %d dropped; %d blocking gets, %d of them waited; %d gets after a blocking get",
		s.Repairs.Sent, s.Repairs.Own, s.Repairs.Dropped, s.Repairs.Blocking, s.Repairs.Waited, s.Repairs.Checked)
	line("messages", "%d sent, %d delivered, %d lost, %d cut, %d duplicated, %d delayed, %d refused, %d expired, %d to stopped nodes",
		s.Network.Sent, s.Network.Delivered, s.Network.Lost, s.Network.Cut, s.Network.Duplicated, s.Network.Delayed,
		s.Network.Refused, s.Network.Expired, s.Network.ToStopped)
	return b.String()
}

// counts lists counts in one line, sorted by name.
func counts(m map[string]uint64) string {
	var parts []string
	for _, name := range sortedKeys(m) {
		parts = append(parts, fmt.Sprintf("%s %d", name, m[name]))
	}
	return strings.Join(parts, ", ")
}
