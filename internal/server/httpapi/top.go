package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

const topPath = "/v1/top"

// nameClient lets the work of an admitted request count for its client in /v1/top. A connection has one request at a time.
func (s *Server) nameClient(r *http.Request, pattern string) {
	program, _, _ := strings.Cut(r.UserAgent(), " ")
	c := top.Client{Interface: top.HTTP, Address: r.RemoteAddr, User: s.sessionOf(r).ClaimedName(), Name: program}
	switch {
	case pattern == backup.Path:
		c.Interface = top.Backup
	case pattern == backup.RestorePath:
		c.Interface = top.Restore
	case len(r.Header[headerConsole]) > 0:
		c.Interface = top.Console
	}
	top.SetClient(r.Context(), c)
}

// top answers GET /v1/top with the report of the whole cluster.
func (s *Server) top(w http.ResponseWriter, r *http.Request) {
	q, limit, err := parseTop(r.URL.RawQuery)
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGet, err))
		return
	}
	if !s.startOverview(r.Context(), q.timeout) {
		s.fail(w, r, failed(clientop.OpGet, clientop.Result{Code: contract.CodeOverloaded}))
		return
	}
	q.requestID = w.Header().Get(HeaderRequestID)
	report := s.collectTop(r.Context(), q, limit)
	s.overviews.Release(1) // before the answer, which a client may read slowly
	ctx := r.Context()
	session := s.sessionOf(r)
	report.Hide(func(database kvstore.Database, name string) bool {
		return session.Check(ctx, users.NeedOfOp(clientop.OpGet).In(database), name) == nil
	})
	if session.Check(ctx, users.NeedOfAdmin(), "") != nil {
		report.HideOtherUsers(session.ClaimedName())
	}
	s.writeJSON(w, http.StatusOK, report)
}

func (s *Server) collectTop(ctx context.Context, q nodeQuery, limit int) *top.Report {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	return s.Top.Collect(limit, func(addr string) (*top.Report, error) {
		said := new(top.Report)
		return said, s.ask(ctx, addr, topPath, q, top.MaxReportBytes, said)
	})
}

// topForPeer answers another node that collects the report of the cluster. That node hides the names from its client.
func (s *Server) topForPeer(w http.ResponseWriter, _ *http.Request) {
	s.writeJSON(w, http.StatusOK, s.Top.Report())
}

func parseTop(rawQuery string) (q nodeQuery, limit int, err error) {
	q.timeout = overviewTime
	limit = top.DefaultRows
	err = eachParam(rawQuery, []string{"limit", "timeout"}, "", func(name, value string) (err error) {
		if name == "timeout" {
			q.timeout, err = parseTimeout(value)
			return err
		}
		if limit, err = strconv.Atoi(value); err != nil || limit < 1 || limit > top.MaxRows {
			return rules.Invalidf("limit is %q; it must be a number between 1 and %d", value, top.MaxRows)
		}
		return nil
	})
	return q, limit, err
}
