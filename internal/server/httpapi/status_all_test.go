package httpapi

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

func TestStatusOfAllMembers(t *testing.T) {
	there := changing(t, "n3")
	there.Removal = core.Removal{OverdueSince: time.Minute, OverdueFor: "n2"}
	n3 := httptest.NewServer(http.HandlerFunc(newServer(&fake{status: there}).ServePeer))
	defer n3.Close()
	st := changing(t, "n1")
	st.Removal.OverdueSince = time.Hour
	st.Members[2].Addr = n3.Listener.Addr().String()
	st.Members[1].Addr = st.Members[2].Addr // so the wrong node answers for n2
	s := newChecked(Options{Backend: &fake{status: st}, Limits: testLimits, Peers: nodehttp.New(nodehttp.Options{}), Logger: slog.New(slog.DiscardHandler)})
	get := func(query string, status int) (got nodestatus.Status) {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, statusPath+query, http.NoBody))
		wantStatus(t, w, status)
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
			t.Fatal(err)
		}
		return got
	}
	all := get("?all=true&timeout=1m", http.StatusOK)
	if o := all.Forgetting.Overdue; o.Node != "n3" || o.WaitsFor != "n2" || o.Since.Unix() != 60 || !slices.Equal(all.Unanswered, []string{"n2"}) {
		t.Errorf("the oldest key is %+v, without answers of %v", o, all.Unanswered)
	}
	if own := get("?unknown=1", http.StatusOK); own.Forgetting.Overdue.Node != "n1" || own.Unanswered != nil {
		t.Errorf("without asking others: %+v", own)
	}
	get("?all=perhaps", http.StatusBadRequest)
}
