package httpapi

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// numbered returns the headers of an attempt at a write, and some more.
func numbered(w version.WriteID, attempt string, more ...string) []string {
	return append([]string{HeaderIdempotencyKey, w.String(), HeaderAttempt, attempt, HeaderBeginBy, "4102444800000"}, more...)
}

func acknowledging() *fake {
	return &fake{result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Context: version.DotClock(dot(1))}}
}

func TestOverwriteRemovesWritesOfReceipts(t *testing.T) {
	f, retried, failed := acknowledging(), version.WriteID{1}, version.WriteID{2}
	w := call(t, f, http.MethodPut, "/v1/kv/k", "x", numbered(retried, "2")...)
	wantStatus(t, w, http.StatusNoContent)
	if o := f.asked.Options; o.Attempt != 2 || o.Repeat != clientop.RepeatUnanswered || w.Header().Get(HeaderClock) == "" {
		t.Errorf("the retry has the options %+v, and the response the headers %v", o, w.Header())
	}
	receipts := w.Header().Get(HeaderReceipt) + ", " + failed.String()
	w = call(t, f, http.MethodDelete, "/v1/kv/k?overwrite=true", "", numbered(version.WriteID{3}, "1", HeaderReceipts, receipts)...)
	wantStatus(t, w, http.StatusNoContent)
	if c := f.asked.Earlier; !c.Covers(dot(1)) || !c.Cancels(retried, 0) || !c.Cancels(failed, 0) {
		t.Errorf("the delete has the earlier writes %v", c)
	}
}

func TestWritesOfBatchHaveReceipts(t *testing.T) {
	f, failed := acknowledging(), version.WriteID{2}
	body := `{"requests":[{"op":"delete","key":"k","overwrite":true,"idempotency_key":"a","receipts":["` + failed.String() + `"]}]}`
	w := call(t, f, http.MethodPost, batchPath, body, HeaderAttempt, "3", HeaderBeginBy, "4102444800000")
	var got batchResultsJSON
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || len(got.Results) != 1 || got.Results[0].Receipt == "" {
		t.Fatalf("the answer is %s, %v", w.Body, err)
	}
	if f.asked.Options.Attempt != 3 || !f.asked.Earlier.Cancels(failed, 0) {
		t.Errorf("the delete is attempt %d, with the earlier writes %v", f.asked.Options.Attempt, f.asked.Earlier)
	}
}

func TestInvalidAttempts(t *testing.T) {
	w := version.WriteID{1}
	for name, headers := range map[string][]string{
		"a large number":      numbered(w, "256"),
		"no deadline":         {HeaderIdempotencyKey, w.String(), HeaderAttempt, "1"},
		"empty number":        {HeaderAttempt, ""},
		"empty deadline":      {HeaderBeginBy, ""},
		"no key":              {HeaderAttempt, "1", HeaderBeginBy, "1"},
		"a malformed time":    {HeaderBeginBy, "soon"},
		"a malformed receipt": numbered(w, "1", HeaderReceipts, "AAAA"),
		"too many receipts":   numbered(w, "1", HeaderReceipts, strings.Repeat(w.String()+",", maxReceipts)+w.String()),
	} {
		if got := call(t, acknowledging(), http.MethodPut, "/v1/kv/k", "x", headers...); got.Code != http.StatusBadRequest {
			t.Errorf("%s: the status is %d", name, got.Code)
		}
	}
}
