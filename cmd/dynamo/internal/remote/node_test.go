package remote

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// exitCode sends a put to a server with a fixed response, and returns the exit code.
func exitCode(t *testing.T, status int, body string) int {
	t.Helper()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		if _, err := io.WriteString(w, body); err != nil {
			t.Error(err)
		}
	}))
	defer srv.Close()
	n := Node{Addrs: []string{srv.Listener.Addr().String()}}
	_, err := n.Do(t.Context(), &nodehttp.Request{Method: http.MethodPut, Path: "/v1/kv/k", Body: []byte("v")})
	return cli.Report(io.Discard, err)
}

func TestExitCodesOfAnswers(t *testing.T) {
	answer := func(code, outcome string) string {
		return `{"error":{"code":"` + code + `","message":"m","outcome":"` + outcome + `"}}`
	}
	tests := []struct {
		status int
		body   string
		code   int
	}{
		{204, "", cli.ExitOK},
		{400, answer("invalid_request", "not_written"), cli.ExitUsage},
		{400, answer("invalid_context", "not_written"), cli.ExitUsage},
		{413, answer("too_large", "not_written"), cli.ExitUsage},
		{409, answer("too_many_siblings", "not_written"), cli.ExitNotDone},
		{503, answer("overloaded", "not_written"), cli.ExitNotDone},
		{503, answer("quorum", "not_written"), cli.ExitNotDone},
		{507, answer("storage_full", "not_written"), cli.ExitNotDone},
		{507, answer("storage_full", "unknown"), cli.ExitUnknown},
		{503, answer("quorum", "unknown"), cli.ExitUnknown},
		{503, answer("stale", ""), cli.ExitNotDone},
		{504, answer("timeout", "unknown"), cli.ExitUnknown},
		{404, answer("not_found", ""), cli.ExitNotFound},
		{404, "<html>", cli.ExitUnreachable},
		{502, `{"message":"bad gateway"}`, cli.ExitUnreachable},
	}
	for _, test := range tests {
		if code := exitCode(t, test.status, test.body); code != test.code {
			t.Errorf("%d %s: exit code %d, want %d", test.status, test.body, code, test.code)
		}
	}
}

// A write without an answer may have been stored.
func TestLostAnswer(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		panic(http.ErrAbortHandler) // closes the connection
	}))
	defer srv.Close()
	q := Node{Addrs: []string{strings.TrimPrefix(srv.URL, "http://")}}
	for method, want := range map[string]int{http.MethodPut: cli.ExitUnknown, http.MethodGet: cli.ExitUnreachable} {
		_, err := q.Do(t.Context(), &nodehttp.Request{Method: method, Path: "/v1/kv/k"})
		if cli.CodeOf(err) != want {
			t.Errorf("%s: %v, want the exit code %d", method, err, want)
		}
	}
}

// The largest possible sibling set can be read.
func TestVeryLargeAnswer(t *testing.T) {
	const size = 80 << 20
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		piece := make([]byte, 1<<20)
		for range size / len(piece) {
			if _, err := w.Write(piece); err != nil {
				t.Error(err)
			}
		}
	}))
	defer srv.Close()
	q := Node{Addrs: []string{strings.TrimPrefix(srv.URL, "http://")}}
	a, err := q.Do(t.Context(), &nodehttp.Request{Path: "/v1/kv/k"})
	if err != nil || len(a.Body) != size {
		t.Errorf("%d bytes of %d, %v", len(a.Body), size, err)
	}
}
