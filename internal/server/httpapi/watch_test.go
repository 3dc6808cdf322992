package httpapi

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// An EventSource cannot choose another node, so a node that is cut off ends its stream after a while.
func TestEventStreamLeavesANodeThatIsCutOff(t *testing.T) {
	f := &fake{result: clientop.Result{Code: contract.CodeOK, Events: &clientop.Events{Current: true, Owners: 1, CutOff: true}}}
	s := newServer(f)
	synctest.Test(t, func(t *testing.T) {
		s.Watches = rules.NewWatches(f, func(ring.Position) (<-chan struct{}, func()) { return nil, func() {} }, 10, nil)
		began := time.Now()
		w := send(t, s, http.MethodGet, "/v1/watch/c", "Accept", string(eventStream))
		if took := time.Since(began); took != browserStay || strings.Count(w.Body.String(), `"cut_off":true`) != 3 {
			t.Errorf("the stream ends after %v with %s", took, w.Body)
		}
	})
}
