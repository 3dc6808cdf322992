package keys

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// failureOf runs a command against a server, and returns its exit code and its errors.
func failureOf(t *testing.T, line string, server http.HandlerFunc) (code int, stderr string) {
	t.Helper()
	srv := httptest.NewServer(server)
	defer srv.Close()
	var errs bytes.Buffer
	cmd := newRoot()
	cmd.SetArgs(append(strings.Fields(line), "--addr", srv.URL))
	code = cli.Report(&errs, cmd.ExecuteContext(t.Context()))
	return code, errs.String()
}

// refusing returns a server that answers each request with an error.
func refusing(status int, code, message, outcome string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = fmt.Fprintf(w, `{"error":{"code":%q,"message":%q,"outcome":%q}}`, code, message, outcome)
	}
}

// An addition that may have counted must not be repeated blindly, unlike an operator's POST.
func TestUnknownAddition(t *testing.T) {
	for name, c := range map[string]struct {
		server http.HandlerFunc
		code   int
	}{
		"no answer":   {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, cli.ExitUnknown},
		"unknown":     {refusing(http.StatusGatewayTimeout, "timeout", "too slow", "unknown"), cli.ExitUnknown},
		"not written": {refusing(http.StatusGatewayTimeout, "timeout", "too slow", "not_written"), cli.ExitNotDone},
	} {
		code, errs := failureOf(t, "counter add k", c.server)
		if code != c.code || strings.Contains(errs, "Repeat the command") || strings.Contains(errs, "may count twice") != (code == cli.ExitUnknown) {
			t.Errorf("%s: exit code %d: %s", name, code, errs)
		}
	}
}
