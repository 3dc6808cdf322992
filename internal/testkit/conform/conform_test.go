package conform

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A server and a client find each kind of fault, and no fault in what conforms.
func TestFaults(t *testing.T) {
	const (
		notFound = `{"error":{"code":"not_found","message":"","request_id":"r"}}`
		invalid  = `{"error":{"code":"invalid_request","message":"","request_id":"r"}}`
	)
	for _, test := range []struct {
		request, sent string
		status        int
		header, body  string
		want          string // in the fault
	}{
		{"POST /v1/counters/a/b?w=2", `{"add":1}`, 200, "Dynamo-Required: 2", `{"value":1}`, ""},
		{"GET /v1/kv/k", "", 404, "", notFound, ""},
		{"PUT /v1/kv/k?overwrite", "v", 204, "", "", ""},
		{"PUT /v1/kv/k?w=many&other", "v", 400, "", invalid, ""},
		{"GET /v1/new", "", 200, "", `{}`, "the operation is not described"},
		{"PUT /v1/status", "", 200, "", `{}`, "the operation is not described"},
		{"GET /v1/new", "", 404, "", `{}`, "missing property 'error'"},
		{"GET /v1/kv/k", "", 418, "", invalid, "the status is not declared"},
		{"HEAD /v1/kv/k", "", 418, "", "", "the status is not declared"},
		{"GET /v1/kv/k", "", 409, "", notFound, "the code not_found is not declared"},
		{"GET /v1/kv/k", "", 200, "", `{}`, `a body of the type "application/json" is not declared`},
		{"GET /v1/counters/k", "", 200, "", `{"value":"1"}`, "want integer"},
		{"GET /v1/counters/k", "", 200, "", `{}`, "missing property 'value'"},
		{"GET /v1/keys", "", 200, "", `{"keys":[{"key":"a","new":1}]}`, "'new' not allowed"},
		{"GET /v1/keys", "", 200, "", `{"keys":null}`, "want array"},
		{"PUT /v1/kv/k", "", 204, "Dynamo-New: 1", "", "the header Dynamo-New is not declared"},
		{"GET /v1/guarded/k", "", 304, "ETag: 7", "", "does not match pattern"},
		{"PUT /v1/kv/k?new=1", "", 204, "", "", "the query parameter new is not declared"},
		{"PUT /v1/kv/k?w=many", "", 204, "", "", "want integer"},
		{"PUT /v1/kv/", "", 204, "", "", "minLength"},
		{"POST /v1/replace?with=n2", "", 200, "", `{}`, "node is missing"},
		{"POST /v1/batch", `{"requests":[{"op":"new"}]}`, 200, "", `{"results":[` + invalid + `]}`, ""},
		{"POST /v1/batch", `{"requests":[{"op":"new"}]}`, 200, "", `{"results":[{}]}`, "must be one of"},
		{"POST /v1/sets/k", "", 200, "", `{}`, "the request has no body"},
		{"POST /v1/sets/k", `{"put":["a"]}`, 200, "", `{}`, "'put' not allowed"},
	} {
		var inServer, inClient Checker
		server := httptest.NewServer(inServer.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if name, value, ok := strings.Cut(test.header, ": "); ok {
				w.Header().Set(name, value)
			}
			w.Header().Set("Content-Type", jsonType)
			w.WriteHeader(test.status)
			_, _ = io.WriteString(w, test.body)
		})))
		method, target, _ := strings.Cut(test.request, " ")
		r := must(http.NewRequestWithContext(t.Context(), method, server.URL+target, strings.NewReader(test.sent)))
		answer, err := inClient.Transport(&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		must(io.ReadAll(answer.Body))
		_ = answer.Body.Close()
		server.Close()
		for _, c := range []*Checker{&inServer, &inClient} {
			checked, err := c.result()
			if checked != 1 || (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
				t.Errorf("%s with %d %s: %d checks found %v; want one that finds %q", test.request, test.status, test.body, checked, err, test.want)
			}
		}
	}
}

// All schemas compile, and accept their examples.
func TestExamplesConform(t *testing.T) {
	examples := 0
	check := func(name string, s schema) {
		s.compiled()
		for _, example := range s.examples {
			examples++
			if err := s.validate(example); err != nil {
				t.Errorf("the example %v of %s: %v", example, name, err)
			}
		}
	}
	for name, s := range described().schemas {
		check(name, s)
	}
	for path, methods := range Operations() {
		for _, o := range methods {
			for _, p := range o.Parameters {
				check(p.Name+" in "+path, p.Schema)
			}
		}
	}
	if examples == 0 {
		t.Error("there are no examples")
	}
}
