package explain

import (
	"fmt"
	"slices"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// maxFallbacks limits the fallbacks that are asked for their hints. Writes go to the
// first reachable ones, and it is rare that so many nodes are down.
const maxFallbacks = 16

// Ask returns what a node stores for the key, or why that is not known. It is called concurrently.
type Ask func(node id.Node, addr string) (*Replica, error)

// Key asks all nodes that may store a key at once, and compares their answers. The status must have a layout.
// It asks at most maxFallbacks and twice the number of owners, and the owners in other datacentres. It also asks dead
// nodes, because the failure detector may be wrong.
func Key(st *telemetry.ClusterStatus, key kvstore.Key, ask Ask) *Report {
	out := newReport(st, key)
	var asked sync.WaitGroup
	for i := range out.Nodes {
		asked.Go(func() {
			n := &out.Nodes[i]
			if held, err := ask(id.Node(n.ID), n.Address); err != nil {
				n.Error = err.Error()
			} else {
				n.Held = held
			}
		})
	}
	asked.Wait()
	if out.Equal = equalOwners(out.Nodes); !out.Equal {
		countMissing(out.Nodes)
	}
	return out
}

// newReport returns an answer with the owners of the key and the nodes to ask.
func newReport(st *telemetry.ClusterStatus, key kvstore.Key) *Report {
	live, newest := st.Layouts.Live, st.Layouts.Newest()
	p := newest.At(key.Position())
	out := &Report{
		Node: string(st.Self), Position: fmt.Sprintf("%016x", uint64(key.Position())), Partition: int(p),
		Phase: st.Layouts.Phase.String(),
	}
	for _, l := range live {
		out.Layouts = append(out.Layouts, Layout{Version: l.Name().Number, Name: l.Name().String(), Owners: l.Owners(p)})
	}
	out.add(st, Node{Role: "owner"}, st.Layouts.Reading().Owners(p))
	out.add(st, Node{Role: "outgoing"}, live[0].Owners(p))
	out.add(st, Node{Role: "incoming"}, newest.Owners(p))
	out.add(st, Node{Role: "fallback"}, newest.AppendPreference(nil, p, newest.OwnerCount()+maxFallbacks))
	for i := range st.OtherDatacentres {
		if dc := &st.OtherDatacentres[i]; dc.Layouts.Reading() != nil {
			out.add(st, Node{Role: "owner", Datacentre: dc.Name()}, dc.Layouts.Reading().Owners(p))
		}
	}
	return out
}

// add appends the nodes that are not in the answer yet, with the role and the datacentre of like.
func (r *Report) add(st *telemetry.ClusterStatus, like Node, nodes []id.Node) {
	for _, n := range nodes {
		if slices.ContainsFunc(r.Nodes, func(h Node) bool { return h.ID == string(n) }) {
			continue
		}
		held := Node{ID: string(n), Role: like.Role, Datacentre: like.Datacentre, Status: core.NoStatus.String()}
		for i := range st.Members {
			if m := &st.Members[i]; m.ID == n {
				held.Address, held.Status, held.Refilling = m.Addr, m.Status.String(), m.Fill.IsFilling()
			}
		}
		r.Nodes = append(r.Nodes, held)
	}
}

// equalOwners reports whether all owners have answered with the same set.
func equalOwners(nodes []Node) bool {
	first := ""
	for i := range nodes {
		if nodes[i].Role != "owner" {
			continue
		}
		if nodes[i].Held == nil || i > 0 && nodes[i].Held.Copy.Digest != first {
			return false
		}
		first = nodes[i].Held.Copy.Digest
	}
	return true
}

// countMissing sets how many versions each owner has not seen.
func countMissing(nodes []Node) {
	all := make(map[Dot]bool)
	for i := range nodes {
		if nodes[i].Held == nil {
			continue
		}
		siblings := nodes[i].Held.Copy.Siblings
		if hint := nodes[i].Held.Hint; hint != nil {
			siblings = slices.Concat(siblings, hint.Kept.Siblings)
		}
		for j := range siblings {
			all[siblings[j].Dot] = true
		}
	}
	for i := range nodes {
		if nodes[i].Held == nil || nodes[i].Role != "owner" {
			continue
		}
		set := &nodes[i].Held.Copy
		for dot := range all {
			if set.Clock[dot.Actor] < dot.Counter && !slices.Contains(set.Dots, dot) {
				nodes[i].Missing++
			}
		}
	}
}
