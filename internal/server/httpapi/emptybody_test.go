package httpapi

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

func TestBodyIsNotIgnored(t *testing.T) {
	accepted := map[string]bool{
		"": true, "{}": true, " { }\r\n": true, "null\n": true,
		"prefix=2025": false, `{"dry_run":true}`: false, "[]": false, strings.Repeat(" ", 2000) + "x": false,
	}
	for _, request := range []string{
		"DELETE /v1/collections/k", "DELETE /v1/kv/k?overwrite", "DELETE /v1/rows/k?row=1&overwrite", "DELETE /v1/guarded/k",
		"DELETE /v1/counters/k", "DELETE /v1/sets/k", "DELETE /v1/maps/k",
		"POST /v1/leave?node=n2", "POST /v1/remove?node=n2", "POST /v1/replace?node=n2&with=n3", "POST /v1/layout?replicas=1",
		"POST /v1/layout/fallbacks?limit=1", "POST /v1/layout/cancel", "POST /v1/layout/accept-loss?force",
	} {
		for body, want := range accepted {
			for _, length := range []int{len(body), -1} { // -1: in chunks
				f := &fake{result: clientop.NotExecuted(contract.CodeOverloaded), status: dividedStatus(t)}
				c := &changer{reply: clientop.Reply{Result: f.result}}
				method, target, _ := strings.Cut(request, " ")
				w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body))
				r.ContentLength = int64(length)
				newChecked(Options{Backend: f, Change: c.do, Limits: testLimits, Logger: slog.New(slog.DiscardHandler)}).ServeHTTP(w, r)
				executed := f.asked != nil || c.change != nil
				if executed != want || (w.Code == http.StatusBadRequest) == want {
					t.Errorf("%s with the body %.20q: executed is %v, and the answer %d %s", request, body, executed, w.Code, w.Body)
				}
			}
		}
	}
}
