package nodestatus

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// spare returns how many more nodes a partition has than one condition of a request needs. It is negative if it has too few.
type spare func(ring.Partition) int

// census knows which members can take part in requests.
type census struct {
	st         *telemetry.ClusterStatus
	partitions int
	stopping   id.Node          // see Question
	answers    map[id.Node]bool // it is not dead
	filled     map[id.Node]bool // it answers, and does not refill
	stores     map[id.Node]bool // it answers, and is not known to be full
}

// newCensus counts the members as they are, or as a question about a stopping member needs them.
func newCensus(st *telemetry.ClusterStatus, q Question) *census {
	stopping := q.Stopping
	c := &census{
		st: st, partitions: st.Layouts.Newest().Partitions(), stopping: stopping,
		answers: map[id.Node]bool{}, filled: map[id.Node]bool{}, stores: map[id.Node]bool{},
	}
	for i := range st.Members {
		switch m := &st.Members[i]; {
		case stopping != "":
			certain := m.ID != stopping && m.Status == core.Alive && Doubt(st, m) == ""
			c.answers[m.ID], c.filled[m.ID], c.stores[m.ID] = certain, certain, certain
		case m.Status == core.Alive || m.Status == core.Suspected:
			c.answers[m.ID], c.filled[m.ID] = true, !m.Fill.IsFilling()
			c.stores[m.ID] = q.IgnoresSpace || !isFull(st, m)
		}
	}
	return c
}

// isFull reports whether a member is known to refuse new data.
func isFull(st *telemetry.ClusterStatus, m *telemetry.MemberStatus) bool {
	if m.ID == st.Self { // its own record follows the measurement only at the next tick
		return st.Space.State == core.SpaceFull
	}
	return m.DiskFull
}

// spaceSummary returns the part of the summary that counts the full disks.
func (c *census) spaceSummary() string {
	full := 0
	for n, answers := range c.answers {
		if answers && !c.stores[n] {
			full++
		}
	}
	if full == 0 {
		return ""
	}
	return "; no disk space on " + plural(full, "node")
}

// Doubt says why a member of this node's datacentre cannot make up for one that stops, apart from being silent. It returns "" if
// there is no such reason.
func Doubt(st *telemetry.ClusterStatus, m *telemetry.MemberStatus) string {
	switch {
	case m.DiskHangs:
		return fmt.Sprintf("the disk of %s hangs", m.ID)
	case m.Status != core.Alive:
	case m.Fill.IsFilling():
		// The member answers, but still lacks data. If it counted as a copy, an operator could replace the disks of all
		// owners in turn, and lose acknowledged writes.
		return fmt.Sprintf("%s is not filled: %s", m.ID, DescribeFilling(m))
	case m.Stamp.Layout.Compare(st.Layouts.Newest().Name()) < 0: // its record does not say yet whether it has its partitions
		return fmt.Sprintf("%s has not reported that it uses the current layout", m.ID)
	}
	return ""
}

// margin returns the margin of requests that need all these conditions.
func (c *census) margin(conditions []spare) Margin {
	failing, least := c.failing(conditions)
	return Margin{Unavailable: len(failing), MayFail: max(0, least)}
}

// failing returns the partitions that miss one of the conditions, and the fewest spare nodes of any partition.
func (c *census) failing(conditions []spare) (partitions []ring.Partition, least int) {
	least = math.MaxInt
	for p := range ring.Partition(c.partitions) {
		if c.stopping != "" && !c.st.Layouts.Owns(c.stopping, p) {
			continue
		}
		here := math.MaxInt
		for _, spare := range conditions {
			here = min(here, spare(p))
		}
		if here < 0 {
			partitions = append(partitions, p)
		}
		least = min(least, here)
	}
	return partitions, least
}

// reads returns the conditions of a read. Fallbacks and owners that refill can make up a sloppy quorum, but without a filled
// owner the read would not find the keys.
func (c *census) reads(p Policy) (all []spare) {
	for _, l := range c.layouts(p, c.st.Layouts.Reading()) {
		need := reduce(l.ReadQuorum(c.st.Quorums.R), p.MinR)
		if p.Strict || p.Each {
			all = append(all, owners(l, c.answers, need), owners(l, c.filled, min(need, l.Overlap(c.st.Quorums.W))))
		} else {
			all = append(all, members(l, c.answers, need), owners(l, c.filled, 1))
		}
	}
	return all
}

// writes returns the conditions of a write.
func (c *census) writes(p Policy) (all []spare) {
	for _, l := range c.layouts(p, c.st.Layouts.Live...) {
		need := reduce(l.WriteQuorum(c.st.Quorums.W), p.MinW)
		if p.Strict || p.Each {
			all = append(all, owners(l, c.stores, need))
		} else {
			all = append(all, members(l, c.stores, need))
		}
	}
	knowsTooFew := len(c.st.Members) < reduce(c.st.WantedW, p.MinW)
	if c.st.VotersLost && (p.Strict || p.Each || knowsTooFew) { // new disks refuse such writes
		all = append(all, owners(c.st.Layouts.Reading(), c.filled, 1))
	}
	return all
}

func (c *census) readsAndWrites(p Policy) []spare { return slices.Concat(c.reads(p), c.writes(p)) }

// layouts returns the layouts in which a request needs a quorum: own ones, and with the quorum each those of other datacentres.
func (c *census) layouts(p Policy, own ...*ring.Layout) []*ring.Layout {
	if p.Each {
		for i := range c.st.OtherDatacentres {
			own = slices.Concat(own, c.st.OtherDatacentres[i].Layouts.Live)
		}
	}
	return own
}

// reduce returns the votes that are enough for a quorum. least is MinR or MinW.
func reduce(quorum, least int) int { return min(quorum, cmp.Or(least, quorum)) }

// guarded is the condition of guarded keys: a majority with disk space in each group.
func (c *census) guarded(p ring.Partition) int {
	least := math.MaxInt
	for _, g := range c.st.Guard.Live {
		voters := 0
		for _, d := range g.Owners(p) {
			if c.stores[d.Node] && c.st.HasDisk(d) {
				voters++
			}
		}
		least = min(least, voters-g.Majority(p))
	}
	return least
}

// owners returns the condition that enough owners of the partition are able.
func owners(l *ring.Layout, able map[id.Node]bool, need int) spare {
	return func(p ring.Partition) int {
		n := -need
		for _, o := range l.Owners(p) {
			if able[o] {
				n++
			}
		}
		return n
	}
}

// members returns the condition that enough members of the layout are able, as owners or as fallbacks.
func members(l *ring.Layout, able map[id.Node]bool, need int) spare {
	if l.LimitsFallbacks() {
		return holders(l, able, need)
	}
	n := -need
	for _, m := range l.Members() {
		if able[m.ID] {
			n++
		}
	}
	return func(ring.Partition) int { return n }
}

// holders returns the condition that enough owners and fixed fallbacks of the partition are able.
func holders(l *ring.Layout, able map[id.Node]bool, need int) spare {
	return func(p ring.Partition) int {
		n := -need
		l.Preference(p, func(holder id.Node) bool {
			if able[holder] {
				n++
			}
			return true
		})
		return n
	}
}
