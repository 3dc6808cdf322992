package httpapi

import (
	"bufio"
	"context"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// /health fails as soon as the stop is announced, before requests are refused. Responses
// then close their connections.
func TestStopIsAnnounced(t *testing.T) {
	f := &fake{result: found(siblings("v")), status: telemetry.ClusterStatus{Self: "n1", Serving: true}}
	s := newServer(f)
	ask := func(path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, http.NoBody))
		return w
	}
	for _, phase := range []struct {
		name    string
		begin   func()
		health  int
		get     int
		closing string
	}{
		{"serving", func() {}, 200, 200, ""},
		{"announced", s.Announce, 503, 200, "close"},
		{"stopped", func() { _ = s.Stop(t.Context()) }, 503, 503, "close"},
	} {
		phase.begin()
		health, get := ask("/health"), ask("/v1/kv/k")
		if health.Code != phase.health || get.Code != phase.get || get.Header().Get("Connection") != phase.closing {
			t.Errorf("%s: /health answers %d, a get %d with Connection: %q; want %d, %d and %q",
				phase.name, health.Code, get.Code, get.Header().Get("Connection"), phase.health, phase.get, phase.closing)
		}
		if phase.health == 503 && health.Body.String() != `{"status":"stopping","node":"n1"}`+"\n" {
			t.Errorf("%s: /health says %s", phase.name, health.Body)
		}
	}
}

// Responses must not be cached.
func TestNoResponseIsCached(t *testing.T) {
	f := &fake{result: found(siblings("v")), status: telemetry.ClusterStatus{Self: "n1", Serving: true}}
	s := newServer(f)
	s.Others = map[string]http.Handler{"/metrics": noMetrics}
	for _, request := range []string{
		"GET /v1/kv/k", "PUT /v1/kv/k", "DELETE /v1/kv/k", "GET /v1/kv/k?r=9", "GET /v1/status", "GET /v1/explain/k", "GET /health", "GET /metrics", "GET /nothing", "POST /health",
	} {
		method, path, _ := strings.Cut(request, " ")
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, http.NoBody))
		if got := w.Header().Get("Cache-Control"); got != "no-store" {
			t.Errorf("%s gets %d with Cache-Control: %q", request, w.Code, got)
		}
	}
}

func TestHealthOfAnIsolatedNode(t *testing.T) {
	status := func(reachable int) telemetry.ClusterStatus {
		return telemetry.ClusterStatus{Self: "n1", Serving: true, Reachable: reachable, Isolated: reachable == 0}
	}
	for _, test := range []struct {
		query     string
		reachable int
		status    int
		body      string
	}{
		{"", 2, 200, `{"status":"serving","node":"n1"}`},
		{"", 0, 200, `{"status":"serving","node":"n1","isolated":true,"reason":"this node cannot reach any other member; requests that need one fail"}`},
		{"?peers=2", 2, 200, `{"status":"serving","node":"n1","reachable":2}`},
		{"?peers=2", 1, 503, `{"status":"serving","node":"n1","reachable":1,"reason":"fewer other members are reachable (1) than the request asks for (2)"}`},
		{"?peers=1", 0, 503, `{"status":"serving","node":"n1","isolated":true,"reachable":0,"reason":"fewer other members are reachable (0) than the request asks for (1)"}`},
		{"?peers=0&from=haproxy", 0, 200, `{"status":"serving","node":"n1","isolated":true,"reason":"this node cannot reach any other member; requests that need one fail"}`},
	} {
		w := call(t, &fake{status: status(test.reachable)}, http.MethodGet, "/health"+test.query, "")
		if w.Code != test.status || w.Body.String() != test.body+"\n" {
			t.Errorf("%s with %d reachable: %d %s\nwant %d %s", test.query, test.reachable, w.Code, w.Body, test.status, test.body)
		}
	}
	for _, query := range []string{"?peers=x", "?peers=-1", "?peers=1024"} {
		wantStatus(t, call(t, &fake{status: status(1)}, http.MethodGet, "/health"+query, ""), http.StatusBadRequest)
	}
}

func TestHealthOfANodeInTheWrongCluster(t *testing.T) {
	w := call(t, &fake{status: telemetry.ClusterStatus{Self: "n1", Serving: true, NotJoined: "why"}}, http.MethodGet, "/health", "")
	if want := `{"status":"serving","node":"n1","not_joined":"why"}` + "\n"; w.Code != http.StatusOK || w.Body.String() != want {
		t.Errorf("%d %s\nwant 200 %s", w.Code, w.Body, want)
	}
}

// A client that waits for 100 Continue gets its refusal without it, if the header of the
// request is reason enough.
func TestRefusedWithoutContinue(t *testing.T) {
	for name, test := range map[string]struct {
		request string
		refuses contract.Code
		status  int
	}{
		"an unknown path":         {"PUT /nothing", 0, 404},
		"a wrong method":          {"POST /v1/kv/k", 0, 405},
		"a body for health":       {"PUT /health", 0, 405},
		"a wrong query":           {"PUT /v1/kv/k?w=9", 0, 400},
		"an empty key":            {"PUT /v1/kv/", 0, 400},
		"a wrong context":         {"PUT /v1/kv/k HTTP/1.1\r\nDynamo-Context: x", 0, 400},
		"a wrong idempotency key": {"PUT /v1/kv/k HTTP/1.1\r\nIdempotency-Key: ", 0, 400},
		"overload":                {"PUT /v1/kv/k", contract.CodeOverloaded, 503},
		"no layout":               {"PUT /v1/kv/k", contract.CodeNotReady, 503},
		"a stop":                  {"PUT /v1/kv/k", contract.CodeStopped, 503},
		"a large value":           {"PUT /v1/kv/k HTTP/1.1\r\nContent-Length: 1025", 0, 413},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // some versions of net/http wait half a second before they close such a connection
			line, headers, _ := strings.Cut(test.request, " HTTP/1.1")
			if !strings.Contains(headers, "Content-Length") {
				headers += "\r\nContent-Length: 5"
			}
			f := &fake{refuses: test.refuses}
			got := roundTrip(t, f, line+" HTTP/1.1\r\nHost: x\r\nExpect: 100-continue"+headers+"\r\n\r\n")
			if got.status != test.status || !got.closes {
				t.Errorf("%d, closing: %v; want %d, closing: %s", got.status, got.closes, test.status, got.body)
			}
			if f.asked != nil {
				t.Error("the backend was asked")
			}
		})
	}
}

// A client whose header is accepted gets 100 Continue and then sends its value.
func TestContinue(t *testing.T) {
	f := &fake{result: clientop.Result{Code: contract.CodeOK}}
	srv := httptest.NewServer(newServer(f))
	defer srv.Close()
	var d net.Dialer
	conn, err := d.DialContext(t.Context(), "tcp", srv.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	in := bufio.NewReader(conn)
	for range 2 { // twice over one connection
		if _, err := io.WriteString(conn, "PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		for _, want := range []int{http.StatusContinue, http.StatusNoContent} {
			resp, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			if resp.StatusCode != want {
				t.Fatalf("%s, want %d", resp.Status, want)
			}
			if want == http.StatusContinue {
				if _, err := io.WriteString(conn, "value"); err != nil {
					t.Fatal(err)
				}
			}
		}
		if string(f.asked.Value) != "value" {
			t.Errorf("the value is %q", f.asked.Value)
		}
	}
}

// counter is a response that counts the bytes of the body.
type counter struct {
	sink
	bytes int
}

func (c *counter) Write(b []byte) (int, error) {
	c.bytes += len(b)
	return len(b), nil
}

// Siblings that exceed the budget together can be read, one such response at a time.
// Otherwise nobody could resolve them.
func TestVeryLargeAnswers(t *testing.T) {
	memory := make([]byte, 1<<20)
	var set version.Siblings
	want := len(`{"context":"","siblings":[]}` + "\n")
	for i := range 3 {
		set.Versions = append(set.Versions, version.Version{Dot: dot(uint64(i + 1)), Data: memory[i:]}) // so that the lengths differ
		want += len(`{"data":"","timestamp":"1970-01-01T00:00:00Z"},`) + base64.StdEncoding.EncodedLen(len(memory)-i)
	}
	s := newServer(&fake{result: found(set)})
	release, ok := s.bodies.reserve(3 * rules.MaxHeldBytes)
	if !ok {
		t.Fatal("a response that is larger than the budget is refused")
	}
	w := &counter{header: make(http.Header)}
	s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/kv/k", http.NoBody))
	if w.status != http.StatusMultipleChoices || w.bytes != want-1 {
		t.Errorf("status %d with %d bytes, want 300 with %d", w.status, w.bytes, want-1)
	}
	release()
	if !s.bodies.bytes.Reserve(0, rules.MaxHeldBytes) {
		t.Error("a response that was sent still holds memory")
	}
}

// Stop returns even if clients go on sending requests.
func TestStopWithActiveClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(&fake{result: clientop.Result{Code: contract.CodeNotFound}})
		l := newPipeListener()
		served := make(chan error, 1)
		go func() { served <- s.Serve(l) }()
		conn := l.dial()
		in := bufio.NewReader(conn)
		ask := func() (status int, closes bool) {
			if _, err := io.WriteString(conn, "GET /v1/kv/k HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
				t.Fatal(err)
			}
			resp, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
			return resp.StatusCode, resp.Close
		}
		if _, closes := ask(); closes {
			t.Error("the connection is closed")
		}
		s.Announce()
		if code, closes := ask(); !closes || code != http.StatusNotFound {
			t.Errorf("%d, closing: %v", code, closes)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.Stop(ctx); err != nil {
			t.Error(err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}
