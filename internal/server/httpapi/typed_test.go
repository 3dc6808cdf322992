package httpapi

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// keeper is a backend with one key, which it changes as a replica does.
type keeper struct {
	fake
	set version.Siblings
}

func (k *keeper) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	k.fake.Do(ctx, q, timeout)
	r := clientop.Result{Code: contract.CodeOK, Acknowledged: 2, Required: 2, Outcome: clientop.Written}
	if q.Op == clientop.OpUpdate {
		var done types.Result
		if done, r.Code = q.Update.Apply(k.set, types.Stamp{Actor: actorOf("n1"), Wall: 1}); r.Code != contract.CodeOK {
			r.Outcome = clientop.NotWritten
			return r
		}
		k.set, r.Number = done.Set, done.Number
	}
	r.Set, r.Context = k.set, k.set.Clock
	return r
}

func TestTypedRoutes(t *testing.T) {
	for typ, steps := range map[string][][3]string{ // method and body, status, answer
		"counters": {
			{"GET", "404", `"code":"not_found"`},
			{"POST", "200", `{"value":1}`},
			{`POST {"add":41}`, "200", `{"value":42}`},
			{`POST {"add":-2}`, "200", `{"value":40}`},
			{"GET", "200", `{"value":40}`},
			{`POST {"add":9223372036854775807}`, "409", `"code":"not_a_number"`},
			{`POST {"add":1.5}`, "400", `add has a number 1.5 in a wrong place`},
			{`POST {"ad":1}`, "400", `it must be JSON such as {\"add\":1}`},
			{`POST {"add":1}{}`, "400", `something follows the JSON object`},
			{`POST {}`, "400", `0 changes`},
			{`PUT 5`, "405", `use GET, HEAD, POST, DELETE`},
		},
		"sets": {
			{`POST {"add":["a","b","a"],"add_base64":["/w=="]}`, "200", `{"changed":3}`},
			{`POST {"add":["c"],"remove":["b","x"]}`, "200", `{"changed":2}`},
			{"GET", "200", `{"members":["a","c"],"members_base64":["/w=="]}`},
			{`POST {"remove_base64":["/w=="]}`, "200", `{"changed":1}`},
			{"GET", "200", `{"members":["a","c"]}`},
			{`POST {"add":["a"],"remove":["a"]}`, "400", `\"a\" has two changes`},
			{"POST {\"add\":[\"\xff\"]}", "400", `the body is not UTF-8`},
			{"POST", "400", `it must be JSON such as {\"add\":[\"a\"],`},
		},
		"maps": {
			{`POST {"put":{"name":"Ada","old":"1"}}`, "200", `{"changed":2}`},
			{`POST {"add":{"visits":2}}`, "200", `{"value":2}`},
			{`POST {"put":{"name":"Bob"},"add":{"visits":1},"remove":["old"],"put_base64":{"/w==":"/g=="}}`, "200", `{}`},
			{"GET", "200", `{"fields":{"name":"Bob","visits":"3"},"fields_base64":{"/w==":"/g=="}}`},
			{`POST {"add_base64":{"dmlzaXRz":1}}`, "200", `{"value":4}`},
			{`POST {"add":{"name":1}}`, "409", `"outcome":"not_written"`},
			{`POST {"put":{"a":"1"},"put_base64":{"YQ==":""}}`, "400", `\"a\" has two changes`},
			{`POST {"put":{"n":5}}`, "400", `has a number in a wrong place`}, // "put" or "put.n", depending on the Go version
			{`POST {"add_base64":{"a":1}}`, "400", `the field \"a\" is not in base64`},
		},
	} {
		k := &keeper{}
		for _, step := range steps {
			method, body, _ := strings.Cut(step[0], " ")
			w := callBackend(t, k, method, "/v1/"+typ+"/k", body)
			if got := itoa(int64(w.Code)); got != step[1] || !strings.Contains(w.Body.String(), step[2]) {
				t.Errorf("%s: %s: %s %s; want %s %s", typ, step[0], got, w.Body, step[1], step[2])
			}
		}
		for _, other := range []string{"counters", "sets", "maps"} {
			if w := callBackend(t, k, "GET", "/v1/"+other+"/k", ""); other != typ && !strings.Contains(w.Body.String(), `"code":"wrong_type"`) {
				t.Errorf("%s as %s: %d %s", typ, other, w.Code, w.Body)
			}
		}
	}
}

// These requests have the same parameters and headers as those at /v1/kv/.
func TestTypedRequests(t *testing.T) {
	k := &keeper{}
	w := callBackend(t, k, "POST", "/v1/sets/a%2Fb?w=3&quorum=strict&timeout=5s", `{"add":["x"]}`, HeaderIdempotencyKey, "once")
	wantStatus(t, w, http.StatusOK)
	id, err := version.WriteIDFrom("once")
	if err != nil {
		t.Fatal(err)
	}
	want := clientop.Options{W: 3, Quorum: clientop.QuorumStrict, WriteID: id, Repeat: clientop.RepeatNamed}
	if k.asked.Key.String() != "a/b" || k.asked.Options != want || k.timeout != 5*time.Second {
		t.Errorf("the backend got %+v, with the timeout %v", k.asked, k.timeout)
	}
	seen := token("a/b", k.set.Clock)
	if got := w.Header().Get(HeaderContext); got != seen || w.Header().Get(HeaderQuorum) != "replicas=2; hinted=0; required=2" {
		t.Errorf("the answer has the headers %v", w.Header())
	}
	wantStatus(t, callBackend(t, k, "GET", "/v1/sets/a/b?r=1", "", HeaderSeen, seen), http.StatusOK)
	if want := (clientop.Options{R: 1, Typed: true}); k.asked.Options != want || !k.asked.HasContext {
		t.Errorf("the backend got %+v", k.asked)
	}
	wantStatus(t, callBackend(t, k, "DELETE", "/v1/sets/a/b", ""), http.StatusNoContent)
	if !k.asked.Options.Overwrite {
		t.Errorf("the backend got %+v", k.asked)
	}
	wantStatus(t, callBackend(t, k, "DELETE", "/v1/sets/a/b", "", HeaderContext, seen), http.StatusNoContent)
	if k.asked.Options.Overwrite || !k.asked.HasContext {
		t.Errorf("the backend got %+v", k.asked)
	}
	for query, says := range map[string]string{
		"latest": "only allowed for reads", "overwrite": "needs no context and no overwrite", "w=9": "between 1 and 3", "x=1": "unknown",
	} {
		w := callBackend(t, k, "POST", "/v1/sets/k?"+query, `{"add":["x"]}`)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), says) {
			t.Errorf("%s: %d %s; want %q", query, w.Code, w.Body, says)
		}
	}
	// A web page could send this request without asking first.
	w = callBackend(t, k, "POST", "/v1/sets/k", `{"add":["x"]}`, "Sec-Fetch-Site", "cross-site")
	if wantStatus(t, w, http.StatusBadRequest); !strings.Contains(w.Body.String(), "web pages") {
		t.Error(w.Body)
	}
	wantStatus(t, callBackend(t, k, "POST", "/v1/sets/k", strings.Repeat(" ", testLimits.MaxValueBytes+1)), http.StatusRequestEntityTooLarge)
	k.refuses = contract.CodeOverloaded
	wantStatus(t, callBackend(t, k, "POST", "/v1/sets/k", "{"), http.StatusServiceUnavailable)
}

// A client can decline the context of counters, sets and maps, but not that of values, whose writes need it.
func TestDeclineContext(t *testing.T) {
	for typ, change := range map[string]string{"counters": `{"add":1}`, "sets": `{"add":["x"]}`, "maps": `{"add":{"x":1}}`} {
		k, path := &keeper{}, "/v1/"+typ+"/k?"
		for _, q := range [][3]string{
			{"POST", path, change}, {"GET", path}, {"GET", path + "row=a&"}, {"GET", "/v1/ttl/k?"}, {"DELETE", "/v1/ttl/k?"}, {"DELETE", path},
		} {
			for query, want := range map[string]bool{"r=2": true, "context=true": true, "context=false": false} {
				w := callBackend(t, k, q[0], q[1]+query, q[2])
				_, got := w.Header()[HeaderContext]
				if w.Code > http.StatusNoContent || got != want || w.Header().Get(HeaderQuorum) == "" {
					t.Errorf("%s %s%s: %d with the headers %v", q[0], q[1], query, w.Code, w.Header())
				}
			}
		}
	}
	for _, target := range []string{"/v1/sets/k?context=maybe", "/v1/kv/k?context=false"} {
		wantStatus(t, callBackend(t, &keeper{}, "GET", target, ""), http.StatusBadRequest)
	}
}
