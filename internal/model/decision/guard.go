package decision

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// MaxGuardNumber is the highest number of a Guard. Ballots have 20 bits for it.
const MaxGuardNumber = 1<<20 - 1

// LossGap is by how much the number of a Guard grows when a loss is accepted. The lost disks may have had guards that no remaining
// disk knows. Versions begin with the number, so fencing tokens would go back without the gap.
const LossGap = 256

// Guard says which disks vote on guarded keys (internal/machine/guarded/README.md). It follows the layouts, but is a decision,
// so that each Guard has one successor. It is immutable.
type Guard struct {
	Name ring.Name // the number grows with each Guard
	// Live has one group, or two while the second one copies from the first. A round needs a majority in each.
	Live []*Group
	// Forced says that an operator has accepted the loss of votes: the second group copies whatever is left.
	Forced bool
	// Copiers are the disks that must copy a partition before the second group decides alone.
	Copiers []Disk

	encoded []byte
}

// Group has the owners of all partitions, each with one disk. It is immutable.
type Group struct {
	Layouts []*ring.Layout // one for each datacentre
	Disks   []Disk         // of their members, sorted by node; see core.Member.Acceptor

	owners [][]Disk // by partition
}

// NewGroup returns the group of some layouts with equal numbers of partitions. disks must be sorted by node. A member
// without a disk never votes.
func NewGroup(layouts []*ring.Layout, disks []Disk) *Group {
	g := &Group{Layouts: layouts, Disks: disks, owners: make([][]Disk, layouts[0].Partitions())}
	for p := range g.owners {
		for _, l := range layouts {
			for _, n := range l.Owners(ring.Partition(p)) {
				if d := g.DiskOf(n); !slices.Contains(g.owners[p], d) {
					g.owners[p] = append(g.owners[p], d)
				}
			}
		}
	}
	return g
}

// DiskOf returns the disk of a node. Its instance is 0 if the group has none.
func (g *Group) DiskOf(n id.Node) Disk {
	if i, ok := slices.BinarySearchFunc(g.Disks, n, func(d Disk, n id.Node) int { return cmp.Compare(d.Node, n) }); ok {
		return g.Disks[i]
	}
	return Disk{Node: n}
}

// Owners returns the owners of a partition in order. Do not modify the slice.
func (g *Group) Owners(p ring.Partition) []Disk { return g.owners[p] }

// Owns reports whether a disk owns a partition.
func (g *Group) Owns(d Disk, p ring.Partition) bool { return slices.Contains(g.owners[p], d) }

// Majority returns how many owners of a partition decide.
func (g *Group) Majority(p ring.Partition) int { return len(g.owners[p])/2 + 1 }

// Sources returns how many owners of a partition have all its decided values between them.
func (g *Group) Sources(p ring.Partition) int { return len(g.owners[p]) - g.Majority(p) + 1 }

// Equal reports whether both groups have the same layouts and disks.
func (g *Group) Equal(o *Group) bool {
	return slices.Equal(g.Disks, o.Disks) && slices.EqualFunc(g.Layouts, o.Layouts, func(a, b *ring.Layout) bool { return a.Name() == b.Name() })
}

// NewGuard returns a Guard with one or two groups.
func NewGuard(number uint64, forced bool, live ...*Group) *Guard {
	b := appendBool(binary.AppendUvarint(nil, number), forced)
	b = appendList(b, live, func(b []byte, g *Group) []byte {
		b = appendList(b, g.Layouts, func(b []byte, l *ring.Layout) []byte { return appendString(b, string(l.AppendBinary(nil))) })
		return appendList(b, g.Disks, appendDisk)
	})
	g := &Guard{Name: ring.Name{Number: number, Digest: xxhash.Sum64(b)}, Live: live, Forced: forced, encoded: b}
	copies := map[Disk]bool{}
	for p := range ring.Partition(g.Partitions()) {
		for _, d := range g.Newest().Owners(p) {
			copies[d] = copies[d] || g.Copies(d, p)
		}
	}
	g.Copiers = slices.DeleteFunc(slices.Clone(g.Newest().Disks), func(d Disk) bool { return !copies[d] })
	return g
}

// NameOrZero returns the name, which is zero for nil.
func (g *Guard) NameOrZero() ring.Name {
	if g == nil {
		return ring.Name{}
	}
	return g.Name
}

// Partitions returns the number of partitions.
func (g *Guard) Partitions() int { return g.Live[0].Layouts[0].Partitions() }

// At returns the partition of a position.
func (g *Guard) At(pos ring.Position) ring.Partition { return g.Live[0].Layouts[0].At(pos) }

// Range returns the first and the last position of a partition.
func (g *Guard) Range(p ring.Partition) (first, last ring.Position) {
	return g.Live[0].Layouts[0].Range(p)
}

// Newest returns the last live group.
func (g *Guard) Newest() *Group { return g.Live[len(g.Live)-1] }

// IsChanging reports whether two groups are live. It is false for nil.
func (g *Guard) IsChanging() bool { return g != nil && len(g.Live) > 1 }

// Owns reports whether a disk owns a partition in a live group.
func (g *Guard) Owns(d Disk, p ring.Partition) bool {
	return g.Live[0].Owns(d, p) || g.Newest().Owns(d, p)
}

// Has reports whether a node is in a live group, with any disk. It is false for nil.
func (g *Guard) Has(n id.Node) bool {
	return g != nil && (g.Live[0].DiskOf(n).Instance != 0 || g.Newest().DiskOf(n).Instance != 0)
}

// Copies reports whether a disk must copy a partition: it is a new owner, or it stays among fewer owners. If their number
// does not shrink, each majority of the next group has a new owner, or one that has voted for the latest value.
func (g *Guard) Copies(d Disk, p ring.Partition) bool {
	old, next := g.Live[0], g.Newest()
	if !g.IsChanging() || !next.Owns(d, p) {
		return false
	}
	return !old.Owns(d, p) || len(next.owners[p]) < len(old.owners[p])
}

// Encoded returns the encoding. Do not modify it.
func (g *Guard) Encoded() []byte { return g.encoded }

// DecodeGuard decodes a Guard that uses all of b. It checks everything, because b may come from another node.
func DecodeGuard(b []byte) (*Guard, error) {
	d := decoder{decode.NewReader(b)}
	g := d.guard()
	return g, d.end()
}

func (d *decoder) guard() *Guard {
	number, forced := d.Uvarint(MaxGuardNumber), d.Uvarint(1) == 1
	live := list(d, 2, d.group)
	if d.Err() == nil && (number == 0 || len(live) == 0 || len(live[0].owners) != len(live[len(live)-1].owners)) {
		d.Failf("a guard has no number, no group, or groups with different partitions")
	}
	if d.Err() != nil {
		return nil
	}
	return NewGuard(number, forced, live...)
}

func (d *decoder) group() *Group {
	layouts := list(d, MaxDatacentres+1, func() *ring.Layout {
		l, err := ring.DecodeLayout(d.Bytes(id.MaxMessageBytes))
		d.Check(err)
		return l
	})
	disks := list(d, id.MaxMembers, d.disk)
	differs := func(l *ring.Layout) bool { return l.Partitions() != layouts[0].Partitions() }
	if d.Err() == nil && (len(layouts) == 0 || slices.ContainsFunc(layouts, differs) || !slices.IsSortedFunc(disks, compareNodes)) {
		d.Failf("a group has no layout, layouts with different partitions, or disks that are not sorted")
	}
	if d.Err() != nil {
		return nil
	}
	return NewGroup(layouts, disks)
}
