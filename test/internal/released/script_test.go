package released

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// TestParseScript checks the marks and comments of a script, and that mistakes are errors.
func TestParseScript(t *testing.T) {
	const script = "# A comment.\n\nGET a\n~ GET a # again\n\tfield\n\n= other\n\nGET a\n"
	steps, err := parseScript(script, []string{"usual", "other"})
	want := []step{
		{name: "GET a", state: "usual", text: "GET a", first: true},
		{name: "GET a (again)", state: "usual", mark: '~', text: "GET a", fields: []string{"field"}},
		{name: "GET a", state: "other", text: "GET a", first: true},
	}
	if got, want := fmt.Sprint(steps), fmt.Sprint(want); got != want || err != nil {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
	for script, want := range map[string]string{"GET a\nGET a\n": "GET a occurs twice", "= none\n": "the state \"none\" is unknown"} {
		if _, err := parseScript(script, []string{"usual"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", script, err, want)
		}
	}
}

// TestHTTPGaps checks that a new route, method or parameter needs a request in the script.
func TestHTTPGaps(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/nowhere":
			_, _ = fmt.Fprint(w, "use /a/{key}, /b"+strings.Repeat(", /b", 20))
		case r.Method == http.MethodPatch:
			w.Header().Set("Allow", "GET, HEAD, PUT")
			w.WriteHeader(http.StatusMethodNotAllowed)
		default:
			http.Error(w, "the parameter is unknown; it must be r, w or timeout", http.StatusBadRequest)
		}
	}))
	defer node.Close()
	addr := strings.TrimPrefix(node.URL, "http://")
	request := func(method, path string) httpRequest { return httpRequest{method: method, path: path} }
	all := []httpRequest{request("GET", "/a/1?r=1"), request("PUT", "/a/2?w"), request("GET", "/b?timeout=1s"), request("PUT", "/b")}
	if err := httpGaps(t.Context(), testclient.At(addr), all); err != nil {
		t.Errorf("nothing is missing, but: %v", err)
	}
	for i, want := range []string{"no GET /a/{key}", "no PUT /a/{key}", "no request with timeout", "no PUT /b"} {
		without := append(all[:i:i], all[i+1:]...)
		if err := httpGaps(t.Context(), testclient.At(addr), without); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("without %v: %v, want %s", all[i], err, want)
		}
	}
}
