package keys

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

// Behind one address, the watch meets a node that is cut off, and resumes at another one.
func TestWatchConnectsAgain(t *testing.T) {
	var requests atomic.Int32
	_, errs := failureOf(t, "watch inbox", func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) > 1 {
			refusing(http.StatusForbidden, "forbidden", "<"+r.URL.RawQuery+">", "")(w, r)
			return
		}
		_, _ = fmt.Fprintln(w, `{"progress":true,"cursor":"x","owners":1,"cut_off":true}`)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	if !strings.Contains(errs, "<cursor=x&progress=true>") {
		t.Errorf("the watch ends with %s", errs)
	}
}

// The node must know if a script gets only the cursors of the lines current.
func TestWatchAsksOnlyForCursorsThatItKeeps(t *testing.T) {
	for command, want := range map[string]string{
		"watch inbox": "<progress=true>", "watch inbox --json --progress": "<progress=true>", "watch inbox --json": "<>",
	} {
		var query atomic.Value
		failureOf(t, command, func(w http.ResponseWriter, r *http.Request) {
			query.Store("<" + r.URL.RawQuery + ">")
			refusing(http.StatusForbidden, "forbidden", "no", "")(w, r)
		})
		if got := query.Load(); got != want {
			t.Errorf("%s has the query %v; want %s", command, got, want)
		}
	}
}
