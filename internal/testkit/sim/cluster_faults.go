package sim

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// MaxPause is the longest pause of a node. After a longer one real transports close their connections, which the
// model of the network does not do.
const MaxPause = id.MaxMessageAge / 3

// snapshot is a copy of a disk, with the time at which it was made.
type snapshot struct {
	diskCopy
	at time.Duration
}

// SetCut cuts the link between two nodes in both directions, or mends it. A cut also loses the messages under way.
func (c *Cluster) SetCut(a, b int, cut bool) {
	c.w.net.cut[a][b], c.w.net.cut[b][a] = cut, cut
}

// SetDuplicates lets the network deliver each message a second time, up to some delay later; 0: never.
func (c *Cluster) SetDuplicates(delay time.Duration) {
	c.w.net.duplicate, c.w.net.duplicateDelay = 0, delay
	if delay > 0 {
		c.w.net.duplicate = 1
	}
}

// Kill cuts the power of a node. Its disk loses all that was not synced.
func (c *Cluster) Kill(node int) error {
	p := c.w.nodes[node]
	if !p.up {
		return fmt.Errorf("%v is off already", p.id)
	}
	c.cutPower(p)
	return nil
}

func (c *Cluster) cutPower(p *process) {
	p.disk.replace(p.disk.durable())
	c.w.crash(p)
	c.w.loadDisk(p) // so that Key shows what is left
}

// Start starts a node that is off.
func (c *Cluster) Start(node int) error {
	p := c.w.nodes[node]
	if p.up {
		return fmt.Errorf("%v runs already", p.id)
	}
	c.w.start(p)
	return nil
}

// Pause stops a node for up to MaxPause. What arrives meanwhile waits in its sockets.
func (c *Cluster) Pause(node int, d time.Duration) error {
	p := c.w.nodes[node]
	if !p.up || c.w.now < p.stalledUntil {
		return fmt.Errorf("%v is off or paused already", p.id)
	}
	c.w.faults.applyToNode(-1, &Fault{Kind: Pause, For: d}, p)
	return nil
}

// SetClock sets by how much the wall clock of a node is wrong.
func (c *Cluster) SetClock(node int, skew time.Duration) {
	p := c.w.nodes[node]
	c.w.faults.applyToNode(-1, &Fault{Kind: Skew, By: skew - p.skew}, p)
}

// SetSlowDisk lets each fsync of a node take up to d longer.
func (c *Cluster) SetSlowDisk(node int, d time.Duration) { c.w.nodes[node].slowDisk = d }

// Snapshot copies the disk of a node, for Revert.
func (c *Cluster) Snapshot(node int) error {
	p := c.w.nodes[node]
	if !p.joined {
		return fmt.Errorf("%v has an empty disk and has not joined the cluster yet", p.id)
	}
	c.snapshots[node] = &snapshot{diskCopy{data: p.disk.durable(), instance: p.instance}, c.w.now}
	return nil
}

// Revert gives a node the latest snapshot of its disk. A node that runs starts again.
func (c *Cluster) Revert(node int) error {
	p, old := c.w.nodes[node], c.snapshots[node]
	if old == nil {
		return fmt.Errorf("%v has no snapshot; take one first", p.id)
	}
	return c.changeDisk(p, func() { c.w.revert(p, old) })
}

// revert gives a process that has ended a snapshot of its disk.
func (w *world) revert(p *process, old *snapshot) {
	w.replaceDisk(p, old.data)
	p.instance, p.lostDisk.revertedOld = old.instance, w.now-old.at > id.MaxDiskAge
	p.lostDisk.onOldCopy = p.lostDisk.revertedOld
}

// Wipe gives a node an empty disk. A node that runs starts again.
func (c *Cluster) Wipe(node int) error {
	p := c.w.nodes[node]
	return c.changeDisk(p, func() { c.w.startEmpty(p, c.w.memberAddrs(p), nil) })
}

// changeDisk calls change while a node is off, unless more disks would be lost than the promises allow.
func (c *Cluster) changeDisk(p *process, change func()) error {
	if !c.w.faults.mayLoseDisk(p) {
		return fmt.Errorf("%v keeps its disk until the disk that was lost before has its data back: W=2 protects against one lost disk", p.id)
	}
	if p.up {
		c.cutPower(p)
		defer c.w.start(p)
	}
	change()
	return nil
}
