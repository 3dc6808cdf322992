package remote

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// standIn starts a server that behaves like a node of some kind, and returns its address. Its answers have the kind.
func standIn(t *testing.T, kind string) string {
	t.Helper()
	var down atomic.Bool
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, body := http.StatusOK, kind
		switch health := r.URL.Path == "/health"; {
		case kind == "frozen":
			<-r.Context().Done()
		case kind == "stranger":
		case health && (kind == "waiting" || down.Load()):
			status, body = http.StatusServiceUnavailable, `{"status":"waiting"}`
		case health && kind == "isolated":
			body = `{"status":"serving","isolated":true}`
		case health:
			body = `{"status":"serving"}`
		case kind == "crashes":
			down.Store(true)
			panic(http.ErrAbortHandler)
		case kind == "stops":
			down.Store(true)
			status, body = http.StatusServiceUnavailable, `{"error":{"code":"stopped","outcome":"not_written"}}`
		case kind == "proxy":
			down.Store(true)
			status = http.StatusBadGateway
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(srv.Close)
	if kind == "dead" {
		return "127.0.0.1:1"
	}
	return srv.Listener.Addr().String()
}

func TestSeveralAddresses(t *testing.T) {
	for _, c := range []struct {
		method, kinds string
		answers       string
		code          int
	}{
		{"PUT", "dead stranger waiting isolated serving", "serving", cli.ExitOK},
		{"PUT", "frozen serving", "serving", cli.ExitOK},
		{"GET", "dead waiting", "waiting", cli.ExitOK},
		{"GET", "dead stranger", "", cli.ExitUnreachable},
	} {
		var n Node
		for kind := range strings.FieldsSeq(c.kinds) {
			n.Addrs = append(n.Addrs, standIn(t, kind))
		}
		a, err := n.Do(t.Context(), &nodehttp.Request{Method: c.method, Path: "/v1/kv/k"})
		if string(a.Body) != c.answers || cli.CodeOf(err) != c.code {
			t.Errorf("%+v: the answer is %q, %v", c, a.Body, err)
		}
	}
}

// A request goes to the next node only if it has changed nothing. Later requests go there in any case.
func TestNodeFails(t *testing.T) {
	for request, want := range map[string]int{
		"GET crashes": cli.ExitOK, "PUT crashes": cli.ExitUnknown, "POST crashes": cli.ExitUnknown,
		"PUT stops": cli.ExitOK, "PUT dead": cli.ExitOK, "GET proxy": cli.ExitOK, "PUT proxy": cli.ExitUnreachable,
	} {
		method, kind, _ := strings.Cut(request, " ")
		n := Node{Addrs: []string{standIn(t, kind), standIn(t, "serving")}, checked: true}
		for _, want := range []int{want, cli.ExitOK} {
			a, err := n.Do(t.Context(), &nodehttp.Request{Method: method, Path: "/v1/kv/k"})
			if cli.CodeOf(err) != want || (want == cli.ExitOK) != (string(a.Body) == "serving") {
				t.Errorf("%s: the answer is %q, %v; want the exit code %d", request, a.Body, err, want)
			}
		}
	}
}
