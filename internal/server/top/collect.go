package top

import (
	"cmp"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// maxAsks limits the requests to other nodes that one report has under way. Further ones wait.
	maxAsks = 16

	// MaxReportBytes limits the JSON of one node's report. It is enough if each row has the longest key, and each byte is escaped.
	MaxReportBytes = 8 << 20
)

// Ask returns the report of the node at an address. It is called concurrently.
type Ask func(addr string) (*Report, error)

// Collect returns the report of the whole cluster, with up to limit rows in each table and with all names.
func (r *Recorder) Collect(limit int, ask Ask) *Report {
	others := slices.DeleteFunc(slices.Clone(r.source.Status().Members), func(m telemetry.MemberStatus) bool {
		isGone := m.State == core.Left && m.Status != core.Alive
		return m.ID == r.node || isGone
	})
	reports := make([]*Report, len(others))
	var asked errgroup.Group
	asked.SetLimit(maxAsks)
	for i := range others {
		asked.Go(func() error {
			reports[i] = askMember(&others[i], ask)
			return nil
		})
	}
	own := r.Report()
	_ = asked.Wait() // the errors are in the reports
	return merge(append(reports, own), limit)
}

// askMember returns the report of another member, or one that only says why it is missing.
func askMember(m *telemetry.MemberStatus, ask Ask) *Report {
	missing := func(why string) *Report {
		return &Report{Nodes: []Node{{ID: string(m.ID), Error: why, DiskHangs: m.DiskHangs}}}
	}
	if m.DiskHangs {
		return missing("its disk hangs")
	}
	if m.Status == core.Dead || m.Status == core.NoStatus { // it would delay each report
		return missing("it is not alive, so it was not asked")
	}
	said, err := ask(m.Addr)
	if err != nil {
		return missing(err.Error())
	}
	if len(said.Nodes) != 1 || said.Nodes[0].ID != string(m.ID) {
		return missing("another node has answered at its address")
	}
	return said
}

// merge adds up the reports of single nodes.
func merge(reports []*Report, limit int) *Report {
	out := &Report{Slow: []SlowRequest{}}
	keys := loads{}
	clients := loads{}
	for _, r := range reports {
		out.Seconds = max(out.Seconds, r.Seconds)
		out.Requests += r.Requests
		out.Bytes += r.Bytes
		out.CPU += r.CPU
		out.Nodes = append(out.Nodes, r.Nodes...)
		out.Slow = append(out.Slow, r.Slow...)
		keys.add(r.keyLoads())
		clients.add(r.clientLoads())
	}
	out.setTables(keys, clients, limit)
	slices.SortFunc(out.Nodes, func(a, b Node) int { return cmp.Or(cmp.Compare(b.slowness(), a.slowness()), cmp.Compare(a.ID, b.ID)) })
	slices.SortStableFunc(out.Slow, compareSlow)
	out.Slow = out.Slow[:min(limit, len(out.Slow))]
	return out
}

// slowness orders the nodes.
func (n *Node) slowness() float64 {
	if n.Error != "" || n.DiskHangs {
		return math.Inf(1)
	}
	return n.Sync
}

// keyLoads returns the keys of both tables, each once.
func (r *Report) keyLoads() loads {
	all := loads{}
	for _, row := range slices.Concat(r.KeysByRequests, r.KeysByBytes) {
		n := name{row.Database, row.Name()}
		if row.Kind == KindCollection {
			n.space = Collections
		}
		all[n] = row.Load
	}
	return all
}

// clientLoads returns the clients of all tables, each once.
func (r *Report) clientLoads() loads {
	all := loads{}
	for _, row := range slices.Concat(r.ClientsByRequests, r.ClientsByBytes, r.ClientsByCPU) {
		all[name{text: string(NewSender(row.Client).id)}] = row.Load
	}
	return all
}

func (r *Report) setTables(keys, clients loads, limit int) {
	r.KeysByRequests = keys.asKeys(limit, byRequests)
	r.KeysByBytes = keys.asKeys(limit, byBytes)
	r.ClientsByRequests = clients.asClients(limit, byRequests)
	r.ClientsByBytes = clients.asClients(limit, byBytes)
	r.ClientsByCPU = clients.asClients(limit, byCPU)
}

// Hide removes the names of all keys that mayRead does not allow. Their rows stay, so that the user sees that one key is busy.
func (r *Report) Hide(mayRead func(database kvstore.Database, name string) bool) {
	for i := range r.KeysByRequests {
		r.KeysByRequests[i].Hide(mayRead)
	}
	for i := range r.KeysByBytes {
		r.KeysByBytes[i].Hide(mayRead)
	}
	for i := range r.Slow {
		r.Slow[i].Hide(mayRead)
	}
}

// HideOtherUsers calls [Client.HideFrom] for all clients.
func (r *Report) HideOtherUsers(user string) {
	for _, rows := range [][]BusyClient{r.ClientsByRequests, r.ClientsByBytes, r.ClientsByCPU} {
		for i := range rows {
			rows[i].HideFrom(user)
		}
	}
	for i := range r.Slow {
		r.Slow[i].Client.HideFrom(user)
	}
}
