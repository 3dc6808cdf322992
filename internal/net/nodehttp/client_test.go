package nodehttp

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// serve starts a server and returns its address.
func serve(t *testing.T, h http.HandlerFunc) string {
	t.Helper()
	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)
	return srv.Listener.Addr().String()
}

func TestKeysAsPaths(t *testing.T) {
	addr := serve(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.RequestURI) })
	for key, want := range map[string]string{
		"cart": "cart", "a/b": "a%2Fb", "../..": "..%2F..", "..": "..", "a b?c#d": "a%20b%3Fc%23d",
		"\x00\xff": "%00%FF", "100%": "100%25", "//": "%2F%2F", "a+b;c=d&e": "a+b%3Bc=d&e",
	} {
		a, err := New(Options{}).Do(t.Context(), &Request{Addr: addr, Path: "/v1/kv/", Key: key, Query: "r=1"}, 100)
		if want = "/v1/kv/" + want + "?r=1"; err != nil || string(a.Body) != want {
			t.Errorf("the key %q is sent to %s, %v; want %s", key, a.Body, err, want)
		}
	}
}

func TestAnswers(t *testing.T) {
	addr := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/", http.StatusFound)
		case "/lost":
			panic(http.ErrAbortHandler)
		default:
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, `{"error":{"code":"quorum","message":"m","outcome":"unknown"}}`)
		}
	})
	do := func(path string, limit int64) (Answer, error) {
		return New(Options{}).Do(t.Context(), &Request{Addr: addr, Path: path}, limit)
	}
	if a, err := do("/", 100); err != nil || a.Status != 503 || a.Failure() != (Failure{Code: "quorum", Message: "m", Outcome: "unknown"}) {
		t.Errorf("an error of a node: %+v, %v", a, err)
	}
	if a, err := do("/moved", 100); err != nil || a.Status != http.StatusFound || a.Failure() != (Failure{}) {
		t.Errorf("a redirect: %+v, %v", a, err)
	}
	if _, err := do("/", 10); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a large answer: %v", err)
	}
	if _, err := do("/lost", 100); !errors.Is(err, io.EOF) || strings.Contains(err.Error(), "lost") || DialError(err) != nil {
		t.Errorf("a lost answer: %v", err)
	}
}

// A secret goes only to this machine, unless the connection has TLS.
func TestSecret(t *testing.T) {
	refused := errors.New("refused")
	ann := credentials.Credentials{Name: "ann", Secret: "secret"}
	addr := serve(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Header.Get("Authorization")) })
	if a, err := New(Options{User: ann}).Do(t.Context(), &Request{Addr: addr}, 100); err != nil || string(a.Body) != ann.Authorization() {
		t.Errorf("the node gets %q, %v", a.Body, err)
	}
	c := New(Options{User: ann, Dial: func(context.Context, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: refused}
	}})
	if _, err := c.Do(t.Context(), &Request{Addr: "node.example:1"}, 100); !errors.As(err, &InvalidError{}) {
		t.Errorf("another machine: %v", err)
	}
	if _, err := c.Do(t.Context(), &Request{Addr: addr}, 100); !errors.Is(DialError(err), refused) {
		t.Errorf("a refused connection: %v", err)
	}
}

func TestAddresses(t *testing.T) {
	dialled := errors.New("dialled")
	c := New(Options{Dial: func(_ context.Context, addr string) (net.Conn, error) { return nil, fmt.Errorf("%w %s", dialled, addr) }})
	for _, addr := range []string{"node:1", "[::1]:1", "[fe80::1%eth0]:1"} {
		if _, err := c.Do(t.Context(), &Request{Addr: addr}, 100); !errors.Is(err, dialled) || !strings.HasSuffix(err.Error(), " "+addr) {
			t.Errorf("%s: %v", addr, err)
		}
	}
	if _, err := c.Do(t.Context(), &Request{Addr: "a b:1"}, 100); !errors.As(err, &InvalidError{}) {
		t.Errorf("a malformed address: %v", err)
	}
}

// A slow request or answer is no silence, however long it takes.
func TestSilence(t *testing.T) {
	const silence, piece = time.Minute, 32 << 10
	for name, test := range map[string]struct {
		answer []string
		err    error
	}{
		"slow":           {[]string{"HTTP/1.1 200 OK\r\n", "Content-Length: 2\r\n\r\n", "a", "b"}, nil},
		"no answer":      {nil, silenceError(silence)},
		"half an answer": {[]string{"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\na"}, silenceError(silence)},
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			go func() {
				r, err := http.ReadRequest(bufio.NewReader(far))
				for err == nil {
					time.Sleep(silence / 3)
					_, err = io.CopyN(io.Discard, r.Body, piece)
				}
				for _, part := range test.answer {
					time.Sleep(silence / 3)
					_, _ = io.WriteString(far, part)
				}
			}()
			c := New(Options{Silence: silence, Dial: func(context.Context, string) (net.Conn, error) { return near, nil }})
			_, err := c.Do(t.Context(), &Request{Method: http.MethodPut, Addr: "node:1", Body: make([]byte, 8*piece)}, 100)
			if (err == nil) != (test.err == nil) || err != nil && err.Error() != test.err.Error() {
				t.Errorf("%s: the error is %v, want %v", name, err, test.err)
			}
		})
	}
}
