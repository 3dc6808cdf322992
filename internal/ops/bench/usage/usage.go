package usage

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// requestTimeout limits a request. An answer normally takes milliseconds, but a benchmark may
// have just overloaded the machine.
const requestTimeout = 5 * time.Second

// Meter measures the nodes of a cluster between Begin and End.
type Meter struct {
	client *nodehttp.Client
	addrs  []string

	// Begin sets these fields.
	members    []member
	before     []reading // of each member
	membersErr error     // the reason why the members are unknown
}

// member is a member in the answer to /v1/status.
type member struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	State   string `json:"state"`
}

// reading has the figures of a node, or the reason why they are unknown.
type reading struct {
	figures
	err error
}

// New returns a meter for the cluster of the nodes at addrs. o has the TLS and the user of the client.
func New(addrs []string, o nodehttp.Options) *Meter {
	return &Meter{client: nodehttp.New(o), addrs: addrs}
}

// Begin reads the metrics before the run.
func (m *Meter) Begin(ctx context.Context) {
	m.members, m.membersErr = m.readMembers(ctx)
	m.before = m.readFigures(ctx)
}

// End returns the resources that each node has used since Begin.
func (m *Meter) End(ctx context.Context) []bench.NodeUsage {
	var nodes []bench.NodeUsage
	if m.membersErr != nil {
		for _, addr := range m.addrs {
			nodes = append(nodes, bench.NodeUsage{ID: addr, Unknown: m.membersErr.Error()})
		}
		return nodes
	}
	first := map[float64]string{} // the first node of each process, by the start of the process
	for i, after := range m.readFigures(ctx) {
		n := bench.NodeUsage{ID: m.members[i].ID}
		switch before := m.before[i]; {
		case before.err != nil:
			n.Unknown = before.err.Error()
		case after.err != nil:
			n.Unknown = after.err.Error()
		case after.started != before.started || after.cpu < before.cpu:
			n.Unknown = "it was restarted during the run"
		case first[after.started] != "":
			n.ProcessOf = first[after.started]
		default:
			first[after.started] = n.ID
			n.Used = &bench.Used{CPUSeconds: (after.cpu - before.cpu).Seconds(), RSS: after.rss, PeakRSS: after.peak}
		}
		nodes = append(nodes, n)
	}
	return append(nodes, m.joined(ctx)...)
}

// joined returns the nodes that have joined since Begin. It returns none if the members are
// unknown.
func (m *Meter) joined(ctx context.Context) (nodes []bench.NodeUsage) {
	members, _ := m.readMembers(ctx)
	for _, now := range members {
		if !slices.ContainsFunc(m.members, func(before member) bool { return before.ID == now.ID }) {
			nodes = append(nodes, bench.NodeUsage{ID: now.ID, Unknown: "it joined during the run"})
		}
	}
	return nodes
}

// readMembers asks all nodes at the addresses for the members. It returns after the first
// answer.
func (m *Meter) readMembers(ctx context.Context) (members []member, err error) {
	ctx, answered := context.WithCancel(ctx)
	defer answered()
	answers, errs := make([]struct{ Members []member }, len(m.addrs)), make([]error, len(m.addrs))
	each(len(m.addrs), func(i int) {
		body, err := m.get(ctx, m.addrs[i], "/v1/status")
		if err == nil {
			err = json.Unmarshal(body, &answers[i])
		}
		if errs[i] = err; err == nil {
			answered()
		}
	})
	i := max(0, slices.Index(errs, nil))
	if errs[i] != nil {
		return nil, fmt.Errorf("read the members: %w", errs[i])
	}
	return slices.DeleteFunc(answers[i].Members, func(n member) bool { return n.State == "left" }), nil
}

// readFigures reads the metrics of all members.
func (m *Meter) readFigures(ctx context.Context) []reading {
	out := make([]reading, len(m.members))
	each(len(m.members), func(i int) {
		body, err := m.get(ctx, m.members[i].Address, "/metrics")
		if err == nil {
			out[i].figures, err = parse(string(body))
		}
		out[i].err = err
	})
	return out
}

// each calls f with each index below n concurrently, and waits for all calls.
func each(n int, f func(i int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { f(i) })
	}
	wg.Wait()
}
