package httpapi

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// changer is a Changer that returns a fixed reply and records the latest change.
type changer struct {
	reply   clientop.Reply
	plan    nodestatus.Plan
	change  *clientop.Change // nil: there was none
	dryRun  bool
	timeout time.Duration
}

func (o *changer) do(_ context.Context, c *clientop.Change, dryRun bool, timeout time.Duration) (clientop.Reply, nodestatus.Plan) {
	o.change, o.dryRun, o.timeout = c, dryRun, timeout
	return o.reply, o.plan
}

// ask sends a request without a body to a server with this operator.
func (o *changer) ask(t *testing.T, st telemetry.ClusterStatus, method, target string, headers ...string) *httptest.ResponseRecorder {
	t.Helper()
	s := newChecked(Options{Backend: &fake{status: st}, Change: o.do, Limits: testLimits, Logger: slog.New(slog.DiscardHandler)})
	r := httptest.NewRequestWithContext(t.Context(), method, target, http.NoBody)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

func TestChangesAreParsed(t *testing.T) {
	for target, want := range map[string]clientop.Change{
		"/v1/leave?node=n4":                           {Kind: clientop.LeaveNode, Nodes: []id.Node{"n4"}},
		"/v1/remove?node=n5&node=n4&node=n5":          {Kind: clientop.RemoveNodes, Nodes: []id.Node{"n4", "n5"}},
		"/v1/remove?node=n4&force=true":               {Kind: clientop.RemoveNodes, Nodes: []id.Node{"n4"}, Force: true},
		"/v1/replace?node=n4&with=n9":                 {Kind: clientop.ReplaceNode, Nodes: []id.Node{"n4"}, Replacement: "n9"},
		"/v1/replace?node=n4&with=n9&force":           {Kind: clientop.ReplaceNode, Nodes: []id.Node{"n4"}, Replacement: "n9", Force: true},
		"/v1/layout?replicas=5":                       {Kind: clientop.SetReplicas, Replicas: 5},
		"/v1/layout?replicas=5&r=2&w=4":               {Kind: clientop.SetReplicas, Replicas: 5, Quorums: ring.Quorums{R: 2, W: 4}},
		"/v1/layout/fallbacks?limit=3":                {Kind: clientop.SetFallbacks, Fallbacks: 3},
		"/v1/layout/redis-database-0?meaning=2&force": {Kind: clientop.SetDatabase0, Database0: 2, Force: true},
		"/v1/layout/fallbacks?limit=all":              {Kind: clientop.SetFallbacks},
		"/v1/layout/cancel":                           {Kind: clientop.CancelChange},
		"/v1/layout/accept-loss?force=true":           {Kind: clientop.AcceptLoss, Force: true},
		"/v1/layout/cancel?force=false&dry_run=x":     {},
		"/v1/may-stop?node=n2":                        {Kind: clientop.StopNode, Nodes: []id.Node{"n2"}},
	} {
		o := &changer{reply: clientop.Reply{Result: clientop.Result{Code: contract.CodeOK}}}
		w := o.ask(t, telemetry.ClusterStatus{}, http.MethodPost, target)
		if want.Kind == 0 {
			wantStatus(t, w, http.StatusBadRequest)
			continue
		}
		wantStatus(t, w, http.StatusOK)
		if !reflect.DeepEqual(*o.change, want) || o.dryRun || o.timeout != 10*time.Second {
			t.Errorf("%s: %+v, dry run %v, %v; want %+v", target, *o.change, o.dryRun, o.timeout, want)
		}
		if want.Kind == clientop.StopNode {
			continue // asking changes something, so it cannot be dry
		}
		options := "?dry_run=true&timeout=3s"
		if strings.Contains(target, "?") {
			options = "&" + options[1:]
		}
		wantStatus(t, o.ask(t, telemetry.ClusterStatus{}, http.MethodPost, target+options), http.StatusOK)
		if !reflect.DeepEqual(*o.change, want) || !o.dryRun || o.timeout != 3*time.Second {
			t.Errorf("%s: %+v, dry run %v, %v", target+options, *o.change, o.dryRun, o.timeout)
		}
	}
}

// Nothing is changed if a request is not understood completely.
func TestInvalidChanges(t *testing.T) {
	for target, want := range map[string]string{
		"/v1/leave":                                                "no node is specified",
		"/v1/leave?node=":                                          "the query parameter node is invalid: the node ID is empty",
		"/v1/leave?node=n%201":                                     `has the character`,
		"/v1/leave?node=n1&node=n2":                                "the query parameter node occurs 2 times; use it once",
		"/v1/leave?node=n1&force=true":                             `the query parameter "force" is unknown; it must be node, datacentre, dry_run or timeout`,
		"/v1/leave?node=%":                                         "the query is malformed",
		"/v1/leave?node=n1&timeout=1h":                             "the timeout is 1h0m0s; it must be between 1ms and 1m0s",
		"/v1/leave?node=n1&dry_run=perhaps":                        `dry_run is "perhaps"; it must be true or false`,
		"/v1/remove?force=true":                                    "no node is specified",
		"/v1/remove?node=n1&force=1&force=1":                       "the query parameter force occurs 2 times",
		"/v1/replace?node=n1":                                      "no node is specified to replace n1",
		"/v1/replace?with=n1":                                      "no node is specified",
		"/v1/replace?node=n1&with=~":                               "the query parameter with is invalid",
		"/v1/layout":                                               "replicas is 0; it must be between 1 and 16",
		"/v1/layout?replicas=x":                                    `replicas is "x"; it must be a number between 1 and 16`,
		"/v1/layout?replicas=17":                                   `replicas is "17"; it must be a number between 1 and 16`,
		"/v1/layout?replicas=3&r=0":                                `r is "0"; it must be a number between 1 and 16`,
		"/v1/layout?replicas=3&w=4":                                "w is 4; it must be between 1 and 3, the number of replicas",
		"/v1/layout/fallbacks":                                     `the query parameter limit is missing; it must be between 1 and 16, or all`,
		"/v1/layout/fallbacks?limit=0":                             `the fallback limit is "0"; it must be between 1 and 16, or all`,
		"/v1/layout/cancel?node=n1":                                `the query parameter "node" is unknown; it must be dry_run or timeout`,
		"/v1/may-stop?node=n1&dry_run=true":                        `the query parameter "dry_run" is unknown; it must be node or timeout`,
		"/v1/remove?" + strings.Repeat("node=n&", id.MaxMembers+1): "1025 nodes are named; at most 1024 are allowed",
	} {
		o := new(changer)
		w := o.ask(t, telemetry.ClusterStatus{}, http.MethodPost, target)
		if w.Code != http.StatusBadRequest || o.change != nil || !strings.Contains(unquoted(t, w), want) || !strings.Contains(w.Body.String(), `"code":"invalid_request"`) {
			t.Errorf("%.60s: %d %s; want %s", target, w.Code, w.Body, want)
		}
	}
}

// unquoted returns the message of an error.
func unquoted(t *testing.T, w *httptest.ResponseRecorder) string {
	t.Helper()
	var said struct{ Error failure }
	if err := json.Unmarshal(w.Body.Bytes(), &said); err != nil {
		t.Fatalf("%v: %s", err, w.Body)
	}
	return said.Error.Message
}

func TestChangesThatFail(t *testing.T) {
	for _, test := range []struct {
		code   contract.Code
		detail string
		status int
		body   string
	}{
		{contract.CodeRefused, "n1 is the last node", 409, `{"code":"refused","message":"n1 is the last node"`},
		{contract.CodeQuorum, "more than half must agree", 503, `{"code":"quorum","message":"more than half must agree"`},
		{contract.CodeNotReady, "", 503, `{"code":"not_ready","message":"the node is not ready`},
		{contract.CodeOverloaded, "16 other changes are waiting", 503, `{"code":"overloaded","message":"16 other changes are waiting"`},
		{contract.CodeStopped, "", 503, `{"code":"stopped","message":"the node is stopping"`},
		{contract.CodeTimeout, "", 504, `{"code":"timeout","message":"the nodes have not agreed in time; the change may still take effect`},
	} {
		o := &changer{reply: clientop.Reply{Result: clientop.Result{Code: test.code}, Detail: test.detail}}
		for _, target := range []string{"/v1/leave?node=n1", "/v1/may-stop?node=n1"} {
			w := o.ask(t, telemetry.ClusterStatus{}, http.MethodPost, target)
			if w.Code != test.status || !strings.HasPrefix(w.Body.String(), `{"error":`+test.body) {
				t.Errorf("%s: %d %s; want %d %s", target, w.Code, w.Body, test.status, test.body)
			}
		}
	}
}

func TestAnswersToChanges(t *testing.T) {
	members := func(names ...id.Node) (out []ring.Member) {
		for _, n := range names {
			out = append(out, ring.Member{ID: n, Weight: 1})
		}
		return out
	}
	first, err := ring.Form(8, 1, members("n1", "n2"))
	if err != nil {
		t.Fatal(err)
	}
	second, err := first.Plan(2, members("n1", "n3"), 1)
	if err != nil {
		t.Fatal(err)
	}
	quorums, err := first.Plan(2, members("n1", "n2"), 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		notes []string
		plan  nodestatus.Plan
		want  string
	}{
		{nil, nodestatus.Plan{}, `{}`},
		{[]string{"a", "b"}, nodestatus.Plan{}, `{"notes":["a","b"]}`},
		{
			nil, nodestatus.PlanOf(first, second, nodestatus.Rates{Partition: 100, Second: 30}),
			`{"moves":[{"node":"n2","gets":0,"gives":4,"bytes":0},{"node":"n3","gets":4,"gives":0,"bytes":400}],"least_bytes":400,"seconds":14}`,
		},
		{
			nil, nodestatus.PlanOf(first, second, nodestatus.Rates{Partition: 100}),
			`{"moves":[{"node":"n2","gets":0,"gives":4,"bytes":0},{"node":"n3","gets":4,"gives":0,"bytes":400}],"least_bytes":400}`,
		},
		{
			nil, nodestatus.PlanOf(first, second, nodestatus.Rates{Partition: -1, Second: 30}),
			`{"moves":[{"node":"n2","gets":0,"gives":4,"bytes":0},{"node":"n3","gets":4,"gives":0,"bytes":0}]}`,
		},
		{nil, nodestatus.PlanOf(first, quorums, nodestatus.Rates{Second: 30}), `{"moves":[],"least_bytes":0,"seconds":0}`},
	} {
		o := &changer{reply: clientop.Reply{Result: clientop.Result{Code: contract.CodeOK}, Notes: test.notes}, plan: test.plan}
		w := o.ask(t, telemetry.ClusterStatus{}, http.MethodPost, "/v1/leave?node=n1")
		if w.Code != http.StatusOK || w.Body.String() != test.want+"\n" {
			t.Errorf("%d %swant %s", w.Code, w.Body, test.want)
		}
	}
	o := &changer{reply: clientop.Reply{Result: clientop.Result{Code: contract.CodeOK}}}
	st := telemetry.ClusterStatus{Decisions: decision.State{Stop: decision.Stop{Node: "n2", Until: int64(90*time.Second + time.Millisecond)}}}
	w := o.ask(t, st, http.MethodPost, "/v1/may-stop?node=n2")
	if want := `{"node":"n2","until":"1970-01-01T00:01:30Z"}` + "\n"; w.Code != http.StatusOK || w.Body.String() != want {
		t.Errorf("%d %swant %s", w.Code, w.Body, want)
	}
}

// Reading a page must not change the cluster, whether a browser follows a link or a page sends a
// request.
func TestChangesNeedPost(t *testing.T) {
	for target, allowed := range map[string]string{
		"/v1/leave?node=n1": "POST", "/v1/remove?node=n1": "POST", "/v1/replace?node=n1&with=n2": "POST",
		"/v1/layout/cancel": "POST", "/v1/may-stop?node=n1": "POST",
	} {
		o := new(changer)
		w := o.ask(t, telemetry.ClusterStatus{}, http.MethodGet, target)
		if w.Code != http.StatusMethodNotAllowed || w.Header().Get("Allow") != allowed || o.change != nil {
			t.Errorf("GET %s: %d, Allow: %s", target, w.Code, w.Header().Get("Allow"))
		}
		w = o.ask(t, telemetry.ClusterStatus{}, http.MethodPost, target, "Sec-Fetch-Site", "cross-site")
		if w.Code != http.StatusBadRequest || o.change != nil {
			t.Errorf("%s from a web page: %d %s", target, w.Code, w.Body)
		}
	}
	o := new(changer)
	if w := o.ask(t, telemetry.ClusterStatus{}, http.MethodPut, "/v1/layout?replicas=3"); w.Code != http.StatusMethodNotAllowed || w.Header().Get("Allow") != "GET, HEAD, POST" {
		t.Errorf("PUT: %d, Allow: %s", w.Code, w.Header().Get("Allow"))
	}
}
