package nodestatus

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Availability says whether clients of this node can read and write, and how many more nodes may fail.
type Availability struct {
	Summary string `json:"summary"` // all of it in one line, for people
	// Available means that reads and writes with the node's settings work for all keys, also for guarded ones.
	Available bool `json:"available"`
	// Reduced means that some of them work only with a reduced quorum.
	Reduced bool    `json:"reduced,omitzero"`
	Reads   Margin  `json:"reads"`             // with the node's settings; a read needs at least one filled owner
	Writes  Margin  `json:"writes"`            // with the node's settings
	Strict  Margin  `json:"strict"`            // reads and writes with a strict quorum
	Each    *Margin `json:"each,omitempty"`    // those with the quorum each; only if datacentres have their own copies
	Guarded *Margin `json:"guarded,omitempty"` // absent until the cluster has had a request for a guarded key
}

// Margin says how close one kind of request is to failing. A node that refills counts as not filled for all its partitions.
type Margin struct {
	Unavailable int `json:"unavailable"` // partitions in which it fails
	MayFail     int `json:"may_fail"`    // further nodes, whichever they are, without which it works in all partitions
}

// Policy has the settings of a node for requests that do not choose their quorum, as in coordinator.Config.
type Policy struct {
	Strict, Each bool
	MinR, MinW   int
}

// AvailabilityOf returns what the clients of a node can do, as far as the node knows.
func AvailabilityOf(st *core.ClusterStatus, p Policy) *Availability {
	if !st.Serving || st.Layouts.Newest() == nil {
		none := Margin{}
		if l := st.Layouts.Newest(); l != nil {
			none.Unavailable = l.Partitions()
		}
		return &Availability{Summary: "clients cannot read or write through this node", Reads: none, Writes: none, Strict: none}
	}
	c := newCensus(st)
	a := &Availability{
		Reads: c.margin(c.reads(p)), Writes: c.margin(c.writes(p)),
		Strict: c.margin(c.readsAndWrites(Policy{Strict: true})),
	}
	if len(st.Sites) > 0 {
		a.Each = new(c.margin(c.readsAndWrites(Policy{Each: true})))
	}
	if st.Guard != nil {
		a.Guarded = new(c.margin([]spare{c.guarded}))
	}
	ordinary := a.Reads.Unavailable == 0 && a.Writes.Unavailable == 0
	a.Available = ordinary && (a.Guarded == nil || a.Guarded.Unavailable == 0)
	a.Reduced = ordinary && p.MinR+p.MinW > 0 && c.margin(c.readsAndWrites(Policy{Strict: p.Strict, Each: p.Each})).Unavailable > 0
	a.Summary = a.summary(c.partitions, st.Decisions.Home)
	return a
}

// spare returns how many more nodes a partition has than one condition of a request needs. It is negative if it has too few.
type spare func(ring.Partition) int

// census knows which members can take part in requests.
type census struct {
	st         *core.ClusterStatus
	partitions int
	answers    map[id.Node]bool // it is not dead
	filled     map[id.Node]bool // it answers, and does not refill
	stores     map[id.Node]bool // it answers, and is not known to be full
}

func newCensus(st *core.ClusterStatus) *census {
	c := &census{
		st: st, partitions: st.Layouts.Newest().Partitions(),
		answers: map[id.Node]bool{}, filled: map[id.Node]bool{}, stores: map[id.Node]bool{},
	}
	for i := range st.Members {
		if m := &st.Members[i]; m.Status == core.Alive || m.Status == core.Suspected {
			c.answers[m.ID], c.filled[m.ID] = true, !m.Fill.IsFilling()
			c.stores[m.ID] = m.ID != st.Self || st.Space.State != core.SpaceFull
		}
	}
	return c
}

// margin returns the margin of requests that need all these conditions.
func (c *census) margin(conditions []spare) (m Margin) {
	least := math.MaxInt
	for p := range ring.Partition(c.partitions) {
		here := math.MaxInt
		for _, spare := range conditions {
			here = min(here, spare(p))
		}
		if here < 0 {
			m.Unavailable++
		}
		least = min(least, here)
	}
	m.MayFail = max(0, least)
	return m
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
	return all
}

func (c *census) readsAndWrites(p Policy) []spare { return slices.Concat(c.reads(p), c.writes(p)) }

// layouts returns the layouts in which a request needs a quorum: own ones, and with the quorum each those of other datacentres.
func (c *census) layouts(p Policy, own ...*ring.Layout) []*ring.Layout {
	if p.Each {
		for i := range c.st.Sites {
			own = slices.Concat(own, c.st.Sites[i].Layouts.Live)
		}
	}
	return own
}

// reduce returns the votes that are enough for a quorum. least is MinR or MinW.
func reduce(quorum, least int) int { return min(quorum, cmp.Or(least, quorum)) }

// guarded is the condition of guarded keys: a majority in each group.
func (c *census) guarded(p ring.Partition) int {
	least := math.MaxInt
	for _, g := range c.st.Guard.Live {
		voters := 0
		for _, d := range g.Owners(p) {
			if c.answers[d.Node] && c.st.HasDisk(d) {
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

// summary returns the line for people. It names other kinds of requests only if they are worse off than the default ones.
func (a *Availability) summary(partitions int, datacentre string) string {
	where := func(n int) string {
		if n == partitions {
			return "in all partitions"
		}
		return fmt.Sprintf("in %d of %d partitions", n, partitions)
	}
	clients := "clients"
	if datacentre != "" {
		clients += " in " + datacentre
	}
	switch reads, writes := a.Reads.Unavailable, a.Writes.Unavailable; {
	case reads > 0 && writes > 0:
		return fmt.Sprintf("%s cannot read or write: requests fail %s", clients, where(max(reads, writes)))
	case reads > 0:
		return fmt.Sprintf("%s can write, but reads fail or miss keys %s", clients, where(reads))
	case writes > 0:
		return fmt.Sprintf("%s can read, but writes fail %s", clients, where(writes))
	}
	mayFail := min(a.Reads.MayFail, a.Writes.MayFail)
	var fewer, failing []string
	for _, kind := range []struct {
		name string
		*Margin
	}{{"strict quorums", &a.Strict}, {"quorums in each datacentre", a.Each}, {"guarded keys", a.Guarded}} {
		switch {
		case kind.Margin == nil:
		case kind.Unavailable > 0:
			failing = append(failing, fmt.Sprintf("; %s fail %s", kind.name, where(kind.Unavailable)))
		case kind.MayFail < mayFail:
			fewer = append(fewer, fmt.Sprintf("%d for %s", kind.MayFail, kind.name))
		}
	}
	text := clients + " can read and write"
	if a.Reduced {
		text += ", but only with reduced quorums"
	}
	text += "; " + plural(mayFail, "more node") + " may fail"
	if len(fewer) > 0 {
		text += " (" + strings.Join(fewer, ", ") + ")"
	}
	return text + strings.Join(failing, "")
}
