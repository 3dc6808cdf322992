package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Changer changes the cluster, and returns when the change is decided. The code of the reply is
// CodeOK, or says with the detail why nothing was changed. The plan says what moves. A dry run
// changes nothing, and has the same reply and plan.
type Changer func(ctx context.Context, c *clientop.Change, dryRun bool, timeout time.Duration) (clientop.Reply, nodestatus.Plan)

// changeRoute is a path that changes the cluster.
type changeRoute struct {
	kind       clientop.ChangeKind
	parameters []string
}

// changeRoutes returns the paths that change the cluster.
func changeRoutes() map[string]changeRoute {
	return map[string]changeRoute{
		"/v1/leave":                      {clientop.LeaveNode, []string{"node", "datacentre", "dry_run", "timeout"}},
		"/v1/remove":                     {clientop.RemoveNodes, []string{"node", "datacentre", "force", "dry_run", "timeout"}},
		"/v1/replace":                    {clientop.ReplaceNode, []string{"node", "with", "force", "dry_run", "timeout"}},
		"/v1/may-stop":                   {clientop.StopNode, []string{"node", "timeout"}},
		layoutPath:                       {clientop.SetReplicas, []string{"replicas", "r", "w", "force", "dry_run", "timeout"}},
		layoutPath + "/fallbacks":        {clientop.SetFallbacks, []string{"limit", "dry_run", "timeout"}},
		layoutPath + "/redis-database-0": {clientop.SetDatabase0, []string{"meaning", "force", "dry_run", "timeout"}},
		layoutPath + "/cancel":           {clientop.CancelChange, []string{"dry_run", "timeout"}},
		layoutPath + "/accept-loss":      {clientop.AcceptLoss, []string{"force", "dry_run", "timeout"}},
	}
}

// change handles a request that changes the cluster.
func (s *Server) change(w http.ResponseWriter, r *http.Request, route changeRoute) {
	q, err := parseChange(route, r)
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGet, err))
		return
	}
	reply, plan := s.Change(r.Context(), &q.change, q.dryRun, cmp.Or(q.timeout, rules.ChangeTimeout))
	switch code := reply.Result.Code; {
	case code != contract.CodeOK:
		f := newFailure(code, rules.ExplainChange(&reply))
		if code == contract.CodeRefused {
			f.status = http.StatusConflict
		}
		s.fail(w, r, f)
	case route.kind == clientop.StopNode:
		st := s.Backend.Status()
		s.writeJSON(w, http.StatusOK, nodestatus.StopOf(st.Decisions.Stop, time.UTC))
	default:
		s.writeJSON(w, http.StatusOK, nodestatus.Change{Notes: reply.Notes, Plan: plan})
	}
}

// changeQuery is a parsed request that changes the cluster.
type changeQuery struct {
	change  clientop.Change
	dryRun  bool
	timeout time.Duration // 0: the default
}

// parseChange parses and checks a request that changes the cluster.
func parseChange(route changeRoute, r *http.Request) (changeQuery, error) {
	q := changeQuery{change: clientop.Change{Kind: route.kind}}
	if err := http.NewCrossOriginProtection().Check(r); err != nil {
		return q, rules.Invalidf("web pages must not change the cluster; send the request from a program")
	}
	if route.kind != clientop.StopNode { // it changes no data
		if err := checkNoBody(r); err != nil {
			return q, err
		}
	}
	repeatable := ""
	if route.kind == clientop.RemoveNodes {
		repeatable = "node"
	}
	if err := eachParam(r.URL.RawQuery, route.parameters, repeatable, q.parse); err != nil {
		return q, err
	}
	if route.kind == clientop.SetFallbacks && !r.URL.Query().Has("limit") {
		return q, rules.Invalidf("the query parameter limit is missing; it must be between 1 and %d, or all", ring.MaxFallbacks)
	}
	if route.kind == clientop.SetDatabase0 && !r.URL.Query().Has("meaning") {
		return q, rules.Invalidf("the query parameter meaning is missing; it must be guarded, ordinary, or a database between 1 and 15")
	}
	if route.kind == clientop.LeaveNode && q.change.Datacentre != "" {
		q.change.Kind = clientop.DrainDatacentre
	}
	return q, rules.CheckChange(&q.change)
}

// parse parses the value of one parameter.
func (q *changeQuery) parse(name, value string) (err error) {
	c := &q.change
	switch name {
	case "node":
		var n id.Node
		n, err = parseNode(name, value)
		c.Nodes = append(c.Nodes, n)
	case "datacentre":
		c.Datacentre = value
	case "with":
		c.Replacement, err = parseNode(name, value)
	case "force":
		c.Force, err = parseFlag(name, value)
	case "replicas":
		if strings.Contains(value, "=") {
			c.Copies, err = rules.ParseDatacentreCopies(value)
		} else {
			c.Replicas, err = parseCopies(name, value)
		}
	case "limit":
		c.Fallbacks, err = rules.ParseFallbacks(value)
	case "meaning":
		c.Database0, err = rules.ParseDatabase0(value)
	case "r":
		c.Quorums.R, err = parseCopies(name, value)
	case "w":
		c.Quorums.W, err = parseCopies(name, value)
	case "dry_run":
		q.dryRun, err = parseFlag(name, value)
	case "timeout":
		q.timeout, err = parseTimeout(value)
	}
	return err
}

func parseNode(name, value string) (id.Node, error) {
	n, err := id.ParseNode(value)
	if err != nil {
		return n, rules.Invalidf("the query parameter %s is invalid: the %v", name, err)
	}
	return n, nil
}

func parseCopies(name, value string) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 || n > ring.MaxReplicas {
		return 0, rules.Invalidf("%s is %q; it must be a number between 1 and %d", name, value, ring.MaxReplicas)
	}
	return n, nil
}
