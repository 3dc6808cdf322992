package nodestatus

import (
	"fmt"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Availability says whether clients of this node can read and write, and how many more nodes may fail.
type Availability struct {
	Summary string `json:"summary"` // a human-readable summary of the availability
	// Available means that reads and writes with the node's settings work for all keys, including guarded ones.
	Available bool `json:"available"`
	// Ordinary means that reads and writes with the node's settings work for all ordinary keys. This field and Available are
	// false if the node refuses all TTLs because of its clock.
	Ordinary bool `json:"ordinary"`
	// Reduced means that some reads or writes work only with a reduced quorum (--min-r or --min-w).
	Reduced bool    `json:"reduced,omitzero"`
	Reads   Margin  `json:"reads"`             // with the node's settings; a read needs at least one filled owner
	Writes  Margin  `json:"writes"`            // with the node's settings
	Strict  Margin  `json:"strict"`            // reads and writes with a strict quorum
	Each    *Margin `json:"each,omitempty"`    // those with the quorum each; absent unless datacentres have their own copies
	Guarded *Margin `json:"guarded,omitempty"` // absent until the cluster has chosen the owners of guarded keys
}

// Margin says how close one kind of request is to failing. A node that refills counts as not filled for all its partitions.
type Margin struct {
	Unavailable int `json:"unavailable"` // the partitions in which such requests fail
	MayFail     int `json:"may_fail"`    // how many more nodes may fail, whichever they are, while such requests still work in all partitions
}

// Policy has the settings of a node for requests that do not choose their quorum, as in coordinator.Config.
type Policy struct {
	Strict, Each bool
	MinR, MinW   int
}

// AvailabilityOf returns what the clients of a node can do, as far as the node knows.
func AvailabilityOf(st *telemetry.ClusterStatus, p Policy) *Availability {
	return Judge(st, Question{Policy: p}).Availability
}

// Question says about which requests Judge is asked.
type Question struct {
	Policy Policy
	// Stopping asks what happens to the partitions of this member if it stops. It may return with an empty disk, so only
	// members count that are alive and beyond Doubt. If it is empty, the question is about this node's clients at present.
	Stopping id.Node
	// IgnoresSpace counts full nodes as if they stored writes. Use it to route clients: a full cluster must still get their reads,
	// and the deletes that free its space.
	IgnoresSpace bool
}

// Verdict is the answer to a Question.
type Verdict struct {
	*Availability
	Failing []ring.Partition // in which too few nodes are left for reads or writes of ordinary keys
}

// Judge decides whether requests work. The status, the health checks and the permission to stop all use it, so that they agree.
func Judge(st *telemetry.ClusterStatus, q Question) Verdict {
	aboutClients := q.Stopping == ""
	if l := st.Layouts.Newest(); l == nil || aboutClients && !st.Serving {
		none := Margin{}
		if l != nil {
			none.Unavailable = l.Partitions()
		}
		return Verdict{Availability: &Availability{Summary: "clients cannot read or write through this node", Reads: none, Writes: none, Strict: none}}
	}
	c, p := newCensus(st, q), q.Policy
	a := &Availability{
		Reads: c.margin(c.reads(p)), Writes: c.margin(c.writes(p)),
		Strict: c.margin(c.readsAndWrites(Policy{Strict: true})),
	}
	if len(st.OtherDatacentres) > 0 {
		a.Each = new(c.margin(c.readsAndWrites(Policy{Each: true})))
	}
	if st.Guard != nil {
		a.Guarded = new(c.margin([]spare{c.guarded}))
	}
	failing, _ := c.failing(c.readsAndWrites(p))
	refusesTTLs := aboutClients && st.Clock == core.ClockWrong && !st.ClockTied
	a.Ordinary = len(failing) == 0 && !refusesTTLs
	a.Available = a.Ordinary && (a.Guarded == nil || a.Guarded.Unavailable == 0)
	a.Reduced = len(failing) == 0 && p.MinR+p.MinW > 0 && c.margin(c.readsAndWrites(Policy{Strict: p.Strict, Each: p.Each})).Unavailable > 0
	a.Summary = a.summary(c.partitions, st.Decisions.Home) + c.spaceSummary() + clockSummary(st)
	return Verdict{a, failing}
}

// clockSummary returns the end of the summary, which says what a wrong clock makes fail.
func clockSummary(st *telemetry.ClusterStatus) string {
	off := st.ClockOffset.Abs().Round(time.Second)
	switch {
	case st.Clock != core.ClockWrong:
		return ""
	case st.ClockTied:
		return fmt.Sprintf("; TTLs up to %v and those of guarded keys fail, because half of the clocks differ", off)
	}
	return fmt.Sprintf("; writes with a TTL fail, because this node's clock is %v off", off)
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
