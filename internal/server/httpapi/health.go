package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// healthJSON is the body of /health.
type healthJSON struct {
	Status   string `json:"status"` // serving; or waiting or stopping, which have the HTTP status 503
	Node     string `json:"node"`
	WaitsFor string `json:"waits_for,omitempty"` // why the node is not serving, such as a valid certificate
	Room     string `json:"room,omitempty"`      // low or full, if little space is left; a full node passes writes to others
	Isolated bool   `json:"isolated,omitempty"`  // the node cannot reach any other member
	// NotJoined says why this node does not join the cluster at an address in --join, and what to do.
	NotJoined string `json:"not_joined,omitempty"`
	// Reachable is the number of other members that the node reaches. It is absent if the request has no peers parameter.
	Reachable *int               `json:"reachable,omitempty"`
	Reason    string             `json:"reason,omitempty"` // explains that the node reaches too few members, is not filled, or which requests fail
	Refill    *nodestatus.Refill `json:"refill,omitempty"` // absent unless the node is copying its partitions to an empty disk
}

// health answers with 200 while the node serves. This includes an isolated node: if an
// orchestrator restarted isolated nodes, a network failure would stop the whole cluster. A
// load balancer that can choose other nodes uses the parameters peers and available, and a rolling update the filled parameter.
func (s *Server) health(w http.ResponseWriter, r *http.Request) {
	q, err := parseHealth(r.URL.RawQuery)
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGet, err))
		return
	}
	st := s.Backend.Status()
	out := s.healthOf(&st)
	if q.peers > 0 {
		out.Reachable = &st.Reachable
	}
	notFilled := nodestatus.WhyNotFilled(&st)
	switch unavailable := s.whyUnavailable(&st, q.available); {
	case out.Status != "serving":
	case st.Stranded != "" && (q.peers > 0 || q.available != ""):
		// A load balancer would divide the clients between two clusters, and neither would see the other's writes.
		out.Reason = st.Stranded
	case st.Reachable < q.peers:
		out.Reason = fmt.Sprintf("fewer other members are reachable (%d) than the request asks for (%d)", st.Reachable, q.peers)
	case q.filled && notFilled != "":
		out.Reason = notFilled
	case unavailable != "":
		out.Reason = unavailable
	case q.majority && nodestatus.LacksMajority(&st, isAlive):
		// With 503, HAProxy would close the connections of clients that use ordinary keys. With 404 it only sends no new ones.
		out.Reason = "this node reaches at most half of the members, so most keys of Redis database 0 are unavailable"
		s.writeJSON(w, http.StatusNotFound, out)
		return
	default:
		s.writeJSON(w, http.StatusOK, out)
		return
	}
	w.Header().Set("Retry-After", retryAfter)
	s.writeJSON(w, http.StatusServiceUnavailable, out)
}

func isAlive(m *telemetry.MemberStatus) bool { return m.Status != core.Dead && !m.Unresponsive }

// whyUnavailable returns the summary of the status if requests fail for the keys of healthQuery.available, and otherwise "".
func (s *Server) whyUnavailable(st *telemetry.ClusterStatus, keys string) string {
	if keys == "" {
		return ""
	}
	a := nodestatus.Judge(st, nodestatus.Question{Policy: s.Policy, IgnoresSpace: true})
	if a.Available || keys == "ordinary" && a.Ordinary {
		return ""
	}
	return a.Summary
}

func (s *Server) healthOf(st *telemetry.ClusterStatus) healthJSON {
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

// healthQuery has what a health check demands of a node that serves.
type healthQuery struct {
	peers     int    // other members that must be reachable
	filled    bool   // the node must have copied its ordinary and guarded keys
	majority  bool   // the node should reach most members, if Redis database 0 is guarded
	available string // the keys that its clients must be able to use: ordinary or all; empty: none
}

// parseHealth parses the query of a health check. It ignores unknown parameters.
func parseHealth(rawQuery string) (q healthQuery, err error) {
	values, err := url.ParseQuery(rawQuery)
	if err != nil {
		return q, nil //nolint:nilerr // it has no parameters that could be read
	}
	if values.Has("peers") {
		if q.peers, err = strconv.Atoi(values.Get("peers")); err != nil || q.peers < 0 || q.peers >= id.MaxMembers {
			return q, rules.Invalidf("peers is %q; it must be between 0 and %d, the number of other members that must be reachable",
				values.Get("peers"), id.MaxMembers-1)
		}
	}
	q.available = values.Get("available")
	if values.Has("available") && q.available != "ordinary" && q.available != "all" {
		return q, rules.Invalidf("available is %q; it must be ordinary, or all to include guarded keys", q.available)
	}
	if values.Has("majority") {
		if q.majority, err = parseBool("majority", values.Get("majority")); err != nil {
			return q, err
		}
	}
	if values.Has("filled") {
		q.filled, err = parseBool("filled", values.Get("filled"))
	}
	return q, err
}
