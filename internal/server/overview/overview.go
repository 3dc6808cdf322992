package overview

import (
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/history"
)

const (
	// maxAsks limits the requests to other nodes that one overview has under way. Further ones wait.
	maxAsks = 16

	// MaxReportBytes limits the JSON of one node's answer. It is enough for an hour of history and for notes about all members.
	MaxReportBytes = 1 << 20
)

// Overview is the body of /v1/overview.
type Overview struct {
	Nodes []Node `json:"nodes"` // sorted by ID
	// Events has what the node that was asked has noticed, the oldest first. All members notice nearly the same, so the
	// answer to another node has none.
	Events []nodestatus.Event `json:"events,omitempty"`
}

// Node is the answer of a member, or the reason why there is none.
type Node struct {
	ID     string  `json:"id"`
	Error  string  `json:"error,omitempty"`
	Report *Report `json:"report,omitempty"`
}

// Report is what only a node itself knows. It has no list of members, so that an overview grows only in proportion to
// the cluster.
type Report struct {
	Release     string                `json:"release"` // of its program
	Keys        uint64                `json:"keys"`    // an estimate of the ordinary and guarded keys that it stores, without rows
	Notes       []nodestatus.Note     `json:"notes"`
	Transition  nodestatus.Transition `json:"transition"`
	Hints       nodestatus.Hints      `json:"hints"`
	Room        nodestatus.Room       `json:"room,omitzero"`
	Caches      []nodestatus.Cache    `json:"caches,omitempty"`
	ClockOffset float64               `json:"clock_offset_seconds,omitzero"`
	Overdue     nodestatus.Overdue    `json:"overdue,omitzero"`
	History     history.Series        `json:"history"`
}

// Own returns the report of this node. keys is an estimate of the keys that it stores.
func Own(st *nodestatus.Status, release string, keys uint64, series history.Series, now time.Time) *Report {
	return &Report{
		Release: release, Keys: keys, Notes: st.Notes(now), Transition: st.Transition, Hints: st.Hints, Room: st.Room,
		ClockOffset: st.ClockOffset, Overdue: st.Forgetting.Overdue, History: series, Caches: st.Caches,
	}
}

// Ask returns the answer of the node at an address, which speaks only for itself. It is called concurrently.
type Ask func(addr string) (Overview, error)

// Collect returns the reports of all members. own returns that of this node. Dead members are not asked, because
// they would delay each overview.
func Collect(st *telemetry.ClusterStatus, own func() *Report, ask Ask) Overview {
	out := Overview{Nodes: make([]Node, len(st.Members))}
	var asked errgroup.Group
	asked.SetLimit(maxAsks)
	for i := range st.Members {
		m, node := &st.Members[i], &out.Nodes[i]
		node.ID = string(m.ID)
		asked.Go(func() error {
			switch {
			case m.ID == st.Self:
				node.Report = own()
			case m.Status == core.Dead || m.Status == core.NoStatus:
				node.Error = "it is not alive, so it was not asked"
			default:
				*node = askMember(m, ask)
			}
			return nil
		})
	}
	_ = asked.Wait() // the errors are in the answer
	keepOldestOverdue(out.Nodes)
	return out
}

// keepOldestOverdue leaves only the note about the oldest overdue key, if there is such a key. One dead member delays the
// removal on many nodes, and each would report another time.
func keepOldestOverdue(nodes []Node) {
	var oldest nodestatus.Overdue
	for _, n := range nodes {
		if n.Report != nil && n.Report.Overdue.IsOlder(oldest) {
			oldest = n.Report.Overdue
		}
	}
	if oldest.Since.IsZero() {
		return
	}
	for _, n := range nodes {
		if n.Report != nil && n.ID != oldest.Node {
			n.Report.Notes = slices.DeleteFunc(n.Report.Notes, nodestatus.Note.IsAboutRemoval)
		}
	}
}

// askMember asks another member for its report.
func askMember(m *telemetry.MemberStatus, ask Ask) Node {
	said, err := ask(m.Addr)
	if err != nil {
		return Node{ID: string(m.ID), Error: err.Error()}
	}
	if len(said.Nodes) != 1 || said.Nodes[0].ID != string(m.ID) {
		return Node{ID: string(m.ID), Error: "another node has answered at its address"}
	}
	return said.Nodes[0]
}
