package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

func TestWatchFormatOf(t *testing.T) {
	for accept, want := range map[string]watchFormat{
		"": jsonLines, "*/*": jsonLines, ";": jsonLines, "text/event-stream;q=0": jsonLines,
		"application/x-ndjson, text/event-stream":       jsonLines,
		"application/x-ndjson;q=0.5, Text/Event-Stream": eventStream,
		"text/event-stream":                             eventStream,
	} {
		if got := watchFormatOf(http.Header{"Accept": {accept}}); got != want {
			t.Errorf("%q gets %s", accept, got)
		}
	}
}

// An EventSource gets the status 200 if it should connect again, and only then.
func TestFailuresOfEventStreams(t *testing.T) {
	f := &fake{result: clientop.NotExecuted(contract.CodeNotReady)}
	s := newServer(f)
	s.Watches = rules.NewWatches(f, func(ring.Position) (<-chan struct{}, func()) { return nil, func() {} }, 10, nil)
	wantStatus(t, send(t, s, http.MethodGet, "/v1/watch/c"), http.StatusServiceUnavailable)
	wantStatus(t, send(t, s, http.MethodGet, "/v1/watch/c", "Accept", string(eventStream), headerLastEventID, "damaged"), http.StatusBadRequest)
	w := send(t, s, http.MethodGet, "/v1/watch/c", "Accept", string(eventStream))
	if wantStatus(t, w, http.StatusOK); !strings.Contains(w.Body.String(), "\n"+`data: {"error":{"code":"not_ready"`) {
		t.Error(w.Body)
	}
}
