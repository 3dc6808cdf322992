package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/history"
	"github.com/dynamo-kv/dynamo/internal/server/overview"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	overviewPath = "/v1/overview"

	// maxOverviews limits the overviews and the reports of /v1/top that run at the same time. Further ones wait.
	maxOverviews = 4

	// overviewTime is the default time for the answers of other nodes. The console asks every five seconds.
	overviewTime = 2 * time.Second
)

// Console has what the console shows besides the status.
type Console struct {
	Release string // of this program
	History *history.History
	Events  *history.Events
	// Keys returns an estimate of the keys that this node stores.
	Keys func() uint64
}

// overview answers GET /v1/overview with the reports of all members and the latest events. With ?own=true it has only the
// report of this node.
func (s *Server) overview(w http.ResponseWriter, r *http.Request) {
	q, own, err := parseOverview(r.URL.RawQuery)
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGet, err))
		return
	}
	st := s.Backend.Status()
	if own {
		s.writeJSON(w, http.StatusOK, overview.Overview{Nodes: []overview.Node{{ID: string(st.Self), Report: s.ownReport(&st, q.last)}}})
		return
	}
	if !s.startOverview(r.Context(), q.timeout) {
		s.fail(w, r, failed(clientop.OpGet, clientop.Result{Code: contract.CodeOverloaded}))
		return
	}
	q.requestID = w.Header().Get(HeaderRequestID)
	out := s.askReports(r.Context(), &st, q)
	s.overviews.Release(1) // before the answer, which a client may read slowly
	out.Events = s.Console.Events.Latest()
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

// askReports returns the reports of all members.
func (s *Server) askReports(ctx context.Context, st *telemetry.ClusterStatus, q nodeQuery) overview.Overview {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	own := func() *overview.Report { return s.ownReport(st, q.last) }
	return overview.Collect(st, own, func(addr string) (said overview.Overview, err error) {
		err = s.ask(ctx, addr, overviewPath, q, overview.MaxReportBytes, &said)
		return said, err
	})
}

// ownReport returns the report of this node, with so much of its latest history.
func (s *Server) ownReport(cluster *telemetry.ClusterStatus, last time.Duration) *overview.Report {
	st, now := s.Describe(cluster), time.Now()
	return overview.Own(&st, s.Console.Release, s.Console.Keys(), s.Console.History.Since(now.Add(-last)), now)
}
