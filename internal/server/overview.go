package server

import (
	"context"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/rules"
	"github.com/dynamo-kv/dynamo/internal/server/history"
)

const (
	overviewPath = "/v1/overview"

	// maxOverviews limits the overviews that run at the same time, and maxOverviewAsks the requests to other nodes
	// that each of them has under way. Further ones wait.
	maxOverviews    = 4
	maxOverviewAsks = 16

	// overviewTime is the default time for the answers of other nodes. The console asks every five seconds.
	overviewTime = 2 * time.Second

	// maxReport limits the answer of a node, in bytes. It is enough for an hour of history and for notes about all members.
	maxReport = 1 << 20
)

// Console has what the console shows besides the status.
type Console struct {
	History *history.History
	// Keys returns an estimate of the keys that this node stores.
	Keys func() uint64
}

// overviewJSON is the body of /v1/overview.
type overviewJSON struct {
	Nodes []overviewNodeJSON `json:"nodes"` // sorted by ID
}

// overviewNodeJSON is the answer of a member, or the reason why there is none.
type overviewNodeJSON struct {
	ID     string      `json:"id"`
	Error  string      `json:"error,omitempty"`
	Report *reportJSON `json:"report,omitempty"`
}

// reportJSON is what only a node itself knows. It has no list of members, so that an overview grows only in proportion to
// the cluster.
type reportJSON struct {
	Keys        uint64                `json:"keys"` // an estimate
	Notes       []nodestatus.Note     `json:"notes"`
	Transition  nodestatus.Transition `json:"transition"`
	Hints       nodestatus.Hints      `json:"hints"`
	Room        nodestatus.Room       `json:"room,omitzero"`
	ClockOffset float64               `json:"clock_offset_seconds,omitzero"`
	History     history.Series        `json:"history"`
}

// overview answers GET /v1/overview with the reports of all members. With ?own=true it has only that of this node.
func (s *Server) overview(w http.ResponseWriter, r *http.Request) {
	q, own, err := parseOverview(r.URL.RawQuery)
	if err != nil {
		s.fail(w, r, refusal(core.OpGet, err))
		return
	}
	st := s.Backend.Status()
	if own {
		s.writeJSON(w, http.StatusOK, overviewJSON{[]overviewNodeJSON{{ID: string(st.Self), Report: s.ownReport(&st, q.last)}}})
		return
	}
	if !s.startOverview(r.Context(), q.timeout) {
		s.fail(w, r, failed(core.OpGet, core.Result{Code: core.CodeOverloaded}))
		return
	}
	q.requestID = w.Header().Get(HeaderRequestID)
	out := s.askReports(r.Context(), &st, q)
	s.overviews.Release(1) // before the answer, which a client may read slowly
	s.writeJSON(w, http.StatusOK, out)
}

// startOverview takes a unit of s.overviews. It reports false if none becomes free in time.
func (s *Server) startOverview(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return s.overviews.Acquire(ctx, 1) == nil
}

// overviewForPeer answers another node that collects an overview.
func (s *Server) overviewForPeer(w http.ResponseWriter, r *http.Request) {
	if s.Console == nil {
		s.unknownPath(w, r)
		return
	}
	s.serve(w, r, s.routes[overviewPath])
}

// parseOverview parses the query of an overview.
func parseOverview(rawQuery string) (q nodeQuery, own bool, err error) {
	q = nodeQuery{timeout: overviewTime, last: history.Length}
	err = eachParam(rawQuery, []string{"last", "own", "timeout"}, "", func(name, value string) (err error) {
		switch name {
		case "last":
			if q.last, err = time.ParseDuration(value); err != nil || q.last <= 0 || q.last > history.Length {
				err = rules.Invalidf("last is %q; it must be a duration such as 30s, above 0s and at most 1h", value)
			}
		case "own":
			own, err = parseBool(name, value)
		case "timeout":
			q.timeout, err = parseTimeout(value)
		}
		return err
	})
	return q, own, err
}

// askReports returns the reports of all members. It does not ask dead ones, which would delay each overview.
func (s *Server) askReports(ctx context.Context, st *core.ClusterStatus, q nodeQuery) overviewJSON {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	out := overviewJSON{Nodes: make([]overviewNodeJSON, len(st.Members))}
	var asked errgroup.Group
	asked.SetLimit(maxOverviewAsks)
	for i := range st.Members {
		m, node := &st.Members[i], &out.Nodes[i]
		node.ID = string(m.ID)
		asked.Go(func() error {
			switch {
			case m.ID == st.Self:
				node.Report = s.ownReport(st, q.last)
			case m.Status == core.Dead || m.Status == core.NoStatus:
				node.Error = "it is not alive, so it was not asked"
			default:
				*node = s.askReport(ctx, m, q)
			}
			return nil
		})
	}
	_ = asked.Wait() // the errors are in the answer
	return out
}

// askReport asks another member for its report.
func (s *Server) askReport(ctx context.Context, m *core.MemberStatus, q nodeQuery) overviewNodeJSON {
	var said overviewJSON
	if err := s.ask(ctx, m.Addr, overviewPath, q, maxReport, &said); err != nil {
		return overviewNodeJSON{ID: string(m.ID), Error: err.Error()}
	}
	if len(said.Nodes) != 1 || said.Nodes[0].ID != string(m.ID) {
		return overviewNodeJSON{ID: string(m.ID), Error: "another node has answered at its address"}
	}
	return said.Nodes[0]
}

// ownReport returns the report of this node, with the history of the last time.
func (s *Server) ownReport(cluster *core.ClusterStatus, last time.Duration) *reportJSON {
	st, now := s.statusOf(cluster), time.Now()
	return &reportJSON{
		Keys: s.Console.Keys(), Notes: st.Notes(now), Transition: st.Transition, Hints: st.Hints, Room: st.Room,
		ClockOffset: st.ClockOffset, History: s.Console.History.Since(now.Add(-last)),
	}
}
