package httpjson

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/testkit/transporttest"
)

// sink records the envelopes of a transport.
type sink struct{ delivered, failed chan *core.Envelope }

func newSink() *sink {
	return &sink{make(chan *core.Envelope, 2*transport.MaxEnvelopes), make(chan *core.Envelope, 2*transport.MaxEnvelopes)}
}

func (s *sink) Deliver(e *core.Envelope)    { s.delivered <- e }
func (*sink) Process()                      {}
func (s *sink) SendFailed(e *core.Envelope) { s.failed <- e }

type testNode struct {
	*transporttest.Served
	*sink
	server *Server
}

// mono is a clock that stands still.
func mono() time.Duration { return 0 }

// start returns a node that listens. It is closed at the end of the test.
func start(t *testing.T) *testNode {
	t.Helper()
	n := &testNode{sink: newSink()}
	n.Served = posts(func(s *Server) { n.server = s }).Start(t, transporttest.Listen(t, ""), transport.Options{Handler: n.sink, Mono: mono})
	return n
}

func (n *testNode) request(req uint64) *core.Envelope {
	return &core.Envelope{
		From: "n1", To: "n2", Req: core.ReqID(req), Deadline: id.MaxMessageAge,
		Msg: &core.Read{Key: kvstore.NewKey("k")},
	}
}

func (n *testNode) send(t *testing.T, addr string, req uint64) {
	t.Helper()
	if !n.Send(addr, n.request(req)) {
		t.Fatalf("envelope %d is not accepted", req)
	}
}

func receive[T any](t *testing.T, what string, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(30 * time.Second):
		t.Fatalf("%s: nothing after 30 seconds", what)
		panic("unreachable")
	}
}

// soon returns the next value if it arrives within a short time, or else nil.
func soon(c <-chan *core.Envelope) *core.Envelope {
	select {
	case e := <-c:
		return e
	case <-time.After(20 * time.Millisecond):
		return nil
	}
}

// Addresses come from gossip. No address makes a node connect in another way than by TCP to
// the given port.
func TestOddAddresses(t *testing.T) {
	a := start(t)
	socket := filepath.Join(t.TempDir(), "s")
	for i, addr := range []string{
		"", ":", "x", "%", "%zz:1", "a b:1", "127.0.0.1", "127.0.0.1:", "127.0.0.1:0", "127.0.0.1:99999", ":7171", "[::1", "127.0.0.1:http",
		"unix:" + socket, "unix://" + socket, "dns:///x", "http://127.0.0.1:1", "127.0.0.1:1/x", "u@127.0.0.1:1",
	} {
		a.send(t, addr, uint64(i))
		if e := receive(t, addr, a.failed); e.Req != core.ReqID(i) {
			t.Errorf("%q: request %d comes back, want %d", addr, e.Req, i)
		}
	}
	if s := a.Stats().Sent; s.Messages != 0 {
		t.Errorf("%d messages were sent", s.Messages)
	}
}

// helloWith returns the hello of a node n2 that reads a format.
func helloWith(f core.Format) string {
	return fmt.Sprintf(`{"node":"n2","protocol":1,"format":%d}`, f)
}

// A peer that does not send a valid hello gets no messages.
func TestOddPeers(t *testing.T) {
	valid := helloWith(core.FormatNewest)
	for name, says := range map[string]func(w http.ResponseWriter){
		"no such path": func(w http.ResponseWriter) { w.WriteHeader(http.StatusNotFound) },
		"text":         func(w http.ResponseWriter) { _, _ = io.WriteString(w, "hello") },
		"nobody":       func(w http.ResponseWriter) { _, _ = io.WriteString(w, strings.Replace(valid, "n2", "", 1)) },
		"no protocol":  func(w http.ResponseWriter) { _, _ = io.WriteString(w, strings.Replace(valid, `"protocol":1,`, "", 1)) },
		"much":         func(w http.ResponseWriter) { _, _ = io.WriteString(w, strings.Repeat(" ", maxHelloBytes+1)) },
		"a close": func(w http.ResponseWriter) {
			w.Header().Set("Connection", "close")
			_, _ = io.WriteString(w, valid)
		},
		"more": func(w http.ResponseWriter) {
			conn, _, err := w.(http.Hijacker).Hijack()
			if err == nil {
				_, _ = fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%sHTTP/1.1 200 OK\r\n\r\n", len(valid), valid)
				_ = conn.Close()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != HelloPath {
					t.Errorf("unexpected request for %s", r.URL.Path)
				}
				says(w)
			}))
			defer server.Close()
			a := start(t)
			a.send(t, server.Listener.Addr().String(), 1)
			receive(t, "what comes back", a.failed)
			if a.Stats().Sent.Envelopes > 0 {
				t.Error("envelopes were sent to it")
			}
		})
	}
}

// After a peer has refused a batch or sent a malformed response, the next attempt waits.
// Requests in the batch do not come back.
func TestPeersThatRefuse(t *testing.T) {
	for name, answers := range map[string]func(http.ResponseWriter){
		"an error": func(w http.ResponseWriter) { w.WriteHeader(http.StatusServiceUnavailable) },
		"elsewhere": func(w http.ResponseWriter) {
			w.Header().Set("Location", "/x")
			w.WriteHeader(http.StatusTemporaryRedirect)
		},
		"much":     func(w http.ResponseWriter) { _, _ = io.WriteString(w, strings.Repeat(" ", maxReplyBytes+1)) },
		"an abort": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			var batches atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == HelloPath {
					_ = json.NewEncoder(w).Encode(Hello{Node: "n2", Protocol: protocol, Format: core.FormatNewest})
					return
				}
				if r.URL.Path != EnvelopesPath {
					t.Errorf("unexpected request for %s after a redirect", r.URL.Path)
				}
				batches.Add(1)
				_, _ = io.Copy(io.Discard, r.Body)
				answers(w)
			}))
			defer server.Close()
			a := start(t)
			addr := server.Listener.Addr().String()
			a.send(t, addr, 1)
			for req := uint64(2); ; req++ {
				a.send(t, addr, req)
				if e := soon(a.failed); e != nil {
					if e.Req == 1 {
						t.Error("a request in a batch comes back")
					}
					break
				}
			}
			if n := batches.Load(); n == 0 {
				t.Error("nothing was sent to it")
			}
		})
	}
}

// A proxy may close a connection after a response. The next batch uses a new one at once.
func TestFinishedConnections(t *testing.T) {
	batches := make(chan struct{}, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == HelloPath {
			_ = json.NewEncoder(w).Encode(Hello{Node: "n2", Protocol: protocol, Format: core.FormatNewest})
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Connection", "close")
		batches <- struct{}{}
	}))
	defer server.Close()
	a := start(t)
	for req := range uint64(5) {
		a.send(t, server.Listener.Addr().String(), req)
		receive(t, "a batch", batches)
	}
}

func TestOlderReleaseGetsNoMessages(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != HelloPath {
			t.Errorf("the peer gets a request for %s", r.URL.Path)
		}
		_, _ = io.WriteString(w, helloWith(core.FormatOldest-1))
	}))
	defer server.Close()

	reported := make(chan core.Format, 10)
	a := &testNode{sink: newSink()}
	a.Served = posts(nil).Start(t, transporttest.Listen(t, ""), transport.Options{
		Handler: a.sink, Mono: mono, OlderRelease: func(_ string, f core.Format) { reported <- f },
	})
	a.send(t, server.Listener.Addr().String(), 1)
	receive(t, "the unsent request", a.failed)
	if got := receive(t, "the report", reported); got != core.FormatOldest-1 {
		t.Errorf("format %d is reported; want %d", got, core.FormatOldest-1)
	}
}

// If a peer does not answer a batch, the sender closes the connection at the latest
// deadline in the batch, or at the timeout of the receiver.
func TestBatchTimeout(t *testing.T) {
	for deadline, want := range map[time.Duration]time.Duration{3 * time.Second: 3 * time.Second, id.MaxMessageAge: 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ours, theirs := net.Pipe()
			a, err := transport.New(transport.Options{
				Self: "n1", Carrier: Carrier(), Handler: newSink(), Mono: func() time.Duration { return time.Since(began) },
				Dial: func(context.Context, string) (net.Conn, error) { return ours, nil },
			})
			if err != nil {
				t.Fatal(err)
			}
			// The first may leave before the second is there, so the first has the latest deadline.
			for i, left := range []time.Duration{deadline, time.Second} {
				a.Send("n2:1", &core.Envelope{From: "n1", To: "n2", Req: core.ReqID(i), Deadline: left, Msg: &core.Read{Key: kvstore.NewKey("k")}})
			}
			from := bufio.NewReader(theirs)
			for range 2 { // a hello and a batch
				r, err := http.ReadRequest(from)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := io.Copy(io.Discard, r.Body); err != nil {
					t.Fatal(err)
				}
				if r.URL.Path == HelloPath {
					hello := helloWith(core.FormatNewest)
					_, _ = fmt.Fprintf(theirs, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(hello), hello)
				}
			}
			if _, err := from.ReadByte(); !errors.Is(err, io.EOF) || time.Since(began) != want {
				t.Errorf("with a deadline after %v the connection ended after %v with %v; want %v", deadline, time.Since(began), err, want)
			}
			a.Close()
		})
	}
}

// An announced length alone uses no memory. If a body stops, the connection is closed.
func TestIncompleteBodies(t *testing.T) {
	b := start(t)
	b.server.bodies.timeout = 100 * time.Millisecond // before the first request
	var d net.Dialer
	conn, err := d.DialContext(t.Context(), "tcp", b.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n{", EnvelopesPath, wire.MaxJSONBytes)
	if err != nil {
		t.Fatal(err)
	}
	if !b.server.bodies.bytes.TryAcquire(maxBodies - firstBytes) {
		t.Error("a body without data uses memory")
	}
	b.server.bodies.bytes.Release(maxBodies - firstBytes)
	answer, err := io.ReadAll(conn)
	if err != nil || !strings.Contains(string(answer), "400") || !strings.Contains(string(answer), "within 100ms") {
		t.Errorf("the answer is %q: %v", answer, err)
	}
	if s := b.Stats(); s.Received.Messages != 0 || len(b.delivered) > 0 {
		t.Errorf("the stats count %+v", s)
	}
}

// The time limit of a body depends on its size. For envelopes it does not exceed
// transport.Silence.
func TestTimeForBodies(t *testing.T) {
	for _, c := range []struct {
		most time.Duration
		size int
		want time.Duration
	}{
		{time.Hour, 1 << 10, readTimeout},
		{time.Hour, 10 << 20, readTimeout + 10*perMiB},
		{transport.Silence, 10 << 20, transport.Silence},
	} {
		if got := NewBodies(c.most).allows(c.size); got != c.want {
			t.Errorf("%d bytes have %s; want %s", c.size, got, c.want)
		}
	}
}

func TestEnvelopesPathByHand(t *testing.T) {
	b := start(t)
	for _, tt := range []struct {
		method, body string
		status       int
		want         string
	}{
		{http.MethodPost, `{"from":"x","envelopes":[{"req":"9","remaining":"1000000000","read":{"key":"aw=="}}]}`, 200, `{"delivered":1}`},
		{http.MethodPost, `{"from":"x","envelopes":[{"remaining":5}]}`, 200, `{"delivered":0,"unknown":1}`},
		{http.MethodPost, `{"from":"x","envelopes":[{"remaining":5,"applied":{}},{}]}`, 400, `envelope 2 of 2 from x: the remaining time is 0 ns`},
		{http.MethodPost, `hello`, 400, `{"delivered":0,"error":"invalid message`},
		{http.MethodGet, ``, 405, `use POST`},
	} {
		if status, got := request(t, tt.method, b.Addr, []byte(tt.body)); status != tt.status || !strings.Contains(string(got), tt.want) {
			t.Errorf("%s %s: status %d: %s", tt.method, tt.body, status, got)
		}
	}
	if e := receive(t, "the read", b.delivered); e.From != "x" || e.Req != 9 {
		t.Errorf("the envelope %+v arrives", e)
	}
}

// The handlers need the pause count that ConnContext stores.
func TestConnContextIsRequired(t *testing.T) {
	b := start(t)
	w := httptest.NewRecorder()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, EnvelopesPath, strings.NewReader(`{"from":"x"}`))
	b.server.Routes()[EnvelopesPath].ServeHTTP(w, r)
	if w.Code != http.StatusServiceUnavailable {
		t.Errorf("status %d: %s", w.Code, w.Body)
	}
	b.Close()
	w = httptest.NewRecorder()
	r = r.WithContext(b.server.ConnContext(context.Background(), nil))
	b.server.Routes()[EnvelopesPath].ServeHTTP(w, r)
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "this node is stopping") {
		t.Errorf("a closed server answers with %d: %s", w.Code, w.Body)
	}
}

// FuzzHello checks that an accepted hello has a valid node ID.
func FuzzHello(f *testing.F) {
	requireCorpus(f)
	f.Fuzz(func(t *testing.T, body []byte) {
		if _, err := checkHello(&http.Response{StatusCode: http.StatusOK}, body); err != nil {
			return
		}
		var hello Hello
		if err := json.Unmarshal(body, &hello); err != nil || hello.Node == "" || hello.Protocol < protocol {
			t.Errorf("%q is accepted as %+v: %v", body, hello, err)
		}
	})
}

// FuzzFailure checks that only a response with status 200 counts as a success.
func FuzzFailure(f *testing.F) {
	requireCorpus(f)
	f.Fuzz(func(t *testing.T, status int, body []byte) {
		if _, err := checkReply(status, body); (err == nil) != (status == http.StatusOK) {
			t.Errorf("status %d with %q is %v", status, body, err)
		}
	})
}

// Bodies share a memory limit. A request above it is refused and can be repeated.
func TestBodiesAreBounded(t *testing.T) {
	h := start(t).server
	if !h.bodies.bytes.TryAcquire(maxBodies) {
		t.Fatal("the budget is in use at the start")
	}
	ask := func() *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		h.Routes()[EnvelopesPath].ServeHTTP(w, httptest.NewRequestWithContext(h.ConnContext(t.Context(), nil), http.MethodPost, EnvelopesPath, strings.NewReader(`{"from":"x"}`)))
		return w
	}
	if w := ask(); w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" {
		t.Errorf("without memory for a body: status %d: %s", w.Code, w.Body)
	}
	h.bodies.bytes.Release(maxBodies)
	for range 3 {
		if w := ask(); w.Code != http.StatusOK {
			t.Errorf("with memory for it: status %d: %s", w.Code, w.Body)
		}
	}
	if !h.bodies.bytes.TryAcquire(maxBodies) {
		t.Error("the memory of bodies is not released")
	}
}

// requireCorpus fails the fuzz test unless its corpus is committed.
func requireCorpus(f *testing.F) {
	f.Helper()
	if seeds, err := os.ReadDir("testdata/fuzz/" + f.Name()); err != nil || len(seeds) == 0 {
		f.Fatalf("no committed corpus: %v", err)
	}
}
