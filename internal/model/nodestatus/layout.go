package nodestatus

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Progress is the present layout, the next one, and what the change waits for. The server sends
// it at /v1/layout.
type Progress struct {
	Version uint64 `json:"version"` // of the newest layout, as are Replicas, R and W
	// Phase is stable, copying (new owners copy their partitions or guarded keys) or moved (they answer reads, and the
	// last nodes begin to use the new layout).
	Phase    string `json:"phase"`
	Replicas int    `json:"replicas"`
	R        int    `json:"r"`
	W        int    `json:"w"`
	Nodes    []Node `json:"nodes"` // sorted by ID
	// Fallbacks is the fallback limit per partition. It is absent if every node may be a fallback.
	Fallbacks int `json:"fallbacks,omitzero"`
	// WaitsFor has the members that the cluster waits for. If there are none and the phase is
	// stable, no change is in progress.
	WaitsFor []Wait `json:"waits_for"`
	Removed  int    `json:"removed"`           // the number of data directories that were removed from the cluster
	MayStop  Stop   `json:"may_stop,omitzero"` // the node that may stop, and until when; absent if none may
	// Datacentre is the datacentre that the other fields describe, if each datacentre has its own copies.
	Datacentre  string       `json:"datacentre,omitempty"`
	Datacentres []Datacentre `json:"datacentres,omitempty"` // all that have their own copies
	Advice      Advice       `json:"advice,omitzero"`
	Guarded     *Guarded     `json:"guarded,omitempty"` // absent until the cluster has chosen the owners of guarded keys
}

// Datacentre is a datacentre with its own copies.
type Datacentre struct {
	Name     string `json:"name"`
	Phase    string `json:"phase"` // of its layout; waiting if it has too few nodes, or is still handing over its partitions
	Replicas int    `json:"replicas"`
	Nodes    int    `json:"nodes"`
	// Fallbacks is the fallback limit per partition. It is absent if every node may be a fallback.
	Fallbacks int `json:"fallbacks,omitzero"`
}

// Node is a member of the cluster with its part in a layout change.
type Node struct {
	ID         string `json:"id"`
	Datacentre string `json:"datacentre,omitempty"` // only if each datacentre has its own copies
	Status     string `json:"status"`               // as in the status of a node
	State      string `json:"state"`                // as in the status of a node
	Partitions int    `json:"partitions"`           // in the current layout
	// NextPartitions is the number of partitions in the next layout. It is absent if the layout
	// does not change.
	NextPartitions *int `json:"next_partitions,omitempty"`
	// Copying is the number of partitions that the node gains. It is absent if the node has not answered.
	Copying     int     `json:"copying,omitzero"`
	Left        int     `json:"left,omitzero"`         // those of Copying that it has not copied yet
	Replacement string  `json:"replacement,omitempty"` // takes over the partitions of a node that leaves
	Delivered   bool    `json:"delivered"`             // the node has no hints, and no keys that it does not own
	Refill      *Refill `json:"refill,omitempty"`      // absent unless it is copying its partitions to an empty disk
	// Health is the status in the node's answer to /health, or silent if there was none. Only nodes with partitions have it, and
	// only with all=true.
	Health string `json:"health,omitempty"`
}

// Wait is a member that the cluster waits for.
type Wait struct {
	Node string `json:"node"`
	Why  string `json:"why"` // a text that follows the node's name
}

// Stop is the permission of a node to stop.
type Stop struct {
	Node  string    `json:"node"`
	Until time.Time `json:"until"`
}

// ProgressOf returns the progress as one node knows it. waits is the result of operator.Waits, and
// stop that of operator.Stopping.
func ProgressOf(st *telemetry.ClusterStatus, waits []core.Wait, stop decision.Stop, at *time.Location) Progress {
	out := Progress{
		Phase: st.ShownPhase().String(), Replicas: st.Replicas, R: st.Quorums.R, W: st.Quorums.W,
		Nodes: nodesOf(st), WaitsFor: make([]Wait, len(waits)), Removed: len(st.Decisions.Removed), Guarded: guardedOf(st),
	}
	if newest := st.Layouts.Newest(); newest != nil {
		out.Version = newest.Name().Number
		out.Fallbacks = newest.FallbackLimit()
	}
	for i, w := range waits {
		out.WaitsFor[i] = Wait{string(w.Node), w.Why}
	}
	if stop.Node != "" {
		out.MayStop = StopOf(stop, at)
	}
	if out.Datacentre = st.Decisions.Home; out.Datacentre != "" {
		out.Datacentres = DatacentresOf(st)
		for i := range out.Nodes {
			out.Nodes[i].Datacentre = st.Members[i].Datacentre
		}
	}
	return out
}

// DatacentresOf returns all datacentres of a divided cluster, sorted by name.
func DatacentresOf(st *telemetry.ClusterStatus) []Datacentre {
	all := []Datacentre{{Name: st.Decisions.Home, Phase: st.Layouts.Phase.String(), Replicas: st.Replicas, Fallbacks: st.Decisions.Fallbacks.Limit}}
	for i := range st.OtherDatacentres {
		s := &st.OtherDatacentres[i]
		all = append(all, Datacentre{Name: s.Name(), Phase: s.Layouts.Phase.String(), Replicas: s.Layouts.Newest().Replicas(), Fallbacks: s.Decisions.Fallbacks.Limit})
	}
	for _, s := range st.Decisions.Datacentres {
		removed := len(s.Founders) > 0 && st.IsRemovedDatacentre(s.ID())
		if !removed && !slices.ContainsFunc(all, func(d Datacentre) bool { return d.Name == s.Name }) {
			all = append(all, Datacentre{Name: s.Name, Phase: "waiting", Replicas: s.Replicas})
		}
	}
	for i := range all {
		for _, m := range st.Members {
			if m.Datacentre == all[i].Name {
				all[i].Nodes++
			}
		}
	}
	slices.SortFunc(all, func(a, b Datacentre) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// StopOf returns the permission of a node to stop.
func StopOf(s decision.Stop, at *time.Location) Stop {
	return Stop{string(s.Node), time.Unix(0, s.Until).In(at).Truncate(time.Second)}
}

func nodesOf(st *telemetry.ClusterStatus) []Node {
	var present, next *ring.Layout // next is nil if the layout does not change
	if live := st.Layouts.Live; len(live) > 0 {
		present = live[0]
		if len(live) > 1 {
			next = live[1]
		}
	}
	loads, nextLoads := loadsOf(present), loadsOf(next)
	for _, s := range st.OtherDatacentres {
		maps.Copy(loads, loadsOf(s.Layouts.Reading()))
	}
	out := make([]Node, len(st.Members))
	for i := range st.Members {
		m := &st.Members[i]
		out[i] = Node{
			ID: string(m.ID), Status: m.Status.String(), State: stateOf(st, &m.Member), Partitions: loads[m.ID], Delivered: m.Delivered,
			Refill: RefillOf(m),
		}
		if next != nil {
			out[i].NextPartitions = new(nextLoads[m.ID])
		}
		if l, ok := st.Decisions.FindLeaving(m.ID); ok {
			out[i].Replacement = string(l.Replacement)
		}
		if m.ID == st.Self {
			out[i].Copying, out[i].Left = st.Pulls, st.PullsLeft
		}
	}
	return out
}
