package keys

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// newRoot returns a program with the commands of this package.
func newRoot() *cobra.Command {
	root := &cobra.Command{Use: "dynamo", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(Commands()...)
	return root
}

// An interrupt ends a put that waits for its value. Nothing is stored.
func TestPutIsInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	in, typing := io.Pipe()
	defer func() { _ = typing.Close() }()
	cmd := newRoot()
	cmd.SetArgs([]string{"put", "key"})
	cmd.SetIn(in)
	cancel()
	err := cmd.ExecuteContext(ctx)
	if e, ok := errors.AsType[*cli.Error](err); !ok || e.Code != cli.ExitNotDone || !strings.Contains(e.Error(), "nothing was stored") {
		t.Errorf("the put ends with %v", err)
	}
}

// The flags that are set become the parameters and headers of the request.
func TestRequests(t *testing.T) {
	for line, want := range map[string]string{
		"put a/b v": "PUT /v1/kv/a%2Fb?overwrite=true",
		"put k v --context= --w 2 --ttl 7d --expires 5": "PUT /v1/kv/k?expires=5&ttl=7d&w=2",
		"delete k --quorum strict --timeout 1m":         "DELETE /v1/kv/k?overwrite=true&quorum=strict&timeout=1m0s",
		"get k --r 1 --repair blocking":                 "GET /v1/kv/k?r=1&repair=blocking",
		"get k --latest=false":                          "GET /v1/kv/k",
		"get k --seen c --request-id r --traceparent t": "GET /v1/kv/k c r t",
		"put k v --r 1 --idempotency-key i":             "PUT /v1/kv/k?overwrite=true&r=1 i",
		"counter add k --w 3 --quorum each --ttl 1h":    "POST /v1/counters/k?quorum=each&ttl=1h&w=3",
		"map get k --r 1 --seen c --repair blocking":    "GET /v1/maps/k?r=1&repair=blocking c",
		"ttl set k 7d --w 1 --idempotency-key i":        "PUT /v1/ttl/k?ttl=7d&w=1 i",
		"ttl get k --guarded":                           "GET /v1/ttl/k?db=1",
		"explain k --json --timeout 1s":                 "GET /v1/explain/k?timeout=1s",
	} {
		got := make(chan string, 1)
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			sent := []string{r.Method, r.RequestURI}
			for _, name := range []string{"Dynamo-Seen", "Idempotency-Key", "Dynamo-Request-Id", "Traceparent"} {
				sent = append(sent, r.Header[name]...)
			}
			got <- strings.Join(sent, " ")
			_, _ = io.WriteString(w, "{}")
		}))
		cmd := newRoot()
		cmd.SetArgs(append(strings.Fields(line), "--addr", srv.URL))
		cmd.SetOut(io.Discard)
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			t.Errorf("%s: %v", line, err)
		} else if sent := <-got; sent != want {
			t.Errorf("%s sends %s, want %s", line, sent, want)
		}
		srv.Close()
	}
}
