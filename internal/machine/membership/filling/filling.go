// Package filling tells the other members what this node's disk lacks (contributing/design.md, "New disks").
//
// A disk that joins a cluster gets a mark, in the batch of its identity. From then on only the partitions that the shards have
// copied are filled. The shards store which ones these are, and report their progress, which goes into this node's record.
//
// The record also says for which disks of the members this node has compared its partitions. A member that loses its disk
// loses its hints, so until this comparison other owners may lack writes that only this node has. The same holds
// if damage costs a member some hints, which its record then shows.
package filling

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// progressInterval is the minimum time between two records that differ only in their progress. Each causes gossip.
	progressInterval = time.Second

	// rateWindow is about the time over which the rate is averaged. While a second source is compared, nothing is copied.
	rateWindow = 10 * time.Second
)

// Filling has the state of this node's disk. Only its methods change the fields.
type Filling struct {
	Disk     stored.Fill
	Kept     core.Kept
	Revision uint64 // counts the changes of Disk and Kept

	compares bool // anti-entropy is on
	topology *topology.Topology
	roster   *roster.Roster

	beganAt, shownAt time.Duration // when the first bytes were copied, and when the record got its progress
}

// New returns a Filling with what a store has, and the ranges whose discarded records it keeps. compares says that anti-entropy is on.
func New(s stored.Fill, kept kvstore.Lost, compares bool, t *topology.Topology, r *roster.Roster) *Filling {
	f := &Filling{Disk: s, Kept: core.Kept{Lost: kept}, compares: compares, topology: t, roster: r}
	f.presume()
	return f
}

// Reset is called when this node becomes a member of another cluster. joined says that the cluster existed before.
func (f *Filling) Reset(joined bool) {
	// An earlier disk of this node may have acknowledged writes in that cluster. If the empty disk counted as filled, its
	// answers would count for reads, which could miss these writes.
	f.Disk = stored.Fill{Joined: joined, Filling: joined}
	f.Revision++
	f.presume()
}

// SetKept takes the result of a comparison of the kept records.
func (f *Filling) SetKept(k core.Kept) {
	f.Kept = k
	f.Revision++
}

// NoteLostHints gives the disk another core.Member.LostHints.
func (f *Filling) NoteLostHints(name uint64) {
	f.Disk.LostHints = name
	f.Revision++
	self := f.roster.Self
	self.LostHints = name
	f.roster.SetSelf(self)
}

// presume sets this node's record before the shards have reported, so that its first gossip does not call an empty disk
// filled.
func (f *Filling) presume() {
	self := &f.roster.Self
	self.Fill, self.Compared = core.Fill{Kept: f.Kept.State()}, f.compared()
	self.LostHints = f.Disk.LostHints
	if l := f.topology.Layouts.Reading(); l != nil && f.Disk.Filling {
		owned := uint32(l.Load(self.ID))
		self.Fill.Partitions, self.Fill.Left = owned, owned
	}
}

// compared returns core.Member.Compared.
func (f *Filling) compared() uint64 {
	if !f.compares {
		return 0
	}
	return max(f.Disk.Compared, core.NeverCompared)
}

// Disks returns the core.DisksDigest of the layout whose owners answer reads.
func (f *Filling) Disks() uint64 {
	return core.DisksDigest(f.topology.Published.Reading(), func(n id.Node) uint64 {
		rec, _ := f.roster.Record(n)
		return rec.DiskState()
	})
}

// Advance updates this node's record from the reports of its shards, when all of them use the newest layouts.
func (f *Filling) Advance(now core.Now, reports []core.ShardReport) {
	stamp := f.topology.Published.Stamp()
	if stamp.IsZero() || !f.roster.IsPublished() || slices.ContainsFunc(reports, func(r core.ShardReport) bool { return r.Stamp != stamp }) {
		return
	}
	var sum core.Fill
	disk, compared := f.Disk, reports[0].Compared
	for i := range reports {
		sum = sum.Plus(reports[i].Fill)
		if reports[i].Compared != compared {
			compared = 0
		}
	}
	if disk.Filling = sum.IsFilling(); compared != 0 {
		disk.Compared = compared
	}
	if disk != f.Disk {
		f.Disk = disk
		f.Revision++
	}
	self := f.roster.Self
	self.Compared = f.compared()
	if !sum.IsFilling() || !self.Fill.IsFilling() || now.Mono >= f.shownAt+progressInterval {
		sum.Rate = f.rate(now, self.Fill, sum)
		self.Fill, f.shownAt = sum, now.Mono
	}
	self.Fill.Kept = f.Kept.State()
	f.roster.SetSelf(self)
}

// rate returns the moving average of the bytes per second, after the progress has changed from before to after.
func (f *Filling) rate(now core.Now, before, after core.Fill) uint64 {
	if before.Bytes == 0 {
		f.beganAt = f.shownAt
	}
	elapsed := now.Mono - f.shownAt
	if !after.IsFilling() || after.Bytes < before.Bytes || elapsed <= 0 || after.Bytes == before.Bytes && after.WaitsFor != "" {
		return 0
	}
	weight := min(1, elapsed.Seconds()/min(rateWindow, now.Mono-f.beganAt).Seconds())
	return uint64(weight*float64(after.Bytes-before.Bytes)/elapsed.Seconds() + (1-weight)*float64(before.Rate))
}
