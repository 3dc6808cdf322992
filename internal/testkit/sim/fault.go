package sim

import (
	"fmt"
	"strings"
	"time"
)

// FaultKind is the kind of a fault.
type FaultKind uint8

// The kinds of faults. To add one, add a constant and its name here, its probability to
// drawAnyFault, and its effect to applyToNode and healFault, or to updateNetwork.
const (
	// Crash cuts the power of some nodes.
	Crash FaultKind = iota
	// Restart shuts some nodes down cleanly.
	Restart
	// Blackout cuts the power of all nodes.
	Blackout
	// Halves cuts the network between two groups of nodes.
	Halves
	// Isolate cuts the network between one node and all others.
	Isolate
	// OneWay cuts the network from some nodes to the others, but not in the other direction.
	OneWay
	// Loss loses a share of the messages.
	Loss
	// Duplicate delivers a share of the messages twice, sometimes much later.
	Duplicate
	// Reorder delays a share of the messages, so that others overtake them.
	Reorder
	// SlowDisk slows down the fsyncs of some nodes.
	SlowDisk
	// Skew changes the wall clocks of some nodes until the fault ends.
	Skew
	// Stall stops the event loops of some nodes, like SIGSTOP.
	Stall
	// Misjudge gives some nodes wrong statuses of their peers.
	Misjudge
	// Reweigh shuts a node down and starts it with another weight, which changes the layout.
	Reweigh
	// Grow starts new nodes, which join the cluster. It does not end.
	Grow
	// Away cuts the power of one node for longer than a tombstone is kept.
	Away
	// Wipe ends some nodes and starts them with empty disks. They keep their IDs.
	Wipe
	// Restore ends some nodes and starts them with old copies of their disks.
	Restore
	// Full leaves little or no space on the disks of some nodes.
	Full
	// Leave makes a node leave the cluster. It returns some time after it has left.
	Leave
	// Remove cuts the power of a node and removes it from the cluster. It returns some time
	// later.
	Remove
	// Cancel cancels the current layout change.
	Cancel
	// Divide gives each datacentre its own copies. It does not end.
	Divide
	// Cut cuts the link between the datacentres.
	Cut
	// Lose cuts the power of a whole datacentre, and removes it from the cluster. Its nodes return some time later.
	Lose
	// Pause stops some nodes, like Stall, and what arrives meanwhile waits in their sockets. They begin it when they go on.
	Pause
	// Swap stops a node as soon as the cluster allows it, and mostly starts it with an empty disk.
	Swap
	// Damage ends a node, which discards a range of its store because of a damaged block.
	Damage
	// Upgrade installs the newest release on a node, and restarts it.
	Upgrade
	// Limit sets the limit of fallbacks in one datacentre. It does not end.
	Limit
	// Shutdown stops a node in order: it first answers its clients and its peers.
	Shutdown
	// Disrupt lets proposals for guarded keys trigger brief faults of links, disks and processes.
	Disrupt

	faultKinds
)

// String returns the name of the kind.
func (k FaultKind) String() string {
	return [faultKinds]string{
		Crash: "crash", Restart: "restart", Blackout: "blackout", Halves: "halves", Isolate: "isolate", OneWay: "one-way", Loss: "loss",
		Duplicate: "duplicate", Reorder: "reorder", SlowDisk: "slow-disk", Skew: "skew", Stall: "stall", Misjudge: "misjudge", Reweigh: "reweigh",
		Grow: "grow", Away: "away", Wipe: "wipe", Restore: "restore", Full: "full", Leave: "leave", Remove: "remove",
		Cancel: "cancel", Divide: "divide", Cut: "cut", Lose: "lose", Pause: "pause", Swap: "swap", Damage: "damage",
		Upgrade: "upgrade", Limit: "limit", Shutdown: "shutdown", Disrupt: "disrupt",
	}[k]
}

// trigger is an event that a fault waits for. Faults at other times are often harmless. If the
// event does not occur within maxWait, the fault begins anyway.
type trigger uint8

const (
	noTrigger   trigger = iota
	onCommit            // one of the fault's nodes commits a batch; the fault begins around the fsync
	onCopy              // a layout change begins
	onMoved             // reads begin to use the newer layout
	onIngest            // one of the fault's nodes begins an ingest; the fault begins before it ends
	onBystander         // a layout change begins that moves no partition of the fault's node; otherwise the fault never begins
	onForward           // a node gets an increment, a transaction or a guarded write from a peer; only that node fails
	onAgreement         // the first member learns that the cluster has agreed on a newer format
)

// String returns the name of the trigger.
func (t trigger) String() string {
	return [...]string{
		noTrigger: "nothing", onCommit: "commit", onCopy: "copy", onMoved: "moved", onIngest: "ingest", onBystander: "bystander", onForward: "forward",
		onAgreement: "agreement",
	}[t]
}

// maxWait returns how long a fault waits for the trigger.
func (t trigger) maxWait() time.Duration {
	if t == onCommit || t == onForward {
		return 3 * time.Second
	}
	if t == onIngest {
		return 20 * time.Minute
	}
	if t == onAgreement {
		return agreementTimeout - trialPeriod
	}
	return 30 * time.Second
}

// Fault is something that fails for a while. The plan has all faults before the run begins, so
// a failing run can be repeated with some of them removed.
type Fault struct {
	Number int           // its index in the original plan; Plan.Without keeps it
	At     time.Duration // when it begins
	For    time.Duration // duration
	Kind   FaultKind
	Nodes  uint32        // the affected nodes, as bits by index
	Share  float64       // of messages, statuses, disk space or proposals
	By     time.Duration // amount of the delay or skew, or age of the copy of a disk
	On     trigger       // event that the fault waits for from At on
	Count  int           // number of new nodes, or limit of fallbacks
	Pair   int           // of Restore: the same number in two faults that restore old copies together; 0: none
	Drains bool          // of Lose: an operator drains the datacentre first
}

// String describes the fault, as failing tests print it.
func (f Fault) String() string {
	s := fmt.Sprintf("%2d %-9s at %v", f.Number, f.Kind, f.At.Round(time.Microsecond))
	if f.For > 0 {
		s += fmt.Sprintf(" for %v", f.For.Round(time.Microsecond))
	}
	if f.Nodes != 0 {
		names := []string{" nodes"}
		for i := range maxNodes {
			if f.Nodes&(1<<i) != 0 {
				names = append(names, string(nodeID(i)))
			}
		}
		s += strings.Join(names, " ")
	}
	if f.Share > 0 {
		s += fmt.Sprintf(" share %.3f", f.Share)
	}
	if f.By != 0 {
		s += fmt.Sprintf(" by %v", f.By.Round(time.Microsecond))
	}
	if f.Count > 0 {
		s += fmt.Sprintf(" count %d", f.Count)
	}
	if f.Pair > 0 {
		s += fmt.Sprintf(" in pair %d", f.Pair)
	}
	if f.Drains {
		s += " after a drain"
	}
	if f.On != noTrigger {
		s += " on " + f.On.String()
	}
	return s
}
