package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// table is a backend that keeps the latest value of each key. Each request takes a delay.
type table struct {
	fake
	values map[string]string
	delay  time.Duration
}

func (b *table) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	time.Sleep(b.delay)
	b.mu.Lock()
	defer b.mu.Unlock()
	key := q.Key.String()
	value, exists := b.values[key]
	switch {
	case key == "down":
		return clientop.Result{Code: contract.CodeQuorum, Outcome: clientop.Unknown, Acknowledged: 1, Required: 2}
	case q.Op == clientop.OpPut:
		b.values[key] = string(q.Value)
	case q.Op == clientop.OpDelete:
		delete(b.values, key)
	case !exists:
		return clientop.Result{Code: contract.CodeNotFound}
	}
	return found(siblings(value))
}

func batchOf(requests ...string) string { return `{"requests":[` + strings.Join(requests, ",") + `]}` }

// outcomesOf returns the value, or the code and the outcome, of each result of a batch.
func outcomesOf(t *testing.T, w *httptest.ResponseRecorder) (all []string) {
	t.Helper()
	wantStatus(t, w, http.StatusOK)
	var got batchResultsJSON
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	for _, r := range got.Results {
		switch {
		case r.Error != nil:
			all = append(all, strings.TrimSpace(r.Error.Code+" "+r.Error.Outcome))
		case len(r.Values) == 0:
			all = append(all, "ok")
		case r.Values[0].Value == nil:
			all = append(all, fmt.Sprintf("%x", r.Values[0].ValueBase64))
		default:
			all = append(all, *r.Values[0].Value)
		}
	}
	return all
}

// Each request has its own outcome, and those for the same key run in order.
func TestBatch(t *testing.T) {
	const refused = "invalid_request not_written"
	var requests, want []string
	for _, c := range [][2]string{
		{`{"op":"get","key":"a"}`, "not_found"},
		{`{"op":"put","key":"a","value":"milk","ttl":"1h"}`, "ok"},
		{`{"op":"get","key_base64":"YQ=="}`, "milk"},
		{`{"op":"put","key":"a","value_base64":"/wA=","overwrite":true}`, "ok"},
		{`{"op":"get","key":"a","latest":true}`, "ff00"},
		{`{"op":"put","key":"a","value":""}`, "ok"},
		{`{"op":"get","key":"a"}`, ""},
		{`{"op":"delete","key":"a","overwrite":true}`, "ok"},
		{`{"op":"get","key":"a"}`, "not_found"},
		{`{"op":"put","key":"down","value":"x"}`, "quorum unknown"},
		{`{"op":"put","key":"a","value":"` + strings.Repeat("x", testLimits.MaxValueBytes+1) + `"}`, "too_large not_written"},
		{`{"op":"put","key":"a","value":"x","context":"nonsense"}`, "invalid_context not_written"},
		{`{"op":"put","key":"a"}`, refused},
		{`{"op":"put","value":"x"}`, refused},
		{`{"op":"put","key":"a","key_base64":"YQ==","value":"x"}`, refused},
		{`{"op":"put","key":"a","value":"x","ttl":"90"}`, refused},
		{`{"op":"put","key":"a","value":"x","latest":true}`, refused},
		{`{"op":"put","key":"a","value":"x","seen":"x"}`, refused},
		{`{"op":"delete","key":"a"}`, refused},
		{`{"op":"delete","key":"a","overwrite":true,"ttl":"1h"}`, refused},
		{`{"op":"get","key":"a","context":"x"}`, "invalid_request"},
		{`{"op":"put","key":"a","value":"x","db":1}`, refused},
		{`{"op":"get","key":"a","db":1,"latest":true}`, "invalid_request"},
		{`{"op":"get","key":"a","db":99}`, "invalid_request"},
		{`{"op":"append","key":"a"}`, "invalid_request"},
	} {
		requests, want = append(requests, c[0]), append(want, c[1])
	}
	got := outcomesOf(t, callBackend(t, &table{values: map[string]string{}}, "POST", batchPath, "\uFEFF"+batchOf(requests...)))
	if !slices.Equal(got, want) {
		t.Errorf("the results are\n%q; want\n%q", got, want)
	}
}

// A batch that is malformed as a whole executes nothing.
func TestBatchRefused(t *testing.T) {
	const put = `{"op":"put","key":"a","value":"x"}`
	for _, c := range []struct{ query, body, says string }{
		{"", batchOf(put, `{"op":"get","key":"a","lates":true}`), `request 2: json: unknown field \"lates\"`},
		{"", batchOf(put, `{"op":"put","key":"a","value":7}`), "value has a number in a wrong place"},
		{"", batchOf(slices.Repeat([]string{put}, maxBatch+1)...), "more than 1000 requests"},
		{"", batchOf(put) + strings.Repeat(" ", maxBatchBytes), "split it"},
		{"", `{"requests":` + put + `}`, "requests is not a list"},
		{"", "[" + put + "]", "it must be JSON such as"},
		{"?overwrite", batchOf(put), "is unknown"},
	} {
		b := &table{values: map[string]string{}}
		w := callBackend(t, b, "POST", batchPath+c.query, c.body)
		if body := w.Body.String(); w.Code < http.StatusBadRequest || !strings.Contains(body, c.says) || !strings.Contains(body, "not_written") || len(b.values) > 0 {
			t.Errorf("%.80s: %d %s; want %q", c.body, w.Code, body, c.says)
		}
	}
	wantStatus(t, call(t, &fake{}, "POST", batchPath, batchOf(put), HeaderIdempotencyKey, "k"), http.StatusBadRequest)
}

func TestBatchAnswerIsLimited(t *testing.T) {
	long.Only(t)
	b := &table{values: map[string]string{"a": strings.Repeat("x", maxBatchBytes+1), "b": "small"}}
	s, w := newServer(b), httptest.NewRecorder()
	const get = `{"op":"get","key":"a"}`
	s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, batchPath, strings.NewReader(batchOf(get, get))))
	if got := outcomesOf(t, w); len(got[0]) != maxBatchBytes+1 || got[1] != "too_large" {
		t.Errorf("the results are %.20q", got)
	}
	if !s.bodies.bytes.Reserve(0, rules.MaxHeldBytes) {
		t.Error("the batch has kept memory")
	}
}

func TestBatchTimeIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &table{values: map[string]string{}, delay: batchTime + time.Second}
		const put = `{"op":"put","key":"a","value":"x"}`
		if got := outcomesOf(t, callBackend(t, b, "POST", batchPath, batchOf(put, put))); !slices.Equal(got, []string{"ok", "timeout not_written"}) {
			t.Errorf("the results are %q", got)
		}
	})
}

// rounds is a rules.Starter that notes how many requests each call of Process finds. It answers all but those for the key "slow".
type rounds struct {
	queued []func()
	sizes  []int
}

func (b *rounds) Start(ctx context.Context, q *clientop.Request, _ time.Duration, ready func()) func() clientop.Result {
	if string(q.Key.Bytes()) == "slow" {
		return func() clientop.Result {
			<-ctx.Done()
			return clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}
		}
	}
	b.queued = append(b.queued, ready)
	return func() clientop.Result { return found(siblings("v")) }
}

func (b *rounds) Process() {
	if len(b.queued) > 0 {
		b.sizes = append(b.sizes, len(b.queued))
	}
	for _, ready := range b.queued {
		ready()
	}
	b.queued = nil
}

// The requests of a batch reach the backend together. A slow key delays only its own later requests, until the client gives up.
func TestBatchStartsRequestsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slowPut = `{"op":"put","key":"slow","value":"x"}`
		requests, want := []string{slowPut, slowPut}, []string{"timeout unknown", "timeout not_written"}
		for i := range 2 * batchWindow {
			requests, want = append(requests, fmt.Sprintf(`{"op":"get","key":"k%d"}`, i)), append(want, "v")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		b, w := new(rounds), httptest.NewRecorder()
		s := newChecked(Options{Backend: &fake{}, Batches: b, Limits: testLimits, Logger: slog.New(slog.DiscardHandler)})
		s.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, batchPath, strings.NewReader(batchOf(requests...))))
		if got := outcomesOf(t, w); !slices.Equal(got, want) {
			t.Errorf("the results are %q", got)
		}
		if want := []int{batchWindow - 1, batchWindow - 1, 2}; !slices.Equal(b.sizes, want) {
			t.Errorf("the backend has got %v requests at a time, want %v", b.sizes, want)
		}
	})
}

func TestBatchChecksEachRight(t *testing.T) {
	body := batchOf(`{"op":"get","key":"cart/1"}`, `{"op":"get","key":"user/1"}`, `{"op":"put","key":"cart/2","value":"x"}`,
		`{"op":"put","key":"user/1","value":"x"}`, `{"op":"delete","key":"user/1","overwrite":true}`)
	r, w := httptest.NewRequestWithContext(t.Context(), http.MethodPost, batchPath, strings.NewReader(body)), httptest.NewRecorder()
	r.SetBasicAuth("ann", "the secret")
	guarded(t, &fake{result: found(siblings("v"))}).ServeHTTP(w, r)
	if got := outcomesOf(t, w); !slices.Equal(got, []string{"v", "forbidden", "ok", "forbidden not_written", "forbidden not_written"}) {
		t.Errorf("the results are %q", got)
	}
}

func TestBatchReadsGuardedKeys(t *testing.T) {
	f := &fake{result: clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{Type: types.Value, Data: []byte("v"), Version: 7}}}
	body := batchOf(`{"op":"get","key":"a","db":2}`, `{"op":"get","key":"a","db":1}`)
	r, w := httptest.NewRequestWithContext(t.Context(), http.MethodPost, batchPath+"?r=1", strings.NewReader(body)), httptest.NewRecorder()
	r.SetBasicAuth("cache", "the secret") // may read only the databases 0 and 2
	guarded(t, f).ServeHTTP(w, r)
	if got := outcomesOf(t, w); !slices.Equal(got, []string{"v", "forbidden"}) || !strings.Contains(w.Body.String(), `"version":"7"`) {
		t.Errorf("the answer is %s", w.Body)
	}
	if database, _ := rules.DatabaseOf(2); f.asked.Op != clientop.OpGuardedGet || f.asked.Database() != database {
		t.Errorf("the backend has got %v in %v", f.asked.Op, f.asked.Database())
	}
	f.result.Guarded.Type = types.Set
	if got := outcomesOf(t, call(t, f, "POST", batchPath, batchOf(`{"op":"get","key":"a","db":0}`))); got[0] != "wrong_type" {
		t.Errorf("the result for a set is %q", got)
	}
}
