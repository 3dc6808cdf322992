package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// withoutDisk is a node whose storage counts nothing.
type withoutDisk struct{ rules.Backend }

func (withoutDisk) StorageStats() storage.Stats { return storage.Stats{} }

func TestTop(t *testing.T) {
	failing := httptest.NewServer(http.NotFoundHandler())
	defer failing.Close()
	n2 := telemetry.MemberStatus{ID: "n2", State: core.Active, Addr: failing.Listener.Addr().String(), Status: core.Alive}
	o := newServer(&fake{status: telemetry.ClusterStatus{Self: "n1", Serving: true, Members: []telemetry.MemberStatus{n2}}}).Options
	o.Top = top.NewRecorder("n1", withoutDisk{o.Backend})
	o.Peers = nodehttp.New(nodehttp.Options{})
	defer o.Peers.Close()
	s := newChecked(o)
	from := top.NewSender(top.Client{Interface: top.HTTP})
	for _, key := range []string{"rare", "busy", "busy"} {
		q := &top.Request{Sender: from, Target: top.Target{Name: []byte(key)}, Code: contract.CodeOK, Took: time.Second}
		o.Top.Count(q)
		o.Top.KeepIfSlow(q)
	}

	w := send(t, s, http.MethodGet, "/v1/top?limit=1&timeout=30s")
	wantStatus(t, w, http.StatusOK)
	body := w.Body.String()
	if !strings.Contains(body, `"id":"n2","error":"status 404`) || strings.Count(body, "busy") != 3 || strings.Contains(body, "rare") {
		t.Error(body)
	}
	for _, query := range []string{"limit=0", "limit=101", "limit=x", "timeout=x", "own=true"} {
		wantStatus(t, send(t, s, http.MethodGet, "/v1/top?"+query), http.StatusBadRequest)
	}
}
