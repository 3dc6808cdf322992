package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// healthJSON is the body of /health.
type healthJSON struct {
	Status   string `json:"status"` // serving; with the status 503 waiting or stopping
	Node     string `json:"node"`
	WaitsFor string `json:"waits_for,omitempty"` // why the node does not serve, such as a valid certificate
	Room     string `json:"room,omitempty"`      // low or full, if little space is left; a full node passes writes to others
	Isolated bool   `json:"isolated,omitempty"`  // the node reaches no other member
	// NotJoined says why this node does not join the cluster of a seed, and what to do.
	NotJoined string `json:"not_joined,omitempty"`
	// Reachable is the number of other members that the node reaches. It is absent if the request has no peers parameter.
	Reachable *int               `json:"reachable,omitempty"`
	Reason    string             `json:"reason,omitempty"` // says in words that the node reaches too few members, or is not filled
	Refill    *nodestatus.Refill `json:"refill,omitempty"` // absent unless the node copies its partitions to an empty disk
}

// health answers with 200 while the node serves. This includes an isolated node: if an
// orchestrator restarted isolated nodes, a network failure would stop the whole cluster. A
// load balancer that can choose other nodes uses the peers parameter, and a rolling update the filled parameter.
func (s *Server) health(w http.ResponseWriter, r *http.Request) {
	peers, filled, err := parseHealth(r.URL.RawQuery)
	if err != nil {
		s.fail(w, r, refusal(core.OpGet, err))
		return
	}
	st := s.Backend.Status()
	out := s.healthOf(&st)
	if peers > 0 {
		out.Reachable = &st.Reachable
	}
	switch {
	case out.Status != "serving":
	case st.Reachable < peers:
		out.Reason = fmt.Sprintf("fewer other members are reachable (%d) than the request asks for (%d)", st.Reachable, peers)
	case filled && out.Refill != nil && hasFilledOwner(&st):
		out.Reason = "this node " + out.Refill.Doing()
	default:
		s.writeJSON(w, http.StatusOK, out)
		return
	}
	w.Header().Set("Retry-After", retryAfter)
	s.writeJSON(w, http.StatusServiceUnavailable, out)
}

func (s *Server) healthOf(st *core.ClusterStatus) healthJSON {
	out := healthJSON{Status: "serving", Node: string(st.Self), NotJoined: cmp.Or(st.NotJoined, s.SeedFault()), Refill: nodestatus.RefillOf(st.Member(st.Self))}
	switch certificate := s.TLS(); {
	case s.stopping.Load():
		out.Status = "stopping"
	case !st.Serving:
		out.Status, out.WaitsFor = "waiting", st.WaitsFor
	case certificate.Invalid != "" && !certificate.Optional: // clients cannot connect
		out.Status, out.WaitsFor = "waiting", "a valid certificate: "+certificate.Invalid
	default:
		if st.Space.State != core.SpacePlenty { // a full node still serves reads, and passes writes to other nodes
			out.Room = st.Space.State.String()
		}
		if out.Isolated = st.Isolated; out.Isolated {
			out.Reason = "this node cannot reach any other member; requests that need one fail"
		}
	}
	return out
}

// hasFilledOwner reports whether a member with partitions is filled and not dead. Without one, a probe that fails for each
// refill would leave clients no node.
func hasFilledOwner(st *core.ClusterStatus) bool {
	return slices.ContainsFunc(st.Members, func(m core.MemberStatus) bool {
		return m.Status != core.Dead && !m.Fill.IsFilling() && st.Layouts.HasPartitions(m.ID)
	})
}

// parseHealth returns how many other members must be reachable, and whether the node must be filled. It ignores other
// parameters.
func parseHealth(rawQuery string) (peers int, filled bool, err error) {
	values, err := url.ParseQuery(rawQuery)
	if err != nil {
		return 0, false, nil //nolint:nilerr // it has no parameters that could be read
	}
	if values.Has("peers") {
		if peers, err = strconv.Atoi(values.Get("peers")); err != nil || peers < 0 || peers >= id.MaxMembers {
			return 0, false, rules.Invalidf("peers is %q; it must be between 0 and %d, the number of other members that must be reachable",
				values.Get("peers"), id.MaxMembers-1)
		}
	}
	if values.Has("filled") {
		filled, err = parseBool("filled", values.Get("filled"))
	}
	return peers, filled, err
}
