package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/forest"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// compare compares the records with each other, after all were read.
func (c *checker) compare() {
	c.reportSiblings()
	c.reportCluster()
	c.reportGuard()
	c.compareTrees()
	c.compareRowIndexes()
	c.reportHints()
	c.comparePartitions()
	c.sortDamage()
}

func (c *checker) reportSiblings() {
	from := 1
	for i, n := range c.siblingCounts {
		to := siblingSizes[i]
		if n > 0 {
			c.report.Data.Siblings = append(c.report.Data.Siblings, Siblings{From: from, To: to, Keys: n})
		}
		from = to + 1
	}
}

// reportCluster adds what the node knows about its cluster to the report. Missing
// control records are damage, because the node does not start without them.
func (c *checker) reportCluster() {
	s, r := &c.stored, &c.report
	if s.Cluster != 0 {
		r.Cluster = fmt.Sprintf("%016x", s.Cluster)
		for _, name := range []string{"members", "layouts"} {
			if !c.controlRecords[name] {
				c.add(Damage{Record: controlRecordName(name), What: "it is missing, although the node has joined a cluster", Cost: CostStore})
			}
		}
	}
	if !c.controlRecords["identity"] && r.Data.Keys+r.Data.Deleted > 0 {
		c.add(Damage{Record: controlRecordName("identity"), What: "it is missing, so the cluster of the stored keys is unknown", Cost: CostStore})
	}
	if s.Stamp != 0 {
		r.Stamped = new(time.Unix(0, int64(min(s.Stamp, math.MaxInt64))).UTC())
	}
	for _, m := range s.Members {
		r.Members = append(r.Members, Member{ID: string(m.ID), Address: m.Addr, State: m.State.String()})
	}
	if l := c.newest(); l != nil {
		r.Layout = &Layout{
			Name: l.Name().String(), Phase: s.Layouts.Phase.String(),
			Partitions: l.Partitions(), Replicas: l.Replicas(),
		}
	}
}

func controlRecordName(control string) string { return recordName(kvstore.ControlKey(control)) }

// newest returns the newest live layout, or nil if there is none or it is unreadable.
func (c *checker) newest() *ring.Layout { return c.stored.Layouts.Newest() }

// sumSlots returns the sums over a partition of a layout with 1<<b partitions. intact
// reports that none of its keys is lost.
func (c *checker) sumSlots(p ring.Partition, b uint8) (sum slot, intact bool) {
	intact = true
	width := 1 << (slotBits - b)
	for i := int(p) * width; i < (int(p)+1)*width && i < slots; i++ {
		s := &c.slots[i]
		sum.sum = sum.sum.Plus(s.sum)
		sum.keys += s.keys
		sum.hints += s.hints
		sum.hintBytes += s.hintBytes
		intact = intact && !c.lostSlots[uint16(i)]
	}
	return sum, intact
}

// compareTrees compares the saved hash trees with the data. Each must match, with its changes in the journal.
func (c *checker) compareTrees() {
	for _, p := range slices.Sorted(maps.Keys(c.trees)) {
		tree, bits, err := c.journals.Tree(p, c.trees[p])
		if err != nil && !errors.Is(err, forest.ErrJournalGap) {
			c.addRecordDamage(kvstore.TreeKey(p), Damage{What: err.Error()})
			continue
		}
		if c.report.Trees.Saved++; err != nil {
			continue // the node builds the tree again
		}
		if bits > slotBits || int(p) >= 1<<bits {
			c.addTreeDamage(p, fmt.Sprintf("it is for %d bits of partitions; the limit is %d", bits, slotBits))
			continue
		}
		switch sum, intact := c.sumSlots(p, bits); {
		case sum.sum == tree.Root() && (tree.Depth() == 0 || tree.Weighted() == c.weighted[1<<bits+p]):
			c.report.Trees.Equal++
		case !intact:
			c.note("%s still includes lost keys; the node rebuilds it when it finds the damage", recordName(kvstore.TreeKey(p)))
		default:
			c.addTreeDamage(p, "it does not match the data, so anti-entropy would miss differences from the other owners")
		}
	}
}

func (c *checker) addTreeDamage(p ring.Partition, what string) {
	c.add(Damage{Record: recordName(kvstore.TreeKey(p)), Partition: new(uint32(p)), What: what, Cost: CostRecord})
}

// reportHints adds the hints and the owners that they are for to the report.
func (c *checker) reportHints() {
	h := &c.report.Hints
	for i := range c.slots {
		h.Records += c.slots[i].hints
		h.Bytes += c.slots[i].hintBytes
	}
	for _, p := range c.pending { // sorted below
		h.Pending = append(h.Pending, *p)
	}
	slices.SortFunc(h.Pending, func(a, b Pending) int { return cmp.Compare(a.Target, b.Target) })
	var st telemetry.ClusterStatus
	for i := range c.stored.Datacentres {
		st.OtherDatacentres = append(st.OtherDatacentres, c.stored.Datacentres[i].View())
	}
	for _, m := range c.stored.Members {
		st.Members = append(st.Members, telemetry.MemberStatus{Member: m})
	}
	for i := range h.Pending {
		p := &h.Pending[i]
		if target := st.HintTarget(id.Node(p.Target)); target != p.Target {
			p.Target = target
		} else if !slices.ContainsFunc(c.report.Members, func(m Member) bool { return m.ID == target }) {
			c.note("%d hints are for %s, which is not a member; the node delivers them to the current owners", p.Keys, target)
		}
	}
}

// comparePartitions compares the tally of each partition with its hints, and counts the unowned
// keys. They are not damage, because the node sends them to their owners when it runs.
func (c *checker) comparePartitions() {
	l := c.newest()
	if l == nil {
		return
	}
	for p := range ring.Partition(l.Partitions()) {
		sum, _ := c.sumSlots(p, uint8(bits.TrailingZeros(uint(l.Partitions()))))
		if t := c.tallies[p]; t != (savedTally{sum.hints, sum.hintBytes}) {
			c.add(Damage{
				Record: recordName(kvstore.HintTallyKey(p)), Partition: new(uint32(p)), Cost: CostStore,
				What: fmt.Sprintf("it counts %d hints of %d bytes, but there are %d of %d", t.records, t.bytes, sum.hints, sum.hintBytes),
			})
		}
		if c.stored.Layouts.Owns(id.Node(c.report.Node), p) {
			c.report.Layout.Owned++
		} else {
			c.report.Data.UnownedKeys += sum.keys
		}
	}
	if n := c.report.Data.UnownedKeys; n > 0 {
		c.note("%d keys are unowned; the node sends them to their owners when it runs", n)
	}
}
