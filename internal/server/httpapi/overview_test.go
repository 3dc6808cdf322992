package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/server/history"
	"github.com/dynamo-kv/dynamo/internal/server/overview"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// withConsole returns a server like s that has a console, and stores so many keys.
func withConsole(s *checkedServer, keys uint64) *checkedServer {
	o := s.Options
	o.Console = &Console{Release: "v1.2.3", History: new(history.History), Events: new(history.Events), Keys: func() uint64 { return keys }}
	o.Top = top.NewRecorder("n1", withoutDisk{o.Backend})
	o.Peers = nodehttp.New(nodehttp.Options{})
	return newChecked(o)
}

// unchanging is a node whose status never changes.
type unchanging struct{ rules.Backend }

func (unchanging) Changed() <-chan struct{} { return nil }

func TestOverview(t *testing.T) {
	serverOf := func(self id.Node) *checkedServer {
		return newServer(&fake{status: telemetry.ClusterStatus{Self: self, Serving: true}})
	}
	listen := func(s *checkedServer) string {
		s.Others = map[string]http.Handler{peerPrefix + overviewPath: http.HandlerFunc(s.ServePeer)}
		peer := httptest.NewServer(s)
		t.Cleanup(peer.Close)
		return peer.Listener.Addr().String()
	}
	member := func(node id.Node, status core.Status, addr string) telemetry.MemberStatus {
		return telemetry.MemberStatus{ID: node, State: core.Active, Addr: addr, Status: status}
	}
	n2 := listen(withConsole(serverOf("n2"), 20))
	s := withConsole(newServer(&fake{status: telemetry.ClusterStatus{Self: "n1", Serving: true, Members: []telemetry.MemberStatus{
		member("n1", core.Alive, ""), member("n2", core.Suspected, n2), member("n3", core.Dead, n2),
		member("n4", core.Alive, listen(serverOf("n4"))), member("n5", core.Alive, n2),
	}}}), 10)
	defer s.Peers.Close()
	ended, end := context.WithCancel(t.Context())
	end()
	s.Console.Events.Record(ended, unchanging{s.Backend})

	w := send(t, s, http.MethodGet, "/v1/overview?last=1m&timeout=30s")
	wantStatus(t, w, http.StatusOK)
	var got overview.Overview
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || len(got.Nodes) != 5 {
		t.Fatalf("%v: %s", err, w.Body)
	}
	own, other := got.Nodes[0].Report, got.Nodes[1].Report
	if own.Keys != 10 || other.Keys != 20 || len(own.Notes) != 1 || !own.Notes[0].Urgent || !strings.Contains(own.Notes[0].Text, "n3 is dead") {
		t.Errorf("the reports are wrong: %s", w.Body)
	}
	if other.Release != "v1.2.3" || len(got.Events) != 1 || got.Events[0].Text != "has started" {
		t.Errorf("the release or the events are wrong: %s", w.Body)
	}
	for i, want := range map[int]string{2: "not asked", 3: "console is off", 4: "another node"} {
		if n := got.Nodes[i]; n.Report != nil || !strings.Contains(n.Error, want) {
			t.Errorf("got %+v, want the error %q", n, want)
		}
	}
	if w := send(t, s, http.MethodGet, "/v1/overview?own=true"); strings.Count(w.Body.String(), `"id"`) != 1 || strings.Contains(w.Body.String(), `"time":null`) ||
		strings.Contains(w.Body.String(), `"events"`) {
		t.Errorf("with own: %s", w.Body)
	}
	for _, query := range []string{"last=0s", "last=2h", "last=soon", "own=1", "since=1"} {
		wantStatus(t, send(t, s, http.MethodGet, "/v1/overview?"+query), http.StatusBadRequest)
	}
}

// Only browsers get the page, and they need no user for it.
func TestConsolePage(t *testing.T) {
	off := guarded(t, &fake{})
	on := withConsole(off, 0)
	html := []string{"Accept", "text/html,application/xhtml+xml,*/*;q=0.8"}
	for path, contentType := range map[string]string{
		"/": "text/html", "/console/console.js": "text/javascript", "/console/console.css": "text/css", "/console/icon.svg": "image/svg+xml",
	} {
		w := send(t, on, http.MethodGet, path, html...)
		if h := w.Header(); w.Code != http.StatusOK || !strings.HasPrefix(h.Get("Content-Type"), contentType) ||
			!strings.HasPrefix(h.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s: %d %v", path, w.Code, h)
		}
		wantStatus(t, send(t, on, http.MethodPut, path, html...), http.StatusNotFound)
		wantStatus(t, send(t, off, http.MethodGet, path, html...), http.StatusNotFound)
	}
	for _, headers := range [][]string{nil, {"Accept", "*/*"}, {"Accept", "text/html, image/gif, */*; q=.2", "User-Agent", "Java/17.0.2"}} {
		if w := send(t, on, http.MethodGet, "/", headers...); w.Code != http.StatusNotFound || !strings.Contains(w.Body.String(), codeNoSuchPath) {
			t.Errorf("a program with %q gets %d %s", headers, w.Code, w.Body)
		}
	}
	for _, path := range []string{"/console/", "/console/../console.go", "/console/index.html"} {
		wantStatus(t, send(t, on, http.MethodGet, path, html...), http.StatusNotFound)
	}
}

func TestRightsForConsole(t *testing.T) {
	s := withConsole(guarded(t, &fake{}), 0)
	const all = "[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16]"
	for _, c := range []struct{ user, key, want string }{
		{"ann", "cart%2F1", `{"read":true,"write":true,"admin":false,"read_in":` + all + `,"write_in":` + all + `,"admin_in":[]}`},
		{"ann", "user/1", `{"read":false,"write":false,"admin":false,"read_in":[],"write_in":[],"admin_in":[]}`},
		{"op", "user/1", `{"read":true,"write":true,"admin":true,"read_in":` + all + `,"write_in":` + all + `,"admin_in":` + all + `}`},
		{"cache", "user/1", `{"read":false,"write":false,"admin":false,"read_in":[0,2,16],"write_in":[2],"admin_in":[]}`},
	} {
		if w := send(t, s, http.MethodGet, rightsPrefix+c.key, "Authorization", "Bearer "+c.user+":the secret"); w.Body.String() != c.want+"\n" {
			t.Errorf("%s with %s: %s", c.user, c.key, w.Body)
		}
	}
	for _, path := range []string{overviewPath, rightsPrefix + "k"} {
		w := send(t, s, http.MethodGet, path, headerConsole, "1")
		if got := w.Header().Values("WWW-Authenticate"); w.Code != http.StatusUnauthorized || len(got) != 1 || !strings.HasPrefix(got[0], "Bearer ") {
			t.Errorf("%s without a user: %d, %q", path, w.Code, got)
		}
	}
}
