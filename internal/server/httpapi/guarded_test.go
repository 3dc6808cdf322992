package httpapi

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// bigVersion cannot be a number in JavaScript.
const bigVersion, bigETag = 1<<62 + 1, `"4611686018427387905"`

func withGuardedValue(code contract.Code, typ types.Type) *fake {
	v := &clientop.GuardedValue{Type: typ}
	if typ != types.None {
		v.Data, v.Version, v.Expires = []byte("ann"), bigVersion, time.Date(2100, 1, 31, 0, 0, 0, 0, time.UTC).UnixNano()
	}
	return &fake{result: clientop.Result{Code: code, Guarded: v}}
}

func TestGetGuardedKey(t *testing.T) {
	f := withGuardedValue(contract.CodeOK, types.Value)
	w := call(t, f, http.MethodGet, "/v1/guarded/a%2Fb?db=15&timeout=1s", "")
	wantStatus(t, w, http.StatusOK)
	if h := w.Header(); w.Body.String() != "ann" || h.Get("ETag") != bigETag || h.Get(HeaderExpires) != "2100-01-31T00:00:00Z" {
		t.Errorf("%s with %v", w.Body, h)
	}
	if q := f.asked; q.Op != clientop.OpGuardedGet || q.Key.String() != "a/b" || q.Guarded.Database != 15 || f.timeout != time.Second {
		t.Errorf("the backend got %+v", q)
	}
	for status, header := range map[int][]string{
		http.StatusNotModified: {"If-None-Match", bigETag}, http.StatusOK: {"If-None-Match", `"1"`}, http.StatusPreconditionFailed: {"If-Match", `"1"`},
	} {
		wantStatus(t, call(t, f, http.MethodGet, "/v1/guarded/k", "", header...), status)
	}
	wantStatus(t, call(t, withGuardedValue(contract.CodeNotFound, types.None), http.MethodGet, "/v1/guarded/k", ""), http.StatusNotFound)
	wantStatus(t, call(t, withGuardedValue(contract.CodeOK, types.Map), http.MethodGet, "/v1/guarded/k", ""), http.StatusConflict)
}

func TestConditionsOfGuardedWrites(t *testing.T) {
	for header, want := range map[[2]string]clientop.GuardedWrite{
		{"Accept", "*/*"}:      {If: clientop.Always},
		{"If-None-Match", "*"}: {If: clientop.IfMissing},
		{"If-Match", "*"}:      {If: clientop.IfExists},
		{"If-Match", bigETag}:  {If: clientop.IfVersion, Version: bigVersion},
		{"If-Match", " 42"}:    {If: clientop.IfVersion, Version: 42},
		{"If-Match", `W/"42"`}: {If: clientop.IfVersion, Version: 42},
		{"If-Match", `"0"`}:    {If: clientop.IfMissing},
	} {
		for method, typ := range map[string]types.Type{http.MethodPut: types.Value, http.MethodDelete: types.None} {
			f := withGuardedValue(contract.CodeOK, types.Value)
			w := call(t, f, method, "/v1/guarded/k", "", header[:]...)
			wantStatus(t, w, http.StatusNoContent)
			got := f.asked.Guarded
			if got.Database != 1 || got.Write.If != want.If || got.Write.Version != want.Version || got.Write.Value.Type != typ || w.Header().Get("ETag") != bigETag {
				t.Errorf("%s with %q: the backend got %+v, and the answer has %v", method, header, got, w.Header())
			}
		}
	}
}

func TestGuardedValueExpires(t *testing.T) {
	f, before := withGuardedValue(contract.CodeOK, types.Value), time.Now()
	wantStatus(t, call(t, f, http.MethodPut, "/v1/guarded/k?ttl=1h", "ann"), http.StatusNoContent)
	v := f.asked.Guarded.Write.Value
	if from := time.Unix(0, v.Expires).Add(-time.Hour); string(v.Data) != "ann" || from.Before(before) || from.After(time.Now()) {
		t.Errorf("the backend got %+v", v)
	}
	// The write may keep the expiry of a version that has just expired. Then it is the condition that fails.
	wantStatus(t, call(t, f, http.MethodPut, "/v1/guarded/k?expires=5", "ann", "If-Match", "42"), http.StatusNoContent)
}

// The answer to a lost write has the present version, and never the value.
func TestLostGuardedWrite(t *testing.T) {
	for typ, want := range map[types.Type]struct {
		version uint64
		tag     string
	}{types.Value: {bigVersion, bigETag}, types.None: {}} {
		w := call(t, withGuardedValue(contract.CodeConditionFailed, typ), http.MethodPut, "/v1/guarded/k", "bob", "If-Match", "42")
		wantStatus(t, w, http.StatusPreconditionFailed)
		a := nodehttp.Answer{Body: w.Body.Bytes()}
		if f := a.Failure(); f.Code != "condition_failed" || f.Outcome != "not_written" || f.Version != want.version || w.Header().Get("ETag") != want.tag ||
			!strings.Contains(w.Body.String(), `"version":"`) || strings.Contains(w.Body.String(), "ann") {
			t.Errorf("%s with %v", w.Body, w.Header())
		}
	}
}

func TestResentGuardedWriteIsNotExecuted(t *testing.T) {
	for _, method := range []string{http.MethodPost, http.MethodPut, http.MethodDelete} {
		f := withGuardedValue(contract.CodeOK, types.Value)
		s := newServer(f)
		s.Origins = []string{shop}
		executes := func(id string) (bool, nodehttp.Answer) {
			f.asked = nil
			w := fromPage(t, s, shop, method, "/v1/guarded/k", HeaderRequestID, id)
			return f.asked != nil, nodehttp.Answer{Body: w.Body.Bytes()}
		}
		for _, id := range []string{"once-1", "once-2", "trace", "trace"} {
			if ok, a := executes(id); !ok {
				t.Errorf("%s with the ID %s is not executed: %s", method, id, a.Body)
			}
		}
		if ok, a := executes("once-1"); ok || a.Failure().Outcome != "unknown" {
			t.Errorf("%s is executed again (%v), or gets the answer %s", method, ok, a.Body)
		}
	}
}

func TestRefusedGuardedRequests(t *testing.T) {
	for text, c := range map[string]struct {
		request string
		headers []string
	}{
		`If-Match is \"\"`:                      {"PUT /k", []string{"If-Match", ""}},
		"up to 100 versions":                    {"PUT /k", []string{"If-Match", strings.Repeat(`"1", `, maxETags+1)}},
		`is \"1,*\"`:                            {"PUT /k", []string{"If-Match", "1", "If-Match", "*"}},
		`is \"\\\"\\\"\"`:                       {"PUT /k", []string{"If-Match", `""`}},
		"9223372036854775808":                   {"PUT /k", []string{"If-Match", "9223372036854775808"}},
		"use one of them":                       {"DELETE /k", []string{"If-Match", "1", "If-None-Match", "*"}},
		"of a write must be *":                  {"PUT /k", []string{"If-None-Match", `"1"`}},
		"Dynamo-Context header does not apply":  {"PUT /k", []string{HeaderContext, "x"}},
		"Idempotency-Key header does not apply": {"PUT /k", []string{HeaderIdempotencyKey, "x"}},
		"Content-Range header is not supported": {"PUT /k", []string{"Content-Range", "bytes 0-1/5"}},
		"w does not apply":                      {"PUT /k?w=1", nil},
		"quorum does not apply":                 {"GET ?quorum=strict", nil},
		"only allowed for puts":                 {"DELETE /k?ttl=1s", nil},
		"which is in the past":                  {"PUT /k?expires=5", nil},
		"the database is 17":                    {"GET /k?db=17", nil},
		"the database is 257":                   {"GET ?db=257", nil},
		`db is \"one\"`:                         {"GET /k?db=one", nil},
		"the key is empty":                      {"GET /", nil},
		`the query parameter \"database\"`:      {"GET /k?database=2", nil},
	} {
		f := new(fake)
		method, rest, _ := strings.Cut(c.request, " ")
		w := call(t, f, method, guardedPath+rest, "", c.headers...)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), text) || f.asked != nil {
			t.Errorf("%s: status %d, %s; want %s", c.request, w.Code, w.Body, text)
		}
	}
	w := call(t, new(fake), http.MethodPut, "/v1/guarded/k", strings.Repeat("v", clientop.SmallGuardedBytes+1))
	wantStatus(t, w, http.StatusRequestEntityTooLarge)
}

func TestPagesUseConditions(t *testing.T) {
	s := newServer(withGuardedValue(contract.CodeOK, types.Value))
	s.Origins = []string{shop}
	asked := fromPage(t, s, shop, http.MethodOptions, "/v1/guarded/k", "Access-Control-Request-Method", "PUT").Header().Get("Access-Control-Allow-Headers")
	shown := fromPage(t, s, shop, http.MethodGet, "/v1/guarded/k").Header().Get("Access-Control-Expose-Headers")
	if !strings.Contains(asked, "If-Match") || !strings.Contains(asked, "If-None-Match") || !strings.Contains(shown, "ETag") {
		t.Errorf("a page may send %s, and read %s", asked, shown)
	}
}
